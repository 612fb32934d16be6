/** The template to which a workload returns. The annotation is user input, so it can only choose among revisions. Pure. */
import { isObject } from '../../lib/collections/json.ts';
import type { PodTemplateSpec } from '../../machinery/kinds/types.ts';
import { jsonIn } from '../../machinery/objects/annotation-json.ts';
import { type Fallback, fallbackAnnotation, plainTemplate, templateDigest } from '../../machinery/workloads/compose-release.ts';
import type { Workload } from '../workload.ts';

/** Undefined also for a malformed annotation. */
export function fallbackOf(workload: Workload): Fallback | undefined {
  const value = jsonIn(workload, fallbackAnnotation);
  if (!isObject(value) || !isObject(value.digests) || !Array.isArray(value.migrations)) return undefined;

  const isName = (text: unknown) => typeof text === 'string' && /^[a-z\d-]{1,253}$/.test(text);
  const isDigest = (text: unknown) => typeof text === 'string' && /^sha256:[a-f\d]{64}$/.test(text);
  const hasReplicas = value.replicas === undefined || (Number.isInteger(value.replicas) && Number(value.replicas) >= 0);
  const isValid = hasReplicas && [value.record, value.uid].every(isName) && Object.values(value.digests).every(isDigest);
  return isValid ? (value as unknown as Fallback) : undefined;
}

/** `revisions`: the templates that the workload has had. `standby`: the template of its standby. Undefined: it is gone. */
export function planReturn(
  revisions: readonly PodTemplateSpec[],
  fallback: Pick<Fallback, 'template' | 'digests'>,
  standby?: PodTemplateSpec,
): PodTemplateSpec | undefined {
  const found = revisions.find((template) => templateDigest(template) === fallback.template);
  if (!found) return undefined;

  const template = structuredClone(plainTemplate(found));
  // An image that was imported on a node has only an ID, which could stand for any repository.
  for (const { name, image } of standby?.spec?.containers ?? []) {
    const container = template.spec?.containers.find((one) => one.name === name);
    if (container && image?.startsWith('sha256:')) container.image = image;
  }
  for (const [name, digest] of Object.entries(fallback.digests)) {
    const container = template.spec?.containers.find((one) => one.name === name);
    if (container && !container.image?.includes('sha256:')) container.image = `${container.image}@${digest}`;
  }
  return template;
}
