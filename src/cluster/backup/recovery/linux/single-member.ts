/** Turns a store image into the data of a single-member cluster. Every recovery ends here. */

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { type NodeConfig, pathsOf } from '../../../../config/config.ts';
import { writeFreshLog } from '../../../../consensus/index.ts';
import { readClusterKeys, writeClusterKeys } from '../../../../data-dir/cluster-key-file.ts';
import type { Identity } from '../../../../data-dir/identity.ts';
import { newPeerKey } from '../../../../data-dir/identity.ts';
import { writeDurably } from '../../../../host/linux/durable-file.ts';
import { linuxFiles, linuxHost } from '../../../../host/linux/index.ts';
import { peerAddress } from '../../../../lib/net/addresses.ts';
import { systemRandom } from '../../../../lib/random.ts';
import type { Clock } from '../../../../lib/time/clock.ts';
import type { MemberRecord } from '../../../../records/cluster-records.ts';
import { createCa } from '../../../../records/pki.ts';
import {
  decodeKeys,
  encryptionKeysKey,
  namedBySecret,
  reviseImage,
  type StoreImage,
  writeImage,
} from '../../../../store/index.ts';
import { stampOf } from '../../../membership/replace/log-damage.ts';
import { RecoveryError } from '../errors.ts';
import { forceNewCluster } from '../force-new-cluster.ts';
import { type Handover, handoverRecords, isFormerBackupRecord } from '../handover.ts';
import { detachedVolumes, type Freshness, unverifiedVolumes } from '../restored-volumes.ts';
import { commitStaging } from './staging.ts';

export interface SingleMember {
  peer: string;
  clusterId: string;
  formerClusterId: string;
  /** The first revision of the new cluster. */
  revision: number;
  fenced: { id: string; nodeName: string }[];
  /** The Node objects that were removed. */
  nodes: string[];
  /** The PVCs whose pods wait until the nodes with their replicas are back. */
  unverifiedVolumes: string[];
  /** The directory with the replaced files. */
  replaced: string | undefined;
  /** Until `kontiki backup resume`. */
  backupsPaused?: true;
}

/** How to treat encrypted values. */
export interface EncryptedValuesOptions {
  /** Files that may hold the cluster key, besides this node's own. */
  keyFiles: readonly string[];
  /** The key that came with the image. */
  clusterKey?: Buffer;
  /** Continue without the key: encrypted values are lost. */
  discard: boolean;
}

/**
 * The cluster keys from the file that has the image's key, that one first. Undefined when there are no encrypted values or they
 * are discarded. Throws RecoveryError 'ClusterKeyMissing'.
 */
function clusterKeysFor(image: StoreImage, files: readonly string[], known: EncryptedValuesOptions) {
  if (known.discard) return undefined;
  const record = image.records.flat().find(({ key }) => key === encryptionKeysKey);
  if (!record) return undefined;
  const { clusterKey } = decodeKeys(record.value);
  for (const keys of [known.clusterKey ? [known.clusterKey] : [], ...files.map((file) => readClusterKeys(linuxFiles, file))]) {
    const key = keys.find((each) => namedBySecret(each).id === clusterKey);
    if (key) return [key, ...keys.filter((other) => other !== key)];
  }
  throw new RecoveryError(
    'ClusterKeyMissing',
    `its Secrets are encrypted with cluster key ${clusterKey}, which is missing from ${files.join(', ')}: pass a copy of cluster.key ` +
      'from the data directory of any node of that cluster with --cluster-key, or discard the Secrets with --discard-secrets',
  );
}

export async function newIdentity(nodeName: string): Promise<Identity> {
  return { ...(await newPeerKey(systemRandom)), incarnation: 0, nodeName, member: false, founder: false };
}

/**
 * Builds the files in `staging` (from beginStaging) and commits them all at once. `term` must be above every term that a member
 * of the former cluster may have sent to this peer.
 */
export async function becomeSingleMember(options: {
  config: NodeConfig;
  identity: Identity;
  image: StoreImage;
  freshness: Freshness;
  term: number;
  staging: string;
  clock: Clock;
  /** A wall time that has certainly passed, for a node whose clock is behind. */
  passedMs?: number;
  encrypted: EncryptedValuesOptions;
  handover?: Handover;
}): Promise<SingleMember> {
  const { config, identity, image, term, staging, clock, passedMs = 0, encrypted } = options;
  const { id, privateKey, incarnation, nodeName } = identity;
  const self: MemberRecord = {
    id,
    nodeName,
    addresses: [peerAddress(config.nodeIp, config.peer.port)],
    apiAddress: config.nodeIp,
    apiPort: config.api.port,
  };
  const clusterId = randomUUID();
  const keys = clusterKeysFor(image, [...encrypted.keyFiles, pathsOf(config.dataDir).clusterKey], encrypted);
  if (keys) writeClusterKeys(linuxFiles, join(staging, 'cluster.key'), keys);
  const ca = encrypted.discard ? await createCa({ ...linuxHost(), clock }, 'kontiki-ca') : undefined;
  const nowMs = Math.max(clock.wallMs(), passedMs);
  const refounding = forceNewCluster(image, self, clusterId, nowMs, { discardEncrypted: encrypted.discard, ca });
  const unverified = unverifiedVolumes(image, options.freshness);
  const handover = handoverRecords(image, refounding, options.handover ?? {}, nowMs);
  const drops = (key: string) => refounding.drops(key) || isFormerBackupRecord(key);
  const puts = new Map([...refounding.puts, ...handover.puts, ...unverified.map(({ key, value }) => [key, value] as const)]);
  for (const [key, value] of detachedVolumes(image, puts, options.handover?.detachedVolumes ?? [], randomUUID))
    puts.set(key, value);
  await writeImage(join(staging, 'store'), reviseImage(image, { ...refounding, drops, puts }));
  await writeFreshLog(join(staging, 'raft'), { peer: id, applied: { index: image.index, term: image.term }, term });
  writeDurably(join(staging, 'members.json'), JSON.stringify([{ id, addresses: self.addresses, nodeName }]));
  // Never a founder: if this log is lost later, an empty one must not bootstrap a second cluster under this identity.
  const next: Identity = { id, privateKey, incarnation: incarnation + 1, nodeName, member: true, founder: false };
  writeDurably(join(staging, 'identity.json'), `${JSON.stringify(next, null, 2)}\n`);
  const replaced = commitStaging(config.dataDir, `replaced-${stampOf(clock)}`);
  const { formerClusterId, revision, fenced, nodes } = refounding;
  return {
    peer: id,
    clusterId,
    formerClusterId,
    revision,
    fenced: fenced.map((member) => ({ id: member.id, nodeName: member.nodeName })),
    nodes,
    unverifiedVolumes: unverified.map(({ name }) => name),
    replaced,
    ...(handover.origin.pause && { backupsPaused: true }),
  };
}
