/**
 * Host facts and usage, for Node.status and the per-second heartbeat. Facts are read once. `usage()` reads /proc and spawns no
 * process, which rules out systeminformation's cpuCurrentLoad and osInfo.
 */
import { readFileSync } from 'node:fs';
import { readFile, statfs } from 'node:fs/promises';
import { availableParallelism, cpus, loadavg, release, totalmem } from 'node:os';
import { mem } from 'systeminformation/linux/mem';
import { isInUserNamespace } from '../../host/linux/processes/own-namespace.ts';
import { readHugePages } from './huge-pages.ts';

export interface HostInfoOptions {
  /** This directory's file system is the ephemeral storage. */
  dataDir: string;
  podsMax: number;
  /** Overrides the capacity when several nodes share a host. */
  capacity?: { cpuMilli?: number; memoryBytes?: number };
}

export interface HostUsage {
  /** The average since the previous call, or since boot. */
  cpuMilli: number;
  /** The memory in use, without caches that the kernel can reclaim. */
  memoryBytes: number;
  /** Available to unprivileged users on the data directory's file system. */
  ephemeralStorageFreeBytes: number;
  load1: number;
}

export interface HostInfo {
  readonly capacity: { cpuMilli: number; memoryBytes: number; ephemeralStorageBytes: number; pods: number };
  /** Bytes by resource, for example `hugepages-2Mi`; included in the memory. */
  readonly hugePages: Readonly<Record<string, number>>;
  /** The kernel's version, as `uname -r` prints it. */
  readonly kernelVersion: string;
  /** PRETTY_NAME of os-release. */
  readonly osImage: string;
  /** Empty if the host has none. */
  readonly machineId: string;
  readonly bootId: string;
  readonly systemUuid: string;
  /** Go's names, as in Kubernetes: amd64, arm64. */
  readonly architecture: string;
  readonly inUserNamespace: boolean;
  usage(): Promise<HostUsage>;
}

export async function readHostInfo({ dataDir, podsMax, capacity }: HostInfoOptions): Promise<HostInfo> {
  const [files, hugePages, osRelease, machineId, bootId, systemUuid] = await Promise.all([
    statfs(dataDir),
    readHugePages(),
    readFirst('/etc/os-release', '/usr/lib/os-release'),
    readFirst('/etc/machine-id', '/var/lib/dbus/machine-id'),
    readFirst('/proc/sys/kernel/random/boot_id'),
    readFirst('/sys/class/dmi/id/product_uuid'),
  ]);
  return {
    capacity: {
      cpuMilli: capacity?.cpuMilli ?? availableParallelism() * 1_000,
      memoryBytes: capacity?.memoryBytes ?? totalmem(),
      ephemeralStorageBytes: files.blocks * files.bsize,
      pods: podsMax,
    },
    hugePages,
    kernelVersion: release(),
    osImage: osName(osRelease),
    machineId: machineId.trim(),
    bootId: bootId.trim(),
    // A Node needs some value here; hosts without DMI have at least a machine ID.
    systemUuid: (systemUuid || machineId).trim(),
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    inUserNamespace: isInUserNamespace(),
    usage: usageReader(dataDir),
  };
}

const memoryEveryCalls = 5;

function usageReader(dataDir: string): () => Promise<HostUsage> {
  let previous: CpuTicks = { busy: 0, total: 0 };
  let cpuMilli = 0;
  const cpuCount = cpus().length;
  let memory: ReturnType<typeof mem> | undefined;
  let calls = 0;
  return async () => {
    // The most expensive of these figures, and it changes slowly.
    if (calls++ % memoryEveryCalls === 0) memory = mem();
    const [{ total, available }, files] = await Promise.all([memory!, statfs(dataDir)]);
    // It waits for no disk, and an asynchronous read would wake an I/O thread five times.
    const current = cpuTicks(readFileSync('/proc/stat', 'utf8'));
    // Two calls within one tick (10 ms) cannot be compared, so the earlier result stays.
    if (current.total > previous.total) {
      const share = (current.busy - previous.busy) / (current.total - previous.total);
      cpuMilli = Math.max(0, Math.round(share * cpuCount * 1_000));
      previous = current;
    }
    return {
      cpuMilli,
      memoryBytes: total - available,
      ephemeralStorageFreeBytes: files.bavail * files.bsize,
      load1: loadavg()[0] ?? 0,
    };
  };
}

export interface CpuTicks {
  busy: number;
  total: number;
}

/** Sums /proc/stat over all CPUs. I/O wait does not count as busy, but steal time does. */
export function cpuTicks(stat: string): CpuTicks {
  const ticks = /^cpu +(.*)$/m.exec(stat)?.[1]?.split(' ').map(Number) ?? [];
  const [user = 0, nice = 0, system = 0, idle = 0, ioWait = 0, irq = 0, softIrq = 0, steal = 0] = ticks;
  const busy = user + nice + system + irq + softIrq + steal;
  return { busy, total: busy + idle + ioWait };
}

/** The text of the first readable file, or ''. */
async function readFirst(...paths: string[]): Promise<string> {
  for (const path of paths) {
    const text = await readFile(path, 'utf8').catch(() => undefined);
    if (text !== undefined) return text;
  }
  return '';
}

/** The name in os-release(5), or `Linux`. */
export function osName(osRelease: string): string {
  const match = /^PRETTY_NAME=(?:"([^"]*)"|'([^']*)'|(\S*))$/m.exec(osRelease);
  return match?.[1] || match?.[2] || match?.[3] || 'Linux';
}
