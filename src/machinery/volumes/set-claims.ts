/** The PVCs that a StatefulSet's templates have created. Pure, and used in browsers too. */

/** Those of `names` that belong to the set's pods: `data-db-0`. */
export function claimsOf({ metadata, spec }: { metadata: { name: string }; spec?: object }, names: readonly string[]): string[] {
  const { volumeClaimTemplates = [] } = (spec ?? {}) as { volumeClaimTemplates?: { metadata: { name: string } }[] };
  const prefixes = volumeClaimTemplates.map((template) => `${template.metadata.name}-${metadata.name}-`);
  return names.filter((name) => prefixes.some((prefix) => name.startsWith(prefix) && /^\d+$/.test(name.slice(prefix.length))));
}
