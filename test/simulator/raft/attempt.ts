import { ConsensusError } from '../../../src/consensus/errors.ts';

/** A refusal is a response; anything else is a failure. Refusals come by the thousand, and nobody reads where they came from. */
export function attempt(action: () => void): void {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    action();
  } catch (error) {
    if (!(error instanceof ConsensusError)) throw error;
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}
