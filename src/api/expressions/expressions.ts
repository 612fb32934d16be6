/** The expressions of a ValidatingAdmissionPolicy: validations, messages, audit annotations. */
import { type CelProgram, celTypes } from '../../cel/index.ts';
import type { ValidatingAdmissionPolicy } from '../../machinery/kinds/kind-types.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import type { StoreRecord } from '../../store/types.ts';
import { PolicyCompiler, withinPolicySteps } from './policy-compiler.ts';

export type PolicySpec = NonNullable<ValidatingAdmissionPolicy['spec']>;

export interface PolicyExpressions {
  matchConditions: { name: string; program: CelProgram }[];
  variables: ReadonlyMap<string, CelProgram>;
  validations: { program: CelProgram; message: CelProgram | undefined }[];
  auditAnnotations: { key: string; program: CelProgram }[];
  /** Compilation errors; if there are any, nothing may be evaluated. */
  errors: FieldError[];
}

export function compilePolicy(spec: PolicySpec): PolicyExpressions {
  return withinPolicySteps(
    () => compileAll(spec),
    (errors) => ({ ...compileAll({}), errors }),
  );
}

function compileAll(spec: PolicySpec): PolicyExpressions {
  const compiler = new PolicyCompiler(spec);
  const full = compiler.environment();
  const withoutAuthorizer = compiler.environment({ authorizer: false });
  const validations = (spec.validations ?? []).flatMap(({ expression, messageExpression }, index) => {
    const path = `spec.validations[${index}]`;
    const program = compiler.compile(full, `${path}.expression`, expression, [celTypes.bool]);
    const message = compiler.compile(withoutAuthorizer, `${path}.messageExpression`, messageExpression, [celTypes.string]);
    return program ? [{ program, message }] : [];
  });
  const auditAnnotations = (spec.auditAnnotations ?? []).flatMap(({ key, valueExpression }, index) => {
    const field = `spec.auditAnnotations[${index}].valueExpression`;
    const program = compiler.compile(full, field, valueExpression, [celTypes.string, celTypes.null]);
    return program ? [{ key, program }] : [];
  });
  const { matchConditions, variables, errors } = compiler;
  return { matchConditions, variables, validations, auditAnnotations, errors };
}

const compiled = new WeakMap<StoreRecord, PolicyExpressions>();

/** The compiled expressions of a stored policy, cached by record. */
export function expressionsOf(record: StoreRecord, { spec = {} }: ValidatingAdmissionPolicy): PolicyExpressions {
  // A stored policy may be older than the limit.
  return compiled.getOrInsertComputed(record, () => compileAll(spec));
}
