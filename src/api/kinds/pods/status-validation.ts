/** Completes and validates the status of a pod. */

import { isIP } from 'node:net';
import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container, Pod, PodSpec } from '../../../machinery/kinds/types.ts';
import { isDns1123Label, isDns1123Subdomain, isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkIp } from '../../objects/addresses.ts';
import {
  checkImmutable,
  checkName,
  checkOptional,
  duplicate,
  duplicateDetector,
  externalOnly,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
} from '../../objects/field-errors.ts';
import { validateAnnotationChanges } from './annotation-validation.ts';
import { containersOf } from './containers.ts';
import { validateId } from './security-validation.ts';

type Status = NonNullable<Pod['status']>;
type ContainerStatus = NonNullable<Status['containerStatuses']>[number];

const notNegative = 'must be a non-negative integer';

/** Keeps what a client leaves out because it does not know the field. */
export function keepUnknownStatus(next: Pod, { status: before = {} }: Pod): void {
  // Without the names of its claims, nobody would release the pod's devices.
  const { resourceClaimStatuses, extendedResourceClaimStatus, qosClass, observedGeneration } = before;
  next.status = {
    ...(resourceClaimStatuses && { resourceClaimStatuses }),
    ...(extendedResourceClaimStatus && { extendedResourceClaimStatus }),
    ...(qosClass && { qosClass }),
    ...(observedGeneration && { observedGeneration }),
    ...next.status,
  };
  const former = Map.groupBy(before.conditions ?? [], ({ type }) => type);
  for (const condition of next.status.conditions ?? []) {
    const generation = former.get(condition.type)?.shift()?.observedGeneration;
    if (generation) condition.observedGeneration ||= generation;
  }
}

export function validatePodStatus(next: Pod, previous: Pod): FieldError[] {
  const { status = {} } = next;
  const spec = next.spec as PodSpec;
  const { qosClass } = previous.status ?? {};
  return [
    ...validateClaimStatuses(status, spec),
    ...validateAddresses(status, 'podIPs'),
    ...(qosClass ? checkImmutable('status.qosClass', status.qosClass, qosClass) : []),
    ...externalOnly([
      ...validateAnnotationChanges(next.metadata.annotations, previous.metadata.annotations),
      ...validateAddresses(status, 'hostIPs'),
      ...validateProgress(status),
      ...validateExtendedClaim(status, spec),
      ...validateContainerStatuses(status, previous.status ?? {}, spec),
    ]),
  ];
}

function validateAddresses(status: Status, list: 'podIPs' | 'hostIPs'): FieldError[] {
  const path = `status.${list}`;
  const ips = (status[list] ?? []).map(({ ip = '' }) => ip);
  const errors = ips.flatMap((ip, index) => checkIp(ip, `${path}[${index}]`));
  if (list === 'hostIPs' && ips.length > 0 && ips[0] !== status.hostIP) {
    errors.push(invalidValue(`${path}[0].ip`, ips[0], 'must be equal to `hostIP`'));
  }
  if (new Set(ips.map(isIP)).size === ips.length) return errors;
  return [...errors, ...externalOnly([invalidValue(path, status[list], 'may specify no more than one IP for each IP family')])];
}

function validateProgress({ conditions = [], nominatedNodeName, observedGeneration }: Status): FieldError[] {
  const checkGeneration = (generation: Status['observedGeneration'], at: string) =>
    (generation ?? 0) < 0 ? [invalidValue(`${at}.observedGeneration`, generation, notNegative)] : [];
  return [
    ...conditions.flatMap((condition, index) => [
      ...checkGeneration(condition.observedGeneration, `status.conditions[${index}]`),
      ...invalidWhen(`status.conditions[${index}].Type`, condition.type ?? '', isQualifiedName),
    ]),
    ...(nominatedNodeName ? invalidWhen('status.nominatedNodeName', nominatedNodeName, isDns1123Subdomain) : []),
    ...checkGeneration(observedGeneration, 'status'),
  ];
}

/** The claims that were made for a pod are those of its spec. */
function validateClaimStatuses({ resourceClaimStatuses = [] }: Status, { resourceClaims = [] }: PodSpec): FieldError[] {
  const known = new Set(resourceClaims.map(({ name }) => name));
  const isRepeated = duplicateDetector<string>();
  return resourceClaimStatuses.flatMap(({ name, resourceClaimName }, index) => {
    const at = `status.resourceClaimStatuses[${index}].name`;
    return [
      ...(resourceClaimName == null ? [] : invalidWhen(at, resourceClaimName, isDns1123Subdomain)),
      ...(known.has(name) ? [] : [invalidValue(at, name, 'must match the name of an entry in `spec.resourceClaims`')]),
      ...externalOnly(isRepeated(name) ? [duplicate(at, name)] : []),
    ];
  });
}

