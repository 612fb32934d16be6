/**
 * Turns the store's events into those of a selection. An object that starts to match is ADDED, one that stops is DELETED. Events arrive in
 * the store's order, each exactly once. The sink is called synchronously and must not block.
 */

import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { expired, internalError, invalid, StatusError } from '../../machinery/values/status.ts';
import { sizeOf } from '../../store/lazy-record.ts';
import type { StoreEvent, StoreRecord, Watch, WatchListener } from '../../store/types.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { outlineOf } from '../objects/outlines.ts';
import { needsPreparation, prepareRecords, servedRecord } from '../objects/served-records.ts';
import { keyOf, objectOf, prefixOf } from '../objects/stored-objects.ts';
import type { Target } from '../requests/types.ts';
import {
  awaitRevision,
  awaitRevisionIfKnown,
  indexedRecords,
  parseResourceVersion,
  type ReadContext,
  recordsPerTimeCheck,
} from './read.ts';
import { type Selection, selectionOf } from './selection.ts';
import type { SharedWatches } from './shared-watches.ts';
import { backlogBytesMax } from './watch-backlog.ts';
import { WatchTimers, type WatchTiming } from './watch-timers.ts';

/**
 * The most records of a watch that wait for a conversion webhook or for the end of the initial list. With more, the watch ends with 410.
 */
const waitingRecordsMax = 50_000;
/** After this many bytes of initial events, the watch waits for its reader. */
const initialBatchBytes = 1024 * 1024;
/** Shared, because a thousand watches may end at once and creating their stacks would take most of that time. */
const stopped = new Error('the watch is closed');

export interface WatchContext extends ReadContext {
  table: KindTable;
  alikeWatches: SharedWatches;
}

export interface WatchRequest extends WatchTiming {
  labelSelector?: string;
  fieldSelector?: string;
  /** Missing or '0': start with all existing objects, as ADDED. */
  resourceVersion?: string;
  resourceVersionMatch?: string;
  sendInitialEvents?: boolean;
}

export interface ObjectNotice {
  type: 'ADDED' | 'MODIFIED' | 'DELETED';
  record: StoreRecord;
  /** The resourceVersion that the event carries. */
  revision: number;
  /** The store's event, the same object for every watcher; undefined for initial events. */
  event: StoreEvent | undefined;
}

export interface BookmarkNotice {
  type: 'BOOKMARK';
  revision: number;
  initialEnd: boolean;
}

export interface WatchSink {
  onNotice(notice: ObjectNotice | BookmarkNotice): void;
  /** No error means a timeout. No call follows. */
  onEnd(error: StatusError | undefined): void;
  /** Resolves when the reader has caught up, so that initial objects need not be buffered. Default: no backpressure. */
  whenWritable?(): Promise<void> | undefined;
  /** Called when the initial events, if any, are sent. */
  onWatching?: (() => void) | undefined;
  /** Sinks with the same view name filter notices identically. Undefined: this sink shares no view. */
  view?: { name: string; shows(notice: ObjectNotice): boolean };
}

export interface PreparedWatch {
  /** Starts the watch, and may call the sink before it returns. Returns the function that stops it. */
  start(sink: WatchSink): () => void;
}

/** Checks the request and waits until this peer can serve it. StatusError for invalid selectors and versions. */
export async function prepareWatch(context: WatchContext, target: Target, request: WatchRequest): Promise<PreparedWatch> {
  const selection = selectionOf(target, request);
  const version = request.resourceVersion ?? '';
  if (request.sendInitialEvents && request.resourceVersionMatch !== 'NotOlderThan') {
    throw invalid('meta.k8s.io', 'ListOptions', '', [
      {
        type: 'Forbidden',
        field: 'resourceVersionMatch',
        detail: 'sendInitialEvents requires resourceVersionMatch=NotOlderThan',
      },
    ]);
  }
  const after = version === '' || version === '0' ? undefined : parseResourceVersion(version);
  const initial = request.sendInitialEvents ?? after === undefined;
  await (initial ? awaitRevision : awaitRevisionIfKnown)(context, target, version);
  // A thousand watches that wait for one barrier must not all start in the same round of the event loop.
  await context.turns.next(target.lane);
  target.signal?.throwIfAborted();
  return {
    start(sink) {
      const session = new WatchSession(context, target, selection, sink);
      session.start(request, { initial, after });
      return () => session.stop();
    },
  };
}

