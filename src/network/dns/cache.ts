/** Caches answers of other DNS servers for a short time, as raw bytes. The cluster's own names are never cached. */
import { ByteCache } from '../../lib/collections/byte-cache.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { codeOf, codes, hasAnswers, idOf, isTruncated, type Question, ttlOffsets } from './message.ts';

const bytesMax = 8 << 20;
/** An estimate of an entry's own objects. */
const entryBytes = 500;
/** Also the longest TTL that clients get, as from CoreDNS. */
const secondsMax = 30;
/** A missing name may exist in a moment, and a server that failed may be back. */
const missingSecondsMax = 5;
const cachedCodes = new Set([codes.NOERROR, codes.SERVFAIL, codes.NXDOMAIN]);

interface Entry {
  message: Buffer;
  offsets: number[];
  atMs: number;
  untilMs: number;
}

export class AnswerCache {
  readonly #clock: Clock;
  readonly #entries = new ByteCache<string, Entry>(bytesMax);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The cached answer for `query`, with its id, its spelling of the name, and the remaining TTLs. */
  get(query: Buffer, question: Question): Buffer | undefined {
    const key = keyOf(query, question);
    const entry = this.#entries.get(key);
    if (!entry) return undefined;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= entry.untilMs) {
      this.#entries.delete(key);
      return undefined;
    }
    const message = Buffer.from(entry.message);
    message.writeUInt16BE(idOf(query), 0);
    query.copy(message, 12, 12, question.end);
    const seconds = Math.floor((nowMs - entry.atMs) / 1000);
    for (const offset of entry.offsets) message.writeUInt32BE(Math.max(0, message.readUInt32BE(offset) - seconds), offset);
    return message;
  }

  /** Also lowers the TTLs in `message`, all to the same. */
  put(query: Buffer, question: Question, message: Buffer): void {
    const offsets = ttlOffsets(message, question);
    if (!offsets) return;
    const ttl = offsets.reduce((least, offset) => Math.min(least, message.readUInt32BE(offset)), secondsMax);
    for (const offset of offsets) message.writeUInt32BE(ttl, offset);

    const code = codeOf(message);
    if (isTruncated(message) || !cachedCodes.has(code)) return;
    const isMissing = code !== codes.NOERROR || !hasAnswers(message);
    const seconds = isMissing ? Math.min(ttl, missingSecondsMax) : ttl;
    if (seconds <= 0) return;

    const atMs = this.#clock.monotonicMs();
    const entry = { message, offsets, atMs, untilMs: atMs + seconds * 1000 };
    this.#entries.set(keyOf(query, question), entry, entryBytes + query.length + message.length);
  }
}

/** The key includes everything after the name, such as DNSSEC options, and the flags, since the answer depends on them. */
function keyOf(query: Buffer, { name, end }: Question): string {
  return `${name} ${query.toString('latin1', 2, 4)}${query.toString('latin1', end - 4)}`;
}
