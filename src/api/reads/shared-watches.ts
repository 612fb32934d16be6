/**
 * Watches with the same view share one store watch. Every node watches all Nodes and endpoints, and most changes are invisible in
 * its view. That is determined once per event instead of once per watch.
 */
import type { StoreEvent, StoreReader, Watch, WatchListener } from '../../store/types.ts';

export interface SharedWatchListener extends WatchListener {
  /** Whether the event is visible in the view. All listeners of a view return the same. */
  accepts(event: StoreEvent): boolean;
}

interface Group {
  /** The listeners, with the revision up to which each is current. */
  readonly listeners: Map<SharedWatchListener, number>;
  readonly watch: Watch;
}

export class SharedWatches {
  readonly #store: StoreReader;
  readonly #groups = new Map<string, Group>();

  constructor(store: StoreReader) {
    this.#store = store;
  }

  /** Like the store's `watch`, but may omit events that are invisible in the view. */
  watch(view: string, prefix: string, afterRevision: number, listener: SharedWatchListener): Watch {
    // Historical events are replayed synchronously, so there is no gap before the live ones.
    this.#store.watch(prefix, afterRevision, listener).cancel();
    const key = `${view} ${prefix}`;
    const { listeners, watch } = this.#groups.get(key) ?? this.#open(key, prefix);
    listeners.set(listener, this.#store.revision);
    return {
      cancel: () => {
        if (!listeners.delete(listener) || listeners.size > 0) return;
        watch.cancel();
        this.#groups.delete(key);
      },
    };
  }

  #open(key: string, prefix: string): Group {
    const listeners: Group['listeners'] = new Map();
    const watch = this.#store.watch(prefix, this.#store.revision, {
      onEvents: (events) => deliver(events, listeners),
      onEnd: (reason) => {
        this.#groups.delete(key);
        const all = [...listeners.keys()];
        listeners.clear();
        for (const listener of all) listener.onEnd(reason);
      },
    });
    const group = { listeners, watch };
    this.#groups.set(key, group);
    return group;
  }
}

/** `events` belong to one transaction. */
function deliver(events: readonly StoreEvent[], listeners: Group['listeners']): void {
  const [first] = listeners.keys();
  const visible = first && listeners.size > 1 ? events.filter((event) => first.accepts(event)) : events;
  const revision = visible[0]?.revision;
  if (revision === undefined) return;
  for (const [listener, known] of listeners) if (known < revision) listener.onEvents(visible);
}
