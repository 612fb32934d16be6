/** Measures the usage of one pod, only for the resource in question. */

import type { ImageStore } from '../../images/index.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { Cgroups } from '../cgroups/cgroups.ts';
import { keepsRoot, keptId } from '../pod-facts/kept-roots.ts';
import { containersOf } from '../pod-facts/pod-context.ts';
import type { PodPaths, PodRecord } from '../pod-facts/record.ts';
import type { DiskMeter } from './disk-meter.ts';
import type { PodUsage } from './rank.ts';
import type { DiskUsage } from './storage-limits.ts';
import type { ScarceResource } from './types.ts';

export interface PodLocation {
  readonly uid: string;
  readonly record: Pick<PodRecord, 'containers'>;
  readonly paths: Pick<PodPaths, 'dir' | 'volumes'>;
  pod(): Pod;
}

export interface PodMeterOptions {
  cgroups: Pick<Cgroups, 'podUsage' | 'podProcesses' | 'containerMemory'>;
  images: Pick<ImageStore, 'writableLayer' | 'volumesDir'>;
  disk: DiskMeter;
}

export class PodMeter {
  readonly #options: PodMeterOptions;

  constructor(options: PodMeterOptions) {
    this.#options = options;
  }

  /** Undefined when it cannot be measured now. Rejects with the signal's reason. */
  async usage(location: PodLocation, resource: ScarceResource, signal: AbortSignal): Promise<PodUsage | undefined> {
    const { cgroups } = this.#options;
    const { uid } = location;
    const none = { memory: 0, 'ephemeral-storage': 0, inodes: 0, pids: 0, containers: new Map() };
    if (resource === 'pids') {
      const pids = await cgroups.podProcesses(uid);
      return pids === undefined ? undefined : { ...none, pids };
    }
    if (resource === 'memory') return this.#memory(location, none);
    const disk = await this.disk(location, resource === 'inodes' ? 'inodes' : 'bytes', signal);
    if (!disk) return undefined;
    const total = [...disk.volumes.values(), ...disk.containers.values()].reduce((sum, units) => sum + units, 0);
    const containers = new Map([...disk.containers].map(([name, units]) => [name, { ...none, [resource]: units }]));
    return { ...none, [resource]: total, kept: disk.logs, containers };
  }

  /** Writable layers, `VOLUME`s and logs by container, emptyDirs on disk by volume. */
  async disk(location: PodLocation, what: 'bytes' | 'inodes', signal: AbortSignal): Promise<DiskUsage | undefined> {
    const { images, disk } = this.#options;
    const dirs = diskDirs(location, images);
    const all = [...dirs.volumes.values(), ...[...dirs.containers.values()].flat()];
    const counts = await disk.measure(all, what, signal);
    if (!counts) return undefined;
    const sum = (paths: string[]) => paths.reduce((units, path) => units + (counts.get(path) ?? 0), 0);
    return {
      volumes: new Map([...dirs.volumes].map(([name, path]) => [name, sum([path])])),
      containers: new Map([...dirs.containers].map(([name, paths]) => [name, sum(paths)])),
      logs: sum([...dirs.containers.values()].map(([logs]) => logs!)),
    };
  }

  async #memory({ uid, pod, record }: PodLocation, none: PodUsage): Promise<PodUsage | undefined> {
    const { cgroups } = this.#options;
    const usage = await cgroups.podUsage(uid);
    if (!usage) return undefined;
    const containers = new Map<string, typeof none>();
    for (const { name } of containersOf(pod())) {
      const run = record.containers[name]?.current;
      const memory = run?.state === 'running' ? await cgroups.containerMemory(uid, run.id) : undefined;
      if (memory !== undefined) containers.set(name, { ...none, memory });
    }
    return { ...none, memory: usage.memory.workingSetBytes, containers };
  }
}

/** The directories that hold a pod's data. Each container's first is that of its logs. Pure. */
export function diskDirs(
  { pod, record, paths }: Pick<PodLocation, 'pod' | 'record' | 'paths'>,
  images: PodMeterOptions['images'],
): { volumes: Map<string, string>; containers: Map<string, string[]> } {
  const onDisk = (pod().spec?.volumes ?? []).filter(({ emptyDir }) => emptyDir && emptyDir.medium !== 'Memory');
  const volumes = new Map(onDisk.map(({ name }) => [name, `${paths.volumes}/${name}`]));
  const writableDirs = (id: string) => [images.writableLayer(id), ...(images.volumesDir ? [images.volumesDir(id)] : [])];
  const containers = new Map<string, string[]>();
  for (const { name } of containersOf(pod())) {
    const run = record.containers[name]?.current;
    if (!run) continue;

    const kept = keepsRoot(pod(), name) ? writableDirs(keptId(pod(), name)) : [];
    // The slash follows the symlink to the logs.
    containers.set(name, [`${paths.dir}/${name}/`, ...(run.state === 'running' ? writableDirs(run.id) : kept)]);
  }
  return { volumes, containers };
}
