/** Queries nodes for the evidence about a pod, but only for what the caller could find out with kubectl. See docs/adr/0072-diagnosis.md. */

import type { Client } from '../machinery/client/client.ts';
import { type BackendCounters, backendCountersPath, type PodCounters, podCountersPath } from '../machinery/diagnosis/counters.ts';
import type { Pod } from '../machinery/kinds/types.ts';
import { type Evidence, type EvidenceRequest, evidencePath, type Listener } from '../machinery/pods/evidence.ts';
import { isReason, StatusError } from '../machinery/values/status.ts';
import { may } from './rights.ts';

/** Posts to a node's agent and returns its JSON; rejects with StatusError. */
export type CallAgent = (request: { nodeName: string; path: string; body: Uint8Array; timeoutMs: number }) => Promise<unknown>;

export const listenersHidden = 'listening ports (needs create on pods/portforward)';

const responseTimeoutMs = 5_000;
/** `status` waits 3 s for all problems. One silent node must not hide the others. */
const searchTimeoutMs = 2_300;
const cacheMs = 30_000;
const verbs = { log: 'get', exec: 'create', portforward: 'create' };

/** Dashboards repeat the search for problems, which queries every node, and looks at a pod of each Service. */
export class RecentResponses<T> {
  #sinceMs = 0;
  #responses = new Map<string, T>();

  at(nowMs: number): Map<string, T> {
    if (Math.abs(nowMs - this.#sinceMs) > cacheMs) {
      this.#sinceMs = nowMs;
      this.#responses = new Map();
    }
    return this.#responses;
  }
}

/** By node and path. */
export type CounterResponses = Map<string, Promise<unknown>>;

/** Lives for one request. */
export class NodeEvidence {
  readonly #client: Client;
  readonly #callAgent: CallAgent | undefined;
  readonly #signal: AbortSignal;
  readonly #permissions = new Map<string, Promise<boolean>>();
  /** By pod UID, since Services that share a pod request it at the same time. */
  readonly #listenerRequests = new Map<string, Promise<Evidence>>();
  /** Nodes that did not respond are not queried again. */
  readonly #silent = new Set<string>();
  readonly #counters: CounterResponses;
  readonly #countersTimeoutMs: number;

  constructor(client: Client, callAgent: CallAgent | undefined, signal: AbortSignal, recentCounters?: CounterResponses) {
    this.#counters = recentCounters ?? new Map();
    this.#countersTimeoutMs = recentCounters ? searchTimeoutMs : responseTimeoutMs;
    this.#client = client;
    this.#callAgent = callAgent;
    this.#signal = signal;
  }

  get isAvailable(): boolean {
    return this.#callAgent !== undefined;
  }

  may({ metadata: { namespace, name } }: Pod, subresource: keyof typeof verbs): Promise<boolean> {
    const key = `${namespace}/${name}/${subresource}`;
    const attributes = { verb: verbs[subresource], resource: 'pods', subresource, namespace, name };
    const allowed = this.#permissions.get(key) ?? may(this.#client, attributes, this.#signal);
    this.#permissions.set(key, allowed);
    return allowed;
  }

  /** `unchecked` says what is left out, and why. */
  async of(pod: Pod, wanted: Omit<EvidenceRequest, 'podUid'>): Promise<Evidence & { unchecked: string[] }> {
    const { container, ended, process, path, program } = wanted;
    const mayInspect = await this.may(pod, 'exec');
    const log = wanted.log && (await this.may(pod, 'log'));
    const listeners = wanted.listeners && (await this.maySeeListeners(pod));
    const inside = mayInspect ? { process, path, program } : {};

    const unchecked: string[] = [];
    if (log === false) unchecked.push('the log (needs get on pods/log)');
    if (!mayInspect) unchecked.push('files and variables (needs create on pods/exec)');
    if (listeners === false) unchecked.push(listenersHidden);

    const request = { podUid: pod.metadata.uid ?? '', container, ended, log, listeners, ...inside };
    this.#signal.throwIfAborted();
    const response = await this.#request<Evidence>(pod.spec?.nodeName ?? '', evidencePath, request);
    return typeof response === 'string' ? { unchecked: [`the evidence on its node (${response})`] } : { ...response, unchecked };
  }

  /** Undefined if unknown. */
  async listeners(pod: Pod, cache?: Map<string, Listener[] | undefined>): Promise<Listener[] | undefined> {
    const container = pod.status?.containerStatuses?.find(({ state }) => state?.running)?.name;
    if (!container || !this.isAvailable) return undefined;
    if (!(await this.maySeeListeners(pod))) return undefined;

    const { uid = '' } = pod.metadata;
    if (cache?.has(uid)) return cache.get(uid);

    const request = this.#listenerRequests.get(uid) ?? this.of(pod, { container, ended: false, listeners: true });
    this.#listenerRequests.set(uid, request);
    const { listeners } = await request;
    cache?.set(uid, listeners);
    return listeners;
  }

  /** Undefined if unknown. The pod may log the handshake as a bad request, so probe only with a suspicion. */
  async speaksTls(pod: Pod, tlsPort: number): Promise<boolean | undefined> {
    const container = pod.status?.containerStatuses?.[0]?.name;
    if (!container || !this.isAvailable || !(await this.maySeeListeners(pod))) return undefined;

    const request: EvidenceRequest = { podUid: pod.metadata.uid ?? '', container, ended: false, tlsPort };
    const response = await this.#request<Evidence>(pod.spec?.nodeName ?? '', evidencePath, request);
    return typeof response === 'string' ? undefined : response.speaksTls;
  }

  async maySeeListeners(pod: Pod): Promise<boolean> {
    return (await this.may(pod, 'exec')) || this.may(pod, 'portforward');
  }

  /** Of a pod that the caller has read. Undefined if it has hit no limit; a string says why that is unknown. */
  async podCounters({ metadata, spec }: Pod): Promise<PodCounters | string | undefined> {
    const all = await this.allPodCounters(spec?.nodeName ?? '');
    return typeof all === 'string' ? all : all.find(({ uid }) => uid === metadata.uid);
  }

  /** Of all namespaces: show only those of objects that the caller has read. */
  allPodCounters(nodeName: string): Promise<PodCounters[] | string> {
    return this.#countersOf(nodeName, podCountersPath);
  }

  /** Of all namespaces, too. */
  backendCounters(nodeName: string): Promise<BackendCounters[] | string> {
    return this.#countersOf(nodeName, backendCountersPath);
  }

  async #countersOf<T>(nodeName: string, path: string): Promise<T[] | string> {
    this.#signal.throwIfAborted();
    if (!this.isAvailable) return [];

    const response = this.#counters.get(nodeName + path) ?? this.#request(nodeName, path, {}, this.#countersTimeoutMs);
    this.#counters.set(nodeName + path, response);
    if (typeof (await response) === 'string') this.#counters.delete(nodeName + path);
    return response as Promise<T[] | string>;
  }

  /** Returns the reason if there is no response. The agent's own message may name paths of the host; it is in the node's log. */
  async #request<T>(nodeName: string, path: string, request: object, timeoutMs = responseTimeoutMs): Promise<T | string> {
    const silence = `${nodeName} does not respond`;
    if (this.#silent.has(nodeName)) return silence;

    try {
      const body = Buffer.from(JSON.stringify(request));
      return ((await this.#callAgent?.({ nodeName, path, body, timeoutMs })) ?? {}) as T;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      if (!isReason(error, 'ServiceUnavailable')) return `${nodeName} could not read it`;
      this.#silent.add(nodeName);
      return silence;
    }
  }
}
