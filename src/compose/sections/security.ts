/** The user of a container and what it may do: `user`, `cap_add`, `privileged`, `read_only`, `security_opt` and others. */
import type { Container, PodSpec } from '../../machinery/types.ts';
import { isTrue, itemsOf, pairsOf, stringOf, wordOf } from '../value.ts';
import { type Scope, tellOf } from './scope.ts';

export function containerSecurity(scope: Scope): Pick<Container, 'securityContext'> {
  const { fields } = scope;
  const names = (key: string) => itemsOf(fields.get(key)).map((item) => stringOf(item).toUpperCase().replace(/^CAP_/, ''));
  const [add, drop] = [names('cap_add'), names('cap_drop')];
  const context: NonNullable<Container['securityContext']> = {
    ...userOf(scope),
    ...(add.length + drop.length > 0 && { capabilities: { ...(add.length > 0 && { add }), ...(drop.length > 0 && { drop }) } }),
    ...(isTrue(fields.get('privileged')) && { privileged: true }),
    ...(isTrue(fields.get('read_only')) && { readOnlyRootFilesystem: true }),
  };
  for (const item of itemsOf(fields.get('security_opt'))) {
    const [, name, value = 'true'] = /^([^:=]+)(?:[:=](.*))?$/.exec(stringOf(item)) ?? [];
    if (name === 'no-new-privileges') {
      // The API refuses this for privileged containers, where it has no effect.
      if (!context.privileged) context.allowPrivilegeEscalation = value !== 'true';
    } else if (name === 'seccomp' && value === 'unconfined') context.seccompProfile = { type: 'Unconfined' };
    else if (name === 'apparmor' && value === 'unconfined') context.appArmorProfile = { type: 'Unconfined' };
    else tellOf(scope, item, 'security_opt');
  }
  return Object.keys(context).length > 0 ? { securityContext: context } : {};
}

function userOf(scope: Scope): { runAsUser?: number; runAsGroup?: number } {
  const value = scope.fields.get('user');
  const word = wordOf(value);
  if (value === undefined || word === undefined) return {};
  const [user, group] = word.split(':').map((part) => (part === 'root' ? '0' : part));
  if ([user, group].some((part) => part !== undefined && !/^\d+$/.test(part))) {
    tellOf(scope, value, 'user', 'is ignored: use a numeric ID, because names can be resolved only inside the image');
    return {};
  }
  return { runAsUser: Number(user), ...(group !== undefined && { runAsGroup: Number(group) }) };
}

export function podSecurity(scope: Scope): Pick<PodSpec, 'securityContext' | 'hostPID' | 'hostIPC'> {
  const { fields } = scope;
  const groups = itemsOf(fields.get('group_add')).filter((item) => {
    const isNumber = /^\d+$/.test(stringOf(item));
    if (!isNumber)
      tellOf(scope, item, 'group_add', 'is ignored: use a numeric ID, because names can be resolved only inside the image');
    return isNumber;
  });
  const sysctls = [...pairsOf(fields.get('sysctls'))].map(([name, value]) => ({ name, value: stringOf(value) }));
  for (const key of ['pid', 'ipc']) {
    const value = fields.get(key);
    if (value && !['host', 'private', 'shareable'].includes(stringOf(value))) tellOf(scope, value, key);
  }
  return {
    ...(groups.length + sysctls.length > 0 && {
      securityContext: {
        ...(groups.length > 0 && { supplementalGroups: groups.map((item) => Number(stringOf(item))) }),
        ...(sysctls.length > 0 && { sysctls }),
      },
    }),
    ...(wordOf(fields.get('pid')) === 'host' && { hostPID: true }),
    ...(wordOf(fields.get('ipc')) === 'host' && { hostIPC: true }),
  };
}
