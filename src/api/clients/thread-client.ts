/** The Client of a thread without a registry: sends its requests to the registry's thread and parses the results itself. */

import { abortable } from '../../lib/async/deferred.ts';
import type { ThreadRpc } from '../../lib/process/thread-rpc.ts';
import type {
  Client,
  DeleteOptions,
  GetOptions,
  List,
  ListOptions,
  PatchType,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from '../../machinery/client/client.ts';
import { currentWork, recordProgress } from '../../machinery/client/loop-progress.ts';
import { AdmissionError } from '../../machinery/diagnosis/findings.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import { StatusError } from '../../machinery/values/status.ts';
import { parseOwnership, parseUnmanaged, parseValue } from '../objects/stored-objects.ts';
import { WatchBacklog } from '../reads/watch-backlog.ts';
import { SiblingPods } from './sibling-pods.ts';
import {
  type StreamEvents,
  streamEventTypes,
  type ThreadRequest,
  type ThreadResponse,
  type ThreadStream,
} from './thread-protocol.ts';

interface Listener {
  resource: Resource;
  ownershipOnly: boolean;
  onEvent(event: WatchEvent<KubeObject>, bytes: number): void;
  /** A list ends with a revision or an error; a timed-out watch with neither. */
  onEnd(end: { revision: number | undefined; error: StatusError | undefined }): void;
}

export class ThreadClient implements Client {
  readonly #rpc: ThreadRpc;
  readonly #listeners = new Map<number, Listener>();
  readonly #siblings = new SiblingPods();
  #lastStream = 0;

  constructor(rpc: ThreadRpc) {
    this.#rpc = rpc;
  }

  /** Handles the call `streamEvents`. Objects that several streams report are parsed once and shared. */
  streamEvents({ events, bytes, ends }: StreamEvents): void {
    const known = new Map<number, KubeObject>();
    for (let at = 0; at < events.length; at += 5) {
      const [stream, type, revision, start, end] = events.slice(at, at + 5) as [number, number, number, number, number];
      const listener = this.#listeners.get(stream);
      if (!listener) continue;
      const name = streamEventTypes[type]!;
      if (name === 'BOOKMARK') {
        listener.onEvent({ type: name, object: { metadata: { resourceVersion: String(revision) } } }, 0);
        continue;
      }
      const value = bytes.subarray(start, end);
      if (listener.ownershipOnly) {
        listener.onEvent({ type: name, object: ownershipOf(listener.resource, value, revision) }, value.length);
        continue;
      }
      let object = known.get(start);
      if (object?.metadata.resourceVersion !== String(revision)) {
        object = parse(value, revision);
        if (listener.resource.group === '' && listener.resource.resource === 'pods') this.#siblings.share(object, value.length);
        known.set(start, object);
      }
      listener.onEvent({ type: name, object }, value.length);
    }
    for (const { stream, revision, failure } of ends) {
      const listener = this.#listeners.get(stream);
      this.#listeners.delete(stream);
      listener?.onEnd({ revision, error: failure && new StatusError(failure) });
    }
  }

  get<T extends KubeObject>(resource: Resource<T>, name: string, { signal, ...options }: GetOptions = {}): Promise<T> {
    return this.#request({ verb: 'get', resource, name, options }, signal);
  }

  async list<T extends KubeObject>(resource: Resource<T>, { signal, ...options }: ListOptions = {}): Promise<List<T>> {
    signal?.throwIfAborted();
    const items: T[] = [];
    const ended = Promise.withResolvers<string>();
    const close = this.#open(
      { verb: 'list', resource, options },
      {
        onEvent: ({ object }) => items.push(object as T),
        onEnd: ({ revision, error }) => (error ? ended.reject(error) : ended.resolve(String(revision))),
      },
    );
    try {
      return { resourceVersion: await abortable(ended.promise, signal), items };
    } finally {
      close();
    }
  }

  async *watch<T extends KubeObject>(resource: Resource<T>, { signal, ...options }: WatchOptions): AsyncIterable<WatchEvent<T>> {
    signal.throwIfAborted();
    const backlog = new WatchBacklog<WatchEvent<KubeObject>>();
    const close = this.#open(
      { verb: 'watch', resource, options },
      {
        onEvent: (event, bytes) => backlog.push(event, bytes),
        onEnd: ({ error }) => backlog.end(error),
      },
    );
    try {
      yield* backlog.events(signal) as AsyncIterable<WatchEvent<T>>;
    } finally {
      close();
    }
  }

  create<T extends KubeObject>(
    resource: Resource<T>,
    object: unknown,
    { signal, ...options }: WriteOptions & { name?: string } = {},
  ): Promise<T> {
    return this.#request({ verb: 'create', resource, body: JSON.stringify(object), options }, signal);
  }

  update<T extends KubeObject>(resource: Resource<T>, object: T, { signal, ...options }: WriteOptions = {}): Promise<T> {
    return this.#request({ verb: 'update', resource, body: JSON.stringify(object), options }, signal);
  }

  patch<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    type: PatchType,
    patch: unknown,
    { signal, ...options }: WriteOptions = {},
  ): Promise<T> {
    return this.#request({ verb: 'patch', resource, name, type, body: JSON.stringify(patch), options }, signal);
  }

  async delete<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    { signal, ...options }: DeleteOptions = {},
  ): Promise<void> {
    await this.#request({ verb: 'delete', resource, name, options }, signal);
  }

  async #request<T>(request: ThreadRequest, signal: AbortSignal | undefined): Promise<T> {
    signal?.throwIfAborted();
    const response = await this.#rpc.call<ThreadResponse>('request', { ...request, controller: currentWork()?.loop }, signal);
    recordProgress();
    if ('failure' in response)
      throw response.check ? new AdmissionError(response.failure, response.check) : new StatusError(response.failure);
    return ('value' in response ? parse(response.value, response.revision) : response.object) as T;
  }

  /** Returns the function that closes the stream. */
  #open(request: Omit<ThreadStream, 'stream'>, on: Pick<Listener, 'onEvent' | 'onEnd'>): () => void {
    const stream = ++this.#lastStream;
    const { resource, options } = request;
    this.#listeners.set(stream, { ...on, resource, ownershipOnly: options.ownershipOnly ?? false });
    this.#rpc.notify('open', { ...request, stream });
    return () => {
      if (this.#listeners.delete(stream)) this.#rpc.notify('close', stream);
    };
  }
}

/** Drops managedFields to save memory, except where a controller reads them: they tell which load balancer serves a Service. */
function parse(value: Uint8Array, revision: number): KubeObject {
  const object = parseUnmanaged(value, revision);
  if (object.kind !== 'Service' || (object as Service).spec?.type !== 'LoadBalancer') return object;

  const { managedFields } = parseValue(value, revision).metadata;
  if (managedFields) object.metadata.managedFields = managedFields;
  return object;
}

function ownershipOf({ group, version, kind }: Resource, value: Uint8Array, revision: number): KubeObject {
  return { apiVersion: group ? `${group}/${version}` : version, kind, metadata: parseOwnership(value, revision) };
}
