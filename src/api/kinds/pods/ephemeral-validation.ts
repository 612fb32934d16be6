/**
 * Validates ephemeral containers, which may have no fields that affect scheduling. Source: API reference, "EphemeralContainer v1
 * core".
 */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container, Pod } from '../../../machinery/kinds/types.ts';
import { isMirrorPod } from '../../../machinery/pods/mirror-pods.ts';
import { isDns1123Label } from '../../../machinery/values/names.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkName, duplicate, missingReference, notPermitted } from '../../objects/field-errors.ts';
import { validateContainer, validateImageName } from './container-validation.ts';

const forbidden = [
  'ports',
  'livenessProbe',
  'readinessProbe',
  'startupProbe',
  'lifecycle',
  'resources',
  'restartPolicy',
  'restartPolicyRules',
  'resizePolicy',
] as const;

/** The list is append-only. */
export function validateEphemeralUpdate(next: Pod, previous: Pod): FieldError[] {
  if (isMirrorPod(previous)) return [notPermitted('spec.ephemeralContainers', 'static pods do not support ephemeral containers')];
  const spec = next.spec!;
  const before = (previous.spec?.ephemeralContainers ?? []) as Container[];
  const now = (spec.ephemeralContainers ?? []) as (Container & { targetContainerName?: string })[];
  const errors: FieldError[] = [];
  const byName = Map.groupBy(now, ({ name }) => name);
  for (const old of before) {
    const kept = byName.get(old.name)?.[0];
    if (kept && sameJson(kept, old)) continue;
    const what = kept ? 'changed' : 'removed';
    errors.push(notPermitted('spec.ephemeralContainers', `existing ephemeral containers "${old.name}" may not be ${what}`));
  }
  const others = new Set([...spec.containers, ...(spec.initContainers ?? [])].map(({ name }) => name));
  const names = new Set(others);
  const context = {
    volumes: new Map((spec.volumes ?? []).map((volume) => [volume.name, volume])),
    hostUsers: spec.hostUsers ?? true,
    graceSeconds: 0,
  };
  for (const [index, container] of now.entries()) {
    const at = `spec.ephemeralContainers[${index}]`;
    pushAll(errors, checkName(`${at}.name`, container.name, isDns1123Label), validateContainer(container, context, at));
    pushAll(errors, validateImageName(container, at));
    if (container.name && names.has(container.name)) errors.push(duplicate(`${at}.name`, container.name));
    names.add(container.name);
    const { targetContainerName } = container;
    if (targetContainerName && !others.has(targetContainerName)) {
      errors.push(missingReference(`${at}.targetContainerName`, targetContainerName));
    }
    for (const field of forbidden) {
      const value = container[field];
      if (value == null || (typeof value === 'object' && Object.keys(value).length === 0)) continue;
      errors.push(notPermitted(`${at}.${field}`, 'cannot be set for an Ephemeral Container'));
    }
    for (const [i, { subPath, subPathExpr }] of (container.volumeMounts ?? []).entries()) {
      const field = subPath ? 'subPath' : subPathExpr ? 'subPathExpr' : undefined;
      if (field) errors.push(notPermitted(`${at}.volumeMounts[${i}].${field}`, 'cannot be set for an Ephemeral Container'));
    }
  }
  return errors;
}

/** They can only be added through the subresource. */
export function forbidEphemeralAtCreation(pod: Pod): FieldError[] {
  return pod.spec?.ephemeralContainers?.length ? [notPermitted('spec.ephemeralContainers', 'cannot be set on create')] : [];
}
