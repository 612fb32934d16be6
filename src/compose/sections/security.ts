/** Container identity and privileges: `user`, `cap_add`, `privileged`, `read_only`, `security_opt`, `sysctls`, `init` etc. */

import type { Container, PodSpec } from '../../machinery/kinds/types.ts';
import type { ComposeOptions } from '../../machinery/pods/compose-options.ts';
import { isTrue, itemsOf, pairsOf, stringOf, wordOf } from '../value.ts';
import { pairValue } from './environment.ts';
import { isOnHost, refuse, reportField, reportKey, type Scope } from './scope.ts';

export function containerSecurity(scope: Scope): Pick<Container, 'securityContext'> {
  const { fields } = scope;
  const names = (key: string) => itemsOf(fields.get(key)).map((item) => stringOf(item).toUpperCase().replace(/^CAP_/, ''));
  const [add, drop] = [names('cap_add'), names('cap_drop')];
  const context: NonNullable<Container['securityContext']> = {
    ...userOf(scope).ids,
    ...(add.length + drop.length > 0 && { capabilities: { ...(add.length > 0 && { add }), ...(drop.length > 0 && { drop }) } }),
    ...(isTrue(fields.get('privileged')) && { privileged: true }),
    ...(isTrue(fields.get('read_only')) && { readOnlyRootFilesystem: true }),
  };
  for (const item of itemsOf(fields.get('security_opt'))) {
    const [, name, value = 'true'] = /^([^:=]+)(?:[:=](.*))?$/.exec(stringOf(item)) ?? [];
    if (name === 'no-new-privileges') {
      const isSet = /^(1|t|true)$/i.test(value);
      // The API refuses this combination.
      if (isSet && (context.privileged || add.includes('SYS_ADMIN')))
        reportKey(scope, item, 'security_opt', 'is ignored together with privileged or SYS_ADMIN');
      else if (!context.privileged) context.allowPrivilegeEscalation = !isSet;
    } else if (name === 'seccomp' && value === 'unconfined') context.seccompProfile = { type: 'Unconfined' };
    else if (name === 'apparmor' && value === 'unconfined') context.appArmorProfile = { type: 'Unconfined' };
    else reportKey(scope, item, 'security_opt');
  }
  return Object.keys(context).length > 0 ? { securityContext: context } : {};
}

const isNumber = (text: string) => /^\d+$/.test(text);

/** Numbers go into the spec. Names are left to the agent, which can read the image's /etc/passwd. */
function userOf({ fields }: Scope): { ids: { runAsUser?: number; runAsGroup?: number }; named?: string } {
  const word = wordOf(fields.get('user'));
  if (word === undefined) return { ids: {} };
  // `${UID}:${GID}` with unset variables means root in Docker.
  const [user = '', group = ''] = word.split(':').map((part) => (part === 'root' ? '0' : part));
  const groupId = isNumber(group) ? { runAsGroup: Number(group) } : {};
  if (group && !isNumber(group)) return { ids: {}, named: `${user || 0}:${group}` };
  return isNumber(user || '0') ? { ids: { runAsUser: Number(user), ...groupId } } : { ids: groupId, named: user };
}

const groupsOf = ({ fields }: Scope) => itemsOf(fields.get('group_add')).map(stringOf);

/** In a shared pod, numeric groups become options too, since groups in the spec apply to all containers. */
export function identityOptions(scope: Scope, sharesPod: boolean): Pick<ComposeOptions, 'user' | 'groups'> {
  return { user: userOf(scope).named, groups: groupsOf(scope).filter((group) => sharesPod || !isNumber(group)) };
}

/** Sysctls scoped to a network or IPC namespace. Docker rejects all others too. */
const [ofNetwork, ofIpc] = [/^net[./]/, /^(kernel[./](shm|msg|sem$)|fs[./]mqueue[./])/];

/** `members`: the services of one pod, with the owner of its network first. */
export function podSecurity(members: readonly Scope[]): Partial<PodSpec> {
  const host = members[0]!;
  const groups = members.length > 1 ? [] : groupsOf(host).filter(isNumber).map(Number);
  /** A pod-level setting applies only if all its services request it. */
  const isForAll = (key: string, wants: (scope: Scope) => boolean) => {
    const wanting = members.filter(wants);
    if (wanting.length === members.length) return true;
    for (const scope of wanting) reportField(scope, key, `is ignored unless all services in the pod ${host.pod} set it`);
    return false;
  };
  const [hostPID, hostIPC] = ['pid', 'ipc'].map((key) => {
    for (const scope of members) {
      const value = scope.fields.get(key);
      if (value && !['host', 'private', 'shareable', ''].includes(stringOf(value))) reportKey(scope, value, key);
    }
    return isForAll(key, ({ fields }) => wordOf(fields.get(key)) === 'host');
  });
  // The pause process is then PID 1: it reaps orphans, and the application receives signals normally.
  const hasInit = isForAll('init', ({ fields }) => isTrue(fields.get('init'))) && !hostPID;
  const sysctls = new Map<string, string>();
  for (const scope of members) {
    for (const [name, value] of pairsOf(scope.fields.get('sysctls'))) {
      const isOwn = ofNetwork.test(name) ? !isOnHost(host) : ofIpc.test(name) && !hostIPC;
      if (isOwn) sysctls.set(name, pairValue(scope, `sysctls.${name}`, value) ?? '');
      else refuse(scope, value, `sysctls.${name}`, 'would apply to the whole node; set it there, in /etc/sysctl.d');
    }
  }
  return {
    ...(groups.length + sysctls.size > 0 && {
      securityContext: {
        ...(groups.length > 0 && { supplementalGroups: groups }),
        ...(sysctls.size > 0 && { sysctls: [...sysctls].map(([name, value]) => ({ name, value })) }),
      },
    }),
    ...(hostPID && { hostPID }),
    ...(hostIPC && { hostIPC }),
    ...(hasInit && { shareProcessNamespace: true }),
  };
}