class WatchSession {
  readonly #context: WatchContext;
  /** The prefix of the relevant keys. */
  readonly #prefix: string;
  /** Set if only one object can match: its key, which is also the prefix. Longer keys are ignored. */
  readonly #onlyKey: string | undefined;
  readonly #selection: Selection;
  readonly #sink: WatchSink;
  readonly #lane: Target['lane'];
  #timers: WatchTimers | undefined;
  readonly #kind: KindDefinition;
  /** Aborted when the watch ends, to cancel pending work. Created on demand, since most watches have none. */
  #over: AbortController | undefined;
  /** Steps that must wait, in order, for a converting webhook or for the initial events. Undefined: none. */
  #chain: Promise<void> | undefined;
  #waiting = 0;
  #waitingBytes = 0;
  readonly #watches: Watch[] = [];
  #stopped = false;

  constructor(context: WatchContext, target: Target, selection: Selection, sink: WatchSink) {
    const { kind } = target.resolved;
    this.#kind = kind;
    this.#context = context;
    this.#onlyKey = selection.name === undefined ? undefined : keyOf(kind, selection.namespace, selection.name);
    this.#prefix = this.#onlyKey ?? prefixOf(kind, selection.namespace);
    this.#selection = selection;
    this.#sink = sink;
    this.#lane = target.lane;
  }

