/**
 * Notifies this node's parts when the CA or the service account signing key is rotated. They share one CA record, which is
 * updated in place.
 */
import { signingKeyIds, signingKeysKey } from '../../api/access/tokens/signing-keys.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Credentials } from '../../machinery/access/credentials.ts';
import { type CaRecord, caKey } from '../../records/cluster-records.ts';
import { caOf, shownCas } from '../../records/pki.ts';
import type { ClusterStore } from '../../store/types.ts';
import { Reconciler, records } from '../part.ts';
import { adoptCa } from './ca-renewal.ts';

const resyncMs = 60_000;
/** The values may need a cluster key that this node is still fetching. */
const retryMs = 200;

export interface CurrentKeysOptions {
  /** Decrypts values. */
  store: ClusterStore;
  ca: CaRecord;
  clock: Clock;
  logger: Logger;
}

export class CurrentKeys extends Reconciler {
  readonly #options: CurrentKeysOptions;
  readonly #listeners = new Set<() => void>();
  #credentials: Credentials;
  #isBehind = false;

  constructor(options: CurrentKeysOptions) {
    super({
      ...options,
      name: 'the current keys',
      intervalMs: () => (this.#isBehind ? retryMs : resyncMs),
      watch: [records(options.store.local, caKey, signingKeysKey)],
      reconcile: () => this.#reconcile(),
      failure: "failed to read the cluster's current keys; retrying",
    });
    this.#options = options;
    this.#credentials = { rootCertificate: shownCas(options.ca) };
  }

  get credentials(): Credentials {
    return this.#credentials;
  }

  /** Calls `listener` after each change. Returns the unsubscribe function. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #reconcile(): void {
    const { store, ca } = this.#options;
    this.#isBehind = true;
    const present = caOf(store.local);
    const signing = store.local.get(signingKeysKey);
    this.#isBehind = false;
    const [tokenKey] = signing ? signingKeyIds(signing.value) : [];
    const hasChanged = adoptCa(ca, present) || tokenKey !== this.#credentials.tokenKey;
    if (!hasChanged) return;
    this.#credentials = { rootCertificate: shownCas(ca), ...(tokenKey === undefined ? {} : { tokenKey }) };
    for (const listener of this.#listeners) listener();
  }
}
