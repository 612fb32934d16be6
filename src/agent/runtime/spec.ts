/**
 * Builds a container's OCI configuration (config.json, runtime-spec 1.0.2). Pure: all host facts are passed in. The defaults for
 * mounts, masked paths and capabilities are those of other container engines.
 */

import { idsPerNamespace } from '../../host/linux/file-systems/user-namespaces.ts';
import type { Container, Pod } from '../../machinery/kinds/types.ts';
import { isComposePod } from '../../machinery/pods/anonymous-volumes.ts';
import { appArmorPrefix, confinesNothing, localProfileOf } from '../../machinery/pods/apparmor.ts';
import { sysctlName } from '../../machinery/pods/sysctls.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { pageSizeName } from '../capacity/huge-pages.ts';
import type { CgroupLimits } from '../cgroups/types.ts';
import { AgentError } from '../errors.ts';
import type { ProcessUser } from '../pod-facts/user.ts';
import { capabilityRequest, containerCapabilities } from './capabilities.ts';
import type { OciSeccomp } from './seccomp.ts';
import { selinuxLabelOf } from './selinux.ts';

export interface OciMount {
  destination: string;
  type: string;
  source: string;
  options: string[];
}

export interface OciProcess {
  terminal: boolean;
  consoleSize?: { height: number; width: number };
  user: ProcessUser;
  args: string[];
  env: string[];
  cwd: string;
  capabilities: Record<'bounding' | 'effective' | 'permitted' | 'inheritable', string[]>;
  noNewPrivileges: boolean;
  apparmorProfile?: string;
  selinuxLabel?: string;
  oomScoreAdj?: number;
}

/** An OCI lifecycle hook, run on the host or in the container. */
export interface OciHook {
  path: string;
  args?: string[];
  env?: string[];
  /** Seconds. */
  timeout?: number;
}

export const hookStages = ['prestart', 'createRuntime', 'createContainer', 'startContainer', 'poststart', 'poststop'] as const;
export type OciHooks = Partial<Record<(typeof hookStages)[number], OciHook[]>>;

export interface OciSpec {
  ociVersion: string;
  process: OciProcess;
  root: { path: string; readonly: boolean };
  mounts: OciMount[];
  linux: Record<string, unknown> & { seccomp?: OciSeccomp };
  hooks?: OciHooks;
  annotations: Record<string, string>;
}

/** A device file of the host, for privileged containers. */
export interface HostDevice {
  path: string;
  type: 'c' | 'b';
  major: number;
  minor: number;
  fileMode: number;
  uid: number;
  gid: number;
}

/** A raw block volume of the container. */
export interface VolumeDevice extends Pick<HostDevice, 'path' | 'major' | 'minor'> {
  readOnly: boolean;
}

export interface SpecInput {
  pod: Pod;
  container: Container;
  /** Mount point of the container's root; empty when the runtime mounts it itself. */
  rootfs: string;
  args: string[];
  env: ReadonlyMap<string, string>;
  cwd: string;
  user: ProcessUser;
  /** Files of the pod's namespaces; a missing one means the host's namespace. */
  namespaces: { net?: string; ipc?: string; uts?: string; pid?: string; user?: string };
  /** The host id that maps to 0 in the pod's user namespace, if it has one. */
  firstUserId?: number;
  /** The node itself runs in a user namespace, as in an unprivileged LXC container. */
  nodeInUserNamespace?: boolean;
  /** The pod's mounts (/dev/shm, /etc/hosts and the like), then the container's volumes. A later mount can cover an earlier one. */
  mounts: OciMount[];
  limits: CgroupLimits;
  cgroupsPath: string;
  cgroupVersion: 1 | 2;
  /** The sizes of huge pages that can be limited, such as `hugepages-2Mi`. */
  hugePages: readonly string[];
  oomScoreAdj: number;
  /** The `CAP_…` names that this host can grant. */
  bounding: ReadonlySet<string>;
  hostDevices: HostDevice[];
  volumeDevices?: VolumeDevice[];
  /** The profile for unprivileged containers that name none. Unset: they run unconfined. */
  defaultAppArmorProfile?: string;
  /** SELinux is enabled on the host. */
  selinux: boolean;
  /** Unset: all system calls are allowed. */
  seccomp?: OciSeccomp;
}

