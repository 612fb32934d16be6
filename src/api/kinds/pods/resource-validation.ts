/** Requests and limits. Source: Kubernetes documentation, "Resource Management for Pods and Containers". */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { PodSpec } from '../../../machinery/kinds/types.ts';
import { podAmounts, shareable } from '../../../machinery/pods/pod-resources.ts';
import { isQualifiedName } from '../../../machinery/values/names.ts';
import { compareQuantities, isQuantity, isWhole, quantityMilli, quantityNano } from '../../../machinery/values/quantity.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkOneOf, checkQuantity, invalidValue, invalidWhen, notPermitted, required } from '../../objects/field-errors.ts';

interface Resources {
  requests?: Record<string, string>;
  limits?: Record<string, string>;
}

const standardContainerResources = new Set(['cpu', 'memory', 'ephemeral-storage']);
/** Resources that exist only in whole units. */
const countedInWholes = new Set([
  'pods',
  'services',
  'replicationcontrollers',
  'resourcequotas',
  'secrets',
  'configmaps',
  'persistentvolumeclaims',
  'services.nodeports',
  'services.loadbalancers',
]);

const standardResources = new Set([
  ...standardContainerResources,
  ...countedInWholes,
  'storage',
  'requests.cpu',
  'requests.memory',
  'requests.storage',
  'requests.ephemeral-storage',
  'limits.cpu',
  'limits.memory',
  'limits.ephemeral-storage',
]);

const hugePagesPrefix = 'hugepages-';
const isHugePages = (name: string) => name.startsWith(hugePagesPrefix);
const isNative = (name: string) => !name.includes('/') || name.includes('kubernetes.io/');
/** An extended resource, such as example.com/gpu. It is counted in whole units and cannot be overcommitted. */
export const isExtended = (name: string) => !isNative(name) && !name.startsWith('requests.');
/** Whether the sum of all limits may exceed the node's capacity. */
export const mayOvercommit = (name: string) => isNative(name) && !isHugePages(name);

/** Kubernetes' own resources for objects or quotas, whose names have no domain. */
export const isStandardResource = (name: string) =>
  standardResources.has(name) || isHugePages(name) || name.startsWith('requests.hugepages-');

/** Validates a container's resources. `path` is that of the `resources` field. */
export function validateResources(resources: Resources | undefined, path: string): FieldError[] {
  if (!resources) return [];
  const { requests = {}, limits = {} } = resources;
  const errors: FieldError[] = [];
  for (const [name, quantity] of Object.entries(limits))
    pushAll(errors, validateAmount(name, quantity, `${path}.limits[${name}]`));
  for (const [name, quantity] of Object.entries(requests)) {
    pushAll(errors, validateAmount(name, quantity, `${path}.requests[${name}]`));
    pushAll(errors, validateAgainstLimit(name, quantity, limits[name], path));
  }
  if (Object.keys({ ...requests, ...limits }).some(isHugePages) && !hasCpuOrMemory(requests) && !hasCpuOrMemory(limits)) {
    errors.push(notPermitted(path, 'HugePages require cpu or memory'));
  }
  return errors;
}

