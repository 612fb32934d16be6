/** What all parts of a run share: time, randomness, the nodes, the replica record and the result. */

import type { Random } from '../../../src/lib/random.ts';
import { type Clock, delay } from '../../../src/lib/time/clock.ts';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  type ReplicaRecord,
  type ReplicaRecordChange,
} from '../../../src/machinery/volumes/replica-record.ts';
import { EventClock } from './event-clock.ts';
import { type Ending, Node } from './node.ts';
import { NodeClock } from './node-clock.ts';
import { blockBytes, SimulatedDisk } from './simulated-disk.ts';

export const disasters = ['restoredRecord', 'restoredDisk', 'lostFile', 'rejoin', 'hungDisk', 'flippedBlock'] as const;
const requests = ['writes', 'largeWrites', 'zeroWrites', 'discards', 'flushes'] as const;
const events = ['terms', 'joins', 'moves', 'losses', 'leasesOfEndedTerms', 'fullSockets', 'vanished', 'comparisons'] as const;
const reactions = ['corrections', 'conflicts', 'orphans', 'hangFailovers', 'differencesFound', 'unrecoverable'] as const;
const counted = [...requests, ...events, ...disasters, ...reactions] as const;

/** Event counts, to detect a run that exercises nothing. */
export type Outcome = Record<(typeof counted)[number], number>;

/** With these, a client writes up to 1 MiB at once, which exceeds the product's batches and windows. Few runs do, as it is slow. */
const largeBlockBytes = 8 << 10;

export class World {
  readonly outcome = Object.fromEntries(counted.map((name) => [name, 0])) as Outcome;
  readonly clock = new EventClock();
  readonly random: Random;
  readonly blockBytes: number;
  readonly socketBufferBytes: number;
  readonly nodes: readonly Node[];
  record: ReplicaRecord = initialReplicaRecord('a', 2);
  onRecordChange: (() => void) | undefined;
  /** No new fault begins before this time. */
  calmUntilMs = 0;
  /** No fault begins any more. */
  isHealing = false;
  failure: Error | undefined;
  readonly #partitions = new Set<string>();

  constructor(random: Random) {
    this.random = random;
    this.blockBytes = this.chance(0.05) ? largeBlockBytes : blockBytes;
    this.socketBufferBytes = this.blockBytes * this.pick([16, 32, 256]);
    this.nodes = ['a', 'b', 'c'].map((name) => {
      const clock = new NodeClock(this.clock);
      const disk = new SimulatedDisk(random, clock, name === 'a', this.blockBytes);
      return new Node(name, clock, disk, () => this.isPartitioned(name, 'cluster'));
    });
  }

  get nowMs(): number {
    return this.clock.monotonicMs();
  }

  get isoTime(): string {
    return new Date(this.clock.wallMs()).toISOString();
  }

  node(name: string): Node {
    return this.nodes.find((node) => node.name === name)!;
  }

  /** Ends the run. An exception would not do: the product may catch it. */
  fail(why: string | Error): void {
    this.failure ??= typeof why === 'string' ? new Error(why) : why;
  }

  chance(part: number): boolean {
    return this.random.float() < part;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.random.int(items.length)]!;
  }

  /** Sleeps for up to `ms`. A node's clock may be frozen for longer. */
  pause(ms: number, clock: Clock = this.clock, signal?: AbortSignal): Promise<void> {
    return delay(clock, this.random.float() * ms, signal);
  }

  /** Runs `action` within `ms`. */
  later(ms: number, action: () => unknown, clock: Clock = this.clock): void {
    clock.setTimer(this.random.float() * ms, action);
  }

  /** For up to `ms`. The name `cluster` stands for where the record is. */
  partition(one: string, other: string, ms: number): void {
    this.#partitions.add(pairOf(one, other));
    this.later(ms, () => this.#partitions.delete(pairOf(one, other)));
  }

  isPartitioned(one: string, other: string): boolean {
    return this.#partitions.size > 0 && this.#partitions.has(pairOf(one, other));
  }

  /** For up to `ms`. */
  takeDown(node: Node, ms: number, ending?: Ending): void {
    if (!node.process) return;
    if (ending === 'vanish') this.outcome.vanished++;
    node.stop(ending);
    this.later(ms, () => node.start());
  }

  /** Does nothing if the record does not allow the change. */
  apply(change: ReplicaRecordChange): void {
    const next = changedReplicaRecord(this.record, change);
    if (next) this.commit(next);
  }

  commit(next: ReplicaRecord): void {
    if (next.step !== this.record.step + 1) this.fail('a step of the record was left out');
    if (next.current.length > this.record.current.length) this.outcome.joins++;
    this.record = next;
    this.onRecordChange?.();

    // Nodes notice later, if at all.
    for (const node of this.nodes) this.later(300, () => node.isCutOff || node.process?.writer?.follow(next), node.clock);
  }
}

const pairOf = (one: string, other: string) => (one < other ? `${one} ${other}` : `${other} ${one}`);
