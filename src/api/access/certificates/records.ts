/** Format and keys of the client certificate records in the replicated store. Pure. */

import { type CertificateFacts, nodesGroup } from '../../../machinery/access/credentials.ts';
import type { Purpose } from '../../../machinery/access/user-access.ts';
import { certificateCodec } from '../../../machinery/codecs.ts';
import type { Operation } from '../../../store/types.ts';
import { nodeUserPrefix } from '../../requests/authorization.ts';

/** All times are wall-clock milliseconds. */
export interface CertificateRecord {
  name: string;
  groups: string[];
  purpose: Purpose;
  /** The issuing node, if known. */
  node?: string;
  /** The signing CA (`caId`), if known. */
  authority?: string;
  /** When it was recorded: before it was handed out, or at first use if its purpose is 'seen'. */
  knownMs: number;
  untilMs: number;
  /** Last use, with a resolution of one hour. */
  usedMs?: number;
  /** The first client addresses seen in the hour after `usedMs`. */
  from?: string[];
  /** When it was used from so many addresses within an hour that it must have been copied. */
  copiedMs?: number;
  revokedMs?: number;
  /** See ../issued/makers.ts. Missing if root on a node or an earlier release issued it. */
  madeBy?: string[];
  /** The owner's default namespace, for the next kubeconfig. */
  namespace?: string;
}

/** A record with its certificate's SHA-256 fingerprint, in hex. */
export interface KnownCertificate extends CertificateRecord {
  id: string;
}

/** Revokes the unrecorded certificates of a user name that were issued before `beforeMs`. */
export interface NameMark {
  beforeMs: number;
}

export const certificatePrefix = '/kontiki/certificates/';
export const certificateKey = (id: string) => `${certificatePrefix}${id}`;
const markPrefix = `${certificatePrefix}names/`;
export const markKey = (name: string) => `${markPrefix}${encodeURIComponent(name)}`;
/** The user name in a mark's key; undefined for a certificate's key. */
export const markedName = (key: string) =>
  key.startsWith(markPrefix) ? decodeURIComponent(key.slice(markPrefix.length)) : undefined;

const day = 86_400_000;
const lifeMsMax = 365 * day;
/** An expired certificate's record is kept for the certificate's lifetime, up to this limit, to explain rejections. */
const retentionMsMax = 30 * day;
/** Certificates for CSRs are backdated by this much. All others are backdated by a day and last `lifeMsMax`. */
const backdateMs = 300_000;

/** Minimum interval between writes of the last-use time. */
const useIntervalMs = 3_600_000;
/** Two addresses may be one laptop that has changed its network. */
const copiesMin = 3;

/** The record after a use; undefined if unchanged. */
export function afterUse(record: CertificateRecord, nowMs: number, address: string | undefined): CertificateRecord | undefined {
  const { usedMs = 0, from = [] } = record;
  // Absolute difference, because a skewed clock may have written `usedMs`.
  const isNewHour = Math.abs(nowMs - usedMs) >= useIntervalMs;
  const known = isNewHour ? [] : from;
  const isNewAddress = address !== undefined && known.length < copiesMin && !known.includes(address);
  if (!isNewHour && !isNewAddress) return undefined;
  const all = isNewAddress ? [...known, address] : known;
  return { ...record, usedMs: isNewHour ? nowMs : usedMs, from: all, ...(all.length === copiesMin && { copiedMs: nowMs }) };
}

export const isLive = ({ revokedMs, untilMs }: CertificateRecord, nowMs: number) => revokedMs === undefined && untilMs > nowMs;

/**
 * Whether a certificate is trusted although its CA key may be compromised since `lostMs`. The cluster records its own
 * certificates at issuance; for others it knows only the first use.
 */
export const isTrusted = ({ purpose, knownMs }: CertificateRecord, lostMs: number) => purpose !== 'seen' || knownMs < lostMs;

/** Whether the record no longer explains a rejection. That of a revoked certificate stays anyway, since a clock may be wrong. */
export const isRecordExpired = ({ knownMs, untilMs }: CertificateRecord, nowMs: number) =>
  nowMs > untilMs + Math.min(retentionMsMax, Math.max(day, untilMs - knownMs));

/** Total lifetime. For one that was recorded at its first use, only the expiry is known. */
export const lifeMs = ({ purpose, knownMs, untilMs }: CertificateRecord) => (purpose === 'seen' ? lifeMsMax : untilMs - knownMs);

/** Estimates from its validity period when an unrecorded certificate was issued. */
export const issuedAtMs = ({ fromMs, untilMs }: CertificateFacts) => Math.max(fromMs + backdateMs, untilMs - lifeMsMax);

/** Whether this certificate has a node's identity. */
export const isNodeCertificate = ({ name, groups }: { name: string; groups: readonly string[] }) =>
  name.startsWith(nodeUserPrefix) && groups.includes(nodesGroup);

export function put(key: string, record: CertificateRecord | NameMark): Operation {
  const encoded = 'beforeMs' in record ? record : certificateCodec.encode(record);
  return { type: 'put', key, value: Buffer.from(JSON.stringify(encoded)) };
}