/** Validates pod-level resources: requests must cover those of the containers, and no container may have a higher limit. */
export function validatePodResources(spec: PodSpec, path: string): FieldError[] {
  const { resources } = spec;
  if (!resources) return [];
  const { requests = {}, limits = {} } = resources;
  const names = { requests, limits };
  const unknown = Object.entries(names).flatMap(([field, amounts]) =>
    Object.keys(amounts).flatMap((name) => checkOneOf(`${path}.${field}[${name}]`, name, shareable)),
  );
  const errors = [...unknown, ...validateResources(resources, path)];
  if (resources.claims) errors.push(notPermitted(`${path}.claims`, 'claims may not be set for Resources at pod-level'));
  // Invalid amounts cannot be added.
  const amounts = [resources, ...[...spec.containers, ...(spec.initContainers ?? [])].map((container) => container.resources)];
  const all = amounts.flatMap((one) => [...Object.values(one?.requests ?? {}), ...Object.values(one?.limits ?? {})]);
  if (errors.length > 0 || !all.every(isQuantity)) return errors;
  const { resources: _shared, ...alone } = spec;
  for (const [name, sum] of Object.entries(podAmounts(alone, 'requests', { overhead: false }))) {
    const request = requests[name];
    if (request === undefined || compareQuantities(sum, request) <= 0) continue;
    const detail = `must be greater than or equal to aggregate container requests of ${sum}`;
    errors.push(invalidValue(`${path}.requests[${name}]`, request, detail));
  }
  for (const [index, container] of spec.containers.entries()) {
    for (const [name, limit] of Object.entries(container.resources?.limits ?? {})) {
      const shared = limits[name];
      if (shared === undefined || compareQuantities(limit, shared) <= 0) continue;
      const detail = `must be less than or equal to pod limits of ${shared}`;
      errors.push(invalidValue(`${path}.containers[${index}][${name}].limits`, limit, detail));
    }
  }
  return errors;
}

const hasCpuOrMemory = (amounts: Record<string, string>) => 'cpu' in amounts || 'memory' in amounts;

export function validateOverhead(overhead: Record<string, string> | undefined, path: string): FieldError[] {
  return validateResources(overhead && { limits: overhead }, path);
}

function validateAmount(name: string, quantity: string, path: string): FieldError[] {
  const errors = [...validateContainerResourceName(name, path), ...checkAmount(name, quantity, path)];
  if (isHugePages(name) && isQuantity(quantity) && !isInPages(quantity, name.slice(hugePagesPrefix.length))) {
    errors.push(invalidValue(path, quantity, `${quantity} is not positive integer multiple of ${name}`));
  }
  return errors;
}

function isInPages(quantity: string, pageSize: string): boolean {
  if (!isQuantity(pageSize) || !isWhole(pageSize) || quantityNano(pageSize) <= 0n) return false;
  return quantityNano(quantity) % quantityNano(pageSize) === 0n;
}

export function checkAmount(name: string, quantity: string, path: string): FieldError[] {
  const errors = checkQuantity(path, quantity);
  const whole = countedInWholes.has(name) || isExtended(name);
  if (whole && isQuantity(quantity) && !isWhole(quantity)) errors.push(invalidValue(path, quantity, 'must be an integer'));
  return errors;
}

function validateAgainstLimit(name: string, request: string, limit: string | undefined, path: string): FieldError[] {
  const overcommit = mayOvercommit(name);
  if (limit == null) return overcommit ? [] : [required(`${path}.limits`, 'Limit must be set for non overcommitable resources')];
  if (!isQuantity(request) || !isQuantity(limit)) return [];
  const [requested, limited] = [quantityMilli(request), quantityMilli(limit)];
  if (!overcommit && requested !== limited) {
    return [invalidValue(`${path}.requests`, request, `must be equal to ${name} limit of ${limit}`)];
  }
  return requested > limited
    ? [invalidValue(`${path}.requests`, request, `must be less than or equal to ${name} limit of ${limit}`)]
    : [];
}

export function validateResourceName(name: string, path: string): FieldError[] {
  const errors = invalidWhen(path, name, isQualifiedName);
  if (errors.length > 0 || name.includes('/') || isStandardResource(name)) return errors;
  return [invalidValue(path, name, 'must be a standard resource type or fully qualified')];
}

export function validateContainerResourceName(name: string, path: string): FieldError[] {
  const errors = validateResourceName(name, path);
  if (!name.includes('/')) {
    if (!standardContainerResources.has(name) && !isHugePages(name)) {
      errors.push(invalidValue(path, name, 'must be a standard resource for containers'));
    }
  } else if (!isNative(name) && !isExtended(name)) {
    errors.push(invalidValue(path, name, "doesn't follow extended resource name standard"));
  }
  return errors;
}
