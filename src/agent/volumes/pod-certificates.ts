/**
 * The certificates in a pod's projected volumes (KEP 4317). The agent creates the key, which never leaves the node, and a
 * PodCertificateRequest, which a signer fulfills. The signer sets the renewal time.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delayUnlessAborted, wallTimeOf } from '../../lib/time/clock.ts';
import { certificatesIn } from '../../machinery/access/pem.ts';
import { type KeyType, signingRequest } from '../../machinery/access/signing-request.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Held } from '../../machinery/client/held-objects.ts';
import type { PodCertificateRequest } from '../../machinery/kinds/kind-types.ts';
import type { Node, Pod, Volume } from '../../machinery/kinds/types.ts';
import { podCertificateRequests, serviceAccounts } from '../../machinery/resources/resources.ts';
import { StorageError } from '../../storage/index.ts';
import type { Objects } from '../pod-facts/objects.ts';

type Source = NonNullable<NonNullable<NonNullable<Volume['projected']>['sources']>[number]['podCertificate']>;

/** A key and its certificates, in PEM. Empty if the volume has no file for it. */
export interface Credentials {
  key: string;
  chain: string;
}

export interface PodCertificatesOptions {
  client: Client;
  clock: Clock;
  logger: Logger;
  objects: Pick<Objects, 'holdOne'>;
  node: () => Pick<Node, 'metadata'>;
  /** The directory of the pod's volumes, where an earlier agent may have written certificates. */
  volumesDir: string;
  /** Called when a signer has responded. */
  onResponse: () => void;
}

interface State {
  current: Credentials | undefined;
  /** When to request a renewal (monotonic time). */
  refreshAtMs: number;
  pending?: { key: string; request: Held<PodCertificateRequest> };
  /** Why the signer has denied the request, which is final. */
  refusal?: string;
}

const retryMs = 10_000;
/** The retry delay of a denied renewal. */
const refusedMs = 600_000;
/** Most signers respond within this time. A pod that waits longer reports why. */
const responseMs = 5_000;

export class PodCertificates {
  readonly #options: PodCertificatesOptions;
  readonly #states = new Map<string, State>();
  #changed = Promise.withResolvers<void>();

  constructor(options: PodCertificatesOptions) {
    this.#options = options;
  }

  /** The certificate for the source at this index of a volume. Undefined before `ensure`. */
  get(volume: string, index: number): Credentials | undefined {
    return this.#states.get(`${volume}/${index}`)?.current;
  }

  /** When `ensure` must be called next (wall time); infinite when no certificate is due. */
  dueAtMs(pod: Pod): number {
    const { clock } = this.#options;
    const due = sourcesOf(pod).map(({ id }) => {
      const state = this.#states.get(id);
      if (!state) return 0;
      if (state.pending) return hasResponse(state) ? 0 : Number.POSITIVE_INFINITY;
      return state.refusal ? Number.POSITIVE_INFINITY : wallTimeOf(clock, state.refreshAtMs);
    });
    return Math.min(Number.POSITIVE_INFINITY, ...due);
  }

