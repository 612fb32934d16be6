/** Validates containers and init containers. Source: API reference, "Container v1 core"; messages are Kubernetes'. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container, PodSpec } from '../../../machinery/kinds/types.ts';
import { isDns1123Label, isPortName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import {
  checkName,
  checkOneOf,
  checkPortNumber,
  duplicate,
  duplicateDetector,
  invalidValue,
  invalidWhen,
  required,
} from '../../objects/field-errors.ts';
import { validateEnv, validateEnvFrom } from './env-validation.ts';
import { validateDevices, validateMounts } from './mount-validation.ts';
import { forbidProbes, validateLifecycle, validateProbes } from './probe-validation.ts';
import { validateResources } from './resource-validation.ts';
import { validateRestarts } from './restart-validation.ts';
import { validateSecurityContext } from './security-validation.ts';
import type { PodVolumes } from './volume-validation.ts';

interface PodContext {
  volumes: PodVolumes;
  hostUsers: boolean;
  graceSeconds: number | bigint;
}

type Port = NonNullable<Container['ports']>[number];

const pullPolicies = ['Always', 'IfNotPresent', 'Never'];
const messagePolicies = ['File', 'FallbackToLogsOnError'];
const protocols = ['SCTP', 'TCP', 'UDP'];

/** Ephemeral containers are added later, through their subresource. */
export function validateContainers(spec: PodSpec, volumes: PodVolumes, path: string): FieldError[] {
  const context: PodContext = {
    volumes,
    hostUsers: spec.hostUsers ?? true,
    graceSeconds: spec.terminationGracePeriodSeconds ?? 30,
  };
  const isRepeated = duplicateDetector<string>();
  const checkUnique = ({ name }: Container, at: string) => (name && isRepeated(name) ? [duplicate(`${at}.name`, name)] : []);
  const errors: FieldError[] = [];
  const containers = spec.containers ?? [];
  if (containers.length === 0) errors.push(required(`${path}.containers`));
  for (const [index, container] of containers.entries()) {
    const at = `${path}.containers[${index}]`;
    pushAll(errors, validateContainer(container, context, at), checkUnique(container, at));
    pushAll(errors, validateHooksAndProbes(container, context, at), validateRestarts(container, at));
  }
  pushAll(
    errors,
    validateHostPorts(containers, (index) => `${path}.containers[${index}]`),
  );
  for (const [index, container] of (spec.initContainers ?? []).entries()) {
    const at = `${path}.initContainers[${index}]`;
    pushAll(errors, validateContainer(container, context, at), checkUnique(container, at));
    // Init containers run sequentially, so each is checked alone. The index is always 0, as in Kubernetes.
    pushAll(
      errors,
      validateHostPorts([container], () => `${path}.initContainers[0]`),
    );
    // A sidecar may have the fields of regular containers.
    const isSidecar = container.restartPolicy === 'Always';
    pushAll(errors, isSidecar ? validateHooksAndProbes(container, context, at) : forbidProbes(container, at));
    if (container.restartPolicy != null) pushAll(errors, validateRestarts(container, at));
  }
  return [...errors, ...validateHostNetwork(spec, path)];
}

function validateHooksAndProbes(container: Container, context: PodContext, path: string): FieldError[] {
  return [
    ...validateLifecycle(container.lifecycle, context.graceSeconds, `${path}.lifecycle`),
    ...validateProbes(container, path),
  ];
}

export function validateContainer(container: Container, context: PodContext, path: string): FieldError[] {
  const errors = checkName(`${path}.name`, container.name, isDns1123Label);
  if (!container.image) errors.push(required(`${path}.image`));

  pushAll(
    errors,
    checkOneOf(`${path}.terminationMessagePolicy`, container.terminationMessagePolicy, messagePolicies),
    validatePorts(container.ports, `${path}.ports`),
    validateEnv(container.env, `${path}.env`),
    validateEnvFrom(container.envFrom, `${path}.envFrom`),
    validateMounts(container, context.volumes, `${path}.volumeMounts`),
    validateDevices(container, context.volumes, `${path}.volumeDevices`),
    checkOneOf(`${path}.imagePullPolicy`, container.imagePullPolicy, pullPolicies),
    validateResources(container.resources, `${path}.resources`),
    validateSecurityContext(container.securityContext, context.hostUsers, `${path}.securityContext`),
  );
  return errors;
}

/** For pods only: a template may have a blank image that another tool fills in. */
export function validateImageName({ image = '' }: Container, path: string): FieldError[] {
  return image.trim() === image ? [] : [invalidValue(`${path}.image`, image, 'must not have leading or trailing whitespace')];
}

function validatePorts(ports: Port[] | undefined, path: string): FieldError[] {
  const names = new Set<string>();
  return (ports ?? []).flatMap((port, index) => {
    const at = `${path}[${index}]`;
    const errors: FieldError[] = [];
    if (port.name) {
      const ofName = invalidWhen(`${at}.name`, port.name, isPortName);
      if (ofName.length === 0 && names.has(port.name)) ofName.push(duplicate(`${at}.name`, port.name));
      names.add(port.name);
      pushAll(errors, ofName);
    }
    if (!port.containerPort) errors.push(required(`${at}.containerPort`));
    else errors.push(...checkPortNumber(`${at}.containerPort`, port.containerPort));
    if (port.hostPort) errors.push(...checkPortNumber(`${at}.hostPort`, port.hostPort));
    return [...errors, ...checkOneOf(`${at}.protocol`, port.protocol, protocols)];
  });
}

/** Concurrent containers cannot share a host port. */
function validateHostPorts(containers: readonly Container[], pathOf: (index: number) => string): FieldError[] {
  const errors: FieldError[] = [];
  const isTaken = duplicateDetector<string>();
  for (const [index, container] of containers.entries()) {
    for (const [position, port] of (container.ports ?? []).entries()) {
      if (!port.hostPort) continue;
      const key = `${port.protocol}/${port.hostIP ?? ''}/${port.hostPort}`;
      if (isTaken(key)) errors.push(duplicate(`${pathOf(index)}.ports[${position}].hostPort`, key));
    }
  }
  return errors;
}

/** With `hostNetwork`, a container port is a host port. A template may leave it to be defaulted in its pods. */
function validateHostNetwork(spec: PodSpec, path: string): FieldError[] {
  if (!spec.hostNetwork) return [];
  const errors: FieldError[] = [];
  for (const [index, { ports = [] }] of (spec.containers ?? []).entries()) {
    for (const [position, { hostPort = 0, containerPort }] of ports.entries()) {
      if (hostPort === containerPort || (hostPort === 0 && path !== 'spec')) continue;
      const field = `${path}.containers[${index}].ports[${position}].hostPort`;
      errors.push(invalidValue(field, hostPort, 'must match `containerPort` when `hostNetwork` is true'));
    }
  }
  return errors;
}
