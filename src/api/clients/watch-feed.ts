/**
 * Sends the events of lists and watches to another thread as stored bytes, which that thread parses. Events that occur together share a
 * message, and the receiver limits the pace. The queue holds references to records, not copies.
 */

import { BoundedQueue } from '../../lib/bounded-queue.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import type { ThreadRpc } from '../../lib/thread-rpc.ts';
import type { StreamEvents } from './thread-protocol.ts';

/** The size of a message; a larger object goes alone. */
const bytesMax = 256 * 1024;
/** The most unacknowledged messages. Further events wait in the watch's own queue. */
const underWayMax = 64;
/** While changes follow each other, those that may wait are sent so often: to wake the other thread costs a tenth of a write. */
const gatherMs = 20;

export interface FedStream {
  readonly number: number;
  /** Whether its events may wait for others. The first after a pause goes at once all the same. */
  readonly mayWait: boolean;
  /** Events that were pushed but not sent yet. */
  waiting: number;
}

export interface StreamEvent {
  stream: FedStream;
  /** See StreamEvents. */
  type: number;
  revision: number;
  /** The same array for all streams that report the object. Undefined: there is no object. */
  value: Uint8Array | undefined;
}

type StreamEnd = StreamEvents['ends'][number];

export class EventFeed {
  readonly #rpc: ThreadRpc;
  readonly #clock: Clock;
  readonly #waiting = new BoundedQueue<StreamEvent | StreamEnd>(Number.POSITIVE_INFINITY);
  #underWay = 0;
  #turn: NodeJS.Immediate | undefined;
  /** Runs while events that may wait are gathered. */
  #gathering: Timer | undefined;

  constructor(rpc: ThreadRpc, clock: Clock) {
    this.#clock = clock;
    this.#rpc = rpc;
  }

  push(event: StreamEvent): void {
    event.stream.waiting++;
    this.#waiting.push(event);
    if (!event.stream.mayWait) this.hurry();
    else if (!this.#gathering) this.#gather();
  }

  #gather(): void {
    this.hurry();
    this.#gathering = this.#waiting.size > 0 ? this.#clock.setTimer(gatherMs, () => this.#gather()) : undefined;
  }

  /** Ends the stream after all pushed events. */
  end(end: StreamEnd): void {
    this.#waiting.push(end);
    this.hurry();
  }

  /** Sends what waits, as soon as the receiver has room. */
  hurry(): void {
    if (this.#waiting.size === 0 || this.#underWay >= underWayMax) return;
    this.#turn ??= setImmediate(() => {
      this.#turn = undefined;
      this.#send();
      this.hurry();
    });
  }

  #send(): void {
    const values = new Map<Uint8Array, number>();
    const batch: StreamEvents = { events: [], bytes: new Uint8Array(), ends: [] };
    let size = 0;
    while (size < bytesMax) {
      const next = this.#waiting.shift();
      if (!next) break;
      if (!('type' in next)) {
        batch.ends.push(next);
        continue;
      }
      const { stream, type, revision, value } = next;
      stream.waiting--;
      let start = size;
      if (value) {
        const known = values.get(value);
        if (known === undefined) {
          values.set(value, size);
          size += value.length;
        } else start = known;
      }
      batch.events.push(stream.number, type, revision, start, start + (value?.length ?? 0));
    }
    batch.bytes = new Uint8Array(size);
    for (const [value, start] of values) batch.bytes.set(value, start);
    this.#underWay++;
    const taken = () => {
      // Otherwise only events wait that are being gathered.
      if (this.#underWay-- === underWayMax) this.hurry();
    };
    // It fails only when the other thread has ended, and then nobody needs the rest.
    this.#rpc.call('streamEvents', batch, undefined, [batch.bytes.buffer as ArrayBuffer]).then(taken, () => undefined);
    this.#rpc.flush();
  }
}
