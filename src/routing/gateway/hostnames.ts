/** Hostnames of listeners and routes. `*.NAME` stands for names with one or more further labels. Pure. */

const contains = (wide: string, narrow: string) =>
  wide === '' || wide === narrow || (wide.startsWith('*.') && narrow !== '' && narrow.endsWith(wide.slice(1)));

/** The hostnames that a listener passes to a route; possibly none. `''` is any name. */
export function sharedHostnames(listener = '', route: readonly string[] = []): string[] {
  if (route.length === 0) return [listener];
  const shared = route.flatMap((name) => (contains(listener, name) ? name : contains(name, listener) ? listener : []));
  return [...new Set(shared)];
}

/** The most specific of the names that matches this one. */
export function nearestHostname(hostname: string, among: readonly string[]): string | undefined {
  return among.filter((one) => contains(one, hostname)).sort((a, b) => b.length - a.length)[0];
}

/** A hostname in the routing model's notation. */
export const modelHost = (hostname: string): string => (hostname === '' ? '*' : hostname.replace(/^\*/, '**'));
