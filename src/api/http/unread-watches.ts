/**
 * Limits the memory of watches whose clients have stopped reading. A few may stay, as on Kubernetes: `kubectl get --watch` may
 * write to a pager.
 */
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { Deadlines } from '../../lib/time/deadlines.ts';
import type { Exchange } from '../requests/exchange.ts';

type Output = Pick<Exchange, 'pendingBytes' | 'reset'>;

/** A client that takes nothing for this long has stalled. */
const stallMs = 60_000;
const stalledBytesMax = 64 << 20;
/** What a stalled watch counts at least, since its socket's buffers are full too. */
const watchBytesMin = 1 << 20;

export interface TrackedWatch {
  wrote(bytes: number): void;
  end(): void;
}

export class UnreadWatches {
  readonly #deadlines: Deadlines;
  readonly #stalled = new Set<Output>();

  constructor(clock: Clock) {
    this.#deadlines = new Deadlines(clock, stallMs);
  }

  /** Resets the output if it stalls beyond the limit. Its client can resume from the last event that it has read. */
  track(output: Output): TrackedWatch {
    let writtenBytes = 0;
    let timer: Timer | undefined;
    const takenBytes = () => writtenBytes - output.pendingBytes;

    const checkLater = () => {
      if (timer || output.pendingBytes === 0) return;
      const before = takenBytes();
      timer = this.#deadlines.add(() => {
        timer = undefined;
        this.#stalled.delete(output);
        const hasStalled = output.pendingBytes > 0 && takenBytes() <= before;
        if (hasStalled && !this.#admit(output)) output.reset();
        else checkLater();
      });
    };

    return {
      wrote: (bytes) => {
        writtenBytes += bytes;
        checkLater();
      },
      end: () => {
        timer?.cancel();
        this.#stalled.delete(output);
      },
    };
  }

  #admit(output: Output): boolean {
    const heldBytes = [...this.#stalled, output].reduce(
      (sum, { pendingBytes }) => sum + Math.max(pendingBytes, watchBytesMin),
      0,
    );
    const fits = this.#stalled.size === 0 || heldBytes <= stalledBytesMax;
    if (fits) this.#stalled.add(output);
    return fits;
  }
}
