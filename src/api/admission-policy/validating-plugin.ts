/** The admission plugin ValidatingAdmissionPolicy: evaluates every bound policy that matches the write. */

import type {
  ValidatingAdmissionPolicyBinding as Binding,
  ValidatingAdmissionPolicy as Policy,
} from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { failure, forbidden, type StatusError, type StatusReason } from '../../machinery/values/status.ts';
import { slicerOf } from '../admission/slicer.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from '../admission/types.ts';
import { requestIn } from '../admission/versions.ts';
import { expressionsOf } from '../expressions/expressions.ts';
import { groupResource } from '../objects/kind-table.ts';
import { type BoundPolicies, namespaceOf, type Stored } from './bound-policies.ts';
import { type Denial, evaluatePolicy, type PolicyVerdict } from './evaluate.ts';
import { isExempt, matchedVersion } from './matching.ts';
import { ConfigurationProblem, parametersOf } from './parameters.ts';
import { requestValues } from './request-variables.ts';

type Actions = readonly string[];

const failureKey = 'validation.policy.admission.k8s.io/validation_failure';

interface Verdict extends Denial {
  policy: string;
  binding: string;
  actions: Actions;
}

const codes: Partial<Record<string, number>> = { Unauthorized: 401, Forbidden: 403, RequestEntityTooLarge: 413 };

export const validatingAdmissionPolicy = (policies: BoundPolicies): AdmissionPlugin => ({
  name: 'ValidatingAdmissionPolicy',

  handles: ({ target }) => policies.of('validating').length > 0 && !isExempt(target.resolved.kind),

  /** Rejects with the reason of the first denial. The action Warn adds a warning instead, Audit a note in the audit log. */
  async validate(request, context) {
    const denied: Verdict[] = [];
    const auditValues = new Map<string, Set<string>>();
    for (const { found, binding } of policies.of<Policy, Binding>('validating')) {
      const policy = found.object;
      const { verdicts, annotations } = await judge(policies, found, binding, request, context);
      for (const verdict of verdicts) {
        if (verdict.actions.includes('Warn')) request.warnings.push(warningOf(verdict));
        if (verdict.actions.includes('Audit')) request.notes.add(failureKey, failureNote(verdict));
        if (verdict.actions.includes('Deny')) denied.push(verdict);
      }
      for (const { key, value } of annotations) {
        const name = `${policy.metadata.name}/${key}`;
        auditValues.set(name, (auditValues.get(name) ?? new Set()).add(value));
      }
    }
    // Bindings with different parameters may produce different values.
    for (const [key, values] of auditValues) request.notes.add(key, [...values].join(', '));
    const [first] = denied;
    if (first) throw denialOf(first, request);
  },
});

interface Judgement {
  verdicts: Verdict[];
  annotations: PolicyVerdict['auditAnnotations'];
}

const silent: Judgement = { verdicts: [], annotations: [] };

async function judge(
  policies: BoundPolicies,
  found: Stored<Policy>,
  binding: Binding,
  request: AdmissionRequest,
  context: AdmissionContext,
): Promise<Judgement> {
  const { record, object: policy } = found;
  const spec = policy.spec ?? {};
  const { kind } = request.target.resolved;
  const namespace = namespaceOf(request, context);
  const version = matchedVersion(spec.matchConstraints, request, namespace);
  if (!version || !matchedVersion(binding.spec?.matchResources, request, namespace)) return silent;
  const actions = binding.spec?.validationActions ?? [];
  const named = { policy: policy.metadata.name, binding: binding.metadata.name };
  let parameters: (KubeObject | null)[];
  try {
    const within = kind.namespaced ? request.target.namespace : undefined;
    parameters = parametersOf(spec, binding.spec?.paramRef, within, context);
  } catch (error) {
    if (!(error instanceof ConfigurationProblem)) throw error;
    if (spec.failurePolicy === 'Ignore') return silent;
    // A configuration error denies the write, whatever the binding's actions are.
    const message = `failed to configure binding: ${error.message}`;
    const problem = { ...named, message, reason: 'Invalid', failed: true, index: 0, actions: ['Deny'] };
    return { verdicts: [problem], annotations: [] };
  }
  const values = requestValues({ request: await requestIn(request, version), version, authorizer: context.access.authorizer });
  const results: PolicyVerdict[] = [];
  await policies.workOn(found, async () => {
    const expressions = expressionsOf(record, policy);
    for (const params of parameters)
      results.push(await evaluatePolicy({ spec, expressions, values, namespace, params, slicer: slicerOf(context) }));
  });
  return {
    verdicts: results
      .flatMap(({ denials }) => denials)
      .map((denial) => ({ ...denial, ...named, actions: denial.ofAnnotation ? ['Deny'] : actions })),
    annotations: results.flatMap(({ auditAnnotations }) => auditAnnotations),
  };
}

/** A list, because Kubernetes may add further failures. */
const failureNote = ({ message, policy, binding, index, actions }: Verdict) =>
  JSON.stringify([{ message, policy, binding, expressionIndex: index, validationActions: actions }]);

const warningOf = ({ policy, binding, message }: Verdict) =>
  `Validation failed for ValidatingAdmissionPolicy '${policy}' with binding '${binding}': ${message}`;

function denialOf({ policy, binding, message, reason }: Verdict, { target }: AdmissionRequest): StatusError {
  const why = `ValidatingAdmissionPolicy '${policy}' with binding '${binding}' denied request: ${message}`;
  const { status } = forbidden(groupResource(target.resolved.kind), target.name, why);
  return failure(codes[reason] ?? 422, reason as StatusReason, status.message ?? why, {
    ...status.details,
    causes: [{ message: why }],
  });
}
