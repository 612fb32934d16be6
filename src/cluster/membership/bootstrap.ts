/** The first writes of a cluster, and what every start must find in the store before it may serve. */

import { ClusterKeyFile } from '../../data-dir/cluster-key-file.ts';
import { assert } from '../../lib/assert.ts';
import { retry } from '../../lib/async/retry.ts';
import { randomUuid } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import {
  type CaRecord,
  caKey,
  caRecord,
  type MemberRecord,
  memberRecords,
  nodeNameRecords,
  type SettingsRecord,
  settingsKey,
  settingsRecord,
} from '../../records/cluster-records.ts';
import { putOwnFacts } from '../../records/member-record.ts';
import { caOf, createCa } from '../../records/pki.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { DaemonContext } from '../context.ts';
import { defaultNames } from '../defaults/names.ts';
import { adoptedRecord } from '../defaults/record.ts';
import { Encryption } from '../state/index.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { hostOverlaps, withSecondFamily } from './cidrs.ts';
import { openClusterKey } from './join/cluster-key.ts';
import type { OwnMembership } from './node.ts';

const retryMs = 100;
/** How long the first node waits for the latest state when it restarts. */
const quorumWaitMs = 5_000;

/** What a node must know of its cluster before it may serve. */
export interface OpenedCluster {
  settings: SettingsRecord;
  encryption: Encryption;
  ca: CaRecord;
  clusterKeys: ClusterKeyFile;
}

/** Waits until this node has the state of a bootstrapped cluster and can decrypt it. The first node bootstraps it. */
export async function openCluster(
  context: DaemonContext & { state: StateReplica; membership: OwnMembership; self: MemberRecord; signal: AbortSignal },
): Promise<OpenedCluster> {
  const { config, paths, identity, host, logger, state, membership, self, signal } = context;
  const { cluster: store } = state;
  let clusterKeys = new ClusterKeyFile(host.files, paths.clusterKey);
  const openEncryption = async () => {
    const [file, ownId, sendRequest] = [paths.clusterKey, identity.id, membership.sendRequest];
    clusterKeys = await openClusterKey({ file, ownId, sendRequest, store, host, logger, signal });
    return new Encryption({ store, clusterKeys: clusterKeys.find, resources: config.encryption.resources, logger });
  };
  const founded = identity.founder ? await bootstrapCluster(context, store, openEncryption, self, signal) : undefined;
  await awaitBootstrap(store, signal);
  const settings = await currentSettings(context, store, signal);
  membership.watchMembers();
  const encryption = founded ?? (await openEncryption());
  membership.opened(encryption);
  return { settings, encryption, ca: caOf(encryption.store), clusterKeys };
}

/**
 * Creates the CA and the settings in one transaction, unless they exist. Only the bootstrap node calls it. `openEncryption`
 * creates the cluster key first, so that the CA's private key is never in the log unencrypted. Returns what it has opened.
 */
async function bootstrapCluster(
  { config, host, clock }: DaemonContext,
  store: ClusterStore,
  openEncryption: () => Promise<Encryption>,
  self: MemberRecord,
  signal: AbortSignal,
): Promise<Encryption | undefined> {
  await untilSuccess(clock, signal, () =>
    store.barrier(timeoutSignal(clock, quorumWaitMs, signal)).catch((error: unknown) => {
      // Once the cluster exists, this node starts without a quorum like any other.
      if (signal.aborted || !store.get(settingsKey)) throw error;
    }),
  );
  if (store.get(settingsKey)) return undefined;
  const ca = await createCa(host, 'kontiki-ca');
  const settings: SettingsRecord = { clusterId: randomUuid(host.random), ...config.cluster };
  const operations = [
    settingsRecord.put(settings),
    caRecord.put(ca),
    adoptedRecord.put(defaultNames),
    memberRecords.at(self.id).put(self),
    nodeNameRecords.at(self.nodeName).put(self.id),
  ];
  const encryption = await openEncryption();
  await encryption.store.write({ conditions: operations.map(({ key }) => ({ key, modRevision: 0 })), operations }, signal);
  return encryption;
}

/** Waits until this peer's store belongs to a bootstrapped cluster. The CA may be encrypted. */
async function awaitBootstrap(store: ClusterStore, signal: AbortSignal): Promise<void> {
  while (!store.get(settingsKey) || !store.get(caKey)) {
    await store.waitForRevision(store.revision + 1, signal);
    signal.throwIfAborted();
  }
}

/** The cluster's settings, with the second IP family if this node's configuration is the first to have it. */
async function currentSettings(
  { config, host, clock, logger }: DaemonContext,
  store: ClusterStore,
  signal: AbortSignal,
): Promise<SettingsRecord> {
  for (;;) {
    const { value: settings, unchanged } = settingsRecord.read(store);
    assert(settings, 'a bootstrapped cluster must have settings');
    const wider = withSecondFamily(settings, config.cluster);
    const problems = hostOverlaps(wider ?? settings, config, host.network);
    // A cluster's CIDRs are immutable, so these are only logged.
    for (const problem of problems) logger.warn({ problem }, "the cluster's CIDRs overlap");
    if (!wider || problems.length > 0) return settings;
    await barrierUntilReady(store, clock, signal);
    const written = await store.write({ conditions: [unchanged], operations: [settingsRecord.put(wider)] }, signal);
    if (written.ok) return wider;
  }
}

/** Updates this peer's record, because its addresses may change with a restart. Retries until it succeeds. */
export function refreshMember(store: ClusterStore, self: MemberRecord, clock: Clock, signal: AbortSignal): Promise<void> {
  return untilSuccess(clock, signal, async () => {
    await store.barrier(signal);
    await putOwnFacts(store, self, signal);
  });
}

/** Repeats the barrier while there is no leader yet. */
const barrierUntilReady = (store: ClusterStore, clock: Clock, signal: AbortSignal): Promise<void> =>
  untilSuccess(clock, signal, () => store.barrier(signal));

async function untilSuccess(clock: Clock, signal: AbortSignal, attempt: () => Promise<void>): Promise<void> {
  await retry({ clock, delayMs: retryMs, isRetryable: () => !signal.aborted, signal }, attempt);
}
