/**
 * Bounds synchronous work whose amount the size of its input does not tell, such as an expression that a user wrote. The code counts
 * its steps, so the verdict does not depend on the machine or its load. A step is about 10 ns of work.
 */

/** The steps that the innermost limit has left. Work under a limit is synchronous, so one counter serves the whole thread. */
const counter = { left: Infinity };

/** Unwinds to the limit that was reached. */
class OutOfSteps extends Error {}

/** Call it before the work that it counts. Without a limit it has no effect. */
export function countSteps(steps: number): void {
  counter.left -= steps;
  if (counter.left < 0) throw new OutOfSteps();
}

/** The steps that the innermost limit still allows. */
export const stepsLeft = (): number => counter.left;

/** The result of `work`, or of `exceeded` if `work` was stopped at the limit. The steps also count for enclosing limits. */
export function withStepLimit<T>(stepsMax: number, work: () => T, exceeded: () => T): T {
  const outer = counter.left;
  const granted = Math.min(outer, stepsMax);
  counter.left = granted;
  try {
    return work();
  } catch (error) {
    if (!(error instanceof OutOfSteps) || outer <= stepsMax) throw error;
  } finally {
    counter.left = outer - (granted - Math.max(0, counter.left));
  }
  return exceeded();
}
