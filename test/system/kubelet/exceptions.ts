/** The differences that stay. docs/reference/kubernetes.md gives the reason for each, under "Differences on a node". */
import type { Subject } from './generator.ts';
import type { Observer } from './run.ts';

/** The value of a fact that only the other node has. */
export const absent = '(absent)';

export interface Difference {
  subject: Subject;
  observer: Observer;
  fact: string;
  kontiki: string;
  kubernetes: string;
}

interface Exception {
  fact: RegExp;
  when(difference: Difference): boolean;
}

function values(ours: string, theirs: string): Exception['when'] {
  return ({ kontiki, kubernetes }) => kontiki === ours && kubernetes === theirs;
}

function equalWithout(part: RegExp): Exception['when'] {
  return ({ kontiki, kubernetes }) => kontiki.replace(part, '') === kubernetes.replace(part, '');
}

const isPrivileged = ({ container }: Subject) => container.securityContext?.privileged === true;

const eperm = '1';
const enosys = '38';

/** The oracle is containerd 1.6. These calls follow containerd 2. */
const newerContainerd: Exception[] = [
  { fact: /^call (io_uring_|socket\((38|40),)/, when: values(eperm, 'allowed') },
  { fact: /^call (name_to_handle_at|process_vm_(read|write)v)\(/, when: values('allowed', eperm) },
  { fact: /^call (set_mempolicy_home_node|45[1-8]|46[2-6])\(/, when: ({ kubernetes }) => kubernetes === enosys },
];

const crun: Exception[] = [
  { fact: /^file \/dev\/core$/, when: ({ kubernetes }) => kubernetes === absent },
  { fact: /^file \/dev\/null$/, when: equalWithout(/\d+:\d+/) },
  { fact: /^file \/(volumes|var\/run\/secrets(\/kubernetes\.io)?)$/, when: equalWithout(/(?<=^drwxr-xr-)[xt]/) },
  { fact: /^mount \/dev\/console$/, when: equalWithout(/nosuid,noexec,/) },
  {
    fact: /^mount \/(proc\/|sys\/(firmware|devices))/,
    when: ({ kontiki, kubernetes }) => / ro\b/.test(kontiki) && kubernetes !== absent,
  },
  { fact: /^mount \/sys\/fs\/cgroup$/, when: equalWithout(/ size=\w+/) },
  { fact: /^process leads-session$/, when: ({ observer }) => observer !== 'container' },
];

const fileVolumes = '/(volumes/(settings|secrets|fields|projected)|var/run/secrets/kubernetes.io/serviceaccount)$';

const deliberate: Exception[] = [
  { fact: /^call /, when: values(enosys, eperm) },
  {
    fact: /^stream 0$/,
    when: ({ subject, observer, kontiki }) =>
      subject.spec.runtimeClassName !== undefined && observer !== 'container' && kontiki === 'fifo, accessible',
  },
  { fact: new RegExp(`^file ${fileVolumes}`), when: equalWithout(/^drwx(r-[xs]r-x|rw[xs]rw[xt])/) },
  { fact: new RegExp(`^mount ${fileVolumes}`), when: equalWithout(/ size=\w+/) },
  {
    fact: /^mount \/volumes\/memory$/,
    when: (difference) => difference.subject.spec.runtimeClassName !== undefined && equalWithout(/nosuid,nodev,/)(difference),
  },
  {
    fact: /^(env HOSTNAME|text \/etc\/hostname)$/,
    when: ({ subject, kontiki }) => subject.spec.hostNetwork === true && kontiki === 'solo',
  },
  { fact: /^sysctl net\/ipv4\/ip_forward_use_pmtu$/, when: ({ subject }) => subject.spec.hostNetwork === true },
  { fact: /^namespace .*cgroup$/, when: ({ subject, kontiki }) => !isPrivileged(subject) && kontiki === 'other' },
  { fact: /^process cgroup$/, when: ({ subject, kontiki }) => !isPrivileged(subject) && kontiki.endsWith(':/') },
  { fact: /^(process cgroup|host-cgroup path)$/, when: equalWithout(/kube(?=pods)|guaranteed\/|(?<=podUID\/).*/g) },
  { fact: /^cgroup memory\/memory\.swappiness$/, when: ({ kontiki }) => kontiki === '0' },
  { fact: /^host-cgroup pids\.max$/, when: ({ kontiki, kubernetes }) => Number(kontiki) > 0 && kubernetes === 'max' },
  {
    fact: /^host-file \/var\/lib\/kubelet\/pods\/UID\/(containers|plugins|volume-subpaths|etc-hosts)/,
    when: ({ kontiki }) => kontiki === absent,
  },
];

export function isExplained(difference: Difference): boolean {
  const ofRuntime = difference.subject.spec.runtimeClassName ? [] : crun;
  return [...newerContainerd, ...ofRuntime, ...deliberate].some(
    ({ fact, when }) => fact.test(difference.fact) && when(difference),
  );
}
