/** Which namespaces may order which names by DNS-01. That challenge proves nothing about the requester. Pure. */
import { isDns1123Subdomain } from '../../machinery/values/names.ts';

/** Class annotation: `NAMESPACE=NAME,NAME; NAMESPACE=NAME`. */
export const grantsAnnotation = 'kontiki.io/acme-dns-names';

/** The wildcard that covers a name. */
export const wildcardOf = (name: string): string => name.replace(/^[^.]+/, '*');

/** Why the namespace may not order these names, if so. It does not reveal the grants of other namespaces. */
export function whyNotGranted(grants: string, namespace: string, names: readonly string[]): string | undefined {
  const invalid = names.find((name) => isDns1123Subdomain(name.replace(/^\*\./, '')).length > 0);
  if (invalid !== undefined) return `${JSON.stringify(invalid)} is not a valid DNS name`;

  const patterns = patternsOf(grants, namespace);
  const denied = names.filter((name) => !patterns.some((pattern) => covers(pattern, name))).join(',');
  if (!denied) return undefined;

  const fix = `an administrator must add "${namespace}=${denied}" to the class's annotation ${grantsAnnotation}`;
  return `Namespace ${namespace} may not order ${denied}: ${fix}, with semicolons between entries`;
}

function patternsOf(grants: string, namespace: string): string[] {
  return grants.split(/[;\n]/).flatMap((entry) => {
    const [grantee, names, ...rest] = entry.split('=').map((part) => part.trim().toLowerCase());
    // After a forgotten semicolon, the names of the next namespace must not count for this one.
    if (!names || rest.length > 0) return [];
    return grantee === namespace || grantee === '*' ? names.split(',').map((name) => name.trim()) : [];
  });
}

function covers(pattern: string, name: string): boolean {
  if (pattern.startsWith('**.')) return name.endsWith(pattern.slice(2));
  return pattern === name || pattern === wildcardOf(name);
}
