import type { StoreEvent, StoreReader, Watch } from '../store/types.ts';

/** Calls `onChange` after each change of these records, and when the whole state was replaced. Returns the unsubscribe function. */
export function watchRecords(
  store: StoreReader,
  keys: readonly string[],
  onChange: () => void,
  filter?: (event: StoreEvent) => boolean,
): () => void {
  const watches = new Map<string, Watch>();
  const watchKey = (key: string) => {
    const watch = store.watch(key, store.revision, {
      onEvents: filter ? (events) => events.some(filter) && onChange() : onChange,
      onEnd: (reason) => {
        if (reason !== 'restored') return;
        watchKey(key);
        onChange();
      },
    });
    watches.set(key, watch);
  };
  for (const key of keys) watchKey(key);
  return () => {
    for (const watch of watches.values()) watch.cancel();
  };
}
