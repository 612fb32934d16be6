/**
 * Validates in-place resizes: which resources of a running pod can change, and resize policies. Source: Kubernetes documentation, "Resize
 * CPU and Memory Resources assigned to Containers", KEP 1287 and 5419.
 */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container, Pod, PodSpec } from '../../../machinery/kinds/types.ts';
import { isMirrorPod } from '../../../machinery/pods/mirror-pods.ts';
import type { Amounts } from '../../../machinery/pods/pod-resources.ts';
import { qosClassOf } from '../../../machinery/pods/qos.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { duplicate, duplicateDetector, invalidValue, notPermitted, required, unsupported } from '../../objects/field-errors.ts';
import { containersOf } from './containers.ts';

const resizable = ['cpu', 'memory'];
const restartPolicies = ['NotRequired', 'RestartContainer'];

type Resources = Pick<NonNullable<Container['resources']>, 'requests' | 'limits'>;

/** Validates the resize policies of all containers. `path` is that of the spec. */
export function validateResizePolicies(spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [{ resizePolicy = [] }, containerPath] of containersOf(spec, path, ['containers', 'initContainers'])) {
    const at = `${containerPath}.resizePolicy`;
    const isRepeated = duplicateDetector<string>();
    for (const [index, { resourceName, restartPolicy }] of resizePolicy.entries()) {
      if (isRepeated(resourceName)) errors.push(duplicate(`${at}[${index}]`, resourceName));
      if (!resourceName || !restartPolicy) errors.push(required(at));
      if (resourceName && !resizable.includes(resourceName)) errors.push(unsupported(at, resourceName, resizable));
      if (restartPolicy && !restartPolicies.includes(restartPolicy)) {
        errors.push(unsupported(at, restartPolicy, restartPolicies));
      } else if (restartPolicy === 'RestartContainer' && spec.restartPolicy === 'Never') {
        errors.push(invalidValue(at, restartPolicy, "must be 'NotRequired' when pod `restartPolicy` is 'Never'"));
      }
    }
  }
  return errors;
}

/** Rules for `pods/NAME/resize`, in addition to those for all pods. */
export function validateResize(next: Pod, previous: Pod): FieldError[] {
  const [now, before] = [next.spec!, previous.spec!];
  if (isMirrorPod(previous)) {
    return [notPermitted('', 'static pods cannot be resized')];
  }
  if (before.os?.name === 'windows') return [notPermitted('', 'windows pods cannot be resized')];
  const errors: FieldError[] = [];
  const qos = qosClassOf(now);
  if (qos !== (previous.status?.qosClass ?? qosClassOf(before))) {
    errors.push(invalidValue('spec', qos, 'Pod QOS Class may not change as a result of resizing'));
  }
  if (previous.status?.containerStatuses?.some(({ state, resources }) => state?.running && !resources)) {
    errors.push(notPermitted('spec', 'Pod running on node without support for resize'));
  }
  const order = validateOrder(now, before);
  if (order.length) return [...errors, ...order];
  for (const list of ['containers', 'initContainers'] as const) {
    for (const [index, container] of (now[list] ?? []).entries()) {
      pushAll(errors, validateAmounts(container.resources, before[list]![index]!.resources, `spec.${list}[${index}].resources`));
    }
  }
  pushAll(errors, validateAmounts(now.resources, before.resources, 'spec.resources'));
  if (now.resources && !before.resources) {
    errors.push(notPermitted('spec.resources', 'resources of the whole pod cannot be added by a resize'));
  }
  const others = (spec: PodSpec) => [...spec.containers, ...(spec.initContainers ?? [])].map(unresizable);
  if (!sameJson(others(now), others(before))) {
    errors.push(notPermitted('spec', 'only cpu and memory resources are mutable'));
  }
  return errors;
}

function validateOrder(now: PodSpec, before: PodSpec): FieldError[] {
  const errors: FieldError[] = [];
  for (const list of ['containers', 'initContainers'] as const) {
    const [ours, theirs] = [now[list] ?? [], before[list] ?? []];
    if (ours.length !== theirs.length) {
      errors.push(notPermitted(`spec.${list}`, 'containers may not be added or removed on resize'));
      continue;
    }
    for (const [index, { name }] of ours.entries()) {
      if (name === theirs[index]!.name) continue;
      errors.push(notPermitted(`spec.${list}[${index}].name`, 'containers may not be renamed or reordered on resize'));
    }
  }
  return errors;
}

function validateAmounts(resources: Resources | undefined, previous: Resources | undefined, at: string): FieldError[] {
  return (['requests', 'limits'] as const).flatMap((kind) => {
    const now = resources?.[kind] ?? {};
    if (Object.keys(previous?.[kind] ?? {}).every((name) => name in now)) return [];
    return [notPermitted(`${at}.${kind}`, `resource ${kind} cannot be removed`)];
  });
}

/** The container without its resizable fields. */
function unresizable({ resources = {}, ...container }: Container): object {
  const rest = (amounts: Amounts = {}) => Object.entries(amounts).filter(([name]) => !resizable.includes(name));
  const { requests, limits, ...more } = resources;
  return { ...container, resources: { ...more, requests: rest(requests).sort(), limits: rest(limits).sort() } };
}
