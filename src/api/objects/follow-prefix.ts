/** Feeds a cache from this peer's store. */
import type { StoreEvent, StoreReader, StoreRecord, Watch } from '../../store/types.ts';

export interface Follower {
  /** Replaces the cache's content: at the start, and after the store was restored from a snapshot. */
  onReset(records: readonly StoreRecord[]): void;
  onEvents(events: readonly StoreEvent[]): void;
}

/** Reports the records below `prefix` before it returns, and their changes until it is cancelled. */
export function followPrefix(store: StoreReader, prefix: string, { onReset, onEvents }: Follower): Watch {
  let watch: Watch;
  const start = () => {
    const { records, revision } = store.list(prefix);
    onReset(records);
    watch = store.watch(prefix, revision, { onEvents, onEnd: (reason) => reason === 'restored' && start() });
  };
  start();
  return { cancel: () => watch.cancel() };
}