function validateExtendedClaim({ extendedResourceClaimStatus: claim }: Status, spec: PodSpec): FieldError[] {
  if (!claim) return [];
  const path = 'status.extendedResourceClaimStatus';
  const { requestMappings = [] } = claim;
  const errors = checkName(`${path}.resourceClaimName`, claim.resourceClaimName, isDns1123Subdomain);
  if (requestMappings.length === 0) errors.push(required(`${path}.requestMappings`, 'at least one request mapping is required'));
  const containers = new Map([...(spec.initContainers ?? []), ...spec.containers].map((each) => [each.name, each]));
  const isRepeated = duplicateDetector<string>();
  for (const [index, { containerName = '', resourceName = '', requestName = '' }] of requestMappings.entries()) {
    const at = `${path}.requestMappings[${index}]`;
    const container = containers.get(containerName);
    if (!container) {
      const detail = 'must match the name of an entry in spec.initContainers.name or spec.containers.name';
      errors.push(invalidValue(`${at}.containerName`, containerName, detail));
    } else if (!Object.hasOwn(container.resources?.requests ?? {}, resourceName)) {
      const lists = 'spec.initContainers.resources.requests or spec.containers.resources.requests';
      errors.push(
        invalidValue(`${at}.resourceName`, resourceName, `must match the extended resource name of an entry in ${lists}`),
      );
    }
    errors.push(...invalidWhen(`${path}.requestName`, requestName, isDns1123Label));
    if (isRepeated(`${containerName} ${resourceName} ${requestName}`))
      errors.push(duplicate(`${at}.containerName`, containerName));
  }
  return errors;
}

const statusLists = [
  ['containerStatuses', 'containers'],
  ['initContainerStatuses', 'initContainers'],
  ['ephemeralContainerStatuses', 'ephemeralContainers'],
] as const;

function validateContainerStatuses(status: Status, before: Status, spec: PodSpec): FieldError[] {
  // A rule of one container can restart all of them.
  const hasRules = containersOf(spec, '').some(([{ restartPolicyRules }]) => restartPolicyRules?.length);
  return statusLists.flatMap(([list, inSpec]) => {
    const isEphemeral = inSpec === 'ephemeralContainers';
    const containers = new Map(((spec[inSpec] ?? []) as Container[]).map((each) => [each.name, each]));
    const ended = new Map(before[list]?.map(({ name, state }) => [name, state?.terminated]));
    return (status[list] ?? []).flatMap((each, index) => {
      const at = `status.${list}[${index}]`;
      const container = containers.get(each.name);
      const errors = validateUser(each, spec, `${at}.user.linux`);
      if (!isEphemeral) pushAll(errors, validateDeviceHealth(each, container, `${at}.allocatedResourcesStatus`));
      else if (each.allocatedResourcesStatus?.length) {
        errors.push(notPermitted(`${at}.allocatedResourcesStatus`, 'must not be specified in container status'));
      }
      const end = ended.get(each.name);
      if (!end || each.state?.terminated) return errors;
      const policy = container
        ? (container.restartPolicy ?? spec.restartPolicy)
        : inSpec === 'initContainers' && spec.restartPolicy;
      const restarts = hasRules || policy === 'Always' || (policy === 'OnFailure' && Boolean(end.exitCode));
      if (restarts && !isEphemeral) return errors;
      return [...errors, notPermitted(`${at}.state`, 'may not be transitioned to non-terminated state')];
    });
  });
}

function validateUser({ user }: ContainerStatus, { os }: PodSpec, path: string): FieldError[] {
  if (!user?.linux) return [];
  if (os?.name === 'windows') return [notPermitted(path, 'cannot be set for a windows pod')];
  const { uid, gid, supplementalGroups = [] } = user.linux;
  return [
    ...validateId(uid, `${path}.uid`),
    ...validateId(gid, `${path}.gid`),
    ...supplementalGroups.flatMap((id, index) => validateId(id, `${path}.supplementalGroups[${index}]`)),
  ];
}

function validateDeviceHealth(status: ContainerStatus, container: Container | undefined, path: string): FieldError[] {
  const { claims = [], requests = {} } = container?.resources ?? {};
  if (!status.allocatedResourcesStatus) return [];
  const names = new Set([
    ...Object.keys(requests),
    ...claims.map((claim) => `claim:${claim.name}${claim.request ? `/${claim.request}` : ''}`),
  ]);
  return status.allocatedResourcesStatus.flatMap(({ name = '', resources = [] }, index) => {
    const isRepeated = duplicateDetector<string>();
    const errors = resources.flatMap(({ health = '', resourceID = '' }, position) => [
      ...checkOptional(`${path}[${index}].resources[${position}].health`, health, ['Healthy', 'Unhealthy', 'Unknown']),
      ...(isRepeated(resourceID) ? [duplicate(`${path}[${index}].resources[${position}].resourceID`, resourceID)] : []),
    ]);
    if (!container || names.has(name)) return errors;
    const what = name.startsWith('claim:')
      ? "claims in a format 'claim:<claimName>/<request>' or 'claim:<claimName>' if request is empty"
      : 'requests';
    return [...errors, invalidValue(`${path}[${index}].name`, name, `must match one of the container's resource ${what}`)];
  });
}
