/** Runs `check` on each item of a list, with the item's path. Returns all errors or warnings. */
export function checkEach<T, R>(
  items: readonly T[] | undefined,
  path: string,
  check: (item: T, at: string) => readonly R[],
): R[] {
  return items?.flatMap((item, index) => check(item, `${path}[${index}]`)) ?? [];
}
