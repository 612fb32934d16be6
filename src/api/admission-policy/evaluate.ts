/** Evaluates the expressions of a policy for one write. */

import { CelBudget, CelError, CelMap, type CelProgram, type CelValue, celCosts } from '../../cel/index.ts';
import type { TimeSlicer } from '../../lib/async/time-slicer.ts';
import { withStepLimit } from '../../lib/step-limit.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { PolicyExpressions, PolicySpec } from '../expressions/expressions.ts';

/** A validation that failed or could not be evaluated. */
export interface Denial {
  message: string;
  /** The reason in the response, for example `Invalid`. */
  reason: string;
  /** True when the evaluation failed, false when the rule denied the write. */
  failed: boolean;
  /** The index of the validation in the policy; 0 for errors outside of validations. */
  index: number;
  /** An error in an audit annotation, to which the binding's actions do not apply. */
  ofAnnotation?: true;
}

export interface PolicyInput {
  spec: PolicySpec;
  expressions: PolicyExpressions;
  /** The values of the variables by name; see request-variables.ts. */
  values: Readonly<Record<string, unknown>>;
  namespace: KubeObject | undefined;
  params: KubeObject | null;
  slicer: TimeSlicer;
}

export interface PolicyVerdict {
  denials: Denial[];
  auditAnnotations: { key: string; value: string }[];
}

/** If an expression yields a longer message, the policy's static message is used. */
const messageBytesMax = 5 * 1024;
/** The match conditions of one policy or webhook run without yielding, and fail beyond this. */
const conditionStepsMax = 25_000_000;
const outOfBudget = 'validation failed due to running out of cost budget, no further validation rules will be run';

/** Errors are ignored with failurePolicy Ignore. Yields between expressions. */
export async function evaluatePolicy({
  spec,
  expressions,
  values,
  namespace,
  params,
  slicer,
}: PolicyInput): Promise<PolicyVerdict> {
  const verdict: PolicyVerdict = { denials: [], auditAnnotations: [] };
  const fail = (message: string, details: Partial<Denial> = {}) => {
    if (spec.failurePolicy !== 'Ignore') verdict.denials.push({ message, reason: 'Invalid', failed: true, index: 0, ...details });
  };
  const [broken] = expressions.errors;
  if (broken) {
    fail(`compilation error: ${broken.detail}`);
    return verdict;
  }
  const given = { ...values, params, namespaceObject: namespaceValue(namespace) };
  if (slicer.over()) await slicer.next();
  const conditions = conditionsHold(expressions.matchConditions, given);
  if (typeof conditions === 'string') fail(conditions);
  if (conditions !== true) return verdict;

  const budget = new CelBudget(celCosts.perObject);
  const all = { ...given, variables: new Variables(expressions.variables, given, budget) };
  for (const [index, { program, message }] of expressions.validations.entries()) {
    if (slicer.over()) await slicer.next();
    const { message: text, reason } = spec.validations?.[index] ?? {};
    try {
      if (program.evaluate(all, budget) === true) continue;
    } catch (error) {
      fail(failureText(program, error), { index });
      if (isOutOfBudget(error)) return verdict;
      continue;
    }
    const denialMessage = messageOf(message, all, budget) || text?.trim() || `failed expression: ${program.source.trim()}`;
    verdict.denials.push({ message: denialMessage, reason: reason ?? 'Invalid', failed: false, index });
  }
  const annotationBudget = new CelBudget(celCosts.perObject);
  const annotated = { ...given, variables: new Variables(expressions.variables, given, annotationBudget) };
  for (const { key, program } of expressions.auditAnnotations) {
    if (slicer.over()) await slicer.next();
    try {
      const value = program.evaluate(annotated, annotationBudget);
      if (typeof value === 'string' && value.trim() !== '') verdict.auditAnnotations.push({ key, value: value.trim() });
    } catch (error) {
      fail(failureText(program, error), { ofAnnotation: true });
    }
  }
  return verdict;
}

/** Whether all conditions hold, or the error. A false condition decides even if another one fails. */
export function conditionsHold(
  conditions: readonly { name: string; program: CelProgram }[],
  values: Readonly<Record<string, unknown>>,
): boolean | string {
  const budget = new CelBudget(celCosts.perMatchConditions);
  const hold = () => {
    let failure: string | undefined;
    for (const { program } of conditions) {
      try {
        if (program.evaluate(values, budget) !== true) return false;
      } catch (error) {
        failure ??= failureText(program, error);
      }
    }
    return failure ?? true;
  };
  return withStepLimit(
    conditionStepsMax,
    hold,
    () => `the match conditions take more than ${conditionStepsMax} steps; simplify them`,
  );
}

const isOutOfBudget = (error: unknown) => error instanceof CelError && error.code === 'Budget';

export function failureText(program: CelProgram, error: unknown): string {
  if (!(error instanceof CelError)) throw error;
  return isOutOfBudget(error) ? outOfBudget : `expression '${program.source}' resulted in error: ${error.message}`;
}

/** The text of a messageExpression; undefined when it fails or returns an unusable text. */
function messageOf(
  program: CelProgram | undefined,
  values: Readonly<Record<string, unknown>>,
  budget: CelBudget,
): string | undefined {
  if (!program) return undefined;
  try {
    const value = program.evaluate(values, budget);
    if (typeof value !== 'string') return undefined;
    const text = value.trim();
    return text.includes('\n') || Buffer.byteLength(text) > messageBytesMax ? undefined : text;
  } catch (error) {
    // The denial then uses another message.
    if (error instanceof CelError) return undefined;
    throw error;
  }
}

export function namespaceValue(namespace: KubeObject | undefined): unknown {
  if (!namespace) return null;
  const { uid, ...metadata } = namespace.metadata;
  return { ...namespace, metadata: { ...metadata, UID: uid } };
}

/** `variables.name`: each is evaluated when first used, and once. */
export class Variables extends CelMap {
  override readonly objectName = 'kubernetes.variables';
  readonly #programs: ReadonlyMap<string, CelProgram>;
  readonly #given: Readonly<Record<string, unknown>>;
  readonly #budget: CelBudget;
  readonly #values = new Map<string, CelValue>();

  constructor(programs: ReadonlyMap<string, CelProgram>, given: Readonly<Record<string, unknown>>, budget: CelBudget) {
    super();
    this.#programs = programs;
    this.#given = given;
    this.#budget = budget;
  }

  get size(): number {
    return this.#programs.size;
  }

  keys(): CelValue[] {
    return [...this.#programs.keys()];
  }

  get(key: CelValue): CelValue | undefined {
    if (typeof key !== 'string') return undefined;
    const known = this.#values.get(key);
    const program = this.#programs.get(key);
    if (known !== undefined || !program) return known;
    const value = this.#run(key, program);
    this.#values.set(key, value);
    return value;
  }

  #run(name: string, program: CelProgram): CelValue {
    try {
      return program.evaluate({ ...this.#given, variables: this }, this.#budget);
    } catch (error) {
      if (!(error instanceof CelError) || error.code !== 'Evaluation') throw error;
      throw new CelError('Evaluation', `composited variable "${name}" fails to evaluate: ${error.message}`);
    }
  }
}