  /** Requests missing and expiring certificates. StorageError 'Volume' while one is missing. An old one stays until it is replaced. */
  async ensure(pod: Pod, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const sources = sourcesOf(pod);
    for (const { id, volume, source } of sources) {
      const state = this.#states.get(id) ?? { current: await this.#written(volume, source), refreshAtMs: 0 };
      this.#states.set(id, state);
      await this.#advance(pod, source, state, signal);
    }
    const states = sources.map(({ id, source }) => ({ source, state: this.#states.get(id)! }));
    const waiting = () => states.filter(({ state }) => !state.current && !state.refusal);
    const giveUp = new AbortController();
    const untilMs = clock.monotonicMs() + responseMs;
    const late = delayUnlessAborted(clock, responseMs, AbortSignal.any([signal, giveUp.signal]));
    for (;;) {
      const changed = this.#changed.promise;
      for (const { source, state } of waiting()) if (hasResponse(state)) await this.#advance(pod, source, state, signal);
      if (waiting().length === 0 || clock.monotonicMs() >= untilMs || signal.aborted) break;
      await Promise.race([changed, late]);
    }
    giveUp.abort();
    signal.throwIfAborted();
    const missing = states.find(({ state }) => !state.current)?.state;
    if (missing) throw new StorageError('Volume', missing.refusal ?? 'credential bundle is not issued yet');
  }

  /** Stops requesting certificates. */
  release(): void {
    for (const { pending } of this.#states.values()) pending?.request.release();
    this.#states.clear();
  }

  async #advance(pod: Pod, source: Source, state: State, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    if (hasResponse(state)) this.#take(state, source);
    if (state.pending || state.refusal || clock.monotonicMs() < state.refreshAtMs) return;
    try {
      state.pending = await this.#request(pod, source, signal);
    } catch (error) {
      signal.throwIfAborted();
      state.refreshAtMs = clock.monotonicMs() + retryMs;
      const message = `failed to request a certificate from ${source.signerName}: ${errorMessage(error)}`;
      if (!state.current) throw new StorageError('Volume', message, {}, error);
      logger.warn({ error, signer: source.signerName }, 'failed to renew a pod certificate; retrying');
    }
  }

  async #request(pod: Pod, source: Source, signal: AbortSignal): Promise<NonNullable<State['pending']>> {
    const { client, node, objects, onResponse } = this.#options;
    const { name: podName, namespace = '', uid: podUID = '' } = pod.metadata;
    const { name: nodeName, uid: nodeUID = '' } = node().metadata;
    const serviceAccountName = pod.spec?.serviceAccountName || 'default';
    const account = await client.get(serviceAccounts, serviceAccountName, { namespace, signal });
    const { csr, key } = await signingRequest([], source.keyType as KeyType);
    const owner = { apiVersion: 'v1', kind: 'Pod', name: podName, uid: podUID };
    const request = {
      metadata: { generateName: 'req-', namespace, ownerReferences: [owner] },
      spec: {
        signerName: source.signerName,
        podName,
        podUID,
        serviceAccountName,
        serviceAccountUID: account.metadata.uid ?? '',
        nodeName,
        nodeUID,
        ...(source.maxExpirationSeconds == null ? {} : { maxExpirationSeconds: source.maxExpirationSeconds }),
        ...(source.userAnnotations ? { unverifiedUserAnnotations: source.userAnnotations } : {}),
        stubPKCS10Request: csr.toString('base64'),
      },
    };
    const { metadata } = await client.create(podCertificateRequests, request as never, { namespace, signal });
    const onChange = () => {
      this.#changed.resolve();
      this.#changed = Promise.withResolvers();
      onResponse();
    };
    return { key, request: objects.holdOne(podCertificateRequests, namespace, metadata.name, onChange) };
  }

  #take(state: State, { signerName }: Source): void {
    const { clock, logger } = this.#options;
    const { key, request } = state.pending!;
    const response = request.get();
    request.release();
    delete state.pending;
    const { conditions = [], certificateChain = '', beginRefreshAt } = response?.status ?? {};
    // A pending request is deleted after a while, and then created again.
    const { type, reason, message } = conditions[0] ?? {};
    if (type === 'Issued') {
      state.current = { key, chain: certificatesIn(certificateChain).join('') };
      state.refreshAtMs = clock.monotonicMs() + Math.max(retryMs, Date.parse(String(beginRefreshAt)) - clock.wallMs());
    } else if (type) {
      const what = type === 'Denied' ? 'denied' : 'failed';
      const refusal = `PodCertificateRequest was permanently ${what}: reason=${JSON.stringify(reason)} message=${JSON.stringify(message)}`;
      if (!state.current) state.refusal = refusal;
      else logger.warn({ signer: signerName, refusal }, 'the signer did not renew a pod certificate');
      state.refreshAtMs = clock.monotonicMs() + refusedMs;
    }
  }

  async #written(volume: string, source: Source): Promise<Credentials | undefined> {
    const { credentialBundlePath, keyPath, certificateChainPath } = source;
    const read = (path: string | undefined) => (path ? readFile(join(this.#options.volumesDir, volume, path), 'utf8') : '');
    try {
      const bundle = await read(credentialBundlePath);
      const chainAt = bundle.indexOf('-----BEGIN CERTIFICATE');
      if (bundle) return { key: bundle.slice(0, chainAt), chain: bundle.slice(chainAt) };
      return { key: await read(keyPath), chain: await read(certificateChainPath) };
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return undefined;
      throw error;
    }
  }
}

/** True also when the request is gone. */
function hasResponse({ pending }: State): boolean {
  if (!pending?.request.isSynced()) return false;
  const response = pending.request.get();
  return !response || (response.status?.conditions?.length ?? 0) > 0;
}

function sourcesOf(pod: Pod): { id: string; volume: string; source: Source }[] {
  return (pod.spec?.volumes ?? []).flatMap(({ name, projected }) =>
    (projected?.sources ?? []).flatMap(({ podCertificate }, index) =>
      podCertificate ? [{ id: `${name}/${index}`, volume: name, source: podCertificate }] : [],
    ),
  );
}
