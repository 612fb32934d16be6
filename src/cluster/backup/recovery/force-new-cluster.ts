/** Rewrites the store for a new single-node cluster, after a restore or the loss of the other nodes. Pure. */

import { pagePrefix } from '../../../api/access/tokens/page-sessions.ts';
import { decodeJson } from '../../../lib/text/bytes.ts';
import {
  type CaRecord,
  caKey,
  encodeRecord,
  type MemberRecord,
  memberKey,
  memberPrefix,
  nodeNameKey,
  nodeNameRecords,
  type SettingsRecord,
  settingsKey,
  tokenPrefix,
} from '../../../records/cluster-records.ts';
import { encryptedBy, encryptionKeysKey, type StoreImage, type StoreRevision } from '../../../store/index.ts';
import { adoptedRecord, defaultsOfNode } from '../../defaults/record.ts';
import { RecoveryError } from './errors.ts';

/** More than any cluster can write. Revisions have 48 bits, which last until the year 2109. */
const revisionsPerMs = 64;
const clockTrustedUntilMs = Date.UTC(2100, 0);
/**
 * The margin when the clock does not help, since clients may have seen later writes than the recovered ones: ten years of three
 * writes a second.
 */
export const revisionMargin = 1_000_000_000;

/**
 * The first revision of a cluster that is bootstrapped from a state with revision `known`. It is derived from the time, since an
 * empty node cannot otherwise know what clients saw after that state was saved, such as an earlier recovery. It increases even if
 * the clock is behind or absurd.
 */
export function initialRevision(known: number, nowMs: number): number {
  const byClock = nowMs < clockTrustedUntilMs ? Math.floor(nowMs) * revisionsPerMs : 0;
  return byClock > known ? byClock : known + revisionMargin;
}

const droppedPrefixes = [memberPrefix, nodeNameRecords.prefix, tokenPrefix, pagePrefix];
export const nodePrefix = '/registry/core/nodes/';

export interface NewClusterResult extends StoreRevision {
  /** The nodes whose records are deleted. They never return under their old identity. */
  fenced: MemberRecord[];
  /** The names of their Node objects, which are deleted too. */
  nodes: string[];
  formerClusterId: string;
}

/**
 * Makes `self` the only member of a cluster with a new ID. Deletes the old member records, node names and join tokens, and the
 * other members' Node objects, whose pods are then replaced like those of any deleted node. With `discardEncrypted`, for a lost
 * cluster key, it also deletes encrypted values and their keys. These include the CA, which `ca` replaces; all clients
 * then need the new CA certificate. Throws RecoveryError 'NothingToRecover' when the image has no bootstrapped cluster.
 */
export function forceNewCluster(
  image: StoreImage,
  self: MemberRecord,
  clusterId: string,
  nowMs: number,
  { discardEncrypted = false, ca }: { discardEncrypted?: boolean; ca?: CaRecord | undefined } = {},
): NewClusterResult {
  const members: MemberRecord[] = [];
  const keys = new Set<string>();
  const discarded = new Set(discardEncrypted ? [encryptionKeysKey] : []);
  const inherited = new Set<string>();
  let settings: SettingsRecord | undefined;
  for (const chunk of image.records) {
    for (const { key, value } of chunk) {
      keys.add(key);
      if (discardEncrypted && encryptedBy(value) !== undefined) discarded.add(key);
      if (key.startsWith(memberPrefix)) members.push(decodeJson(value));
      if (key === settingsKey) settings = decodeJson(value);
      if (key.startsWith(nodePrefix)) for (const name of defaultsOfNode({ value })) inherited.add(name);
    }
  }
  if (!settings || !keys.has(caKey)) {
    throw new RecoveryError('NothingToRecover', 'invalid cluster state: the settings or the CA are missing');
  }
  const fenced = members.filter(({ id }) => id !== self.id);
  const others = new Set(fenced.map(({ nodeName }) => nodeName).filter((name) => name !== self.nodeName));
  const nodes = [...others].filter((name) => keys.has(`${nodePrefix}${name}`));
  const gone = new Set(nodes.map((name) => `${nodePrefix}${name}`));
  // Without the record, only the Nodes that are dropped here show which defaults the cluster has.
  const recordsDefaults = inherited.size > 0 && !keys.has(adoptedRecord.key);
  return {
    revision: initialRevision(image.revision, nowMs),
    drops: (key) => droppedPrefixes.some((prefix) => key.startsWith(prefix)) || gone.has(key) || discarded.has(key),
    puts: new Map([
      [settingsKey, encodeRecord({ ...settings, clusterId })],
      ...(ca && discarded.has(caKey) ? [[caKey, encodeRecord(ca)] as const] : []),
      ...(recordsDefaults ? [[adoptedRecord.key, Buffer.from(JSON.stringify([...inherited]))] as const] : []),
      [memberKey(self.id), encodeRecord(self)],
      [nodeNameKey(self.nodeName), Buffer.from(JSON.stringify(self.id))],
    ]),
    fenced,
    nodes,
    formerClusterId: settings.clusterId,
  };
}
