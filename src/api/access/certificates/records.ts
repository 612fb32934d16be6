/** The records of client certificates in the replicated state: what they hold, and where they are. Pure. */
import { type CertificateFacts, nodesGroup } from '../../../machinery/access/credentials.ts';
import type { Purpose } from '../../../machinery/access/people.ts';
import type { Operation } from '../../../store/types.ts';
import { nodeUserPrefix } from '../../requests/authorization.ts';

/** All times are wall times in milliseconds. */
export interface CertificateRecord {
  /** The user and the groups that it names. */
  name: string;
  groups: string[];
  purpose: Purpose;
  /** The machine that issued it; missing when that is not known. */
  machine?: string;
  /** Which authority has signed it (`authorityId`); missing when that is not known. */
  authority?: string;
  /** The time since which the cluster knows it: before it was handed out, or, if an earlier release issued it, when it was first used. */
  knownMs: number;
  untilMs: number;
  /** Its last use, to the hour. */
  usedMs?: number;
  /** The first addresses from which it was used in the hour after `usedMs`. */
  from?: string[];
  /** When so many machines used it within an hour that each must have a copy. */
  copiedMs?: number;
  revokedMs?: number;
  /** The namespace in which its owner works, for the next kubeconfig. */
  namespace?: string;
}

/** A record with its certificate's SHA-256 fingerprint, in hex. */
export interface KnownCertificate extends CertificateRecord {
  id: string;
}

/** Certificates of a name that no record knows are refused if they were made before. */
export interface NameMark {
  beforeMs: number;
}

export const certificatePrefix = '/kontiki/certificates/';
export const certificateKey = (id: string) => `${certificatePrefix}${id}`;
const markPrefix = `${certificatePrefix}names/`;
export const markKey = (name: string) => `${markPrefix}${encodeURIComponent(name)}`;
/** The name that a mark is about; undefined for the key of a certificate. */
export const markedName = (key: string) =>
  key.startsWith(markPrefix) ? decodeURIComponent(key.slice(markPrefix.length)) : undefined;

const day = 86_400_000;
const lifeMsMax = 365 * day;
/** The record of a certificate that has ended stays as long as the certificate was good, but no longer than this: it says why somebody is refused. */
const keptMsMax = 30 * day;
/** Certificates for requests begin to be good so long before they are made; all others a day before, and last for `lifeMsMax`. */
const backdateMs = 300_000;

/** The time of the last use is written no more often. */
const useMs = 3_600_000;
/** Two addresses may be one laptop that has changed its network. */
const copiesMin = 3;

/** The record after a use; undefined when that is no news. */
export function afterUse(record: CertificateRecord, nowMs: number, address: string | undefined): CertificateRecord | undefined {
  const { usedMs = 0, from = [] } = record;
  // The absolute difference, since a wrong clock may have written the last one.
  const isNewHour = Math.abs(nowMs - usedMs) >= useMs;
  const known = isNewHour ? [] : from;
  const isNewAddress = address !== undefined && known.length < copiesMin && !known.includes(address);
  if (!isNewHour && !isNewAddress) return undefined;
  const all = isNewAddress ? [...known, address] : known;
  return { ...record, usedMs: isNewHour ? nowMs : usedMs, from: all, ...(all.length === copiesMin && { copiedMs: nowMs }) };
}

export const isLive = ({ revokedMs, untilMs }: CertificateRecord, nowMs: number) => revokedMs === undefined && untilMs > nowMs;

/**
 * Whether a certificate counts although somebody else may have had the key that has signed it since `lostMs`. One that the cluster has issued
 * itself is in its records from the start; of others it knows only when it first saw them.
 */
export const isTrusted = ({ purpose, knownMs }: CertificateRecord, lostMs: number) => purpose !== 'seen' || knownMs < lostMs;

/** Whether nobody needs the record any more. A revoked certificate's record must outlive the certificate. */
export const isForgotten = ({ knownMs, untilMs }: CertificateRecord, nowMs: number) =>
  nowMs > untilMs + Math.min(keptMsMax, Math.max(day, untilMs - knownMs));

export const isMarkForgotten = ({ beforeMs }: NameMark, nowMs: number) => nowMs > beforeMs + lifeMsMax + keptMsMax;

/** How long it is good in all. For one of an earlier release only its end is known. */
export const lifeMs = ({ purpose, knownMs, untilMs }: CertificateRecord) => (purpose === 'seen' ? lifeMsMax : untilMs - knownMs);

/** When a certificate without a record was made, as far as its dates tell. */
export const madeMs = ({ fromMs, untilMs }: CertificateFacts) => Math.max(fromMs + backdateMs, untilMs - lifeMsMax);

/** Whether the certificate is that of a machine, which ends with its membership, and not of a person or program. */
export const isMachines = ({ name, groups }: { name: string; groups: readonly string[] }) =>
  name.startsWith(nodeUserPrefix) && groups.includes(nodesGroup);

export function put(key: string, record: CertificateRecord | NameMark): Operation {
  return { type: 'put', key, value: Buffer.from(JSON.stringify(record)) };
}
