/**
 * A watch over HTTP: one JSON line, compressed line or Protobuf frame per event. Headers are sent before the first event, because
 * kubectl waits for them. A slow client is told to relist instead of being buffered for, and is disconnected if it does not read
 * that either.
 */

import type { TimeSlicer } from '../../lib/async/time-slicer.ts';
import { ByteCache } from '../../lib/collections/byte-cache.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { readJson } from '../../machinery/bodies/exact-json.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { compressEvent, compressedEventsType } from '../../machinery/network/compressed-events.ts';
import { expired, internalError, type StatusError } from '../../machinery/values/status.ts';
import { sizeOf } from '../../store/lazy-record.ts';
import type { StoreEvent } from '../../store/types.ts';
import { apiVersionOf, type ResolvedKind } from '../objects/kind-table.ts';
import { fromStorage, objectAt } from '../objects/stored-objects.ts';
import { protobufType } from '../protobuf/decoding.ts';
import { encodeProtobufEvent } from '../protobuf/encoding.ts';
import { partialObject, table, tableRow } from '../reads/table.ts';
import type { BookmarkNotice, ObjectNotice, PreparedWatch } from '../reads/watch.ts';
import type { Exchange } from '../requests/exchange.ts';
import { type Form, nameOfView } from './negotiation.ts';
import { networkEventJson } from './network-json.ts';
import { copiesStored, objectJson, storedJson } from './object-json.ts';
import type { UnreadWatches } from './unread-watches.ts';
import { ConnectionBatch, type WatchGroup } from './watch-batcher.ts';

/** Limit for one client's unsent events, excluding initial ones. Beyond it the watch ends with 410. */
const pendingBytesMax = 16 * 1024 * 1024;
/** A client that has fallen behind gets this long to read what is left. */
const lastReadMs = 30_000;
/** Limit for unsent initial events. */
const aheadBytesMax = 256 * 1024;
/** Limit for the cache of encoded events. Older events are encoded again. */
const encodedBytesMax = 2 * 1024 * 1024;
/** Counted for each cached event: its objects, and its share of the pool that small buffers keep alive. */
const encodedOverheadBytes = 4 * 1024;
/** Events that occur together are written in pieces of about this size. */
const writeBytes = 64 * 1024;
/** Watches end after this time, or up to twice as long, unless the client requests another. Clients then continue with a new one. */
const timeoutMinMs = 30 * 60_000;

/** A watch without `timeoutSeconds` lasts 30 to 60 minutes, so that a restarted peer's clients do not all reconnect at once. */
export function watchTimeoutMs(requested: number | undefined, random: Random): number {
  if (requested !== undefined && requested > 0) return Math.min(requested, 2 ** 31 / 1000 - 1) * 1000;
  return timeoutMinMs + Math.floor(random.float() * timeoutMinMs);
}

interface Encoding {
  type: ObjectNotice['type'];
  shape: string;
  bytes: Buffer;
}

/** Caches recent events, encoded once for all watchers of the same form. */
export class EncodedEvents {
  readonly #recent = new ByteCache<StoreEvent, Encoding[]>(encodedBytesMax);
  /** The network view is small, and hundreds of reconnecting nodes replay it. So it is kept as long as its event. */
  readonly #network = new WeakMap<StoreEvent, Encoding[]>();

