/**
 * Issued and revoked client certificates of users and programs. Reads come from a cache fed by a watch on the local store, which
 * delivers before the write that caused it resolves.
 */

import { X509Certificate } from 'node:crypto';
import { decodeJson } from '../../../lib/text/bytes.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { SettledClock } from '../../../lib/time/settled-clock.ts';
import { authenticatedGroup, caId, fingerprintOf, userIn } from '../../../machinery/access/credentials.ts';
import { isMadeBy, type Purpose } from '../../../machinery/access/user-access.ts';
import { certificateCodec } from '../../../machinery/codecs.ts';
import type { ClusterStore, Operation, StoreRecord, Watch } from '../../../store/types.ts';
import { followPrefix } from '../../objects/follow-prefix.ts';
import { nodeUserPrefix } from '../../requests/authorization.ts';
import type { User } from '../../requests/user.ts';
import {
  afterUse,
  type CertificateRecord,
  certificateKey,
  certificatePrefix,
  isLive,
  isNodeCertificate,
  isRecordExpired,
  issuedAtMs,
  isTrusted,
  type KnownCertificate,
  markedName,
  markKey,
  type NameMark,
  put,
} from './records.ts';

/** Maximum number of records changed or deleted per transaction. */
const batchSizeMax = 100;

/** Metadata supplied by the issuer. */
export interface Issue {
  purpose: Purpose;
  /** The issuing node. */
  nodeName: string;
  /** The signing CA's certificate, as PEM. */
  caCert: string;
  namespace?: string | undefined;
  madeBy?: string[] | undefined;
}

interface Stored<T> {
  record: T;
  modRevision: number;
}

/** The wall time since which this CA's key may be compromised; undefined if it is not. An undefined id means the CA is unknown. */
export type CompromisedSince = (ca: string | undefined) => number | undefined;

export class CertificateRegistry {
  readonly #store: ClusterStore;
  readonly #clock: Clock;
  /** A certificate whose record is gone can be revoked only by its user's name. */
  readonly #settled: SettledClock;
  readonly #lostSinceMs: CompromisedSince;
  /** Keyed by fingerprint. */
  readonly #known = new Map<string, Stored<CertificateRecord>>();
  /** Keyed by user name. */
  readonly #marks = new Map<string, Stored<NameMark>>();
  readonly #listeners = new Set<() => void>();
  readonly #watch: Watch;

