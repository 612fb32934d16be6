/**
 * Rotates all cluster keys step by step while this peer is the leader. Each step is one transaction, so the next leader can
 * resume. Also drops former CAs that are no longer used.
 */

import { isTrusted } from '../../api/access/certificates/records.ts';
import { pagePrefix } from '../../api/access/tokens/page-sessions.ts';
import { signingKeyIds, signingKeysKey, withNewestOnly, withNewSigningKey } from '../../api/access/tokens/signing-keys.ts';
import type { Api } from '../../api/types.ts';
import { type ClusterKeyFile, newClusterKey } from '../../data-dir/cluster-key-file.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { SettledClock } from '../../lib/time/settled-clock.ts';
import { caId } from '../../machinery/access/credentials.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import { caRecord, memberKey, tokenPrefix } from '../../records/cluster-records.ts';
import { caOf, type PkiHost, replaceCa } from '../../records/pki.ts';
import { membersIn } from '../../records/recorded-members.ts';
import { decodeKeys, encodeKeys, encryptionKeysKey, namedBySecret, rewrapped, unwrapKeys } from '../../store/index.ts';
import type { ClusterStore, Condition, Operation } from '../../store/types.ts';
import { Reconciler } from '../part.ts';
import type { Encryption } from '../state/encryption.ts';
import { unchangedFor } from '../unchanged-for.ts';
import { nextKeyStep } from './plan.ts';
import { formerUsers, tokensBehind } from './progress.ts';
import { type RotationRecord, rotationRecord, storedKeyRecords } from './record.ts';

const roundMs = 500;
/** The interval while no rotation is requested. */
const idleIntervalMs = 1_000;
/** Clients reread their token file within a minute. */
const rereadMs = 75_000;
/** The timeout for nodes to report that their pods have new tokens. Most that miss it are down. */
const tokensMsMax = 10 * 60_000;
const formerCaCheckIntervalMs = 60_000;
/** Each makes handshakes longer. Clients of older CAs must get the new certificate. */
const formerMax = 4;
/** Leaves headroom for the transaction's other operations. */
const deletedAtOnceMax = 200;
/** The credentials that admit nodes and users. The last prefix is that of Kubernetes bootstrap token Secrets. */
const entryPrefixes = [tokenPrefix, pagePrefix, '/registry/core/secrets/kube-system/bootstrap-token-'];

export interface RotationTaskOptions {
  encryption: Encryption;
  /** The store, without encryption. */
  store: ClusterStore;
  keys: ClusterKeyFile;
  api: Pick<Api, 'client' | 'certificates'>;
  nodeHealth: NodeHealth;
  ownId: string;
  /** For keys and certificates. */
  host: PkiHost;
  clock: Clock;
  logger: Logger;
}

export class RotationTask extends Reconciler {
  readonly #options: RotationTaskOptions;
  /** For how long this leader has waited for the same thing. */
  readonly #waitedMs: (what: string) => number;
  /** By a clock that is ahead, the certificates of a former CA look expired. */
  readonly #settled: SettledClock;
  #formerAtMs = 0;

  constructor(options: RotationTaskOptions) {
    super({
      ...options,
      name: 'the key rotation',
      intervalMs: () => (rotationRecord.get(options.store) ? roundMs : idleIntervalMs),
      reconcile: (signal) => this.round(signal),
      failure: 'key rotation step failed; retrying',
    });
    this.#options = options;
    this.#waitedMs = unchangedFor(options.clock);
    this.#settled = new SettledClock(options.clock);
  }

