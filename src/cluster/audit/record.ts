/** The audit record in the store: small batches from each node, which are merged into one page for each day. */

import { promisify } from 'node:util';
import { deflateRaw, inflateRaw } from 'node:zlib';
import { type AuditEntry, mergeRepetitions, withinBytes } from '../../api/audit/entries.ts';
import { decodeJson } from '../../lib/text/bytes.ts';
import { RecordSet, TypedRecord } from '../../records/record.ts';
import type { Operation, StoreReader, StoreRecord, Write } from '../../store/types.ts';

export const dayMs = 86_400_000;
/** Older pages are deleted. */
export const auditDaysMax = 30;
/** The entries of one day (UTC), before compression. Beyond it, the busiest clients' requests are only counted. */
export const auditDayBytesMax = 1 << 20;
/** More batches, or larger ones, are merged into the pages. That blocks the thread, so they must stay small. */
const batchesMax = 100;
const batchBytesMax = 32 << 10;

const pagePrefix = '/kontiki/audit/days/';
const batchPrefix = '/kontiki/audit/batches/';

/** What a control-plane node has stored. */
export interface WriterRecord {
  nodeName: string;
  /** Unset: the node was serving when the record began, but has never written. */
  incarnation?: number;
  storedMs: number;
  /** The IDs of its last batches. They tell whether a write that timed out was applied. */
  batches: string[];
  /** The daemon has stopped, with everything stored. */
  isClosed: boolean;
}

export interface NodeGap {
  node: string;
  fromMs: number;
  toMs: number;
}

export interface Coverage {
  /** The record has nothing from before. */
  sinceMs: number;
  /** Oldest first. */
  gaps: NodeGap[];
}

/** By member ID. */
export const writerRecords = new RecordSet<WriterRecord>('/kontiki/audit/nodes/');
export const coverageRecord = new TypedRecord<Coverage>('/kontiki/audit/coverage');

const compress = promisify(deflateRaw);
const expand = promisify(inflateRaw);

const dayOf = (atMs: number) => Math.floor(atMs / dayMs);
const dayOfPage = ({ key }: StoreRecord) => Number(key.slice(pagePrefix.length));

export async function entriesIn({ value }: StoreRecord): Promise<AuditEntry[]> {
  return decodeJson(await expand(value));
}

async function put(key: string, entries: readonly AuditEntry[]): Promise<Operation> {
  return { type: 'put', key, value: await compress(JSON.stringify(entries)) };
}

export const putBatch = (id: string, entries: readonly AuditEntry[]): Promise<Operation> => put(`${batchPrefix}${id}`, entries);

/** The pages and batches that may have entries since that time. An entry may end on the day after its page. */
export function recordsSince(store: StoreReader, sinceMs: number): StoreRecord[] {
  const pages = store.list(pagePrefix).records.filter((page) => dayOfPage(page) >= dayOf(sinceMs) - 1);
  return [...pages, ...store.list(batchPrefix).records];
}

export function hasManyBatches(store: StoreReader): boolean {
  const { records } = store.list(batchPrefix);
  return records.length >= batchesMax || records.reduce((sum, { value }) => sum + value.length, 0) >= batchBytesMax;
}

export const expiryMs = (nowMs: number): number => (dayOf(nowMs) - auditDaysMax) * dayMs;

export async function hasEntriesBefore(store: StoreReader, beforeMs: number): Promise<boolean> {
  if (store.list(pagePrefix).records.some((page) => dayOfPage(page) < dayOf(beforeMs))) return true;
  const batches = await Promise.all(store.list(batchPrefix).records.map(entriesIn));
  return batches.flat().some(({ firstMs }) => firstMs < beforeMs);
}

/** Moves the batches into their pages, and deletes the days before `keptSinceMs`. It fails if another node was first. */
export async function compaction(store: StoreReader, keptSinceMs = 0): Promise<Write> {
  const batches = store.list(batchPrefix, { limit: batchesMax }).records;
  const pages = new Map(store.list(pagePrefix).records.map((page) => [dayOfPage(page), page]));
  const coverage = coverageRecord.read(store);
  const removed = [...batches, ...pages.values().filter((page) => dayOfPage(page) < dayOf(keptSinceMs))];
  const conditions = removed.map(({ key, modRevision }) => ({ key, modRevision }));
  const operations: Operation[] = removed.map(({ key }) => ({ type: 'delete', key }));

  const added = (await Promise.all(batches.map(entriesIn))).flat().filter(({ firstMs }) => firstMs >= keptSinceMs);
  for (const [day, entries] of Map.groupBy(added, ({ firstMs }) => dayOf(firstMs))) {
    const page = pages.get(day);
    const all = mergeRepetitions([...(page ? await entriesIn(page) : []), ...entries]);
    const key = `${pagePrefix}${day}`;
    conditions.push({ key, modRevision: page?.modRevision ?? 0 });
    operations.push(await put(key, withinBytes(all, auditDayBytesMax)));
  }

  if (coverage.value && coverage.value.sinceMs < keptSinceMs) {
    const gaps = coverage.value.gaps.filter(({ toMs }) => toMs >= keptSinceMs);
    conditions.push(coverage.unchanged);
    operations.push(coverageRecord.put({ ...coverage.value, sinceMs: keptSinceMs, gaps }));
  }
  return { conditions, operations };
}