  /** `shape` names the form and the version. */
  get(notice: ObjectNotice, { view }: Form, shape: string, encode: (notice: ObjectNotice) => Buffer): Buffer {
    const { event, type } = notice;
    if (!event) return encode(notice);

    const isNetwork = view.type === 'network';
    const known = (isNetwork ? this.#network : this.#recent).get(event) ?? [];
    for (const one of known) if (one.type === type && one.shape === shape) return one.bytes;

    const bytes = encode(notice);
    known.push({ type, shape, bytes });
    if (isNetwork) this.#network.set(event, known);
    else this.#recent.set(event, known, heldBytes(event, known));
    return bytes;
  }
}

function heldBytes({ record, previous }: StoreEvent, encodings: readonly Encoding[]): number {
  let held = encodedOverheadBytes + sizeOf(record) + (previous ? sizeOf(previous) : 0);
  for (const { bytes } of encodings) held += bytes.length;
  return held;
}

/** The destination of events: an HTTP response or a WebSocket. */
export interface WatchOutput extends Pick<Exchange, 'open' | 'writeAtOnce' | 'pendingBytes' | 'end' | 'destroy' | 'reset'> {
  /** Each write is a message, so events must not share one. */
  readonly messages?: true;
  /** See Exchange. */
  drained?(): Promise<void>;
}

export interface WatchStreamOptions {
  exchange: WatchOutput;
  prepared: PreparedWatch;
  resolved: ResolvedKind;
  form: Form;
  encoded: EncodedEvents;
  unread: UnreadWatches;
  clock: Clock;
  /** Shared by all watches, so that an event with many watchers is written over several event loop iterations. */
  turns: TimeSlicer;
  lane?: string | undefined;
  /** Undefined for a watch with a selection, which shares its events with no others. */
  batch?: WatchGroup | undefined;
  /** Undefined when the watch has its own connection. */
  gathering?: ConnectionBatch | undefined;
  /**
   * The signal of this request alone: aborted when the client disconnects or the server stops. With a shared signal, every new listener would be
   * compared with all others.
   */
  signal: AbortSignal;
  /** Called when the initial events are sent. */
  onWatching?: (() => void) | undefined;
}

/** Resolves when the watch is over, for whatever reason. */
export async function streamWatch(options: WatchStreamOptions): Promise<void> {
  const { exchange, prepared, form, clock, turns, lane, batch, gathering = new ConnectionBatch(), signal } = options;
  exchange.open(200, contentTypeOf(options));
  const tracked = options.unread.track(exchange);
  const over = Promise.withResolvers<void>();
  const finish = () => over.resolve();
  const errorLine = ({ status }: StatusError) => eventBytes(options, 'ERROR', Buffer.from(JSON.stringify(status)));
  /** How many of the unsent bytes may belong to initial events. */
  let initialBytes = 0;
  let behind = false;
  let hasFailed = false;
  // Events that occur together are written together, since each write costs more than its content.
  let waiting: Buffer[] = [];
  let waitingBytes = 0;
  let hasEvents = false;
  let later: Timer | undefined;
  const flush = () => {
    later?.cancel();
    later = undefined;
    gathering.waiting.delete(flush);
    if (waiting.length === 0) return;
    // Flush the other watches first, so that a node sees a new Service before a pod that was created after it.
    for (const other of gathering.waiting) other();
    if (hasEvents && batch?.pauseMs()) gathering.writtenMs = clock.monotonicMs();
    const writes = waiting.length === 1 || exchange.messages ? waiting : [Buffer.concat(waiting, waitingBytes)];
    waiting = [];
    waitingBytes = 0;
    for (const bytes of writes) {
      exchange.writeAtOnce(bytes);
      tracked.wrote(bytes.length);
    }
    if (initialBytes > 0) initialBytes = Math.min(initialBytes, exchange.pendingBytes);
    if (behind || exchange.pendingBytes <= pendingBytesMax + initialBytes) return;
    behind = true;
    exchange.writeAtOnce(errorLine(expired('the watch was closed (the client is too slow to keep up with changes): list again')));
    finish();
  };
  const scheduleFlush = () => {
    const due = waiting;
    // If another watch has flushed these events meanwhile, newer ones have their own schedule.
    if (turns.over()) void turns.next(lane).then(() => waiting === due && flush());
    else flush();
  };
  const flushInTime = () => {
    const pauseMs = batch?.pauseMs() ?? 0;
    const leftMs = pauseMs > 0 ? gathering.writtenMs + pauseMs - clock.monotonicMs() : 0;
    if (pauseMs > 0) gathering.waiting.add(flush);
    if (leftMs > 0) later ??= clock.setTimer(leftMs, scheduleFlush);
    else scheduleFlush();
  };
  const write = (bytes: Buffer) => {
    if (waiting.push(bytes) === 1) queueMicrotask(flushInTime);
    waitingBytes += bytes.length;
    if (waitingBytes >= writeBytes) flush();
  };
  const encodeNotice = noticeEncoder(options);
  // This runs in a store listener, where an exception would crash the daemon. Custom resources may have any content.
  const encodeOrEnd = (notice: ObjectNotice | BookmarkNotice) => {
    try {
      return encodeNotice(notice);
    } catch (error) {
      hasFailed = true;
      finish();
      return errorLine(internalError(errorMessage(error)));
    }
  };
  const shows = (notice: ObjectNotice) => {
    try {
      return form.view.type !== 'network' || encodeNotice(notice).length > 0;
    } catch {
      // Each watch hits the error again and ends with it.
      return true;
    }
  };
  const stop = prepared.start({
    view: { name: shapeOf(options), shows },
    onNotice(notice) {
      if (behind || hasFailed) return;
      const bytes = encodeOrEnd(notice);
      if (bytes.length === 0) return;
      if (notice.type !== 'BOOKMARK' && !notice.event) initialBytes += bytes.length;
      else if (notice.type !== 'BOOKMARK') hasEvents = true;
      write(bytes);
    },
    onEnd(error) {
      if (error) write(errorLine(error));
      flush();
      exchange.end();
      finish();
    },
    onWatching: options.onWatching,
    whenWritable: () => (exchange.pendingBytes > aheadBytesMax ? exchange.drained?.() : undefined),
  });
  signal.addEventListener('abort', finish, { once: true });
  if (signal.aborted) finish();
  await over.promise;
  stop();
  flush();
  tracked.end();
  exchange.end();
  if (!behind || signal.aborted) return;
  const timer = clock.setTimer(lastReadMs, () => exchange.destroy());
  signal.addEventListener('abort', () => timer.cancel(), { once: true });
}

/** A WebSocket carries JSON as text. */
const isCompressed = ({ form: { view }, exchange }: WatchStreamOptions) =>
  view.type === 'network' && view.mayCompress && !exchange.messages;

function contentTypeOf(options: WatchStreamOptions): string {
  const { view, encoding } = options.form;
  if (isCompressed(options)) return compressedEventsType;
  if (encoding === 'protobuf') return `${protobufType};stream=watch`;
  if (view.type === 'plain' || view.type === 'network') return 'application/json';
  return `application/json;as=${view.type === 'table' ? 'Table' : 'PartialObjectMetadata'};v=v1;g=meta.k8s.io`;
}

/** The encoder returns an empty buffer when nothing relevant to the client has changed. */
function noticeEncoder(options: WatchStreamOptions): (notice: ObjectNotice | BookmarkNotice) => Buffer {
  const { form, encoded } = options;
  const shape = shapeOf(options);
  const encode = (notice: ObjectNotice) => {
    const object = objectBytes(options, notice);
    return object ? eventBytes(options, notice.type, object) : nothing;
  };
  return (notice) => {
    if (notice.type === 'BOOKMARK')
      return eventBytes(options, 'BOOKMARK', Buffer.from(JSON.stringify(bookmark(options, notice))));
    // Cells contain ages, which differ for a later watcher of an old event.
    return form.view.type === 'table' ? encode(notice) : encoded.get(notice, form, shape, encode);
  };
}

function shapeOf(options: WatchStreamOptions): string {
  const { form, resolved, exchange } = options;
  const framing = form.encoding === 'protobuf' ? `protobuf ${exchange.messages}` : contentTypeOf(options);
  return `${nameOfView(form.view)} ${apiVersionOf(resolved)} ${form.reader} ${framing}`;
}

const nothing = Buffer.alloc(0);

function objectBytes({ resolved, form, clock }: WatchStreamOptions, notice: ObjectNotice): Buffer | undefined {
  const { record, revision } = notice;
  const { view } = form;
  if (view.type === 'network') {
    const json = networkEventJson(notice, view.namesOnly);
    return json === undefined ? undefined : Buffer.from(json);
  }
  if (view.type === 'plain' && copiesStored(resolved, form.reader)) return storedJson(resolved, form.reader, record, revision);
  const object = objectAt(record, revision);
  if (view.type === 'plain') return objectJson(resolved, form.reader, fromStorage(resolved, object));
  if (view.type === 'partial') return Buffer.from(JSON.stringify(partialObject(object)));
  const metadata = { resourceVersion: String(revision) };
  const row = tableRow(resolved, object, view.include, clock.wallMs());
  return Buffer.from(JSON.stringify(table(resolved.kind, metadata, [row])));
}

function bookmark({ resolved, form }: WatchStreamOptions, { revision, initialEnd }: BookmarkNotice): object {
  const resourceVersion = String(revision);
  const annotations = initialEnd ? { annotations: { 'k8s.io/initial-events-end': 'true' } } : {};
  const metadata = { resourceVersion, creationTimestamp: null, ...annotations };
  if (form.view.type === 'table') return table(resolved.kind, { resourceVersion, ...annotations }, []);
  if (form.view.type === 'partial') return { kind: 'PartialObjectMetadata', apiVersion: 'meta.k8s.io/v1', metadata };
  return { kind: resolved.kind.kind, apiVersion: apiVersionOf(resolved), metadata };
}

const newline = Buffer.from('}\n');

/** `object` is JSON. A Protobuf event follows its length, unless it is a WebSocket message of its own. */
function eventBytes(options: WatchStreamOptions, type: string, object: Buffer): Buffer {
  const { form, exchange } = options;
  if (form.encoding !== 'protobuf') {
    const line = Buffer.concat([Buffer.from(`{"type":"${type}","object":`), object, newline]);
    return isCompressed(options) ? compressEvent(line) : line;
  }
  const event = encodeProtobufEvent(type, readJson(object.toString('utf8')) as KubeObject);
  if (exchange.messages) return event;
  const length = Buffer.alloc(4);
  length.writeUInt32BE(event.length);
  return Buffer.concat([length, event]);
}