const maskedPaths = [
  '/proc/asound',
  '/proc/acpi',
  '/proc/interrupts',
  '/proc/kcore',
  '/proc/keys',
  '/proc/latency_stats',
  '/proc/timer_list',
  '/proc/timer_stats',
  '/proc/sched_debug',
  '/proc/scsi',
  '/sys/firmware',
  '/sys/devices/virtual/powercap',
];
const readonlyPaths = ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger'];

export function buildSpec(input: SpecInput): OciSpec {
  const { pod, container } = input;
  const security = container.securityContext ?? {};
  const privileged = security.privileged === true;
  const capabilities = containerCapabilities(capabilityRequest(pod, container), input.bounding);
  // Users other than root get only the capabilities that the pod names. The others stay in the bounding set for set-uid programs.
  const held = input.user.uid === 0 ? capabilities : [];
  const unmasked = privileged || security.procMount === 'Unmasked';
  const canLowerOomScore = input.bounding.has('CAP_SYS_RESOURCE') && !input.nodeInUserNamespace;
  return {
    ociVersion: '1.0.2',
    process: {
      terminal: container.tty === true,
      user: input.user,
      args: input.args,
      env: [...input.env].map(([name, value]) => `${name}=${value}`),
      cwd: input.cwd || '/',
      capabilities: { bounding: capabilities, effective: held, permitted: held, inheritable: [] },
      noNewPrivileges: security.allowPrivilegeEscalation === false,
      ...securityLabels(input),
      ...(input.oomScoreAdj >= 0 || canLowerOomScore ? { oomScoreAdj: input.oomScoreAdj } : {}),
    },
    root: { path: input.rootfs, readonly: security.readOnlyRootFilesystem === true },
    mounts: [...systemMounts(privileged), ...input.mounts],
    linux: {
      namespaces: namespaces(input, privileged),
      ...(input.firstUserId === undefined ? {} : idMappings(input.firstUserId)),
      cgroupsPath: input.cgroupsPath,
      resources: resources(input, privileged),
      ...devices(input, privileged),
      sysctl: { ...pingSysctl(input), ...sysctlsOf(pod) },
      // Mounts that a container makes for the host must propagate out of it.
      rootfsPropagation: input.mounts.some(({ options }) => options.includes('rshared')) ? 'rshared' : 'rslave',
      ...(unmasked ? {} : { maskedPaths, readonlyPaths }),
      ...(input.seccomp ? { seccomp: input.seccomp } : {}),
    },
    annotations: {
      'io.kubernetes.pod.uid': pod.metadata.uid ?? '',
      'io.kubernetes.pod.namespace': pod.metadata.namespace ?? '',
      'io.kubernetes.pod.name': pod.metadata.name,
      'io.kubernetes.container.name': container.name,
    },
  };
}

/** The container's user owns its volumes' devices, so that a database need not be root. */
function devices({ hostDevices, volumeDevices = [], user }: SpecInput, privileged: boolean): { devices?: HostDevice[] } {
  const own = volumeDevices.map(({ path, major, minor, readOnly }) => {
    const fileMode = readOnly ? 0o440 : 0o660;
    return { path, type: 'b' as const, major, minor, fileMode, uid: user.uid, gid: user.gid };
  });
  const others = privileged ? hostDevices.filter(({ path }) => !own.some((device) => device.path === path)) : [];
  return privileged || own.length > 0 ? { devices: [...others, ...own] } : {};
}

/** The runtime joins a namespace that already has these mappings, but must know them to create files with the right owners. */
export function idMappings(firstUserId: number): Record<'uidMappings' | 'gidMappings', object[]> {
  const mappings = [{ containerID: 0, hostID: firstUserId, size: idsPerNamespace }];
  return { uidMappings: mappings, gidMappings: mappings };
}

