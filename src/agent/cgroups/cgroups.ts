/**
 * Manages the node's cgroup tree by plain file writes (spawning a tool would cost a hundred times as much):
 *
 *     <root>/pods/{guaranteed,burstable,besteffort}/pod<uid>/<container, made by the runtime>
 *     <root>/monitor
 *     <root>-ingress
 *
 * Each QoS class is weighted by its pods' requests, besteffort by the kernel's minimum, so requests hold under contention, as
 * with the kubelet. The pods together cannot take the memory that is reserved for the system. Nothing here kills a process.
 */
import { existsSync, globSync, rmdirSync, writeFileSync } from 'node:fs';
import { readFile, rmdir, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { parentOf } from '../../host/linux/processes/process-identity.ts';
import { errorCode, ignoring, tolerating } from '../../lib/errors.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import type { PodStatus } from '../../machinery/kinds/types.ts';
import { readDetails } from './cgroup-details.ts';
import {
  childCgroups,
  countedResources,
  type Hierarchies,
  type Hierarchy,
  ingressCgroupOf,
  makeCgroup,
  makeChildCgroup,
  parseHierarchies,
  processesIn,
  removeCgroup,
} from './cgroup-hierarchies.ts';
import { field, readUsage, usageFiles } from './cgroup-usage.ts';
import { clampShares, cpuWeight, sharesMin, sharesOf } from './cpu-weight.ts';
import { assignCpus, cpusOf } from './cpusets.ts';
import { readKernelFile } from './kernel-file.ts';
import type { CgroupLimits, CgroupReading } from './types.ts';

export interface CgroupsOptions {
  /** The root cgroup below each hierarchy's mount point, for example `kontiki` or `kontiki-lab/peer-1`. */
  root: string;
  clock?: Clock;
}

type QosClass = NonNullable<PodStatus['qosClass']>;

const periodMicros = 100_000;
/** The kernel reclaims the monitors' memory last, up to this amount. */
const monitorProtectedBytes = 256 * 1024 * 1024;
const classes = ['guaranteed', 'burstable', 'besteffort'] as const;

/** Creates the tree for this node. AgentError 'Cgroup'. */
export async function createCgroups({ root, clock = systemClock }: CgroupsOptions): Promise<Cgroups> {
  const hierarchies = parseHierarchies(await readFile('/proc/self/mountinfo', 'utf8'));
  const counted = countedResources(hierarchies);
  const cgroups = new Cgroups(root.replace(/^\/+|\/+$/g, ''), hierarchies, counted.includes('hugetlb'), clock);
  await cgroups.start();
  return cgroups;
}

export class Cgroups {
  readonly version: 1 | 2;
  readonly limitsHugePages: boolean;
  /** The cgroup for monitors (conmon) and the process that starts them. */
  readonly monitorParent: string;
  readonly #root: string;
  readonly #hierarchies: Hierarchies;
  readonly #clock: Clock;
  #usageFiles: { file: string; mountpoint: string }[] | undefined;
  /** The cpu shares of each pod by class; their sum determines the weight of the class. */
  readonly #shares = new Map<string, Map<string, number>>(classes.map((name) => [name, new Map()]));

  constructor(root: string, hierarchies: Hierarchies, limitsHugePages: boolean, clock: Clock) {
    this.version = hierarchies.version;
    this.limitsHugePages = limitsHugePages;
    this.monitorParent = `/${root}/monitor`;
    this.#root = root;
    this.#hierarchies = hierarchies;
    this.#clock = clock;
  }

  async start(): Promise<void> {
    this.#make(`${this.#root}/monitor`, { leaf: true });
    for (const name of classes) this.#make(`${this.#root}/pods/${name}`);
    const hostShares = availableParallelism() * 1024;
    this.#setShares(this.#root, hostShares);
    this.#setShares(`${this.#root}/pods`, hostShares);
    // Fencing, DNS and replicated volumes run there, and must keep up with pods that use every core.
    this.#setShares(`${this.#root}/monitor`, 2 * hostShares);
    for (const name of classes) {
      for (const pod of await this.#podDirs(name)) this.#shares.get(name)?.set(pod, await this.#readShares(name, pod));
      this.#weigh(name);
    }
    this.#protectMemory();
  }

  #protectMemory(): void {
    // A cgroup has no more protection than its parent. v1 lacks the file.
    for (const path of [this.#root, this.monitorParent]) this.#write('memory', path, 'memory.low', monitorProtectedBytes);

    this.forbidSwap(this.monitorParent);
    this.forbidSwap(`${this.#root}/pods`);
    for (const name of classes) this.forbidSwap(`${this.#root}/pods/${name}`);
  }

  /** In v2 this holds for all cgroups below. In v1 only new ones inherit it, and they still swap when the whole host runs out. */
  forbidSwap(path: string): void {
    this.#write('memory', path, this.version === 1 ? 'memory.swappiness' : 'memory.swap.max', 0);
  }

  /** Only for v1: v2 has eBPF programs instead of rules. */
  denyDevice(path: string, rule: string): void {
    this.#write('devices', path, 'devices.deny', rule);
  }

  /**
   * Limits the memory of all pods together, so that the OOM killer picks one of them before the host runs out. False if they
   * already use more: the kernel would kill pods that ran well until the agent restarted.
   */
  async limitPods(bytes: number): Promise<boolean> {
    const path = `${this.#root}/pods`;
    if (((await this.#workingSet(path)) ?? 0) >= bytes) return false;
    // cgroup v1 refuses a limit when it cannot reclaim enough.
    return (await this.#limitMemory(path, bytes).then(() => true, ignoring('EBUSY'))) ?? false;
  }

  /** Creates the cgroup `<root>/<qos>/pod<uid>` with limits; returns the parent path for the runtime. Idempotent. */
  async ensurePod(podUid: string, qos: QosClass, limits: CgroupLimits): Promise<string> {
    const className = qos.toLowerCase();
    const path = `${this.#root}/pods/${className}/pod${podUid}`;
    for (const hierarchy of this.#hierarchies.used) makeChildCgroup(this.version, hierarchy, path);
    this.#setShares(path, limits.cpuShares);
    if (this.version === 1) {
      this.#write('cpu', path, 'cpu.cfs_period_us', periodMicros);
      this.#write('cpu', path, 'cpu.cfs_quota_us', limits.cpuQuotaMicros ?? -1);
    } else {
      this.#write('cpu', path, 'cpu.max', `${limits.cpuQuotaMicros ?? 'max'} ${periodMicros}`);
    }
    await this.#limitMemory(path, limits.memoryLimitBytes);
    this.#write('pids', path, 'pids.max', limits.pidsLimit ?? 'max');
    this.#shares.get(className)?.set(`pod${podUid}`, clampShares(limits.cpuShares));
    this.#weigh(className);
    return `/${path}`;
  }

  /** The directory of a cgroup that `ensurePod` returned. */
  dirOf(parent: string): string {
    return join(this.#hierarchies.used[0]!.mountpoint, parent);
  }

  async removePod(podUid: string): Promise<void> {
    const known = classes.filter((name) => this.#shares.get(name)?.has(`pod${podUid}`));
    for (const name of known.length > 0 ? known : classes) {
      const path = `${this.#root}/pods/${name}/pod${podUid}`;
      if (!this.#removeEmpty(path)) {
        for (const { mountpoint } of this.#hierarchies.all) await removeCgroup(join(mountpoint, path), this.#clock);
      }
      if (this.#shares.get(name)?.delete(`pod${podUid}`)) this.#weigh(name);
    }
  }

  /** The usage of the whole pod; undefined when it has no cgroup. */
  async podUsage(podUid: string): Promise<CgroupReading | undefined> {
    return this.#usageBelow(`pod${podUid}`);
  }

  async containerUsage(podUid: string, containerId: string): Promise<CgroupReading | undefined> {
    return this.#usageBelow(`pod${podUid}`, `/${containerId}`);
  }

  /** The usage of all pods together, or of their monitors. */
  async groupUsage(group: 'pods' | 'monitor'): Promise<CgroupReading | undefined> {
    return this.#usage(`${this.#root}/${group}`);
  }

  /** The working set of a pod's container in bytes. */
  containerMemory(podUid: string, containerId: string): Promise<number | undefined> {
    return this.#inAnyClass(`pod${podUid}/${containerId}`, (path) => this.#workingSet(path));
  }

  /** The container's OOM kill count; undefined if unknown or without a cgroup. */
  async memoryKills(podUid: string, containerId: string): Promise<number | undefined> {
    const file = this.version === 1 ? 'memory.oom_control' : 'memory.events';
    const text = await this.#inAnyClass(`pod${podUid}/${containerId}`, (path) => this.#read('memory', path, file));
    return text === undefined ? undefined : field(text, 'oom_kill');
  }

  /** The number of processes and threads in the pod. */
  async podProcesses(podUid: string): Promise<number | undefined> {
    const count = await this.#inAnyClass(`pod${podUid}`, (path) => this.#read('pids', path, 'pids.current'));
    return count === undefined ? undefined : Number(count);
  }

  /** Whether any pod has a process. */
  hasPodProcesses(): boolean {
    const pods = join(this.#hierarchies.used[0]!.mountpoint, this.#root, 'pods');
    return globSync('**/cgroup.procs', { cwd: pods }).some((file) => readKernelFile(join(pods, file)));
  }

  /** Reads the cgroup `child` in the first QoS class that has it. */
  async #inAnyClass<T>(child: string, read: (path: string) => Promise<T | undefined>): Promise<T | undefined> {
    for (const name of classes) {
      const found = await read(`${this.#root}/pods/${name}/${child}`);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #usageBelow(pod: string, container = ''): CgroupReading | undefined {
    const known = classes.filter((name) => this.#shares.get(name)?.has(pod));
    for (const name of known.length > 0 ? known : classes) {
      const usage = this.#usage(`${this.#root}/pods/${name}/${pod}${container}`);
      if (usage) return usage;
    }
    return undefined;
  }

  #usage(path: string): CgroupReading | undefined {
    const texts: Record<string, string | undefined> = {};
    this.#usageFiles ??= this.#findUsageFiles();
    for (const [index, { file, mountpoint }] of this.#usageFiles.entries()) {
      texts[file] = readKernelFile(`${mountpoint}/${path}/${file}`);
      if (index === 0 && texts[file] === undefined) return undefined;
    }
    const usage = readUsage(this.version, texts);
    return usage && { ...usage, details: readDetails(this.version, texts, `/${path}`) };
  }

  /** The usage files that this kernel has. */
  #findUsageFiles(): { file: string; mountpoint: string }[] {
    return usageFiles[this.version].flatMap(({ controller, file }) => {
      const { mountpoint } = this.#hierarchy(controller) ?? {};
      return mountpoint !== undefined && existsSync(join(mountpoint, this.#root, 'pods', file)) ? [{ file, mountpoint }] : [];
    });
  }

  async #workingSet(path: string): Promise<number | undefined> {
    const old = this.version === 1;
    const [memory, stat] = await Promise.all([
      this.#read('memory', path, old ? 'memory.usage_in_bytes' : 'memory.current'),
      this.#read('memory', path, 'memory.stat'),
    ]);
    if (memory === undefined || stat === undefined) return undefined;
    return Math.max(0, Number(memory) - (field(stat, old ? 'total_inactive_file' : 'inactive_file') ?? 0));
  }

  /** The CPUs that pods can use, such as `0-3`; undefined without cpuset support. */
  usableCpus(): string | undefined {
    const hierarchy = this.#hierarchy('cpuset');
    return hierarchy && cpusOf(this.version, join(hierarchy.mountpoint, this.#root, 'pods'));
  }

  /** Sets the cpuset of all containers, or those of one pod. `choose` gets a container id; undefined means all CPUs. */
  async assignCpus(choose: (containerId: string) => string | undefined, podUid?: string): Promise<void> {
    const hierarchy = this.#hierarchy('cpuset');
    if (!hierarchy) return;
    for (const name of classes) {
      const dir = join(hierarchy.mountpoint, this.#root, 'pods', name);
      const pods = podUid === undefined ? await childCgroups(dir) : [`pod${podUid}`];
      for (const pod of pods) {
        for (const id of await childCgroups(join(dir, pod))) {
          await assignCpus(this.version, join(dir, pod, id), choose(id));
        }
      }
    }
  }

  /** The uids of pods with a cgroup below our root. */
  async list(): Promise<string[]> {
    const pods = await Promise.all(classes.map((name) => this.#podDirs(name)));
    return [...new Set(pods.flat())].map((pod) => pod.slice('pod'.length));
  }

  /** Moves a process into the monitors' cgroup; its children inherit that. */
  async addMonitor(pid: number): Promise<void> {
    for (const { mountpoint } of this.#hierarchies.used) {
      await writeFile(join(mountpoint, this.monitorParent, 'cgroup.procs'), String(pid));
    }
  }

  /**
   * Moves haproxy's master and its workers from the monitors' cgroup to one beside the root. Inside the root it would share the
   * pods' low weight against a busy daemon. The weight is bounded, so that a flood of requests leaves the pods some CPU.
   */
  async addIngress(master: number): Promise<void> {
    const hierarchy = this.#hierarchy('cpu');
    if (!hierarchy) return;

    const path = ingressCgroupOf(this.#root);
    makeCgroup(this.version, hierarchy, path, true);
    this.#setShares(path, 4 * availableParallelism() * 1024);
    // In v1 it stays among the monitors for all other controllers.
    this.#write('memory', path, 'memory.low', monitorProtectedBytes);
    this.#write('memory', path, 'memory.swap.max', 0);

    const move = (pid: number) =>
      writeFile(join(hierarchy.mountpoint, path, 'cgroup.procs'), String(pid)).catch(ignoring('ESRCH'));
    // The master goes first, so that no new worker is missed.
    await move(master);
    for (const pid of await this.monitors()) if (parentOf(pid) === master) await move(pid);
  }

  monitors(): Promise<number[]> {
    return processesIn(join(this.#hierarchies.used[0]!.mountpoint, this.monitorParent));
  }

  /** The processes of a container; none when it has no cgroup. */
  async containerProcesses(podUid: string, containerId: string): Promise<number[]> {
    const found = new Set<number>();
    for (const dir of this.#containerDirs(podUid, containerId)) {
      for (const pid of await processesIn(dir)) found.add(pid);
    }
    return [...found];
  }

  /** Removes the cgroup of a container without processes. False when that is not possible, or not known to be. */
  removeEnded(podUid: string, containerId: string): boolean {
    const pod = `pod${podUid}`;
    const className = classes.find((name) => this.#shares.get(name)?.has(pod));
    return className !== undefined && this.#removeEmpty(`${this.#root}/pods/${className}/${pod}/${containerId}`);
  }

  /** False if the cgroup is not empty. */
  #removeEmpty(path: string): boolean {
    for (const { mountpoint } of this.#hierarchies.all) {
      try {
        rmdirSync(join(mountpoint, path));
      } catch (error) {
        if (errorCode(error) === 'EBUSY') return false;
        ignoring('ENOENT')(error);
      }
    }
    return true;
  }

  /** Removes the cgroup of a container that the runtime knows only partly or not at all. Nothing may be running in it. AgentError 'Cgroup'. */
  async removeContainer(podUid: string, containerId: string): Promise<void> {
    for (const dir of this.#containerDirs(podUid, containerId)) await removeCgroup(dir, this.#clock);
  }

  /** Removes our root. Nothing may be running in it. */
  async removeAll(): Promise<void> {
    for (const { mountpoint } of this.#hierarchies.all) {
      for (const path of [this.#root, ingressCgroupOf(this.#root)]) await removeCgroup(join(mountpoint, path), this.#clock);
      // Removes the root's empty parents, such as `kontiki-lab`.
      for (let parent = dirname(this.#root); parent !== '.'; parent = dirname(parent)) {
        await rmdir(join(mountpoint, parent)).catch(ignoring('ENOENT', 'EBUSY', 'ENOTEMPTY'));
      }
    }
    for (const pods of this.#shares.values()) pods.clear();
  }

  /** All possible directories, since a killed runtime may have created only some of them. */
  #containerDirs(podUid: string, containerId: string): string[] {
    return this.#hierarchies.all.flatMap(({ mountpoint }) =>
      classes.map((name) => join(mountpoint, this.#root, 'pods', name, `pod${podUid}`, containerId)),
    );
  }

  #make(path: string, { leaf } = { leaf: false }): void {
    for (const hierarchy of this.#hierarchies.used) makeCgroup(this.version, hierarchy, path, leaf);
  }

  async #podDirs(className: string): Promise<string[]> {
    const names = new Set<string>();
    for (const { mountpoint } of this.#hierarchies.all) {
      for (const name of await childCgroups(join(mountpoint, this.#root, 'pods', className))) {
        if (name.startsWith('pod')) names.add(name);
      }
    }
    return [...names];
  }

  #weigh(className: string): void {
    let sum = 0;
    if (className !== 'besteffort') for (const shares of this.#shares.get(className)?.values() ?? []) sum += shares;
    this.#setShares(`${this.#root}/pods/${className}`, sum);
  }

  #setShares(path: string, shares: number): void {
    if (this.version === 1) this.#write('cpu', path, 'cpu.shares', clampShares(shares));
    else this.#write('cpu', path, 'cpu.weight', cpuWeight(shares));
  }

  async #readShares(className: string, pod: string): Promise<number> {
    const path = `${this.#root}/pods/${className}/${pod}`;
    if (this.version === 1) return Number((await this.#read('cpu', path, 'cpu.shares')) ?? sharesMin);
    return sharesOf(Number((await this.#read('cpu', path, 'cpu.weight')) ?? 1));
  }

  /** v1: the controller's hierarchy; v2: the only one. */
  #hierarchy(controller: string): Hierarchy | undefined {
    if (this.version === 2) return this.#hierarchies.used[0];
    return this.#hierarchies.used.find(({ controllers }) => controllers.includes(controller));
  }

  /** If the kernel lacks a controller or file (CFS bandwidth, pids), there is no limit. */
  #write(controller: string, path: string, file: string, value: number | string): void {
    const hierarchy = this.#hierarchy(controller);
    if (!hierarchy) return;
    // Write only existing files: the kernel does not allow creating others.
    tolerating(['ENOENT'], () => writeFileSync(join(hierarchy.mountpoint, path, file), String(value), { flag: 'r+' }));
  }

  /** Asynchronous, as the only write that can be slow: the kernel must first reclaim pages to meet a lower limit. */
  async #limitMemory(path: string, bytes: number | undefined): Promise<void> {
    const file = this.version === 1 ? 'memory.limit_in_bytes' : 'memory.max';
    const hierarchy = this.#hierarchy('memory');
    if (bytes === undefined || !hierarchy) return this.#write('memory', path, file, this.version === 1 ? -1 : 'max');
    await writeFile(join(hierarchy.mountpoint, path, file), String(bytes), { flag: 'r+' }).catch(ignoring('ENOENT'));
  }

  async #read(controller: string, path: string, file: string): Promise<string | undefined> {
    const hierarchy = this.#hierarchy(controller);
    if (!hierarchy) return undefined;
    return readFile(join(hierarchy.mountpoint, path, file), 'utf8').catch(ignoring('ENOENT', 'ENODEV'));
  }
}
