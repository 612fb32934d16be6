/** Compiles what all admission policies have: match conditions and variables, which their other expressions use. */

import {
  CelEnvironment,
  type CelEnvironmentOptions,
  CelError,
  type CelProgram,
  type CelType,
  celTypes,
  objectOf,
} from '../../cel/index.ts';
import { withStepLimit } from '../../lib/step-limit.ts';
import type { ValidatingAdmissionPolicy } from '../../machinery/kinds/kind-types.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { authorizerVariables, namespaceVariables, requestVariables } from './declarations.ts';

type SharedSpec = Pick<NonNullable<ValidatingAdmissionPolicy['spec']>, 'paramKind' | 'matchConditions' | 'variables'>;

export const variablesName = 'kubernetes.variables';

export function conditionEnvironment({ params = false } = {}): CelEnvironment {
  const variables = { ...requestVariables, ...authorizerVariables, ...(params ? { params: celTypes.dyn } : {}) };
  return new CelEnvironment({ variables });
}

/** The text of a compilation error for a field error. */
export function compileProblem(error: unknown): string {
  if (!(error instanceof CelError)) throw error;
  return error.issues.length > 0 ? `compilation failed: ${error.message}` : error.message;
}

/** Bounds the compilation of all expressions of a policy that is being written. Beyond it, the policy is refused. */
const stepsMax = 30_000_000;

/** The result of `compile`, or what `refused` makes of the error at the limit. */
export function withinPolicySteps<T>(compile: () => T, refused: (errors: FieldError[]) => T): T {
  const detail = `compiling the expressions takes more than ${stepsMax} steps; split the policy`;
  return withStepLimit(stepsMax, compile, () => refused([{ type: 'Forbidden', field: 'spec', detail }]));
}

/** Compiles everything, and collects errors with their fields. */
export class PolicyCompiler {
  readonly errors: FieldError[] = [];
  readonly matchConditions: { name: string; program: CelProgram }[];
  readonly variables = new Map<string, CelProgram>();
  readonly #types: Record<string, CelType> = {};
  readonly #hasParams: boolean;

  constructor({ paramKind, matchConditions = [], variables = [] }: SharedSpec) {
    this.#hasParams = paramKind !== undefined;
    const conditions = conditionEnvironment({ params: this.#hasParams });
    this.matchConditions = matchConditions.flatMap(({ name, expression }, index) => {
      const program = this.compile(conditions, `spec.matchConditions[${index}].expression`, expression, [celTypes.bool]);
      return program ? [{ name, program }] : [];
    });
    for (const [index, { name, expression }] of variables.entries()) {
      const program = this.compile(this.environment(), `spec.variables[${index}].expression`, expression);
      if (!program) continue;
      this.#types[name] = program.type;
      this.variables.set(name, program);
    }
  }

  /** The environment of expressions that can use the variables compiled before them. */
  environment({
    authorizer = true,
    ...more
  }: { authorizer?: boolean } & Omit<CelEnvironmentOptions, 'variables'> = {}): CelEnvironment {
    return new CelEnvironment({
      ...more,
      variables: {
        ...requestVariables,
        ...namespaceVariables,
        ...(authorizer ? authorizerVariables : {}),
        ...(this.#hasParams ? { params: celTypes.dyn } : {}),
        variables: objectOf(variablesName, this.#types),
      },
    });
  }

  compile(environment: CelEnvironment, field: string, text: string | undefined, result?: CelType[]): CelProgram | undefined {
    // Validation reports an empty expression.
    if (!text?.trim()) return undefined;
    try {
      return environment.compile(text, { result });
    } catch (error) {
      this.errors.push({ type: 'Invalid', field, value: text, detail: compileProblem(error) });
      return undefined;
    }
  }
}
