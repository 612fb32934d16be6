/**
 * Decides which clients see API versions that Kubernetes has removed.
 * Charts and operators detect features by group version: given `policy/v1beta1` they create PodSecurityPolicies, and given
 * `extensions/v1beta1` they prefer the oldest form of everything. So the group lists match current Kubernetes. But kubectl
 * resolves a manifest's kinds through the same lists, and old manifests must keep working. kubectl sends its command in a header,
 * so all its commands see the old versions, except those that print the lists. (Helm takes both `Capabilities` and a chart's
 * kinds from one response, so charts see current Kubernetes.)
 * A client that requests an old version by name gets its kinds, except those with no current version. Object requests are served
 * in every version.
 */
import type { ResolvedKind } from '../objects/kind-table.ts';

/** kubectl sends its command in this header since 1.22. */
export const commandHeader = 'kubectl-command';
const printing = new Set(['kubectl api-resources', 'kubectl api-versions']);

export function findsOldVersions(command: string): boolean {
  return command !== '' && !printing.has(command);
}

export function isOldVersion({ version }: ResolvedKind): boolean {
  return version.removedRelease !== undefined;
}

/** Kubernetes has removed the whole kind. */
export function isOldKind({ kind }: ResolvedKind): boolean {
  return kind.versions.every(({ removedRelease }) => removedRelease !== undefined);
}
