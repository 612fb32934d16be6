/** The admission plugin MutatingAdmissionPolicy: every bound policy that matches the write changes its object. */

import { CelError } from '../../cel/index.ts';
import type {
  MutatingAdmissionPolicyBinding as Binding,
  MutatingAdmissionPolicy as Policy,
} from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { KindVersion } from '../../machinery/resources/kind.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { failure, forbidden } from '../../machinery/values/status.ts';
import { hasOwnForm, takeChanged } from '../admission/changed-object.ts';
import { slicerOf } from '../admission/slicer.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from '../admission/types.ts';
import { requestIn } from '../admission/versions.ts';
import { mutationsOf } from '../expressions/mutations.ts';
import { groupResource } from '../objects/kind-table.ts';
import { type BoundPolicies, namespaceOf, type Stored } from './bound-policies.ts';
import { conditionsHold, namespaceValue } from './evaluate.ts';
import { isExempt, matchedVersion } from './matching.ts';
import { MutationFailure, mutated } from './mutate.ts';
import { ConfigurationProblem, parametersOf } from './parameters.ts';
import { objectsIn, requestValues } from './request-variables.ts';

/** One policy with one binding and one parameter object. */
interface Invocation {
  id: string;
  found: Stored<Policy>;
  binding: Binding;
  params: KubeObject | null;
  version: KindVersion;
}

/** State kept from the first round for the second. */
interface FirstRound {
  /** Policies with reinvocationPolicy IfNeeded that ran, and those among them after which another one changed the object. */
  invoked: Set<string>;
  again: Set<string>;
  after: KubeObject;
}

export function mutatingAdmissionPolicy(policies: BoundPolicies): AdmissionPlugin {
  const rounds = new WeakMap<AdmissionRequest, FirstRound>();
  return {
    name: 'MutatingAdmissionPolicy',
    handles: (request) =>
      policies.of('mutating').length > 0 &&
      request.object !== undefined &&
      hasOwnForm(request) &&
      !isExempt(request.target.resolved.kind),

    async mutate(request, context) {
      const object = request.object;
      if (!object) return;
      const first = rounds.get(request);
      if (first && !sameJson(object, first.after)) for (const id of first.invoked) first.again.add(id);
      const round: FirstRound = { invoked: new Set(), again: new Set(), after: object };
      const errors: string[] = [];
      for (const { found, binding } of policies.of<Policy, Binding>('mutating')) {
        const { failurePolicy, reinvocationPolicy } = found.object.spec ?? {};
        const named = `policy '${found.object.metadata.name}' with binding '${binding.metadata.name}'`;
        const fail = (why: string) => failurePolicy !== 'Ignore' && errors.push(`${named} denied request: ${why}`);
        for (const invocation of invocationsOf({ found, binding, request, context, fail })) {
          if (first && !first.again.has(invocation.id)) continue;
          if (await policies.workOn(found, () => invoke(invocation, { request, context, fail }))) {
            for (const id of round.invoked) round.again.add(id);
            // The built-in plugins must see the change.
            if (!first) request.again = true;
          }
          if (reinvocationPolicy === 'IfNeeded') round.invoked.add(invocation.id);
        }
      }
      if (errors.length > 0) throw refusal(errors, request);
      if (!first) rounds.set(request, { ...round, after: copyJson(request.object as KubeObject) });
    },
  };
}

interface MutationRequest {
  request: AdmissionRequest;
  context: AdmissionContext;
  fail(why: string): void;
}

function invocationsOf({
  found,
  binding,
  request,
  context,
  fail,
}: MutationRequest & Pick<Invocation, 'found' | 'binding'>): Invocation[] {
  const { spec } = found.object;
  const namespace = namespaceOf(request, context);
  const version = matchedVersion(spec?.matchConstraints, request, namespace);
  if (!version || !matchedVersion(binding.spec?.matchResources, request, namespace)) return [];
  const within = request.target.resolved.kind.namespaced ? request.target.namespace : undefined;
  try {
    return parametersOf(spec ?? {}, binding.spec?.paramRef, within, context).map((params) => {
      const id = JSON.stringify([binding.metadata.name, params?.metadata.namespace, params?.metadata.name]);
      return { id, found, binding, params, version };
    });
  } catch (error) {
    if (!(error instanceof ConfigurationProblem)) throw error;
    fail(`failed to configure binding: ${error.message}`);
    return [];
  }
}

/** Whether the policy changed the object. Mutations before a failed one are kept. */
async function invoke({ found, params, version }: Invocation, { request, context, fail }: MutationRequest): Promise<boolean> {
  const { spec } = found.object;
  const expressions = mutationsOf(found.record, found.object);
  const [broken] = expressions.errors;
  if (broken) {
    fail(`compilation error: ${broken.detail}`);
    return false;
  }
  const slicer = slicerOf(context);
  if (slicer.over()) await slicer.next();
  const shown = await requestIn(request, version);
  const given = {
    ...requestValues({ request: shown, version, authorizer: context.access.authorizer }),
    params,
    namespaceObject: namespaceValue(namespaceOf(request, context)),
  };
  const conditions = conditionsHold(expressions.matchConditions, given);
  if (typeof conditions === 'string') fail(conditions);
  const { object: before } = objectsIn({ request: shown, version });
  if (conditions !== true || !before) return false;
  let object = before;
  for (const [index, mutation] of (spec?.mutations ?? []).entries()) {
    const program = expressions.mutations[index];
    if (!program) continue;
    if (slicer.over()) await slicer.next();
    try {
      const values = { ...given, object };
      object = mutated({ mutation, program, variables: expressions.variables, values, object, version });
    } catch (error) {
      if (!(error instanceof MutationFailure || error instanceof CelError)) throw error;
      fail(error.message);
    }
  }
  return object !== before && takeChanged(request, version, copyJson(object));
}

function refusal(errors: readonly string[], { target }: AdmissionRequest) {
  const { status } = forbidden(groupResource(target.resolved.kind), target.name, errors[0] as string);
  return failure(status.code ?? 403, 'Invalid', errors[0] as string, {
    ...status.details,
    causes: errors.map((message) => ({ message })),
  });
}
