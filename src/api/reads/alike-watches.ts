/**
 * Watches that tell the same share one watch of the store. Every machine follows all Nodes and endpoints, and most changes of these say nothing
 * in its view. That is found out once for each event, and not by a thousand watches.
 */
import type { StoreEvent, StoreReader, Watch, WatchListener } from '../../store/types.ts';

export interface AlikeListener extends WatchListener {
  /** Whether it would tell anything of this event. All listeners of a view answer the same. */
  tells(event: StoreEvent): boolean;
}

interface Group {
  /** The listeners, with the revision up to which each has got everything. */
  readonly listeners: Map<AlikeListener, number>;
  readonly watch: Watch;
}

export class AlikeWatches {
  readonly #store: StoreReader;
  readonly #groups = new Map<string, Group>();

  constructor(store: StoreReader) {
    this.#store = store;
  }

  /** Works like the store's `watch`, but events of which nothing would be told may be left out. */
  watch(view: string, prefix: string, afterRevision: number, listener: AlikeListener): Watch {
    // Past events come synchronously, so nothing happens between them and the next ones.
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

/** `events` are of one transaction. */
function deliver(events: readonly StoreEvent[], listeners: Group['listeners']): void {
  const [first] = listeners.keys();
  const told = first && listeners.size > 1 ? events.filter((event) => first.tells(event)) : events;
  const revision = told[0]?.revision;
  if (revision === undefined) return;
  for (const [listener, known] of listeners) if (known < revision) listener.onEvents(told);
}
