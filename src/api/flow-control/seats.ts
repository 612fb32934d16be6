/**
 * Seat allocation. Each priority level's nominal seats are always available to it. Idle seats can be borrowed; their owner does
 * not wait for their return, so the total may briefly be exceeded. Within a level, a free seat goes to the flow with the fewest
 * seats, then to the least recently served. Pure.
 * Queues only bound the number of waiters. Dispatching by flow is fairer than Kubernetes' dispatching by queue, where a flow that
 * fills its whole hand is served once per queue.
 */
import { handOf } from './hand.ts';
import type { LevelLimits } from './shares.ts';

/** The rejection reason, as in Kubernetes' metrics. */
export type Refusal = 'queue-full' | 'concurrency-limit';

export interface Ticket {
  readonly level: Level;
  readonly flow: Flow;
  /** Number of seats. */
  width: number;
  readonly queue: number;
  state: 'waiting' | 'seated' | 'over';
  /** Called when a queued request gets its seats. */
  readonly onSeat: () => void;
}

export interface Flow {
  readonly name: string;
  seats: number;
  /** The level's dispatch count when this flow last got a seat. */
  lastDispatch: number;
  readonly waiting: Ticket[];
}

const noQueue = -1;

export class Level {
  readonly name: string;
  limits: LevelLimits;
  /** Seats in use, borrowed ones included. */
  seats = 0;
  waiting = 0;
  readonly flows = new Map<string, Flow>();
  /** The length of each non-empty queue. */
  readonly queues = new Map<number, number>();
  turns = 0;

  constructor(name: string, limits: LevelLimits) {
    this.name = name;
    this.limits = limits;
  }

  get borrowed(): number {
    return this.limits.exempt ? 0 : Math.max(0, this.seats - this.limits.nominal);
  }

  /** Seats that other levels may borrow now. */
  get lends(): number {
    return Math.min(this.limits.lendable, Math.max(0, this.limits.nominal - this.seats));
  }

  flowOf(name: string): Flow {
    return this.flows.getOrInsertComputed(name, () => ({ name, seats: 0, lastDispatch: 0, waiting: [] }));
  }

  /** The next request to dispatch, if any. */
  first(): Ticket | undefined {
    let next: Flow | undefined;
    for (const flow of this.flows.values()) {
      if (flow.waiting.length === 0) continue;
      if (!next || flow.seats < next.seats || (flow.seats === next.seats && flow.lastDispatch < next.lastDispatch)) next = flow;
    }
    return next?.waiting[0];
  }
}

export class Seats {
  #levels: readonly Level[] = [];
  /** Waiting requests of all levels. */
  #waiting = 0;

  /** Levels that are no longer listed are drained. */
  use(levels: readonly Level[]): void {
    const busy = this.#levels.filter((level) => !levels.includes(level) && (level.seats > 0 || level.waiting > 0));
    this.#levels = [...levels, ...busy];
    this.#dispatch();
  }

  /** Takes seats without queuing; undefined if that is not possible. */
  takeNow(level: Level, flow: string, width: number): Ticket | undefined {
    if (level.waiting > 0 || !this.#fits(level, width)) return undefined;
    const ticket: Ticket = { level, flow: level.flowOf(flow), width, queue: noQueue, state: 'waiting', onSeat: () => undefined };
    sit(ticket);
    return ticket;
  }

  /** Enqueues a request. It may already be seated when this returns. */
  wait(level: Level, name: string, width: number, onSeat: () => void): Ticket | Refusal {
    const { queuing } = level.limits;
    if (!queuing) return 'concurrency-limit';
    const lengthOf = (queue: number) => level.queues.get(queue) ?? 0;
    const hand = handOf(name, queuing.queues, queuing.handSize);
    const queue = hand.reduce((best, each) => (lengthOf(each) < lengthOf(best) ? each : best));
    if (lengthOf(queue) >= queuing.queueLengthLimit) return 'queue-full';
    const ticket: Ticket = { level, flow: level.flowOf(name), width, queue, state: 'waiting', onSeat };
    ticket.flow.waiting.push(ticket);
    level.queues.set(queue, lengthOf(queue) + 1);
    level.waiting++;
    this.#waiting++;
    this.#dispatch();
    return ticket;
  }

  /** Releases the seats or cancels the wait. Idempotent. */
  leave(ticket: Ticket): void {
    const { level, flow, width, state } = ticket;
    if (state === 'over') return;
    if (state === 'waiting') this.#unqueue(ticket);
    else {
      flow.seats -= width;
      level.seats -= width;
    }
    ticket.state = 'over';
    if (flow.seats === 0 && flow.waiting.length === 0) level.flows.delete(flow.name);
    if (this.#waiting > 0) this.#dispatch();
  }

  /** Reduces a running request to one seat. */
  narrow(ticket: Ticket): void {
    if (ticket.state !== 'seated') return;
    const freed = ticket.width - 1;
    ticket.width = 1;
    ticket.flow.seats -= freed;
    ticket.level.seats -= freed;
    this.#dispatch();
  }

  #unqueue(ticket: Ticket): void {
    const { level, flow, queue } = ticket;
    flow.waiting.splice(flow.waiting.indexOf(ticket), 1);
    const length = (level.queues.get(queue) ?? 0) - 1;
    if (length > 0) level.queues.set(queue, length);
    else level.queues.delete(queue);
    level.waiting--;
    this.#waiting--;
  }

  #fits(level: Level, width: number): boolean {
    const { exempt, nominal, borrowable } = level.limits;
    const after = level.seats + width;
    // A request wider than its level runs alone in it.
    if (exempt || after <= nominal || (level.seats === 0 && nominal > 0)) return true;
    if (after - nominal > borrowable) return false;
    let free = 0;
    for (const other of this.#levels) free += (other === level ? 0 : other.lends) - other.borrowed;
    return after - Math.max(nominal, level.seats) <= free;
  }

  /** Dispatches all requests that fit, starting with the level that uses the smallest share of its nominal seats. */
  #dispatch(): void {
    while (this.#waiting > 0) {
      const next = this.#levels
        .filter((level) => level.waiting > 0)
        .sort((a, b) => a.seats * b.limits.nominal - b.seats * a.limits.nominal)
        .map((level) => level.first())
        .find((ticket) => ticket && this.#fits(ticket.level, ticket.width));
      if (!next) return;
      this.#unqueue(next);
      sit(next);
      next.onSeat();
    }
  }
}

function sit(ticket: Ticket): void {
  const { level, flow, width } = ticket;
  ticket.state = 'seated';
  level.seats += width;
  flow.seats += width;
  flow.lastDispatch = ++level.turns;
}
