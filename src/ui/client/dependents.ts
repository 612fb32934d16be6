/** The dependents of a StatefulSet or a namespace. Pure. */

/** Kinds whose objects the cluster generates, so their loss does not matter. */
export const generatedKinds = new Set([
  ...['events', 'leases', 'endpoints', 'endpointslices', 'controllerrevisions', 'replicasets', 'serviceaccounts', 'podmetrics'],
]);
/** Every namespace starts with this many. */
const ownConfigMaps = 1;

/** The PVCs of the set's pods: `data-db-0`. */
export function claimsOf(
  { metadata, spec }: { metadata: { name: string }; spec?: Record<string, unknown> },
  names: readonly string[],
): string[] {
  const templates = (spec?.volumeClaimTemplates ?? []) as { metadata: { name: string } }[];
  const prefixes = templates.map((template) => `${template.metadata.name}-${metadata.name}-`);
  return names.filter((name) => prefixes.some((prefix) => name.startsWith(prefix) && /^\d+$/.test(name.slice(prefix.length))));
}

interface Count {
  resource: string;
  kind: string;
  count: number;
}

export function contentText(counts: readonly Count[]): string {
  const real = counts.map((one) => ({ ...one, count: one.count - (one.resource === 'configmaps' ? ownConfigMaps : 0) }));
  const found = real.filter(({ count }) => count > 0).sort((a, b) => b.count - a.count);
  if (found.length === 0) return 'It is empty.';
  const list = found
    .map(({ resource, kind, count }) => (count === 1 ? `1 ${kind.toLowerCase()}` : `${count} ${resource}`))
    .join(', ');
  const hasData = found.some(({ resource }) => resource === 'persistentvolumeclaims');
  return `Everything in it is deleted: ${list}.${hasData ? ' Only local and replicated volumes can be restored, and only while they are in the trash.' : ''}`;
}
