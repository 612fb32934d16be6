import { withStepLimit } from '../lib/step-limit.ts';
import { CelError, type CelErrorCode } from './errors.ts';

/** Kubernetes' limits, in units of cost. */
export const celCosts = {
  /** One evaluation of one expression. */
  perCall: 1_000_000,
  /** All rules of one custom resource, or all expressions of one policy, for one request. */
  perObject: 10_000_000,
  /** All match conditions of one webhook or policy for one request. */
  perMatchConditions: 2_500_000,
  /** The estimated cost of one rule in a CRD. */
  estimatedPerRule: 10_000_000,
  /** The estimated cost of all rules in a CRD. */
  estimatedPerDefinition: 100_000_000,
} as const;

export const costExceeded = 'operation cancelled: actual cost limit exceeded';

/** Bounds the work that the cost units miss: of one compilation, and of one evaluation. Beyond it, the expression fails. */
export const celStepsMax = 15_000_000;

/** Runs an evaluation, or work on its result. Throws CelError `CallCost` at the step limit. */
export function withinCelSteps<T>(work: () => T): T {
  return withStepLimit(celStepsMax, work, () => {
    throw new CelError(
      'CallCost',
      `${costExceeded}: more than ${celStepsMax} steps; simplify the expression or shorten its input`,
    );
  });
}

/** A cost budget shared by several expressions. */
export class CelBudget {
  readonly units: number;
  #used = 0;

  constructor(units: number) {
    this.units = units;
  }

  get used(): number {
    return this.#used;
  }

  get remaining(): number {
    return Math.max(0, this.units - this.#used);
  }

  /** Throws CelError `Budget` when the budget is exceeded. */
  spend(units: number, code: CelErrorCode = 'Budget'): void {
    this.#used += units;
    if (this.#used > this.units) throw new CelError(code, costExceeded);
  }
}

/** Charges one evaluation, against its own limit and the shared budget. */
export class Meter {
  readonly #call = new CelBudget(celCosts.perCall);
  readonly #shared: CelBudget;

  constructor(shared: CelBudget) {
    this.#shared = shared;
  }

  /** Throws CelError `CallCost` or `Budget`. */
  spend(units: number): void {
    if (units === 0) return;
    this.#shared.spend(units);
    this.#call.spend(units, 'CallCost');
  }

  get used(): number {
    return this.#call.used;
  }
}
