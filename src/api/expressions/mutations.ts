/** The expressions of a MutatingAdmissionPolicy: each yields an apply configuration or a JSON patch. */
import { type CelProgram, celTypes, listOf, type ObjectType, objectOf } from '../../cel/index.ts';
import type { MutatingAdmissionPolicy } from '../../machinery/kinds/kind-types.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import type { StoreRecord } from '../../store/types.ts';
import { PolicyCompiler, withinPolicySteps } from './policy-compiler.ts';

export type MutationSpec = NonNullable<MutatingAdmissionPolicy['spec']>;

export interface MutationExpressions extends Pick<PolicyCompiler, 'matchConditions' | 'variables'> {
  /** The programs in the order of the spec; fewer when there are errors. */
  mutations: CelProgram[];
  /** Compilation errors; if there are any, nothing may be evaluated. */
  errors: readonly FieldError[];
}

const { string, dyn } = celTypes;
const patchType = objectOf('JSONPatch', { op: string, from: string, path: string, value: dyn });
/** `Object` is the type of the whole object, `Object.spec.template` that of a field in it. Their fields depend on the kind. */
const objectName = /^Object(\..+)?$/;
const anyObject = (name: string): ObjectType => ({ kind: 'object', name, fields: {}, open: true });

const patching = {
  structs: (name: string) => (name === patchType.name ? patchType : objectName.test(name) ? anyObject(name) : undefined),
  functions: {
    'jsonpatch.escapeKey(string): string': (key: string) => key.replaceAll('~', '~0').replaceAll('/', '~1'),
  },
};

export function compileMutations(spec: MutationSpec): MutationExpressions {
  return withinPolicySteps(
    () => compileAll(spec),
    (errors) => ({ ...compileAll({} as MutationSpec), errors }),
  );
}

function compileAll(spec: MutationSpec): MutationExpressions {
  const compiler = new PolicyCompiler(spec);
  const environment = compiler.environment(patching);
  const mutations = (spec.mutations ?? []).flatMap(({ patchType: type, applyConfiguration, jsonPatch }, index) => {
    const path = `spec.mutations[${index}]`;
    const program =
      type === 'JSONPatch'
        ? compiler.compile(environment, `${path}.jsonPatch.expression`, jsonPatch?.expression, [listOf(patchType)])
        : compiler.compile(environment, `${path}.applyConfiguration.expression`, applyConfiguration?.expression, [
            anyObject('Object'),
          ]);
    return program ? [program] : [];
  });
  const { matchConditions, variables, errors } = compiler;
  return { matchConditions, variables, mutations, errors };
}

const compiled = new WeakMap<StoreRecord, MutationExpressions>();

/** The compiled expressions of a stored policy, cached by record. */
export function mutationsOf(record: StoreRecord, { spec }: MutatingAdmissionPolicy): MutationExpressions {
  // A stored policy may be older than the limit.
  return compiled.getOrInsertComputed(record, () => compileAll(spec ?? ({} as MutationSpec)));
}