  constructor(options: { store: ClusterStore; clock: Clock; lostSinceMs?: CompromisedSince | undefined }) {
    this.#lostSinceMs = options.lostSinceMs ?? (() => undefined);
    this.#store = options.store;
    this.#clock = options.clock;
    this.#settled = new SettledClock(options.clock);
    this.#watch = followPrefix(options.store.local, certificatePrefix, {
      onReset: (records) => {
        this.#known.clear();
        this.#marks.clear();
        for (const record of records) this.#take(record);
        this.review();
      },
      onEvents: (events) => {
        for (const { type, record } of events) this.#take(record, type === 'delete');
        this.review();
      },
    });
  }

  close(): void {
    this.#watch.cancel();
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Notifies the listeners. Call it when the result of `lostSinceMs` changes: more certificates may be rejected now. */
  review(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Includes recently expired certificates. */
  list(): KnownCertificate[] {
    const nowMs = this.#clock.wallMs();
    const all = [...this.#known].map(([id, { record }]) => ({ id, ...record }));
    return all.filter((one) => one.revokedMs === undefined || !isRecordExpired(one, nowMs));
  }

  /** Currently valid certificates, optionally only those signed by one CA (`caId`). */
  live(ca?: string): KnownCertificate[] {
    const nowMs = this.#clock.wallMs();
    return this.list().filter((one) => isLive(one, nowMs) && (ca === undefined || one.authority === ca));
  }

  /** `id` is the SHA-256 fingerprint in hex, as everywhere here. */
  find(id: string): KnownCertificate | undefined {
    const found = this.#known.get(id);
    return found && { id, ...found.record };
  }

  /** Resolves when this node has seen all earlier records and revocations. */
  catchUp(signal: AbortSignal): Promise<void> {
    return this.#store.barrier(signal);
  }

  /** Whether the user's certificate is revoked, or may be forged with a compromised CA key. */
  refuses(user: User): boolean {
    const id = fingerprintOf(user);
    if (id === undefined) return false;
    const known = this.#known.get(id);
    const lostMs = this.#lostSinceMs(user.certificate?.authority);
    if (lostMs !== undefined && !(known && isTrusted(known.record, lostMs))) return true;
    if (known) return known.record.revokedMs !== undefined;
    const mark = this.#marks.get(user.name);
    return mark !== undefined && (!user.certificate || issuedAtMs(user.certificate) < mark.record.beforeMs);
  }

  /** Records a new certificate (PEM). Do not hand it out before this resolves. One that a node has requested needs no record. */
  async add(cert: string, { purpose, nodeName, caCert, namespace, madeBy = [] }: Issue, signal?: AbortSignal): Promise<void> {
    const user = userIn(new X509Certificate(cert).toLegacyObject());
    const id = user && fingerprintOf(user);
    if (!user || id === undefined) throw new TypeError('a certificate without a user has no record');
    if (isNodeCertificate(user) && madeBy.every((maker) => maker.startsWith(nodeUserPrefix))) return;
    const { name, groups } = user;
    const record: CertificateRecord = {
      name,
      groups,
      purpose,
      node: nodeName,
      authority: caId(caCert),
      knownMs: this.#clock.wallMs(),
      untilMs: user.certificate.untilMs,
      ...(namespace !== undefined && { namespace }),
      ...(madeBy.length > 0 && { madeBy }),
    };
    await this.#store.write({ conditions: [], operations: [put(certificateKey(id), record), ...this.#sweep()] }, signal);
  }

  /**
   * Records a use of the user's certificate if that changes its record, or creates the record. `address` is the client's;
   * undefined if unknown or local.
   */
  async noteUse(user: User, signal: AbortSignal, address?: string): Promise<void> {
    const id = fingerprintOf(user);
    if (id === undefined) return;
    const key = certificateKey(id);
    const usedMs = this.#clock.wallMs();
    const known = this.#known.get(id);
    if (known) {
      const next = afterUse(known.record, usedMs, address);
      if (!next) return;
      // A concurrent update from another node or a revocation wins; no retry is needed.
      const conditions = [{ key, modRevision: known.modRevision }];
      await this.#store.write({ conditions, operations: [put(key, next)] }, signal);
      return;
    }
    if (!user.certificate || isNodeCertificate(user)) return;
    const { name } = user;
    const groups = user.groups.filter((group) => group !== authenticatedGroup);
    const { untilMs, authority } = user.certificate;
    const facts = { untilMs, ...(authority !== undefined && { authority }) };
    const record: CertificateRecord = { name, groups, purpose: 'seen', knownMs: usedMs, usedMs, ...facts };
    const conditions = [
      { key, modRevision: 0 },
      // Otherwise a certificate could be recorded as valid right after its name was revoked.
      { key: markKey(name), modRevision: this.#marks.get(name)?.modRevision ?? 0 },
    ];
    await this.#store.write({ conditions, operations: [put(key, record)] }, signal);
  }

  shouldRecordUse(user: User, address?: string): boolean {
    const id = fingerprintOf(user);
    if (id === undefined) return false;
    const known = this.#known.get(id);
    if (!known) return user.certificate !== undefined && !isNodeCertificate(user);
    return afterUse(known.record, this.#clock.wallMs(), address) !== undefined;
  }

  /** Returns how many were live. */
  revoke(ids: readonly string[], signal?: AbortSignal): Promise<number> {
    return this.#revokeWhere(({ id }) => ids.includes(id), signal);
  }

  /** Revokes all of a user's certificates, including unrecorded ones. Returns how many were known. */
  async revokeName(name: string, signal?: AbortSignal): Promise<number> {
    // A clock that is behind must neither undo an earlier revocation nor miss the certificates that were issued since.
    const earliestMs = Math.max(this.#clock.wallMs(), this.#marks.get(name)?.record.beforeMs ?? 0);
    const beforeMs = this.list().reduce((latestMs, { knownMs }) => Math.max(latestMs, knownMs), earliestMs);
    const mark = put(markKey(name), { beforeMs });
    await this.#store.write({ conditions: [], operations: [mark] }, signal);
    return this.#revokeWhere((one) => one.name === name, signal);
  }

  /** Revokes all certificates that a node issued, since its disk may hold copies. Returns their number. */
  revokeIssuedOn(node: string, signal?: AbortSignal): Promise<number> {
    return this.#revokeWhere((one) => one.node === node, signal);
  }

  revokeMadeBy(name: string, signal?: AbortSignal): Promise<number> {
    return this.#revokeWhere((one) => isMadeBy(one, name), signal);
  }

  async #revokeWhere(isMeant: (one: KnownCertificate) => boolean, signal?: AbortSignal): Promise<number> {
    await this.#store.barrier(signal);
    const revokedMs = this.#clock.wallMs();
    // Also those that have expired by this clock.
    const meant = this.list().filter((one) => one.revokedMs === undefined && isMeant(one));
    const operations = meant.map(({ id, ...record }) => put(certificateKey(id), { ...record, revokedMs }));
    for (let from = 0; from < operations.length; from += batchSizeMax) {
      await this.#store.write({ conditions: [], operations: operations.slice(from, from + batchSizeMax) }, signal);
    }
    return meant.filter((one) => isLive(one, revokedMs)).length;
  }

  #sweep(): Operation[] {
    const nowMs = this.#settled.wallMs();
    const expired = [...this.#known].filter(([, { record }]) => record.revokedMs === undefined && isRecordExpired(record, nowMs));
    return expired.slice(0, batchSizeMax).map(([id]) => ({ type: 'delete', key: certificateKey(id) }));
  }

  #take(stored: StoreRecord, isGone = false): void {
    const { key, modRevision } = stored;
    const name = markedName(key);
    const id = key.slice(certificatePrefix.length);
    if (name !== undefined) {
      if (isGone) this.#marks.delete(name);
      else this.#marks.set(name, { record: decodeJson(stored.value), modRevision });
    } else if (isGone) this.#known.delete(id);
    else this.#known.set(id, { record: certificateCodec.decode(decodeJson(stored.value)), modRevision });
  }
}
