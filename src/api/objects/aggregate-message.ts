/** Joins several error messages into one, as Kubernetes does. Pure. */

/** Deduplicated: `a`, or `[a, b]`. */
export function joinMessages(messages: readonly string[]): string {
  const different = [...new Set(messages)];
  return different.length === 1 ? (different[0] as string) : `[${different.join(', ')}]`;
}
