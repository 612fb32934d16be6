/** The cluster's records about itself in the replicated store, next to the Kubernetes objects. */
import { decodeJson } from '../lib/bytes.ts';
import type { StoreRecord } from '../store/types.ts';
import { json, RecordSet, TypedRecord } from './record.ts';

/** What an administrator wants a machine to be: a voter, a worker ('client'), or gone. With 'auto' the leader chooses. */
export type Wanted = 'auto' | 'voter' | 'client' | 'gone';

/**
 * Whether a machine holds the log and the state, or is a worker. The leader calls a worker to hold them, and dismisses a machine
 * that is not needed. Only the machine itself writes 'held' and 'none', once it is so: none → called → held → dismissed → none.
 * A witness holds the log without the state, runs no pods, and stays what it is.
 */
export type LogPlace = 'held' | 'dismissed' | 'none' | 'called' | 'witness';

export type Architecture = 'amd64' | 'arm64';

/** What runs on a machine, and who can replace it. */
export interface ProgramFacts {
  /** 'kontiki': it is one file in its place, and started again whenever it ends, so that the cluster can replace it. */
  owner: 'kontiki' | 'apt' | 'other';
  architecture: Architecture;
  /** The build of the one file: its version, and the beginning of its checksum. */
  build?: string;
  /** The upgrade that this machine could not follow, or went back from by itself. */
  failed?: {
    order: string;
    /** 'refused': the file could not be had, or does not run here; `detail` says why. 'returned': it did not start, or the cluster did not confirm it. */
    what: 'refused' | 'returned' | 'stuck';
    detail?: string;
  };
}

/** An admitted machine. Key: memberKey(id). */
export interface MemberRecord {
  id: string;
  nodeName: string;
  /** Multiaddrs of its peer port. */
  addresses: string[];
  apiAddress: string;
  apiPort: number;
  /** Counts its daemon's starts. */
  incarnation?: number;
  /** Missing: 'auto'. */
  wanted?: Wanted;
  /** Missing after a recovery until the daemon starts: the machine then holds the log. */
  log?: LogPlace;
  /**
   * The machine has no key of the cluster while it is a worker. Missing: a release that cannot work without. Never taken back, as a thief would.
   */
  ownKeysOnly?: true;
  /** It can follow a replacement of all keys (src/cluster/pki). Earlier releases leave this out. */
  followsKeys?: true;
  /** Earlier releases leave this out. */
  program?: ProgramFacts;
  /** It knows what a witness is. Earlier releases leave this out, and would take one for a machine like others. */
  knowsWitness?: true;
}

/** A certificate authority that was replaced. Nobody of the cluster has its private key any more. */
export interface FormerAuthority {
  /** PEM. */
  cert: string;
  /** PEM: the certificate of the authority that came after it, signed by this one. With it, clients that know only this one verify the cluster. */
  bridge: string;
  /** When it was replaced. This and the next are wall times in milliseconds. */
  replacedMs: number;
  /** The time since which somebody else may have its private key, so only certificates count that the cluster knew before. */
  lostMs?: number;
  /** No machine shows a certificate of this authority any more, so nobody needs to be told of it. */
  retired?: true;
}

/** The cluster's certificate authority. Key: authorityKey. */
export interface AuthorityRecord {
  /** PEM. */
  cert: string;
  key: string;
  /** Hex SHA-256 of its first certificate, which join tokens name. Missing: it still has that one. */
  tokenHash?: string;
  /** Former authorities whose certificates are still in use, newest first. Left out: none. */
  former?: FormerAuthority[];
}

/** A join token. Key: tokenKey(id). */
export interface TokenRecord {
  id: string;
  /** Hex SHA-256 of the secret; the key of the join proofs. */
  secretHash: string;
  /** Wall time in milliseconds. */
  expiresMs: number;
  /** How long it is good; missing in tokens of earlier versions. */
  ttlMs?: number;
  /** How many more machines it admits. Missing: any number. */
  machinesLeft?: number;
  /** Whoever joins with it stays a worker until an administrator wants something else. */
  forWorkers?: true;
}

/** Written once by the founder. Key: settingsKey. */
export interface SettingsRecord {
  clusterId: string;
  podCidr: string;
  serviceCidr: string;
  nodePorts: { from: number; to: number };
}

/** Whether a machine holds the cluster's state, and so its keys. */
export const holdsState = ({ log = 'held' }: Pick<MemberRecord, 'log'>): boolean => log === 'held' || log === 'dismissed';

export const isWitness = ({ log }: Pick<MemberRecord, 'log'>): boolean => log === 'witness';

export const memberPrefix = '/kontiki/members/';
export const memberKey = (id: string) => `${memberPrefix}${id}`;
export const nodeNameKey = (nodeName: string) => nodeNameRecords.at(nodeName).key;
export const authorityKey = '/kontiki/authority';
export const tokenPrefix = '/kontiki/tokens/';
export const tokenKey = (id: string) => `${tokenPrefix}${id}`;
export const settingsKey = '/kontiki/settings';
/** What src/cluster/gitops has: files, which may have Secrets, and what was applied from them. */
export const manifestsPrefix = '/kontiki/manifests/';

/** The records of a thousand nodes are read many times a second, so each is decoded only once. */
const decodedMembers = new WeakMap<StoreRecord, MemberRecord>();

/** All callers share the result, so it is frozen. */
export function memberIn(record: StoreRecord): MemberRecord {
  let member = decodedMembers.get(record);
  if (!member) {
    member = Object.freeze(decodeJson<MemberRecord>(record.value));
    decodedMembers.set(record, member);
  }
  return member;
}

export const memberRecords = new RecordSet<MemberRecord>(memberPrefix, { ...json(), decode: memberIn });
/** By node name: the ID of the only member with that name. */
export const nodeNameRecords = new RecordSet<string>('/kontiki/node-names/');
export const tokenRecords = new RecordSet<TokenRecord>(tokenPrefix);
export const authorityRecord = new TypedRecord<AuthorityRecord>(authorityKey);
export const settingsRecord = new TypedRecord<SettingsRecord>(settingsKey);

export function encodeRecord(record: MemberRecord | AuthorityRecord | TokenRecord | SettingsRecord): Uint8Array {
  return Buffer.from(JSON.stringify(record));
}
