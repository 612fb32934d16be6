/** Validates security contexts of pods and containers. Source: API reference; rules and messages are Kubernetes'. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container, PodSpec } from '../../../machinery/kinds/types.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import {
  checkOneOf,
  duplicate,
  duplicateDetector,
  invalidValue,
  required,
  tooLong,
  unsupported,
} from '../../objects/field-errors.ts';
import { validateDescendingPath } from '../../objects/volume-sources.ts';

type PodContext = NonNullable<PodSpec['securityContext']>;

const procMounts = ['Default', 'Unmasked'];
const profileTypes = ['Localhost', 'RuntimeDefault', 'Unconfined'];
const profileBytesMax = 4095;
const userIdMax = 2 ** 31 - 1;
const sysctlName = /^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$/;
const sysctlLengthMax = 253;

/** Checks the context of a pod. `path` is that of the context. */
export function validatePodSecurity(context: PodContext | undefined, path: string): FieldError[] {
  if (!context) return [];
  const { supplementalGroups = [] } = context;
  const checkPolicy = (name: 'fsGroupChangePolicy' | 'seLinuxChangePolicy' | 'supplementalGroupsPolicy', supported: string[]) =>
    context[name] == null ? [] : checkOneOf(`${path}.${name}`, context[name], supported);
  return [
    ...validateId(context.fsGroup, `${path}.fsGroup`),
    ...validateId(context.runAsUser, `${path}.runAsUser`),
    ...validateId(context.runAsGroup, `${path}.runAsGroup`),
    ...supplementalGroups.flatMap((group, index) => validateId(group, `${path}.supplementalGroups[${index}]`)),
    ...validateSysctls(context.sysctls, `${path}.sysctls`),
    ...checkPolicy('fsGroupChangePolicy', ['Always', 'OnRootMismatch']),
    ...checkPolicy('seLinuxChangePolicy', ['MountOption', 'Recursive']),
    ...validateSeccomp(context.seccompProfile, `${path}.seccompProfile`),
    ...validateAppArmor(context.appArmorProfile, `${path}.appArmorProfile`),
    ...checkPolicy('supplementalGroupsPolicy', ['Merge', 'Strict']),
  ];
}

const ipcSysctl = /^(kernel\.(sem$|shm(all|max|mni|_rmid_forced)?$|msg(max|mnb|mni)?$)|fs\.mqueue\.)/;

/** A pod must not set the sysctls of a namespace that it shares with the host. `path` is that of the spec. */
export function validateHostSysctls({ hostNetwork, hostIPC, securityContext }: PodSpec, path: string): FieldError[] {
  return (securityContext?.sysctls ?? []).flatMap(({ name = '' }, index) => {
    const dotted = name.replaceAll('/', '.');
    const shared =
      (hostNetwork && dotted.startsWith('net.') && 'hostNetwork') || (hostIPC && ipcSysctl.test(dotted) && 'hostIPC');
    if (!shared) return [];
    return [
      invalidValue(`${path}.securityContext.sysctls[${index}].name`, name, `may not be specified when '${shared}' is true`),
    ];
  });
}

function validateSysctls(settings: PodContext['sysctls'], path: string): FieldError[] {
  const isRepeated = duplicateDetector<string>();
  return (settings ?? []).flatMap(({ name }, index) => {
    const field = `${path}[${index}].name`;
    if (!name) return [required(field)];
    if (name.length > sysctlLengthMax || !sysctlName.test(name)) {
      return [invalidValue(field, name, `must have at most ${sysctlLengthMax} characters and match regex ${sysctlName.source}`)];
    }
    return isRepeated(name) ? [duplicate(field, name)] : [];
  });
}

/** Checks the context of a container. `hostUsers`: the pod uses the host's user namespace. */
export function validateSecurityContext(context: Container['securityContext'], hostUsers: boolean, path: string): FieldError[] {
  if (!context) return [];
  const errors = [...validateId(context.runAsUser, `${path}.runAsUser`), ...validateId(context.runAsGroup, `${path}.runAsGroup`)];
  if (context.procMount != null) errors.push(...checkOneOf(`${path}.procMount`, context.procMount, procMounts));
  if (hostUsers && context.procMount === 'Unmasked') {
    errors.push(invalidValue(`${path}.procMount`, context.procMount, '`hostUsers` must be false to use `Unmasked`'));
  }
  pushAll(errors, validateSeccomp(context.seccompProfile, `${path}.seccompProfile`));
  if (context.allowPrivilegeEscalation === false && context.privileged) {
    const detail = 'cannot set `allowPrivilegeEscalation` to false and `privileged` to true';
    errors.push(invalidValue(path, context, detail));
  }
  if (context.allowPrivilegeEscalation === false && context.capabilities?.add?.includes('CAP_SYS_ADMIN')) {
    const detail = 'cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN';
    errors.push(invalidValue(path, context, detail));
  }
  return [...errors, ...validateAppArmor(context.appArmorProfile, `${path}.appArmorProfile`)];
}

/** Checks a user or group id, which may be missing. */
export function validateId(id: number | undefined, path: string): FieldError[] {
  if (id == null || (id >= 0 && id <= userIdMax)) return [];
  return [invalidValue(path, id, 'must be between 0 and 2147483647, inclusive')];
}

function validateSeccomp(profile: PodContext['seccompProfile'], path: string): FieldError[] {
  if (!profile) return [];
  const { type, localhostProfile: file } = profile;
  const errors: FieldError[] = [];
  if (!type) errors.push(required(`${path}.type`, 'type is required when seccompProfile is set'));
  else if (!profileTypes.includes(type)) errors.push(unsupported(`${path}.type`, type, profileTypes));
  const field = `${path}.localhostProfile`;
  if (type !== 'Localhost') {
    if (file != null) errors.push(invalidValue(field, profile, 'can only be set when seccomp type is Localhost'));
  } else if (file == null) errors.push(required(field, 'must be set when seccomp type is Localhost'));
  else errors.push(...validateDescendingPath(file, field));
  return errors;
}

function validateAppArmor(profile: PodContext['appArmorProfile'], path: string): FieldError[] {
  if (!profile) return [];
  const { type, localhostProfile: name } = profile;
  const field = `${path}.localhostProfile`;
  if (!type) return [required(`${path}.type`, 'type is required when appArmorProfile is set')];
  if (!profileTypes.includes(type)) return [unsupported(`${path}.type`, type, profileTypes)];
  if (type !== 'Localhost') {
    return name == null ? [] : [invalidValue(field, name, 'can only be set when AppArmor type is Localhost')];
  }
  if (!name) return [required(field, 'must be set when AppArmor type is Localhost')];
  const errors = name.trim() === name ? [] : [invalidValue(field, name, 'must not be padded with whitespace')];
  return name.length > profileBytesMax ? [...errors, tooLong(field, profileBytesMax)] : errors;
}
