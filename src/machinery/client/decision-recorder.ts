/**
 * Batches decisions and sends them to the journal once a second. A repeated decision is counted, and recorded again only after an
 * hour, because an unschedulable pod is retried many times.
 */

import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { decisionRecordCodec } from '../codecs.ts';
import { type DecisionRecord, decisionKey, type RecordDecision } from '../diagnosis/decisions.ts';

const gatherMs = 1_000;
/** The buffer limit. Beyond it the oldest decisions are dropped. */
const waitingMax = 4_000;
/** A repeated decision on the same object is only counted, and recorded again after this time. */
const sameMs = 3_600_000;
/** How many objects' last decisions are kept for deduplication. */
const rememberedMax = 2_000;

interface Last {
  /** The text, with the object's uid, so that a decision about a new object of the same name is recorded again. */
  text: string;
  atMs: number;
  times: number;
}

export interface DecisionRecorderOptions {
  readonly clock: Clock;
  /** Each line is the object's key, a tab, and a DecisionRecord in JSON. */
  readonly send: (lines: string[]) => void;
}

export function decisionRecorder({ clock, send }: DecisionRecorderOptions): RecordDecision {
  const last = new BoundedMap<string, Last>('last decisions', rememberedMax);
  let waiting: string[] = [];

  return (resource, { metadata }, decision) => {
    const key = decisionKey(resource, metadata.namespace, metadata.name);
    const atMs = clock.wallMs();
    const record: DecisionRecord = { atMs, decision };
    // A pod is scheduled once, so there is nothing to deduplicate, and there may be thousands per second.
    if (decision.type !== 'placed') {
      const text = `${metadata.uid} ${JSON.stringify(decision)}`;
      const before = last.get(key);
      if (before?.text === text && atMs - before.atMs < sameMs) {
        before.times += 1;
        last.set(key, before);
        return;
      }
      if (before?.text === text && before.times > 0) record.times = before.times + 1;
      last.set(key, { text, atMs, times: 0 });
    }
    if (waiting.length === 0) {
      clock.setTimer(gatherMs, () => {
        const lines = waiting.slice(-waitingMax);
        waiting = [];
        send(lines);
      });
    }
    waiting.push(`${key}\t${JSON.stringify(decisionRecordCodec.encode(record))}`);
    if (waiting.length >= 2 * waitingMax) waiting = waiting.slice(-waitingMax);
  };
}