/** Where SELinux is off, a label has no effect and runtimes reject it, so it is left out. */
function securityLabels(input: SpecInput): Pick<OciProcess, 'apparmorProfile' | 'selinuxLabel'> {
  const apparmorProfile = apparmorProfileOf(input);
  const selinuxLabel = input.selinux ? selinuxLabelOf(input.pod, input.container) : undefined;
  return { ...(apparmorProfile ? { apparmorProfile } : {}), ...(selinuxLabel ? { selinuxLabel } : {}) };
}

/** The other containers also start on a host that refuses the default profile. */
export function wantsDefaultAppArmor(pod: Pod, container: Container): boolean {
  const { appArmorProfile, privileged } = container.securityContext ?? {};
  const { type } = appArmorProfile ?? pod.spec?.securityContext?.appArmorProfile ?? {};
  if (privileged) return false;
  if (type) return type === 'RuntimeDefault';
  return pod.metadata.annotations?.[appArmorPrefix + container.name] !== 'unconfined';
}

/** Undefined: unconfined. */
function apparmorProfileOf({ pod, container, defaultAppArmorProfile }: SpecInput): string | undefined {
  const { appArmorProfile, privileged } = container.securityContext ?? {};
  const { type } = appArmorProfile ?? pod.spec?.securityContext?.appArmorProfile ?? {};
  if (type === 'RuntimeDefault' && !privileged && !defaultAppArmorProfile) {
    const fix = 'install the package apparmor on the node, or remove appArmorProfile';
    throw new AgentError('ContainerConfig', `the default AppArmor profile is not loaded: ${fix}`);
  }
  if (type !== 'Localhost' && !(defaultAppArmorProfile && wantsDefaultAppArmor(pod, container))) return undefined;

  const local = localProfileOf(pod, container);
  if (!confinesNothing(local)) return local ?? defaultAppArmorProfile;
  const fix = 'name a loaded profile, or set appArmorProfile.type: Unconfined';
  throw new AgentError('ContainerConfig', `${JSON.stringify(local)} names no AppArmor profile: ${fix}`);
}

function systemMounts(privileged: boolean): OciMount[] {
  const access = privileged ? 'rw' : 'ro';
  return [
    { destination: '/proc', type: 'proc', source: 'proc', options: ['nosuid', 'noexec', 'nodev'] },
    { destination: '/dev', type: 'tmpfs', source: 'tmpfs', options: ['nosuid', 'strictatime', 'mode=755', 'size=65536k'] },
    {
      destination: '/dev/pts',
      type: 'devpts',
      source: 'devpts',
      options: ['nosuid', 'noexec', 'newinstance', 'ptmxmode=0666', 'mode=0620', 'gid=5'],
    },
    { destination: '/dev/mqueue', type: 'mqueue', source: 'mqueue', options: ['nosuid', 'noexec', 'nodev'] },
    { destination: '/sys', type: 'sysfs', source: 'sysfs', options: ['nosuid', 'noexec', 'nodev', access] },
    {
      destination: '/sys/fs/cgroup',
      type: 'cgroup',
      source: 'cgroup',
      options: ['nosuid', 'noexec', 'nodev', 'relatime', access],
    },
  ];
}

function namespaces({ namespaces: held, pod }: SpecInput, privileged: boolean): { type: string; path?: string }[] {
  // Privileged node agents map processes to pods by cgroup. Docker hides the host's cgroups, and a user namespace cannot mount them.
  const seesHostCgroups = privileged && !isComposePod(pod) && !held.user;

  const list: { type: string; path?: string }[] = [{ type: 'mount' }];
  if (!seesHostCgroups) list.push({ type: 'cgroup' });
  if (held.pid) list.push({ type: 'pid', path: held.pid });
  else if (!pod.spec?.hostPID) list.push({ type: 'pid' });
  if (held.net) list.push({ type: 'network', path: held.net });
  if (held.ipc) list.push({ type: 'ipc', path: held.ipc });
  if (held.uts) list.push({ type: 'uts', path: held.uts });
  if (held.user) list.push({ type: 'user', path: held.user });
  return list;
}

