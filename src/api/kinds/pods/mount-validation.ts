/** Validates volume mounts. Source: API reference, "Container v1 core"; rules and messages are Kubernetes'. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container } from '../../../machinery/kinds/types.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { invalidValue, missingReference, notPermitted, required, unsupported } from '../../objects/field-errors.ts';
import { validateDescendingPath } from '../../objects/volume-sources.ts';
import type { PodVolumes } from './volume-validation.ts';

type Mount = NonNullable<Container['volumeMounts']>[number];

const propagations = ['Bidirectional', 'HostToContainer', 'None'];
const recursiveModes = ['Disabled', 'Enabled', 'IfPossible'];

/** `path` is that of the list. */
export function validateMounts(container: Container, volumes: PodVolumes, path: string): FieldError[] {
  const targets = new Set<string>();
  const deviceNames = new Set(container.volumeDevices?.map(({ name }) => name));
  const devicePaths = new Set(container.volumeDevices?.map(({ devicePath }) => devicePath));
  return (container.volumeMounts ?? []).flatMap((mount, index) => {
    const at = `${path}[${index}]`;
    const errors: FieldError[] = [];
    if (!mount.name) errors.push(required(`${at}.name`));
    if (!volumes.has(mount.name)) errors.push(missingReference(`${at}.name`, mount.name ?? ''));
    if (!mount.mountPath) errors.push(required(`${at}.mountPath`));
    if (targets.has(mount.mountPath)) errors.push(invalidValue(`${at}.mountPath`, mount.mountPath, 'must be unique'));
    targets.add(mount.mountPath);
    if (deviceNames.has(mount.name)) {
      errors.push(invalidValue(`${at}.name`, mount.name, 'must not already exist in volumeDevices'));
    }
    if (devicePaths.has(mount.mountPath)) {
      errors.push(invalidValue(`${at}.mountPath`, mount.mountPath, 'must not already exist as a path in volumeDevices'));
    }
    // Some paths have no index, as in Kubernetes.
    if (mount.subPath) errors.push(...validateDescendingPath(mount.subPath, `${path}.subPath`));
    if (mount.subPathExpr) {
      if (mount.subPath) {
        errors.push(invalidValue(`${at}.subPathExpr`, mount.subPathExpr, 'subPathExpr and subPath are mutually exclusive'));
      }
      errors.push(...validateDescendingPath(mount.subPathExpr, `${path}.subPathExpr`));
    }
    if (mount.mountPropagation != null) {
      pushAll(errors, validatePropagation(mount.mountPropagation, container, `${path}.mountPropagation`));
    }
    pushAll(errors, validateRecursiveReadOnly(mount, `${path}.recursiveReadOnly`));
    return errors;
  });
}

function validateRecursiveReadOnly(mount: Mount, path: string): FieldError[] {
  const { recursiveReadOnly: mode, readOnly, mountPropagation } = mount;
  if (mode == null || mode === 'Disabled') return [];
  if (!recursiveModes.includes(mode)) return [unsupported(path, mode, recursiveModes)];
  const errors: FieldError[] = [];
  if (!readOnly) errors.push(notPermitted(path, 'may only be specified when readOnly is true'));
  if (mountPropagation != null && mountPropagation !== 'None') {
    errors.push(notPermitted(path, 'may only be specified when mountPropagation is None or not specified'));
  }
  return errors;
}

function validatePropagation(propagation: string, container: Container, path: string): FieldError[] {
  if (!propagations.includes(propagation)) return [unsupported(path, propagation, propagations)];
  if (propagation !== 'Bidirectional' || container.securityContext?.privileged) return [];
  return [notPermitted(path, 'Bidirectional mount propagation is available only to privileged containers')];
}

export function validateDevices(
  { volumeDevices, volumeMounts = [] }: Container,
  volumes: PodVolumes,
  path: string,
): FieldError[] {
  if (!volumeDevices) return [];
  const mountNames = new Set(volumeMounts.map(({ name }) => name));
  const mountPaths = new Set(volumeMounts.map(({ mountPath }) => mountPath));
  const names = new Set<string>();
  const paths = new Set<string>();
  return volumeDevices.flatMap(({ name = '', devicePath = '' }, index) => {
    const at = `${path}[${index}]`;
    const errors: FieldError[] = [];
    if (!name) errors.push(required(`${at}.name`));
    if (names.has(name)) errors.push(invalidValue(`${at}.name`, name, 'must be unique'));
    const volume = volumes.get(name);
    if (!volume) errors.push(missingReference(`${at}.name`, name));
    else if (!volume.persistentVolumeClaim && !volume.ephemeral) {
      const detail = 'can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode';
      errors.push(invalidValue(`${at}.name`, name, detail));
    }
    if (!devicePath) errors.push(required(`${at}.devicePath`));
    if (paths.has(devicePath)) errors.push(invalidValue(`${at}.devicePath`, devicePath, 'must be unique'));
    if (devicePath.split('/').includes('..')) {
      errors.push(invalidValue(`${at}.devicePath`, devicePath, "can not contain backsteps ('..')"));
    } else paths.add(devicePath);
    if (mountNames.has(name)) {
      errors.push(invalidValue(`${at}.name`, name, 'must not already exist in volumeMounts'));
    }
    if (mountPaths.has(devicePath)) {
      errors.push(invalidValue(`${at}.devicePath`, devicePath, 'must not already exist as a path in volumeMounts'));
    }
    if (name) names.add(name);
    return errors;
  });
}
