/** Long synchronous work, written as a generator that yields where it may pause. */
import type { TimeSlicer } from './time-slicer.ts';

export type Pausing<T> = Generator<void, T, void>;

export function runAtOnce<T>(work: Pausing<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

export async function runInSlices<T>(work: Pausing<T>, slicer: TimeSlicer): Promise<T> {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
    if (slicer.over()) await slicer.next();
  }
}
