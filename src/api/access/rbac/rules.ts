/** Matches requests against the rules of a role. Pure. Source: the Kubernetes page "Using RBAC Authorization". */
import type { PolicyRule } from '../../../machinery/kinds/types.ts';
import type { PathAttributes, ResourceAttributes } from '../../requests/authorization.ts';

const has = (list: string[] | undefined, value: string) => list !== undefined && (list.includes('*') || list.includes(value));

export function ruleAllowsResource(rule: PolicyRule, requested: Omit<ResourceAttributes, 'user'>): boolean {
  return (
    has(rule.verbs, requested.verb) &&
    has(rule.apiGroups, requested.group) &&
    resourceMatches(rule.resources ?? [], requested) &&
    nameMatches(rule.resourceNames ?? [], requested.name)
  );
}

export function ruleAllowsPath(rule: PolicyRule, requested: Omit<PathAttributes, 'user'>): boolean {
  return has(rule.verbs, requested.verb) && (rule.nonResourceURLs ?? []).some((pattern) => pathCovers(pattern, requested.path));
}

/** `pods/log` matches itself, the wildcard for all `log` subresources, and `*`, but not `pods`. */
function resourceMatches(resources: string[], { resource, subresource }: { resource: string; subresource?: string }): boolean {
  if (has(resources, subresource ? `${resource}/${subresource}` : resource)) return true;
  return subresource !== undefined && subresource !== '' && resources.includes(`*/${subresource}`);
}

function nameMatches(names: string[], name: string | undefined): boolean {
  return names.length === 0 || names.includes(name ?? '');
}

/** A pattern may end in `*`. */
export function pathCovers(pattern: string, path: string): boolean {
  if (pattern === '*' || pattern === path) return true;
  return pattern.endsWith('*') && path.startsWith(pattern.replace(/(?<!\*)\*+$/, ''));
}
