/**
 * The client certificates that the cluster's authority has issued to people and programs, and which of them were revoked. Reads are answered
 * from memory, which a watch of this machine's store keeps current; it delivers before the write that caused it resolves.
 */
import { X509Certificate } from 'node:crypto';
import { decodeJson } from '../../../lib/bytes.ts';
import type { Clock } from '../../../lib/clock.ts';
import { authenticatedGroup, authorityId, fingerprintOf, userIn } from '../../../machinery/access/credentials.ts';
import type { Purpose } from '../../../machinery/access/people.ts';
import type { ClusterStore, Operation, StoreRecord, Watch } from '../../../store/types.ts';
import type { User } from '../../requests/user.ts';
import {
  afterUse,
  type CertificateRecord,
  certificateKey,
  certificatePrefix,
  isForgotten,
  isLive,
  isMachines,
  isMarkForgotten,
  isTrusted,
  type KnownCertificate,
  madeMs,
  markedName,
  markKey,
  type NameMark,
  put,
} from './records.ts';

/** Records that one transaction changes or deletes. */
const atOnceMax = 100;

/** What the issuer of a certificate tells about it. */
export interface Issue {
  purpose: Purpose;
  /** The machine that issues it. */
  machine: string;
  /** The certificate of the authority that has signed it, as PEM. */
  authority: string;
  namespace?: string | undefined;
}

interface Stored<T> {
  record: T;
  modRevision: number;
}

/**
 * The wall time since which somebody else may sign certificates as the authority with this id; undefined: nobody does. Without an id it is not
 * known which one has signed.
 */
export type LostSince = (authority: string | undefined) => number | undefined;

export class CertificateRegistry {
  readonly #store: ClusterStore;
  readonly #clock: Clock;
  readonly #lostSinceMs: LostSince;
  /** Keyed by fingerprint. */
  readonly #known = new Map<string, Stored<CertificateRecord>>();
  /** Keyed by user name. */
  readonly #marks = new Map<string, Stored<NameMark>>();
  readonly #listeners = new Set<() => void>();
  #watch: Watch | undefined;

  constructor(options: { store: ClusterStore; clock: Clock; lostSinceMs?: LostSince | undefined }) {
    this.#lostSinceMs = options.lostSinceMs ?? (() => undefined);
    this.#store = options.store;
    this.#clock = options.clock;
    this.#follow();
  }

