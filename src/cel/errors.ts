/** CEL errors: compilation (issues with positions), evaluation and cost limits. */

import { KontikiError } from '../lib/errors.ts';
import { countSteps } from '../lib/step-limit.ts';

export type CelErrorCode =
  /** A syntax or type error. `issues` has the positions. */
  | 'Compilation'
  /** The expression is valid but has the wrong result type. */
  | 'ResultType'
  /** An error during evaluation, such as `no such key: x`. */
  | 'Evaluation'
  /** One evaluation exceeds the per-call cost limit. */
  | 'CallCost'
  /** The shared budget is exhausted. */
  | 'Budget';

/** An error in the text. `line` starts at 1, `column` at 0, in code points. */
export interface CelIssue {
  line: number;
  column: number;
  message: string;
}

export class CelError extends KontikiError<CelErrorCode> {
  override name = 'CelError';
  readonly issues: readonly CelIssue[];

  constructor(code: CelErrorCode, message: string, issues: readonly CelIssue[] = []) {
    // A loop can absorb an error for each element, and each has a stack trace.
    if (code === 'Evaluation') countSteps(1_500);
    super(code, message);
    this.issues = issues;
  }
}

/** An evaluation error, which `&&`, `||` and the macros based on them can absorb. */
export function evaluationError(message: string): CelError {
  return new CelError('Evaluation', message);
}

export class NoSuchOverload extends CelError {
  constructor() {
    super('Evaluation', 'no such overload');
  }
}

export const noSuchOverload = (): CelError => new NoSuchOverload();

/** Only evaluation errors can be absorbed, not an exhausted budget. */
export function isAbsorbable(error: unknown): error is CelError {
  return error instanceof CelError && error.code === 'Evaluation';
}
