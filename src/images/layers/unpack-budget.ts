/**
 * Limits the memory of all unpacks together. Most of it is zstd's window, which an unpack also holds while it waits for the network.
 *
 * Any layer can use the budget. Two more unpacks run beside it, for layers that have arrived: one of a small layer, and one of any.
 * So no layer waits for another's download, no small layer waits for a large one, and a window may exceed the budget.
 */
import { freemem } from 'node:os';
import { usableMemoryHere } from '../../host/linux/usable-memory.ts';

const mib = 2 ** 20;
/** The windows that an unpack is given in turn, as powers of two. The usual encoders need the first; zstd's decoder allows the last. */
export const windowLogs = [23, 25, 27] as const;
/** The chunks on their way through an unpack. */
const buffersBytes = 2 * mib;
/** Four usual unpacks keep a puller process busy. */
export const processBudgetBytes = 4 * (2 ** windowLogs[0] + buffersBytes);
/** Compressed. It is unpacked in about a second. */
const smallBytesMax = 32 * mib;

export interface Unpack {
  /** Compressed. */
  lengthBytes: number;
  windowLog: number;
  /** Resolves when the download has ended. Unset: all bytes are there. */
  arrived?: Promise<void> | undefined;
}

type Place = 'budget' | 'small' | 'any';

interface Entry extends Unpack {
  start(): void;
  /** Unset while it waits. */
  place?: Place | undefined;
}

/** Of the node's memory. At the limit, layers are downloaded before they are unpacked. */
const memoryPercent = 5;
const budgetBytesMax = 160 * 2 ** 20;

/** At most a quarter of what is available now. */
export function unpackBudgetBytes(): number {
  return Math.min((usableMemoryHere() * memoryPercent) / 100, freemem() / 4, budgetBytesMax);
}

const bytesOf = ({ windowLog }: Unpack): number => 2 ** windowLog + buffersBytes;

export class UnpackBudget {
  readonly #measure: () => number;
  /** At most four for each pull. */
  readonly #entries = new Set<Entry>();
  #budgetBytes = 0;

  /** `measure` is called whenever unpacks begin after a pause, so their own memory does not lower it. */
  constructor(measure: () => number) {
    this.#measure = measure;
  }

  /** Runs `task` as soon as it has a place. The smallest layer goes first. */
  async run<T>(unpack: Unpack, signal: AbortSignal, task: () => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    if (this.#entries.size === 0) this.#budgetBytes = this.#measure();

    const { promise: started, resolve: start, reject } = Promise.withResolvers<void>();
    const entry: Entry = { ...unpack, start };
    const abort = () => reject(signal.reason);
    signal.addEventListener('abort', abort);
    this.#entries.add(entry);
    void unpack.arrived?.then(() => {
      entry.arrived = undefined;
      this.#startWaiting();
    });

    try {
      this.#startWaiting();
      await started;
      return await task();
    } finally {
      signal.removeEventListener('abort', abort);
      this.#entries.delete(entry);
      this.#startWaiting();
    }
  }

  #startWaiting(): void {
    const waiting = [...this.#entries].filter(({ place }) => !place).sort((a, b) => a.lengthBytes - b.lengthBytes);
    const running = [...this.#entries].filter(({ place }) => place);
    for (const entry of waiting) {
      entry.place = this.#placeFor(entry, running);
      if (!entry.place) continue;

      running.push(entry);
      entry.start();
    }
  }

  #placeFor(entry: Entry, running: readonly Entry[]): Place | undefined {
    const usedBytes = running.reduce((sum, each) => sum + (each.place === 'budget' ? bytesOf(each) : 0), 0);
    if (usedBytes + bytesOf(entry) <= this.#budgetBytes) return 'budget';
    if (entry.arrived) return undefined;

    const isSmall = entry.lengthBytes <= smallBytesMax && entry.windowLog === windowLogs[0];
    const places: Place[] = isSmall ? ['small', 'any'] : ['any'];
    return places.find((place) => !running.some((each) => each.place === place));
  }
}
