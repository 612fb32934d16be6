/** What may follow the stars of a wildcard that matches the host: `.b.c` and `.c` for `a.b.c`. */
export function suffixesOf(host: string): string[] {
  const suffixes: string[] = [];
  for (let dot = host.indexOf('.'); dot >= 0; dot = host.indexOf('.', dot + 1)) suffixes.push(host.slice(dot));
  return suffixes;
}
