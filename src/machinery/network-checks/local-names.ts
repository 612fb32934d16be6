/** The mDNS names that nodes announce for an object. Pure. */
import { fixText } from '../diagnosis/hints.ts';
import type { Ingress } from '../kinds/kind-types.ts';

/** Further names of an Ingress are not announced. Avahi takes 1,024 from a node, for all namespaces. */
export const localNamesMax = 256;

const form = /^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)+local$/;

export const isLocalName = (name: string): boolean => name.length <= 253 && form.test(name);

/** The strings in one field of a list's items, whatever else the list holds. */
export function textsIn<T>(list: readonly T[] | undefined, field: keyof T): string[] {
  const values: unknown[] = Array.isArray(list) ? list.map((item) => item?.[field]) : [];
  return values.filter((value) => typeof value === 'string');
}

export function localHostsOf({ spec }: Ingress): string[] {
  const hosts = textsIn(spec?.rules, 'host').map((host) => host.toLowerCase());
  return [...new Set(hosts.filter(isLocalName))];
}

export function localHostsProblem(ingress: Ingress): string | undefined {
  if (localHostsOf(ingress).length <= localNamesMax) return undefined;
  return `Only the first ${localNamesMax} hosts in .local are announced by mDNS. ${fixText(['move the others to another Ingress'])}`;
}
