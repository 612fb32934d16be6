/** Like `list.push(...items)`, which overflows the stack with about 100,000 items. */
export function pushAll<T>(list: T[], ...sources: (readonly T[])[]): void {
  for (const items of sources) for (const item of items) list.push(item);
}