  /** Takes at most one step. */
  async round(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#options;
    const { value: record, unchanged } = rotationRecord.read(store);
    if (!record) {
      if (clock.monotonicMs() < this.#formerAtMs) return;
      await this.#forgetFormer(signal);
      this.#formerAtMs = clock.monotonicMs() + formerCaCheckIntervalMs;
      return;
    }
    const conditions = [unchanged];
    if (record.lost?.peer !== undefined && store.get(memberKey(record.lost.peer))) return;
    if (record.step === 'cluster-key') await this.#replaceClusterKey(record, conditions, signal);
    else if (record.step === 'authority') await this.#replaceCa(record, conditions, signal);
    else await this.#endOldTokens(conditions, signal);
  }

  async #replaceClusterKey(record: RotationRecord, conditions: Condition[], signal: AbortSignal): Promise<void> {
    const { store, keys, nodeHealth, ownId, encryption, host, logger } = this.#options;
    const stored = storedKeyRecords.byId(store);
    const holders = membersIn(store)
      .filter(({ log = 'held' }) => log === 'held')
      .map(({ id, nodeName }) => ({
        isAlive: id === ownId || nodeHealth.get(nodeName)?.verdict === 'alive',
        stored: stored.get(id),
      }));
    const { clusterKey: name } = record;
    const key = name === undefined ? undefined : keys.find(name);
    const step = nextKeyStep(name, holders, { waitedMs: this.#waitedMs(`key ${name}`), isHere: key !== undefined });
    if (step === 'make') {
      const next = newClusterKey(host.random);
      keys.add([next]);
      const operations = [rotationRecord.put({ ...record, clusterKey: namedBySecret(next).id })];
      await store.write({ conditions, operations }, signal);
    } else if (step === 'use' && key) {
      const present = store.get(encryptionKeysKey);
      if (!present) return;
      const value = encodeKeys(rewrapped(unwrapKeys(encryption.clusterKeys, decodeKeys(present.value)), key));
      const sameKeys = { key: encryptionKeysKey, modRevision: present.modRevision };
      const operations: Operation[] = [
        { type: 'put', key: encryptionKeysKey, value },
        rotationRecord.put({ ...record, clusterKey: undefined, step: 'authority' }),
        ...[...stored.keys()].map((id) => storedKeyRecords.at(id).delete()),
      ];
      const { ok } = await store.write({ conditions: [...conditions, sameKeys], operations }, signal);
      if (ok) logger.info({ clusterKey: name }, 'rotated the cluster key; re-encrypting all encrypted values');
    }
  }

  async #replaceCa(record: RotationRecord, conditions: Condition[], signal: AbortSignal): Promise<void> {
    const { encryption, api, host, logger } = this.#options;
    const { store } = encryption;
    const { lost } = record;
    const { value: ca, unchanged } = caRecord.read(store);
    const signing = store.get(signingKeysKey);
    if (!ca) return;
    if (lost) {
      await api.certificates.revokeIssuedOn(lost.nodeName, signal);
      const doubtful = api.certificates.live(caId(ca.cert)).filter((one) => !isTrusted(one, lost.sinceMs));
      const ids = doubtful.map(({ id }) => id);
      if (ids.length > 0) await api.certificates.revoke(ids, signal);
    }
    const next = await replaceCa(ca, host, lost?.sinceMs);
    const former = next.former?.slice(0, formerMax) ?? [];
    const sameSigning = { key: signingKeysKey, modRevision: signing?.modRevision ?? 0 };
    const operations: Operation[] = [
      caRecord.put({ ...next, former }),
      { type: 'put', key: signingKeysKey, value: withNewSigningKey(signing?.value) },
      rotationRecord.put({ ...record, step: 'tokens' }),
      ...(await this.#lastEntries(signal)),
    ];
    const { ok } = await store.write({ conditions: [...conditions, unchanged, sameSigning], operations }, signal);
    if (ok) logger.info({}, 'rotated the CA; join tokens and dashboard sessions are revoked');
  }

  /** Deletes these credentials until the rest fits into one transaction, and returns the operations that delete the rest. */
  async #lastEntries(signal: AbortSignal): Promise<Operation[]> {
    const { store } = this.#options;
    for (;;) {
      const found = entryPrefixes.flatMap((prefix) => store.list(prefix, { limit: deletedAtOnceMax + 1 }).records);
      const operations = found.slice(0, deletedAtOnceMax).map(({ key }): Operation => ({ type: 'delete', key }));
      if (found.length <= deletedAtOnceMax) return operations;
      await store.write({ conditions: [], operations }, signal);
    }
  }

  async #endOldTokens(conditions: Condition[], signal: AbortSignal): Promise<void> {
    const { encryption, api, logger } = this.#options;
    const { store } = encryption;
    const signing = store.get(signingKeysKey);
    const { value: present, unchanged } = caRecord.read(store);
    if (!signing || !present) return;
    const [key = ''] = signingKeyIds(signing.value);
    const names = membersIn(store).map(({ nodeName }) => nodeName);
    const behind = await tokensBehind(api.client(), names, key);
    const waitedMs = this.#waitedMs(`tokens of ${key}, ${behind.length > 0 ? 'which some lack' : 'which all have'}`);
    if (waitedMs < (behind.length > 0 ? tokensMsMax : rereadMs)) return;
    const former = present.former?.map((each) => ({ ...each, retired: true as const })) ?? [];
    const sameSigning = { key: signingKeysKey, modRevision: signing.modRevision };
    const operations: Operation[] = [
      { type: 'put', key: signingKeysKey, value: withNewestOnly(signing.value) },
      caRecord.put({ ...present, former }),
      rotationRecord.delete(),
    ];
    const { ok } = await store.write({ conditions: [...conditions, sameSigning, unchanged], operations }, signal);
    if (!ok) return;
    if (behind.length > 0)
      logger.warn({ behind }, 'old service account tokens are now rejected, although some pods may not have new ones');
    else logger.info({}, 'all pods have new service account tokens; old ones are now rejected');
  }

  /** Oldest first: the clients of each need the cross-certificates of all later ones. */
  async #forgetFormer(signal: AbortSignal): Promise<void> {
    const { encryption, api, logger } = this.#options;
    const { store } = encryption;
    const nowMs = this.#settled.wallMs();
    const { unchanged } = caRecord.read(store);
    const { former = [], ...ca } = caOf(store);
    if (former.length === 0) return;
    const users = await formerUsers(former, api, nowMs);
    const isUsed = users.map(({ certificates, pods }) => certificates.length + pods.length > 0);
    const kept = former.slice(0, isUsed.lastIndexOf(true) + 1);
    if (kept.length === former.length) return;
    const operations = [caRecord.put({ ...ca, ...(kept.length > 0 ? { former: kept } : {}) })];
    const { ok } = await store.write({ conditions: [unchanged], operations }, signal);
    if (ok) logger.info({ forgotten: former.length - kept.length }, 'removed the previous CA, which is no longer in use');
  }
}