/**
 * /dev/net/tun. VPNs rely on runc, and so Docker, allowing it for every container. crun already allows the rest of runc's
 * `DefaultAllowedDevices`. Creating an interface still needs NET_ADMIN.
 */
const tunnels = { allow: true, type: 'c', major: 10, minor: 200, access: 'rwm' };

/**
 * The kernel kills all processes of a container that runs out of memory with cgroup v2, as the kubelet configures it, so that no process
 * continues without its children.
 */
function resources(input: SpecInput, privileged: boolean): Record<string, unknown> {
  const { limits, cgroupVersion, container, hugePages } = input;
  // Containers without a request for huge pages get none.
  const hugepageLimits = hugePages.map((resource) => ({
    pageSize: pageSizeName(resource),
    limit: quantityValue(container.resources?.limits?.[resource] ?? '0'),
  }));
  return {
    devices: [
      { allow: privileged, access: 'rwm' },
      tunnels,
      ...(input.volumeDevices ?? []).map(({ major, minor, readOnly }) => {
        return { allow: true, type: 'b', major, minor, access: readOnly ? 'r' : 'rwm' };
      }),
    ],
    ...limitResources(limits),
    ...(hugepageLimits.length > 0 ? { hugepageLimits } : {}),
    ...(cgroupVersion === 2 ? { unified: { 'memory.oom.group': '1' } } : {}),
  };
}

/** A container's limits, for its creation and for `update`. */
export function limitResources(limits: CgroupLimits): Record<string, unknown> {
  return {
    cpu: {
      shares: limits.cpuShares,
      ...(limits.cpuQuotaMicros === undefined ? {} : { quota: limits.cpuQuotaMicros, period: 100_000 }),
      ...(limits.cpus === undefined ? {} : { cpus: limits.cpus }),
    },
    ...(limits.memoryLimitBytes === undefined
      ? {}
      : { memory: { limit: limits.memoryLimitBytes, swap: limits.memoryLimitBytes } }),
    ...(limits.pidsLimit === undefined ? {} : { pids: { limit: limits.pidsLimit } }),
  };
}

/** All groups may ping without NET_RAW. In a user namespace the kernel refuses this range, since most of it is not mapped. */
function pingSysctl({ pod, firstUserId, nodeInUserNamespace }: SpecInput): Record<string, string> {
  if (pod.spec?.hostNetwork || firstUserId !== undefined || nodeInUserNamespace) return {};
  return { 'net.ipv4.ping_group_range': '0 2147483647' };
}

/** All users may bind low ports in a pod's own network. The pod's sysctls come last. */
export function sysctlsOf(pod: Pod): Record<string, string> {
  const out: Record<string, string> = pod.spec?.hostNetwork ? {} : { 'net.ipv4.ip_unprivileged_port_start': '0' };
  for (const { name, value } of pod.spec?.securityContext?.sysctls ?? []) out[sysctlName(name)] = value;
  return out;
}

/** A bind mount for a volume or one of the pod's files. */
export function bindMount(
  source: string,
  destination: string,
  options: {
    readOnly: boolean;
    propagation?: 'None' | 'HostToContainer' | 'Bidirectional';
    /** Mounts below it are read-only, too. */
    recursiveReadOnly?: boolean;
    noExec?: boolean;
  },
): OciMount {
  const propagation = { None: 'rprivate', HostToContainer: 'rslave', Bidirectional: 'rshared' }[options.propagation ?? 'None'];
  const access = options.readOnly ? (options.recursiveReadOnly ? ['ro', 'rro'] : ['ro']) : ['rw'];
  return { destination, type: 'bind', source, options: ['rbind', propagation, ...access, ...(options.noExec ? ['noexec'] : [])] };
}

/** The process for an exec: like the container's own, with another command. */
export function execProcess(spec: OciSpec, args: string[], terminal: boolean): OciProcess {
  const process: OciProcess = { ...spec.process, args, terminal };
  if (terminal) process.consoleSize = { height: 24, width: 80 };
  if (terminal && !process.env.some((line) => line.startsWith('TERM='))) process.env = [...process.env, 'TERM=xterm'];
  return process;
}
