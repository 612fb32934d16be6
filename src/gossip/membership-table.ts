/**
 * The latest heartbeat of each peer and its time of arrival. Heartbeats may arrive late, twice or out of order. Within one
 * incarnation (one run of the daemon) only a higher sequence number counts; a higher incarnation replaces a lower one.
 */
import type { Heartbeat } from './types.ts';

/** Heartbeats of further peers are refused. */
export const membersMax = 1024;
/**
 * A lower incarnation is accepted too after this long a silence: the peer's wall clock was set back before its restart. Messages
 * of an earlier run have all arrived by then.
 */
export const incarnationResetMs = 30_000;

export interface TableEntry {
  readonly heartbeat: Heartbeat;
  /** Local monotonic time of arrival. */
  readonly heardMs: number;
}

/** Whether a heartbeat was accepted, and how many (`missed`) are missing between it and the previous one. */
export type Receipt = { taken: false } | { taken: true; missed: number; first: boolean };

const refused: Receipt = { taken: false };

export class MembershipTable {
  readonly #entries = new Map<string, TableEntry>();

  get size(): number {
    return this.#entries.size;
  }

  get(peer: string): TableEntry | undefined {
    return this.#entries.get(peer);
  }

  peers(): string[] {
    return [...this.#entries.keys()];
  }

  receive(heartbeat: Heartbeat, nowMs: number): Receipt {
    const known = this.#entries.get(heartbeat.peer);
    if (!known && this.#entries.size >= membersMax) return refused;
    if (known && !replaces(heartbeat, known, nowMs)) return refused;
    this.#entries.set(heartbeat.peer, { heartbeat, heardMs: nowMs });
    const sameRun = known?.heartbeat.incarnation === heartbeat.incarnation;
    const missed = sameRun ? heartbeat.sequence - known.heartbeat.sequence - 1 : 0;
    return { taken: true, missed, first: !sameRun };
  }

  remove(peer: string): void {
    this.#entries.delete(peer);
  }
}

function replaces(heartbeat: Heartbeat, known: TableEntry, nowMs: number): boolean {
  const { incarnation, sequence } = known.heartbeat;
  if (heartbeat.incarnation === incarnation) return heartbeat.sequence > sequence;
  return heartbeat.incarnation > incarnation || nowMs - known.heardMs > incarnationResetMs;
}
