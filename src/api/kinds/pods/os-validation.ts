/** Fields that depend on a pod's operating system. No Windows node runs here, but charts carry DaemonSets for them. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Container, PodSpec } from '../../../machinery/kinds/types.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { bytesOf, invalidValue, invalidWhen, notPermitted } from '../../objects/field-errors.ts';
import { containersOf } from './containers.ts';

type WindowsOptions = NonNullable<NonNullable<Container['securityContext']>['windowsOptions']>;

const linuxOnly = ['appArmorProfile', 'seLinuxOptions', 'seccompProfile', 'runAsUser', 'runAsGroup'];
const linuxOnlyInPods = [
  ...linuxOnly,
  ...['fsGroup', 'fsGroupChangePolicy', 'sysctls', 'supplementalGroups', 'supplementalGroupsPolicy', 'seLinuxChangePolicy'],
];
const linuxOnlyInContainers = [
  ...linuxOnly,
  ...['capabilities', 'readOnlyRootFilesystem', 'privileged', 'allowPrivilegeEscalation', 'procMount'],
];
const credentialSpecKiBMax = 64;
const domainLengthLimit = 256;
const userLengthMax = 104;
const netBiosName = /^[^\\/:*?"<>|.][^\\/:*?"<>|]{0,14}$/;

/** `path` is that of the spec. */
export function validateOs(spec: PodSpec, path: string): FieldError[] {
  const containers = containersOf(spec, path);
  const errors = validateHostProcess(spec, containers, path);
  for (const [{ securityContext }, at] of [[spec, path] as const, ...containers]) {
    if (!securityContext?.windowsOptions) continue;
    const field = `${at}.securityContext.windowsOptions`;
    pushAll(errors, validateOptions(securityContext.windowsOptions, field));
    if (spec.os?.name === 'linux') errors.push(notPermitted(field, 'windows options cannot be set for a linux pod'));
  }
  if (spec.os?.name !== 'windows') return errors;
  const forbid = (holder: object | undefined, names: string[], at: string) => {
    const set = Object.keys(holder ?? {}).filter((name) => names.includes(name));
    pushAll(
      errors,
      set.map((name) => notPermitted(`${at}.${name}`, 'cannot be set for a windows pod')),
    );
  };
  if (spec.resources) errors.push(notPermitted(`${path}.resources`, 'may not be set for a windows pod'));
  forbid(spec, ['hostUsers', 'hostPID', 'hostIPC', 'shareProcessNamespace'], path);
  forbid(spec.securityContext, linuxOnlyInPods, `${path}.securityContext`);
  for (const [container, at] of containers) forbid(container.securityContext, linuxOnlyInContainers, `${at}.securityContext`);
  return errors;
}

function validateHostProcess(spec: PodSpec, containers: [Container, string][], path: string): FieldError[] {
  const ofPod = spec.securityContext?.windowsOptions?.hostProcess;
  const errors: FieldError[] = [];
  let count = 0;
  for (const [{ securityContext }, at] of containers) {
    const own = securityContext?.windowsOptions?.hostProcess ?? ofPod;
    if (own) count++;
    if (ofPod == null || own === ofPod) continue;
    const detail = `pod hostProcess value must be identical if both are specified, was ${ofPod}`;
    errors.push(invalidValue(`${at}.securityContext.windowsOptions.hostProcess`, own, detail));
  }
  if (count > 0 && count < containers.length) {
    const detail = 'If pod contains any hostProcess containers then all containers must be HostProcess containers';
    errors.push(invalidValue(path, '', detail));
  }
  if (count > 0 && !spec.hostNetwork) {
    errors.push(
      invalidValue(`${path}.hostNetwork`, false, 'hostNetwork must be true if pod contains any hostProcess containers'),
    );
  }
  return errors;
}

function validateOptions(options: WindowsOptions, path: string): FieldError[] {
  const checks = {
    gmsaCredentialSpecName: isDns1123Subdomain,
    gmsaCredentialSpec: credentialProblems,
    runAsUserName: userProblems,
  };
  return Object.entries(checks).flatMap(([name, check]) => {
    const value = options[name as keyof typeof checks];
    return value == null ? [] : invalidWhen(`${path}.${name}`, value, check);
  });
}

function credentialProblems(text: string): string[] {
  if (text === '') return ['gmsaCredentialSpec cannot be an empty string'];
  return bytesOf(text) > credentialSpecKiBMax * 1024 ? [`gmsaCredentialSpec size must be under ${credentialSpecKiBMax} KiB`] : [];
}

/** The name is `user` or `domain\user`. */
function userProblems(name: string): string[] {
  if (name === '') return ['runAsUserName cannot be an empty string'];
  if (/\p{Cc}/u.test(name)) return ['runAsUserName cannot contain control characters'];
  const [user = '', domain, ...more] = name.split('\\').reverse();
  if (more.length > 0) return ['runAsUserName cannot contain more than one backslash'];
  const labels = domain?.toLowerCase().split('.') ?? [];
  const isDomain = netBiosName.test(domain ?? '') || labels.every((label) => isDns1123Label(label).length === 0);
  const faults: [boolean, string][] = [
    [(domain?.length ?? 0) >= domainLengthLimit, `Domain length must be under ${domainLengthLimit} characters`],
    [!isDomain, "Domain doesn't match the NetBios nor the DNS format"],
    [user === '', 'User cannot be empty'],
    [user.length > userLengthMax, `User length must not be longer than ${userLengthMax} characters`],
    [/^[. ]+$/.test(user), 'User cannot contain only periods or spaces'],
    [/["/:;|=,+*?<>@[\]]/.test(user), 'User cannot contain the following characters: "/\\:;|=,+*?<>@[]'],
  ];
  return faults.flatMap(([isWrong, problem]) => (isWrong ? [`runAsUserName's ${problem}`] : []));
}
