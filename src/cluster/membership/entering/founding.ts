/** The first writes of a cluster, and what every start must find in the store before it may serve. */

import { randomUUID } from 'node:crypto';
import type { NodeConfig } from '../../../config/config.ts';
import { ClusterKeyFile } from '../../../data-dir/cluster-key-file.ts';
import { ownNetworks } from '../../../host/linux/network.ts';
import { decodeJson } from '../../../lib/bytes.ts';
import type { Clock } from '../../../lib/clock.ts';
import { delay } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import {
  type AuthorityRecord,
  authorityKey,
  encodeRecord,
  type MemberRecord,
  memberKey,
  nodeNameKey,
  type SettingsRecord,
  settingsKey,
} from '../../../records/cluster-records.ts';
import { putOwnFacts } from '../../../records/member-record.ts';
import { createAuthority } from '../../../records/pki.ts';
import type { ClusterStore } from '../../../store/types.ts';
import type { DaemonContext } from '../../context.ts';
import { Encryption } from '../../state/encryption.ts';
import type { StateReplica } from '../../state/state-replica.ts';
import { authorityOf } from '../authority.ts';
import { rangeProblems } from '../start-checks.ts';
import { openClusterKey } from './cluster-key.ts';
import type { OwnMembership } from './own-membership.ts';
import { withSecondFamily } from './second-family.ts';

const retryMs = 100;

/** What a machine must know of its cluster before it may serve. */
export interface OpenedCluster {
  settings: SettingsRecord;
  encryption: Encryption;
  authority: AuthorityRecord;
  clusterKeys: ClusterKeyFile;
}

/** Waits until this machine has the state of a founded cluster and can decrypt it. The founder founds the cluster. */
export async function openCluster(
  { config, paths, identity, clock, logger }: DaemonContext,
  {
    state,
    membership,
    self,
    signal,
  }: { state: StateReplica; membership: OwnMembership; self: MemberRecord; signal: AbortSignal },
): Promise<OpenedCluster> {
  const { cluster: store } = state;
  let clusterKeys = new ClusterKeyFile(paths.clusterKey);
  const openEncryption = async () => {
    const [file, ownId, ask] = [paths.clusterKey, identity.id, membership.ask];
    clusterKeys = await openClusterKey({ file, ownId, ask, store, clock, logger, signal });
    return new Encryption({ store, clusterKeys: clusterKeys.find, resources: config.encryption.resources, logger });
  };
  const founded = identity.founder ? await foundCluster(store, openEncryption, config, self, clock, signal) : undefined;
  await awaitFoundation(store, signal);
  const settings = await currentSettings(store, config, { clock, logger, signal });
  membership.followMembers();
  const encryption = founded ?? (await openEncryption());
  membership.opened(encryption);
  return { settings, encryption, authority: authorityOf(encryption.store), clusterKeys };
}

/**
 * Creates the certificate authority and the settings unless they exist, in one transaction. Only the founder calls it.
 * `openEncryption` creates the cluster key first, so that the authority's private key is never in the log unencrypted. Returns
 * what it has opened.
 */
async function foundCluster(
  store: ClusterStore,
  openEncryption: () => Promise<Encryption>,
  config: NodeConfig,
  self: MemberRecord,
  clock: Clock,
  signal: AbortSignal,
): Promise<Encryption | undefined> {
  await barrierUntilReady(store, clock, signal);
  if (store.get(settingsKey)) return undefined;
  const authority = await createAuthority(clock, 'kontiki-ca');
  const settings: SettingsRecord = { clusterId: randomUUID(), ...config.cluster };
  const keys = [settingsKey, authorityKey, memberKey(self.id), nodeNameKey(self.nodeName)];
  const values = [encodeRecord(settings), encodeRecord(authority), encodeRecord(self), Buffer.from(JSON.stringify(self.id))];
  const encryption = await openEncryption();
  await encryption.store.write(
    {
      conditions: keys.map((key) => ({ key, modRevision: 0 })),
      operations: keys.map((key, position) => ({ type: 'put', key, value: values[position] as Uint8Array })),
    },
    signal,
  );
  return encryption;
}

/** Waits until this peer's store belongs to a founded cluster. The authority may be encrypted. */
async function awaitFoundation(store: ClusterStore, signal: AbortSignal): Promise<void> {
  while (!store.get(settingsKey) || !store.get(authorityKey)) {
    await store.waitForRevision(store.revision + 1, signal);
    signal.throwIfAborted();
  }
}

/** The cluster's settings, with the second address family if this machine's configuration is the first to have it. */
async function currentSettings(
  store: ClusterStore,
  { cluster, nodeIp }: NodeConfig,
  { clock, logger, signal }: { clock: Clock; logger: Logger; signal: AbortSignal },
): Promise<SettingsRecord> {
  for (;;) {
    const stored = store.get(settingsKey)!;
    const settings = decodeJson<SettingsRecord>(stored.value);
    const wider = withSecondFamily(settings, cluster);
    const problems = rangeProblems(wider ?? settings, nodeIp, ownNetworks());
    // What a cluster has cannot be changed, so these are only told.
    for (const problem of problems) logger.warn({ problem }, "the cluster's CIDRs overlap");
    if (!wider || problems.length > 0) return settings;
    await barrierUntilReady(store, clock, signal);
    const written = await store.write(
      {
        conditions: [{ key: settingsKey, modRevision: stored.modRevision }],
        operations: [{ type: 'put', key: settingsKey, value: encodeRecord(wider) }],
      },
      signal,
    );
    if (written.ok) return wider;
  }
}

/** Updates this peer's record, because its addresses may change with a restart. Retries until it succeeds. */
export async function refreshMember(store: ClusterStore, self: MemberRecord, clock: Clock, signal: AbortSignal): Promise<void> {
  for (;;) {
    await barrierUntilReady(store, clock, signal);
    try {
      await putOwnFacts(store, self, signal);
      return;
    } catch (error) {
      if (signal.aborted) throw error;
      await delay(clock, retryMs, signal);
    }
  }
}

/** Repeats the barrier while there is no leader yet. */
async function barrierUntilReady(store: ClusterStore, clock: Clock, signal: AbortSignal): Promise<void> {
  for (;;) {
    try {
      return await store.barrier(signal);
    } catch (error) {
      if (signal.aborted) throw error;
      await delay(clock, retryMs, signal);
    }
  }
}
