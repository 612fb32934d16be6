/** The registry's side of a ThreadClient. */

import type { MessagePort, Worker } from 'node:worker_threads';
import { abortable } from '../../lib/async/deferred.ts';
import { errorMessage } from '../../lib/errors.ts';
import { ownBytes, ThreadRpc } from '../../lib/process/thread-rpc.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { readJson } from '../../machinery/bodies/exact-json.ts';
import type { ListOptions } from '../../machinery/client/client.ts';
import { AdmissionError } from '../../machinery/diagnosis/findings.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { expired, internalError, StatusError } from '../../machinery/values/status.ts';
import { smallValueBytesMax } from '../../store/lazy-record.ts';
import type { StoreRecord } from '../../store/types.ts';
import { isStorageVersion, type ResolvedKind } from '../objects/kind-table.ts';
import { outlineOf } from '../objects/outlines.ts';
import { encodeObject, fromStorage, mayBeOwned, metadataEnd, objectOf } from '../objects/stored-objects.ts';
import { recordsPerTimeCheck } from '../reads/read.ts';
import type { ObjectNotice } from '../reads/watch.ts';
import { backlogBytesMax, backlogMax } from '../reads/watch-backlog.ts';
import { systemUser, type User } from '../requests/user.ts';
import { controllerIdentities } from './controller-identities.ts';
import { type InternalRequests, wantsOutline } from './internal-requests.ts';
import { streamEventTypes, type ThreadRequest, type ThreadResponse, type ThreadStream } from './thread-protocol.ts';
import { EventFeed, type FeedStream } from './watch-feed.ts';

const added = streamEventTypes.indexOf('ADDED');

/**
 * Serves the ThreadClient at the other end of the port until the signal is aborted, and handles `calls` from that thread. Returns the RPC
 * to the thread.
 */
export function serveThread(
  requestsOf: (user: User) => InternalRequests,
  port: MessagePort | Worker,
  calls: Record<string, (argument: never) => unknown>,
  signal: AbortSignal,
): ThreadRpc {
  const rpc: ThreadRpc = new ThreadRpc(port, {
    ...calls,
    request: (request: ThreadRequest) => service.request(request),
    open: (stream: ThreadStream) => void service.open(stream),
    close: (stream: number) => service.close(stream),
  });
  const service = new ClientService(requestsOf, rpc, signal);
  return rpc;
}

class ClientService {
  readonly #requestsOf: (user: User) => InternalRequests;
  readonly #requests: InternalRequests;
  readonly #signal: AbortSignal;
  readonly #feed: EventFeed;
  /** Open lists and watches, by number. */
  readonly #open = new Map<number, AbortController>();

  constructor(requestsOf: (user: User) => InternalRequests, rpc: ThreadRpc, signal: AbortSignal) {
    this.#requestsOf = requestsOf;
    this.#requests = requestsOf(systemUser);
    this.#signal = signal;
    this.#feed = new EventFeed(rpc, systemClock);
  }

  async request(request: ThreadRequest): Promise<ThreadResponse> {
    try {
      return await this.#respond(request);
    } catch (error) {
      if (error instanceof AdmissionError) return { failure: error.status, check: error.check };
      if (error instanceof StatusError) return { failure: error.status };
      throw error;
    } finally {
      // A writer should not continue with a stale informer cache.
      this.#feed.flushSoon();
    }
  }

