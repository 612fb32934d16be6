/**
 * The cluster's latest decisions, in the replicated state, so that every peer can report them, also after a leader change. They
 * are stored in a ring of compressed pages. New ones are batched into one small write; when the ring is full the oldest page is
 * replaced. See docs/adr/0019-recorded-decisions.md.
 */

import { promisify } from 'node:util';
import { deflateRaw, inflateRaw } from 'node:zlib';
import { namespaceKey, objectOf } from '../../api/objects/stored-objects.ts';
import { CoalescingWriter } from '../../lib/async/coalescing-writer.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { decisionRecorder } from '../../machinery/client/decision-recorder.ts';
import { decisionRecordCodec } from '../../machinery/codecs.ts';
import type { DecisionRecord, RecordDecision } from '../../machinery/diagnosis/decisions.ts';
import type { ClusterStore, StoreRecord } from '../../store/types.ts';

const prefix = '/kontiki/decisions/';
/** The ring size. */
const pagesMax = 64;
/** A page takes more lines while its compressed size is below this. */
const openBytesMax = 8 << 10;
/** Text that is added to a page at a time; it shrinks to about a tenth. */
const addedTextMax = 128 << 10;
/** The latest lines per object that a page keeps. */
const perObjectMax = 16;
/** The limit on unwritten lines. Beyond it the oldest are dropped. */
const waitingMax = 10_000;
/** The limit on decisions reported per object. */
const reportedMax = 32;
const retryMs = 5_000;

const compress = promisify(deflateRaw);
const expand = promisify(inflateRaw);

export interface DecisionJournalOptions {
  readonly store: ClusterStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class DecisionJournal {
  /** Records for decisions that are made in this thread. */
  readonly record: RecordDecision;
  readonly #store: ClusterStore;
  readonly #writes: CoalescingWriter;
  #waiting: string[] = [];

  constructor({ store, clock, logger }: DecisionJournalOptions) {
    this.#store = store;
    this.record = decisionRecorder({ clock, send: (lines) => this.add(lines) });
    this.#writes = new CoalescingWriter({
      health: new LoopHealth('recorded decisions', logger),
      write: () => this.#write(),
      onError: (error) => logger.debug({ error }, 'failed to record decisions; retrying'),
      retry: (again) => void clock.setTimer(retryMs, again),
    });
  }

  /** Lines as decisionRecorder makes them. */
  add(lines: readonly string[]): void {
    this.#waiting = [...this.#waiting, ...lines.map((line) => this.#withNamespaceUid(line))].slice(-waitingMax);
    this.#writes.changed();
  }

  /** Recorders know only the namespace's name. */
  #withNamespaceUid(line: string): string {
    const [, namespace] = line.split('/', 2);
    if (!namespace) return line;
    const stored = this.#store.get(namespaceKey(namespace));
    return `${line.slice(0, -1)},"namespaceUid":${JSON.stringify(stored ? objectOf(stored).metadata.uid : '')}}`;
  }

  /** Returns a function that finds an object's latest decisions by its key (decisionKey), oldest first. */
  async read(): Promise<(key: string) => DecisionRecord[]> {
    const texts = await Promise.all(this.#pages().map(textOf));
    const pages = texts.map((text) => `\n${text}`);
    return (key) => recordsOn(key, pages);
  }

  /** The oldest first. */
  #pages(): StoreRecord[] {
    return this.#store.list(prefix).records.sort((a, b) => a.modRevision - b.modRevision);
  }

  async #write(): Promise<void> {
    while (this.#waiting.length > 0) {
      const pages = this.#pages();
      const newest = pages.at(-1);
      const goesOn = newest !== undefined && newest.value.length < openBytesMax;
      const lines = this.#next();
      const text = ringOf(`${goesOn ? await textOf(newest) : ''}${lines.join('\n')}\n`);
      const key = goesOn ? newest.key : keyAfter(newest?.key);
      const modRevision = pages.find((page) => page.key === key)?.modRevision ?? 0;
      const value = await compress(text);
      const written = await this.#store.write({
        conditions: [{ key, modRevision }],
        operations: [{ type: 'put', key, value }],
      });
      // Another peer may have written the page; its lines must then be kept too.
      if (written.ok) this.#waiting = this.#waiting.slice(this.#waiting.indexOf(lines.at(-1) as string) + 1);
    }
  }

  /** The next batch of waiting lines, oldest first. */
  #next(): string[] {
    let length = 0;
    const end = this.#waiting.findIndex((line) => {
      length += line.length + 1;
      return length > addedTextMax;
    });
    return end < 0 ? this.#waiting : this.#waiting.slice(0, Math.max(1, end));
  }
}

function keyAfter(key: string | undefined): string {
  const number = key === undefined ? 0 : (Number(key.slice(prefix.length)) + 1) % pagesMax;
  return `${prefix}${String(number).padStart(2, '0')}`;
}

/** Each line of a page begins after a line break, the first one too. */
function recordsOn(key: string, pages: readonly string[]): DecisionRecord[] {
  const start = `\n${key}\t`;
  const found: DecisionRecord[] = [];
  for (const text of pages) {
    for (let at = text.indexOf(start); at >= 0; at = text.indexOf(start, at + 1)) {
      const from = at + start.length;
      const line = text.slice(from, text.indexOf('\n', from));
      found.push(decisionRecordCodec.decode<DecisionRecord>(JSON.parse(line)));
    }
  }
  return found.sort((a, b) => a.atMs - b.atMs).slice(-reportedMax);
}

async function textOf({ value }: StoreRecord): Promise<string> {
  return (await expand(value)).toString();
}

/** The text without the oldest lines of objects that have too many. */
function ringOf(text: string): string {
  const counts = new Map<string, number>();
  const kept = text
    .split('\n')
    .reverse()
    .filter((line) => {
      const key = line.slice(0, line.indexOf('\t'));
      const count = (counts.get(key) ?? 0) + 1;
      counts.set(key, count);
      return count <= perObjectMax;
    });
  return kept.reverse().join('\n');
}
