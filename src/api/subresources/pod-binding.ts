/** Binds a pod to a node. */

import type { KubeObject, ObjectReference, Pod, PodCondition } from '../../machinery/kinds/types.ts';
import { isDns1123Subdomain } from '../../machinery/values/names.ts';
import { conflict, invalid, notFound } from '../../machinery/values/status.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { admissionRequest } from '../admission/request.ts';
import { checkName, unsupported } from '../objects/field-errors.ts';
import { groupResource } from '../objects/kind-table.ts';
import { checkPreconditions } from '../objects/object-metadata.ts';
import { copyKeepingManaged, objectOf } from '../objects/stored-objects.ts';
import { bodyOf } from '../requests/object-input.ts';
import { success } from '../requests/outcome.ts';
import type { NamedTarget, Outcome, WriteOptions } from '../requests/types.ts';
import { type WriteContext, withAdmitted, writeLoop } from '../writes/write-loop.ts';

type Binding = KubeObject & { target?: ObjectReference };

/** Sets the pod's node and the condition PodScheduled in one write. StatusError 409 when the pod already has a node or is being deleted. */
export async function bindPod(
  context: WriteContext,
  target: NamedTarget,
  body: unknown,
  options: WriteOptions,
): Promise<Outcome> {
  const binding = bodyOf(body, 'Binding') as Binding;
  const { name: nodeName = '', kind: targetKind = '' } = binding.target ?? {};
  const isNode = targetKind === '' || targetKind === 'Node';
  const errors = isNode
    ? checkName('target.name', nodeName, isDns1123Subdomain)
    : [unsupported('target.kind', targetKind, ['Node', '<empty>'])];
  if (errors.length > 0) throw invalid('', 'Binding', target.name, errors);
  const { kind } = target.resolved;
  let uid: string | undefined;
  const done = await writeLoop(context, target, options.dryRun, async (record) => {
    if (!record) throw notFound(groupResource(kind), target.name);
    const current = objectOf(record) as Pod;
    checkPreconditions(current, kind, { uid: binding.metadata?.uid, resourceVersion: binding.metadata?.resourceVersion });
    refuseBinding(current, target.name);
    uid = current.metadata.uid;
    const pod = copyKeepingManaged(current);
    assign(pod, nodeName, timestamp(context.clock.wallMs()));
    const object = { ...binding, metadata: { ...binding.metadata } };
    const request = admissionRequest({ operation: 'CREATE', target, object, options });
    await context.admission.admit(request, context);
    const { annotations, labels } = request.object?.metadata ?? {};
    if (annotations) pod.metadata.annotations = { ...pod.metadata.annotations, ...annotations };
    if (labels) pod.metadata.labels = { ...pod.metadata.labels, ...labels };
    return withAdmitted({ next: pod }, request);
  });
  // Avoids parsing the written pod. The uid is known unless another node made the attempt.
  return success(target.resolved, target.name, { uid: uid ?? done.object.metadata.uid, code: 201 });
}

function refuseBinding(pod: Pod, name: string): void {
  const resource = { group: '', resource: 'pods/binding' };
  if (pod.metadata.deletionTimestamp)
    throw conflict(resource, name, `pod ${name} is being deleted, cannot be assigned to a host`);
  if (pod.spec?.nodeName)
    throw conflict(resource, name, `pod ${name} is already assigned to node ${JSON.stringify(pod.spec.nodeName)}`);
  if (pod.spec?.schedulingGates?.length) throw conflict(resource, name, `pod ${name} has non-empty .spec.schedulingGates`);
}

function assign(pod: Pod, nodeName: string, now: string): void {
  if (pod.spec) pod.spec.nodeName = nodeName;
  pod.status ??= {};
  delete pod.status.nominatedNodeName;
  const conditions = pod.status.conditions ?? [];
  const observedGeneration = pod.metadata.generation;
  const scheduled: PodCondition = { type: 'PodScheduled', observedGeneration, status: 'True', lastTransitionTime: now };
  pod.status.conditions = [...conditions.filter(({ type }) => type !== 'PodScheduled'), scheduled];
}