  async open(request: ThreadStream): Promise<void> {
    const { stream: number } = request;
    const ending = new AbortController();
    this.#open.set(number, ending);
    const signal = AbortSignal.any([this.#signal, ending.signal]);
    const stream = {
      number,
      waiting: 0,
      waitingBytes: 0,
      mayWait: request.verb === 'watch' && request.options.ownershipOnly === true,
    };
    try {
      if (request.verb === 'watch') await this.#watch(request, stream, signal);
      else this.#end(number, { revision: await this.#list(request, stream, signal) });
    } catch (error) {
      this.#end(number, { error });
    }
  }

  close(stream: number): void {
    this.#open.get(stream)?.abort();
    this.#open.delete(stream);
  }

  #end(stream: number, { revision, error }: { revision?: number; error?: unknown }): void {
    if (!this.#open.has(stream)) return;
    this.close(stream);
    const failure = error === undefined || error instanceof StatusError ? error : internalError(errorMessage(error));
    this.#feed.end({ stream, revision, failure: failure?.status });
  }

  async #respond(request: ThreadRequest): Promise<ThreadResponse> {
    const { resource, verb } = request;
    const identity = controllerIdentities.get(request.controller ?? '');
    const requests = identity ? this.#requestsOf(identity.user) : this.#requests;
    const options = { ...request.options, signal: this.#signal };
    if (verb === 'delete') {
      await requests.delete(resource, request.name, options);
      return { object: undefined };
    }
    if (verb === 'get') {
      const found = await requests.get(resource, request.name, options);
      const record = found.entry?.record;
      return record ? { value: ownBytes(record.value), revision: record.modRevision } : { object: found.object };
    }
    const body = readJson(request.body) as KubeObject;
    const write = { ...(identity && { fieldManager: identity.fieldManager }), ...options };
    const outcome =
      verb === 'patch'
        ? await requests.patch(resource, request.name, { type: request.type, body }, write)
        : await requests[verb](resource, body, write);
    const { stored } = outcome;
    return stored ? { value: ownBytes(stored.value), revision: stored.revision } : { object: outcome.object };
  }

  async #list(request: ThreadStream, stream: FeedStream, signal: AbortSignal): Promise<number> {
    const { resolved, entries, revision } = await this.#requests.list(request.resource, { ...request.options, signal });
    const { turns } = this.#requests.registry.context;
    for (const [index, entry] of entries.entries()) {
      if (index % recordsPerTimeCheck === 0 && turns.over()) {
        await turns.next();
        signal.throwIfAborted();
      }
      while (this.#feed.isFull) await abortable(this.#feed.drained(), signal);

      const { record } = entry;
      const value = record ? bytesOf(resolved, record, request.options) : encodeObject(fromStorage(resolved, entry.object));
      // Computed objects have no resourceVersion.
      const shown = record?.modRevision ?? Number(entry.object.metadata.resourceVersion ?? 0);
      this.#feed.push({ stream, type: added, revision: shown, value });
    }
    return revision;
  }

  async #watch(request: ThreadStream & { verb: 'watch' }, stream: FeedStream, signal: AbortSignal): Promise<void> {
    const { resolved, prepared } = await this.#requests.watch(request.resource, { ...request.options, signal });
    const stop = prepared.start({
      onNotice: (notice) => {
        const { type, revision } = notice;
        if (type !== 'BOOKMARK' && request.options.ownedOnly && staysUnowned(notice)) return;
        const value = type === 'BOOKMARK' ? undefined : bytesOf(resolved, notice.record, request.options);
        this.#feed.push({ stream, type: streamEventTypes.indexOf(type), revision, value });
        const isBehind = stream.waiting > backlogMax || stream.waitingBytes > backlogBytesMax;
        if (isBehind) this.#end(stream.number, { error: expired('the watcher is too slow: list again') });
      },
      onEnd: (error) => this.#end(stream.number, { error }),
      whenWritable: () => (this.#feed.isFull ? this.#feed.drained() : undefined),
    });
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop, { once: true });
  }
}

function staysUnowned({ type, record, event }: ObjectNotice): boolean {
  return (
    type !== 'DELETED' &&
    !mayBeOwned(outlineOf(record).value) &&
    !(event?.previous && mayBeOwned(outlineOf(event.previous).value))
  );
}

function bytesOf(resolved: ResolvedKind, whole: StoreRecord, options: ListOptions): Uint8Array {
  const record = wantsOutline(options) ? outlineOf(whole) : whole;
  const value = isStorageVersion(resolved) ? record.value : encodeObject(fromStorage(resolved, objectOf(record)));
  if (!options.ownershipOnly || value.length <= smallValueBytesMax) return value;

  // The other thread parses only the metadata. It is copied, since a view would keep the whole value alive.
  return new Uint8Array(value.subarray(0, metadataEnd(value) + 1));
}