  start(request: WatchRequest, from: { initial: boolean; after: number | undefined }): void {
    const { store } = this.#context;
    try {
      let after = from.after ?? store.revision;
      if (from.initial) {
        const end = request.sendInitialEvents && request.allowWatchBookmarks;
        after = this.#sendInitialEvents((revision) => {
          if (end) this.#bookmark(revision, true);
          this.#sink.onWatching?.();
        });
      } else this.#sink.onWatching?.();
      if (this.#stopped) return;
      const watch = this.#open(after, {
        onEvents: (events) => this.#onEvents(events),
        onEnd: (reason) => this.#end(expired(`the watch was closed (${reason}): list again`)),
      });
      if (this.#stopped) watch.cancel();
      else {
        this.#watches.push(watch);
        this.#watchDefinition();
      }
    } catch (error) {
      this.#end(this.#startError(error, from.after ?? 0));
    }
    if (this.#stopped) return;
    const bookmark = () => {
      const { revision } = store;
      this.#whenReady([], () => this.#bookmark(revision, false));
    };
    this.#timers = new WatchTimers(this.#context.clock, request, { bookmark, end: () => this.#end(undefined) });
  }

  stop(): void {
    this.#stopped = true;
    this.#over?.abort(stopped);
    for (const watch of this.#watches) watch.cancel();
    this.#timers?.cancel();
  }

  #open(after: number, listener: WatchListener): Watch {
    const { store, podsByNode, alikeWatches } = this.#context;
    const { node, everything } = this.#selection;
    const { view } = this.#sink;
    if (view && everything && !needsPreparation(this.#kind)) {
      const isVisible = (event: StoreEvent) => {
        const notice = this.#noticeOf(event);
        return notice !== undefined && view.shows(notice);
      };
      return alikeWatches.watch(view.name, this.#prefix, after, { ...listener, accepts: isVisible });
    }
    if (!podsByNode || node === undefined || this.#onlyKey !== undefined) return store.watch(this.#prefix, after, listener);
    return podsByNode.watch(store, node, this.#prefix, after, listener);
  }

  /** The watch ends when the CRD changes or is deleted. The client then starts a new one. */
  #watchDefinition(): void {
    const { store, table } = this.#context;
    const { definitionKey, group, plural, versions } = this.#kind;
    if (definitionKey === undefined) return;
    const check = () => {
      if (table.findStored(group, versions[0].name, plural)?.kind !== this.#kind) this.#end(undefined);
    };
    // The check comes after all other listeners, including the table of kinds.
    const onEvents = () => queueMicrotask(check);
    this.#watches.push(store.watch(definitionKey, store.revision, { onEvents, onEnd: () => undefined }));
  }

  #startError(error: unknown, wanted: number): StatusError {
    const { store } = this.#context;
    if (errorCode(error) === 'Compacted') {
      return expired(`too old resource version: ${wanted} (${store.compactedRevision})`);
    }
    // Not 504 as for lists: many clients retry that forever, but relist after 410.
    if (errorCode(error) === 'FutureRevision') return expired(`too large resource version: ${wanted} (${store.revision})`);
    throw error;
  }

  /** Sends everything that matches now as ADDED, then calls `then`. Returns the revision that this state has. */
  #sendInitialEvents(then: (revision: number) => void): number {
    const context = this.#context;
    const single = this.#onlyKey !== undefined;
    const { records, revision } =
      indexedRecords(context, this.#selection, { prefix: this.#prefix, single }) ??
      context.store.list(this.#prefix, single ? { limit: 1 } : {});
    const done = () => {
      if (!this.#stopped) then(revision);
    };
    this.#whenReady(records, () => {
      const sent = this.#sendSome(records, 0);
      if (sent < records.length) return this.#sendRest(records, sent, done);
      done();
    });
    return revision;
  }

  /** Sends records from `from` on while there is time; returns where to continue. */
  #sendSome(records: readonly StoreRecord[], from: number): number {
    let bytes = 0;
    for (let index = from; index < records.length; index++) {
      if (this.#stopped) return records.length;
      if (bytes >= initialBatchBytes) return index;
      if (index > from && index % recordsPerTimeCheck === 0 && this.#context.turns.over()) return index;
      const record = servedRecord(this.#kind, records[index]!);
      if (!this.#matches(record)) continue;

      bytes += sizeOf(record);
      this.#send({ type: 'ADDED', record, revision: record.modRevision, event: undefined });
    }
    return records.length;
  }

  async #sendRest(records: readonly StoreRecord[], from: number, done: () => void): Promise<void> {
    for (let sent = from; sent < records.length;) {
      await this.#sink.whenWritable?.();
      await this.#context.turns.next(this.#lane);
      sent = this.#sendSome(records, sent);
    }
    done();
  }

  #onEvents(events: readonly StoreEvent[]): void {
    if (!this.#chain && !needsPreparation(this.#kind)) {
      this.#emit(events);
      return;
    }
    const records = events.flatMap(({ record, previous }) => (previous ? [record, previous] : [record]));
    const bytes = events.reduce((sum, { record }) => sum + sizeOf(record), 0);
    this.#waitingBytes += bytes;
    this.#whenReady(records, () => {
      this.#waitingBytes -= bytes;
      this.#emit(events);
    });
  }

  /** Runs the step at once, or, if a webhook must convert records or earlier steps are pending, after these. */
  #whenReady(records: readonly StoreRecord[], step: () => void | Promise<void>): void {
    if (!this.#chain && !needsPreparation(this.#kind)) {
      const pending = step();
      if (pending) this.#setChain(pending);
      return;
    }
    this.#waiting += records.length;
    if (this.#waiting > waitingRecordsMax || this.#waitingBytes > backlogBytesMax) {
      this.#end(expired('changes arrive faster than they can be sent: list again'));
      return;
    }
    const run = async () => {
      if (this.#stopped) return;
      this.#over ??= new AbortController();
      await prepareRecords(this.#kind, records, this.#over.signal);
      this.#waiting -= records.length;
      if (!this.#stopped) await step();
    };
    this.#setChain((this.#chain ?? Promise.resolve()).then(run));
  }

  /** Later steps wait for this one. If none has come by the time it is done, the next runs at once. */
  #setChain(pending: Promise<void>): void {
    const link = pending
      .catch((error: unknown) => this.#end(error instanceof StatusError ? error : internalError(errorMessage(error))))
      .then(() => {
        if (this.#chain === link) this.#chain = undefined;
      });
    this.#chain = link;
  }

  #emit(events: readonly StoreEvent[]): void {
    for (const event of events) {
      if (this.#stopped) return;
      const notice = this.#noticeOf(event);
      if (notice) this.#send(notice);
    }
  }

  #noticeOf(event: StoreEvent): ObjectNotice | undefined {
    const { revision } = event;
    if (this.#onlyKey !== undefined && event.record.key !== this.#onlyKey) return undefined;
    const record = servedRecord(this.#kind, event.record);
    const previous = event.previous && servedRecord(this.#kind, event.previous);
    if (event.type === 'delete') return this.#matches(record) ? { type: 'DELETED', record, revision, event } : undefined;
    const before = previous !== undefined && this.#matches(previous);
    if (this.#matches(record)) return { type: before ? 'MODIFIED' : 'ADDED', record, revision, event };
    return before ? { type: 'DELETED', record: previous, revision, event } : undefined;
  }

  #matches(record: StoreRecord): boolean {
    const { everything } = this.#selection;
    return everything || (this.#selection.mayMatch(record) && this.#selection.matches(objectOf(outlineOf(record))));
  }

  #send(notice: ObjectNotice): void {
    this.#sink.onNotice(notice);
  }

  #bookmark(revision: number, initialEnd: boolean): void {
    if (!this.#stopped) this.#sink.onNotice({ type: 'BOOKMARK', revision, initialEnd });
  }

  #end(error: StatusError | undefined): void {
    if (this.#stopped) return;
    this.stop();
    this.#sink.onEnd(error);
  }
}
