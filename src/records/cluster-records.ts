/** The cluster's records about itself in the replicated store, next to the Kubernetes objects. */

import { decodeJson } from '../lib/text/bytes.ts';
import { nodeNamePrefix } from '../machinery/nodes/node-names.ts';
import type { StoreRecord } from '../store/types.ts';
import { tokenCodec } from './codecs.ts';
import { json, jsonWithKeys, RecordSet, TypedRecord } from './record.ts';

/** The role that an administrator has chosen for a node: a voter, a worker ('client'), or removed. With 'auto' the leader chooses. */
export type Wanted = 'auto' | 'voter' | 'client' | 'gone';

/**
 * Whether a node holds the log and the state, or is a worker. The leader promotes a worker ('called'), and demotes a node that is
 * not needed ('dismissed'). Only the node itself writes 'held' and 'none', once it is so: none → called → held → dismissed →
 * none. A witness holds the log without the state, runs no pods, and never changes its role.
 */
export type LogRole = 'held' | 'dismissed' | 'none' | 'called' | 'witness';

export type Architecture = 'amd64' | 'arm64';

/** A node's binary, and who manages it. */
export interface ProgramFacts {
  /** 'kontiki': the single binary, run by a service that restarts it, so that the cluster can replace it. */
  owner: 'kontiki' | 'apt' | 'other';
  architecture: Architecture;
  /** The binary's build: its version and a prefix of its checksum. A new binary omits it until its trial pod has run. */
  build?: string;
  /** The response to UpgradeSpec.rollbackCheck: the previous binary's version, and what it refuses. */
  rollback?: { check: string; version?: string; problem?: string };
  /** The upgrade that this node could not install, or rolled back by itself. */
  failed?: {
    order: string;
    /**
     * 'refused': the binary could not be downloaded, or does not run here; `detail` says why. 'returned': it did not start, or
     * the cluster did not confirm it.
     */
    what: 'refused' | 'returned' | 'stuck';
    detail?: string;
  };
}

/** An admitted node. Key: memberKey(id). */
export interface MemberRecord {
  id: string;
  nodeName: string;
  /** Multiaddrs of its peer port. */
  addresses: string[];
  apiAddress: string;
  apiPort: number;
  /** Counts its daemon's starts. */
  incarnation?: number;
  /** Default: 'auto'. */
  wanted?: Wanted;
  /** Missing after a recovery until the daemon starts: the node then holds the log. */
  log?: LogRole;
  /** Set once its daemon has started as a member, and so takes part in key rotation (src/cluster/pki). */
  followsKeys?: true;
  program?: ProgramFacts;
  /** The memory that its daemon may use, as of its last start. Missing for a witness. */
  memoryBytes?: number;
}

/** Part of each member record and join request. Without them, 1.3.0 gives a worker the cluster's keys, and refuses joins. */
export const memberFlags = { ownKeysOnly: true, knowsWitness: true } as const;

/** A CA that was rotated out. The cluster no longer has its private key. */
export interface FormerCa {
  /** PEM. */
  cert: string;
  /** PEM: its successor's certificate, cross-signed by this CA, so that clients that trust only this one can verify the cluster. */
  bridge: string;
  /** When it was replaced. This and the next are wall times in milliseconds. */
  replacedMs: number;
  /** Since when its private key may be compromised. Only certificates that the cluster knew before then are accepted. */
  lostMs?: number;
  /** No node serves a certificate of this CA any more, so clients need not trust it. */
  retired?: true;
}

/** The cluster's CA. Key: caKey. */
export interface CaRecord {
  /** PEM. */
  cert: string;
  key: string;
  /** The hex SHA-256 of its first certificate, which join tokens contain. Missing while it still has that one. */
  tokenHash?: string;
  /** Former CAs whose certificates are still in use, newest first. */
  former?: FormerCa[];
}

/** A join token. Key: tokenKey(id). */
export interface TokenRecord {
  id: string;
  /** Hex SHA-256 of the secret; the key of the join proofs. */
  secretHash: string;
  /** Wall time in milliseconds. */
  expiresMs: number;
  ttlMs: number;
  /** How many more nodes it admits. Missing: unlimited. */
  nodesLeft?: number;
  /** A node that joins with it stays a worker until an administrator changes that. */
  forWorkers?: true;
  /** See src/api/access/issued/makers.ts. Missing if root on a node or an earlier release made it. */
  madeBy?: string[] | undefined;
}

/** Written once, at bootstrap. Key: settingsKey. */
export interface SettingsRecord {
  clusterId: string;
  podCidr: string;
  serviceCidr: string;
  nodePorts: { from: number; to: number };
}

/** Whether a node holds the cluster's state, and so its keys. */
export const holdsState = ({ log = 'held' }: Pick<MemberRecord, 'log'>): boolean => log === 'held' || log === 'dismissed';

export const isWitness = ({ log }: Pick<MemberRecord, 'log'>): boolean => log === 'witness';

export const memberPrefix = '/kontiki/members/';
export const memberKey = (id: string) => `${memberPrefix}${id}`;
export const nodeNameKey = (nodeName: string) => nodeNameRecords.at(nodeName).key;
export const caKey = '/kontiki/authority';
export const tokenPrefix = '/kontiki/tokens/';
export const tokenKey = (id: string) => `${tokenPrefix}${id}`;
export const settingsKey = '/kontiki/settings';
/** The records of src/cluster/gitops: files, which may contain Secrets, and their inventories. */
export const manifestsPrefix = '/kontiki/manifests/';

/** The records of a thousand nodes are read many times a second, so each is decoded only once. */
const decodedMembers = new WeakMap<StoreRecord, MemberRecord>();

/** All callers share the result, so it is frozen. */
export function memberIn(record: StoreRecord): MemberRecord {
  return decodedMembers.getOrInsertComputed(record, () => Object.freeze(decodeJson<MemberRecord>(record.value)));
}

export const memberRecords = new RecordSet<MemberRecord>(memberPrefix, { ...json(), decode: memberIn });
/** By node name: the ID of the only member with that name. */
export const nodeNameRecords = new RecordSet<string>(nodeNamePrefix);
export const tokenRecords = new RecordSet<TokenRecord>(tokenPrefix, jsonWithKeys(tokenCodec));
export const caRecord = new TypedRecord<CaRecord>(caKey);
export const settingsRecord = new TypedRecord<SettingsRecord>(settingsKey);

export function encodeRecord(record: MemberRecord | CaRecord | TokenRecord | SettingsRecord): Uint8Array {
  return Buffer.from(JSON.stringify('secretHash' in record ? tokenCodec.encode(record) : record));
}
