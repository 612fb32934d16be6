/**
 * The ports of Traefik's entry points, by the names in its charts and documentation. Other entry points may be private, so they
 * are not served.
 */
export function portsFor(names: readonly string[]): number[] {
  if (names.length === 0) return [80, 443];
  const has = (...known: string[]) => known.some((name) => names.includes(name));
  return [...(has('web', 'http') ? [80] : []), ...(has('websecure', 'https') ? [443] : [])];
}