  close(): void {
    this.#watch?.cancel();
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Must be called when `lostSinceMs` answers otherwise: more certificates may be refused now. */
  review(): void {
    this.#tell();
  }

  /** All known certificates, with those that have ended lately. */
  list(): KnownCertificate[] {
    return [...this.#known].map(([id, { record }]) => ({ id, ...record }));
  }

  /** The certificates that are good now; with `authority` (an `authorityId`) only those that it has signed. */
  live(authority?: string): KnownCertificate[] {
    const nowMs = this.#clock.wallMs();
    return this.list().filter((one) => isLive(one, nowMs) && (authority === undefined || one.authority === authority));
  }

  /** `id` is the SHA-256 fingerprint in hex, as everywhere here. */
  find(id: string): KnownCertificate | undefined {
    const found = this.#known.get(id);
    return found && { id, ...found.record };
  }

  /** Resolves when this machine knows everything that was recorded or revoked before. */
  catchUp(signal: AbortSignal): Promise<void> {
    return this.#store.barrier(signal);
  }

  /** Whether the certificate that has proved this user was revoked, or may come from somebody who has the key of an authority. */
  refuses(user: User): boolean {
    const id = fingerprintOf(user);
    if (id === undefined) return false;
    const known = this.#known.get(id);
    const lostMs = this.#lostSinceMs(user.certificate?.authority);
    if (lostMs !== undefined && !(known && isTrusted(known.record, lostMs))) return true;
    if (known) return known.record.revokedMs !== undefined;
    const mark = this.#marks.get(user.name);
    return mark !== undefined && (!user.certificate || madeMs(user.certificate) < mark.record.beforeMs);
  }

  /** Records a new certificate (PEM). It must not be handed out before this resolves. Machines' own need no record. */
  async add(cert: string, { purpose, machine, authority, namespace }: Issue, signal?: AbortSignal): Promise<void> {
    const user = userIn(new X509Certificate(cert).toLegacyObject());
    const id = user && fingerprintOf(user);
    if (!user || id === undefined) throw new TypeError('a certificate without a user has no record');
    if (isMachines(user)) return;
    const { name, groups } = user;
    const record: CertificateRecord = {
      name,
      groups,
      purpose,
      machine,
      authority: authorityId(authority),
      knownMs: this.#clock.wallMs(),
      untilMs: user.certificate.untilMs,
      ...(namespace !== undefined && { namespace }),
    };
    await this.#store.write({ conditions: [], operations: [put(certificateKey(id), record), ...this.#sweep()] }, signal);
  }

  /**
   * Notes that the certificate behind a user is in use, if that is news. One without a record gets it now. `address` is that of the client; undefined
   * when it is not known or of this machine.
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
      // Another machine may note it, or somebody revoke it, at the same time; then there is nothing to do.
      const conditions = [{ key, modRevision: known.modRevision }];
      await this.#store.write({ conditions, operations: [put(key, next)] }, signal);
      return;
    }
    if (!user.certificate || isMachines(user)) return;
    const { name } = user;
    const groups = user.groups.filter((group) => group !== authenticatedGroup);
    const { untilMs, authority } = user.certificate;
    const facts = { untilMs, ...(authority !== undefined && { authority }) };
    const record: CertificateRecord = { name, groups, purpose: 'seen', knownMs: usedMs, usedMs, ...facts };
    const conditions = [
      { key, modRevision: 0 },
      // Otherwise a certificate could be recorded as good right after its name was revoked.
      { key: markKey(name), modRevision: this.#marks.get(name)?.modRevision ?? 0 },
    ];
    await this.#store.write({ conditions, operations: [put(key, record)] }, signal);
  }

  isUseNews(user: User, address?: string): boolean {
    const id = fingerprintOf(user);
    if (id === undefined) return false;
    const known = this.#known.get(id);
    if (!known) return user.certificate !== undefined && !isMachines(user);
    return afterUse(known.record, this.#clock.wallMs(), address) !== undefined;
  }

  /** Returns how many were live. */
  revoke(ids: readonly string[], signal?: AbortSignal): Promise<number> {
    return this.#revokeWhere(({ id }) => ids.includes(id), signal);
  }

  /** Revokes all certificates of a user, also those of earlier releases that nobody has used since. Returns how many were known. */
  async revokeName(name: string, signal?: AbortSignal): Promise<number> {
    const mark = put(markKey(name), { beforeMs: this.#clock.wallMs() });
    await this.#store.write({ conditions: [], operations: [mark] }, signal);
    return this.#revokeWhere((one) => one.name === name, signal);
  }

  /** Revokes all certificates that a machine has issued: whoever had its disk may have copies. Returns how many. */
  revokeIssuedOn(machine: string, signal?: AbortSignal): Promise<number> {
    return this.#revokeWhere((one) => one.machine === machine, signal);
  }

  async #revokeWhere(isMeant: (one: KnownCertificate) => boolean, signal?: AbortSignal): Promise<number> {
    await this.#store.barrier(signal);
    const revokedMs = this.#clock.wallMs();
    const meant = this.live().filter(isMeant);
    const operations = meant.map(({ id, ...record }) => put(certificateKey(id), { ...record, revokedMs }));
    for (let from = 0; from < operations.length; from += atOnceMax) {
      await this.#store.write({ conditions: [], operations: operations.slice(from, from + atOnceMax) }, signal);
    }
    return operations.length;
  }

  #sweep(): Operation[] {
    const nowMs = this.#clock.wallMs();
    const certificates = [...this.#known].filter(([, { record }]) => isForgotten(record, nowMs));
    const marks = [...this.#marks].filter(([, { record }]) => isMarkForgotten(record, nowMs));
    const keys = [...certificates.map(([id]) => certificateKey(id)), ...marks.map(([name]) => markKey(name))];
    return keys.slice(0, atOnceMax).map((key) => ({ type: 'delete', key }));
  }

  #follow(): void {
    this.#known.clear();
    this.#marks.clear();
    const { local } = this.#store;
    const { records, revision } = local.list(certificatePrefix);
    for (const record of records) this.#take(record);
    this.#tell();
    this.#watch = local.watch(certificatePrefix, revision, {
      onEvents: (events) => {
        for (const { type, record } of events) this.#take(record, type === 'delete');
        this.#tell();
      },
      onEnd: (reason) => {
        if (reason === 'restored') this.#follow();
      },
    });
  }

  #take(stored: StoreRecord, isGone = false): void {
    const { key, modRevision } = stored;
    const name = markedName(key);
    const id = key.slice(certificatePrefix.length);
    if (name !== undefined) {
      if (isGone) this.#marks.delete(name);
      else this.#marks.set(name, { record: decodeJson(stored.value), modRevision });
    } else if (isGone) this.#known.delete(id);
    else this.#known.set(id, { record: decodeJson(stored.value), modRevision });
  }

  #tell(): void {
    for (const listener of this.#listeners) listener();
  }
}
