/** Evaluates and applies a policy's mutations to one object. Pure. */
import { CelBudget, CelList, CelMap, type CelProgram, type CelValue, celCosts, toJson, withinCelSteps } from '../../cel/index.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { atomicPathsOf } from '../../machinery/patches/apply/atomic-paths.ts';
import { problemsOf } from '../../machinery/patches/apply/configuration.ts';
import { merge } from '../../machinery/patches/apply/merge.ts';
import { shapeOf } from '../../machinery/patches/apply/shapes.ts';
import type { KindVersion } from '../../machinery/resources/kind.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { StatusError } from '../../machinery/values/status.ts';
import type { MutationSpec } from '../expressions/mutations.ts';
import { applyJsonPatch, FailedTest, PatchError } from '../patches/json-patch.ts';
import { failureText, Variables } from './evaluate.ts';

type Mutation = NonNullable<MutationSpec['mutations']>[number];

/** A mutation that could not be evaluated or applied. */
export class MutationFailure extends Error {}

export interface MutationInput {
  mutation: Mutation;
  program: CelProgram;
  variables: ReadonlyMap<string, CelProgram>;
  /** Variable values by name. The object includes all earlier mutations. */
  values: Readonly<Record<string, unknown>>;
  object: KubeObject;
  /** The version of the object. */
  version: KindVersion;
}

/** The object after the mutation; never changes the given one. Throws MutationFailure. */
export function mutated({ mutation, program, variables, values, object, version }: MutationInput): KubeObject {
  const budget = new CelBudget(celCosts.perObject);
  let json: unknown;
  try {
    const made = program.evaluate({ ...values, variables: new Variables(variables, values, budget) }, budget);
    // The result may repeat a part any number of times. Once it fits into the limit as JSON, it is safe to walk.
    json = withinCelSteps(() => toJson(made));
    checkTypeNames(made);
  } catch (error) {
    throw new MutationFailure(failureText(program, error));
  }
  if (mutation.patchType === 'JSONPatch') return patched(object, json);
  return configured(object, json as object, version);
}

function patched(object: KubeObject, patch: unknown): KubeObject {
  try {
    return applyJsonPatch(copyJson(object), patch) as KubeObject;
  } catch (error) {
    // A failed `test` operation is a no-op, so a policy can make a patch conditional.
    if (error instanceof FailedTest) return object;
    if (!(error instanceof PatchError || error instanceof StatusError)) throw error;
    throw new MutationFailure(`JSON Patch: ${error.message}`);
  }
}

function configured(object: KubeObject, configuration: object, version: KindVersion): KubeObject {
  const shape = version.shape ?? shapeOf(version.schema);
  const refuse = (why: string) => new MutationFailure(`error applying patch: ${why}`);
  const [problem] = problemsOf(configuration, shape);
  if (problem) throw refuse(`failed to convert patch object to typed object: ${problem}`);
  const wholes = atomicPathsOf(configuration, shape);
  if (wholes.length > 0) {
    throw refuse(`invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: ${wholes.join(', ')}`);
  }
  return copyJson(merge(object, configuration, shape) as KubeObject);
}

/** `Object.spec{…}` is valid only as the value of the top-level field `spec`. */
function checkTypeNames(value: CelValue, path?: string): void {
  if (value instanceof CelList) for (const item of value.items) checkTypeNames(item, path);
  if (!(value instanceof CelMap)) return;
  const name = value.objectName;
  const isObject = name === 'Object' || name?.startsWith('Object.');
  if (isObject && path !== undefined && name !== path) {
    const wanted = `expected ${JSON.stringify(path)}, which matches field name path from root Object type`;
    throw new MutationFailure(`type mismatch: unexpected type name ${JSON.stringify(name)}, ${wanted}`);
  }
  for (const key of value.keys()) {
    // A JSON patch can begin anywhere in the object.
    const at = isObject ? `${name}.${String(key)}` : path;
    checkTypeNames(value.get(key) as CelValue, at);
  }
}
