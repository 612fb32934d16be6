/** Annotations of pods and templates that Kubernetes interprets: the deletion cost, and the old forms of seccomp and AppArmor profiles. */

import type { PodSpec } from '../../../machinery/kinds/types.ts';
import { appArmorPrefix } from '../../../machinery/pods/apparmor.ts';
import { mirrorAnnotation } from '../../../machinery/pods/mirror-pods.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { invalidValue, notPermitted } from '../../objects/field-errors.ts';
import { validateDescendingPath } from '../../objects/volume-sources.ts';
import { containersOf } from './containers.ts';

type Annotations = Record<string, string>;
type Profile = { type: string; localhostProfile?: string };

export const podSeccompAnnotation = 'seccomp.security.alpha.kubernetes.io/pod';
export const seccompPrefix = 'container.seccomp.security.alpha.kubernetes.io/';
const deletionCost = 'controller.kubernetes.io/pod-deletion-cost';
const local = 'localhost/';
const profileTypes = new Map([
  ['unconfined', 'Unconfined'],
  ['runtime/default', 'RuntimeDefault'],
]);

/** The field that means the same as the annotation. Undefined for an invalid one. */
export function profileOf(annotation: string): Profile | undefined {
  if (annotation.startsWith(local)) return { type: 'Localhost', localhostProfile: annotation.slice(local.length) };
  const type = profileTypes.get(annotation);
  return type ? { type } : undefined;
}

const seccompOf = (annotation: string) => profileOf(annotation === 'docker/default' ? 'runtime/default' : annotation);

/** `path` is that of the annotations. */
export function validatePodAnnotations(annotations: Annotations | undefined, spec: PodSpec, path: string): FieldError[] {
  if (!annotations) return [];
  const containerNames = new Set(containersOf(spec, '').map(([{ name }]) => name));
  return Object.entries(annotations).flatMap(([key, value]) => {
    const at = `${path}[${key}]`;
    if (key === mirrorAnnotation && !spec.nodeName) {
      return [invalidValue(at, value, 'must set spec.nodeName if mirror pod annotation is set')];
    }
    if (key === deletionCost) {
      const isInteger = /^(0|-\d+|[1-9]\d*)$/.test(value) && Number(value) === (Number(value) | 0);
      return isInteger ? [] : [invalidValue(at, value, 'must be a 32bit integer')];
    }
    if (key === podSeccompAnnotation || key.startsWith(seccompPrefix)) {
      const profile = seccompOf(value);
      if (!profile) return [invalidValue(`${path}.${key}`, value, 'must be a valid seccomp profile')];
      return validateDescendingPath(profile.localhostProfile ?? '', `${path}.${key}`);
    }
    if (!key.startsWith(appArmorPrefix)) return [];
    const name = key.slice(appArmorPrefix.length);
    return [
      ...(containerNames.has(name) ? [] : [invalidValue(at, name, 'container not found')]),
      ...(value === '' || profileOf(value)
        ? []
        : [invalidValue(at, value, `invalid AppArmor profile name: ${JSON.stringify(value)}`)]),
    ];
  });
}

/** An annotation and a field for the same profile must agree. `path` is that of the spec. */
export function validateProfilesMatch(annotations: Annotations | undefined, spec: PodSpec, path: string): FieldError[] {
  if (!annotations) return [];
  const compare = (what: 'seccomp' | 'apparmor', key: string, field: Profile | undefined, at: string) => {
    const text = annotations[key];
    if (text === undefined || !field) return [];
    const annotated = what === 'seccomp' ? seccompOf(text) : profileOf(text);
    const path = `${at}.securityContext.${what === 'seccomp' ? 'seccompProfile' : 'appArmorProfile'}`;
    if (annotated?.type !== field.type) return [notPermitted(`${path}.type`, `${what} type in annotation and field must match`)];
    if (annotated.localhostProfile === field.localhostProfile) return [];
    return [notPermitted(`${path}.localhostProfile`, `${what} profile in annotation and field must match`)];
  };
  // In a pod, the annotation of a container overrides the AppArmor profile of the whole pod.
  const inherited = path === 'spec' ? undefined : spec.securityContext?.appArmorProfile;
  return [
    ...compare('seccomp', podSeccompAnnotation, spec.securityContext?.seccompProfile, path),
    ...containersOf(spec, path).flatMap(([{ name, securityContext }, at]) => [
      ...compare('seccomp', seccompPrefix + name, securityContext?.seccompProfile, at),
      ...compare('apparmor', appArmorPrefix + name, securityContext?.appArmorProfile ?? inherited, at),
    ]),
  ];
}

/** Annotations that decide how a pod runs cannot change later. */
export function validateAnnotationChanges(next: Annotations = {}, previous: Annotations = {}): FieldError[] {
  return Object.keys({ ...previous, ...next }).flatMap((key) => {
    const what = key === mirrorAnnotation ? 'mirror pod annotation' : key.startsWith(appArmorPrefix) && 'AppArmor annotations';
    if (!what || next[key] === previous[key]) return [];
    return [notPermitted(`metadata.annotations[${key}]`, `may not ${key in previous ? 'remove or update' : 'add'} ${what}`)];
  });
}
