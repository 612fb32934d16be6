/** Usage of PVC volumes. It comes from statfs(2), so no files are walked. */

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { linkAt } from '../../host/linux/file-systems/links.ts';
import { networkMounts } from '../../host/linux/file-systems/mounts.ts';
import type { ClaimFsStats } from '../../host/linux/file-systems/usage-types.ts';
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { ignoring } from '../../lib/errors.ts';
import { kubeletMetrics, type Metric } from '../../machinery/metrics/declarations.ts';
import { family, labelsText } from '../../machinery/metrics/text.ts';
import { claimNameOf } from '../../machinery/volumes/pod-claims.ts';
import { type StatsPod, volumeDir } from './sample.ts';
import { unlessHung } from './unless-hung.ts';

export interface ClaimUsage {
  namespace: string;
  claim: string;
  /** The volume's directory in the pod. */
  dir: string;
  fs: ClaimFsStats;
  /** The part of its size that the node's disk has no space for. */
  deniedBytes?: number;
}

/** CSI volumes, whose usage may be queried only through their drivers. */
export interface DriverUsage {
  /** Whether a driver has mounted something at the path. */
  owns(path: string): boolean;
  usageAt(path: string): Promise<ClaimFsStats | undefined>;
}

/** The space of a thin local volume that its pods cannot use now. */
export interface WithheldBytes {
  /** Filled by the volume's balloon file, so statfs(2) counts it as used. */
  balloon: number;
  /** The part of `balloon` that the disk could give back to the volume. */
  grantable: number;
  /** Further bytes that the disk has no space for. statfs(2) counts them as neither used nor available. */
  limited?: number;
}

export interface WithheldSpace {
  /** Keyed by the volume's device. */
  heldBack(): Promise<ReadonlyMap<number, WithheldBytes>>;
}

/** Skips network file systems, where the query blocks until the server responds. */
export async function claimUsages(
  statsPods: readonly StatsPod[],
  drivers: DriverUsage,
  withheld: WithheldSpace,
): Promise<ClaimUsage[]> {
  const volumes = statsPods.flatMap((statsPod) => {
    const pod = statsPod.pod();
    return (pod.spec?.volumes ?? []).flatMap((volume) => {
      const claim = claimNameOf(pod, volume);
      const dir = volumeDir(statsPod, volume.name);
      return claim === undefined ? [] : [{ namespace: pod.metadata.namespace ?? '', claim, dir }];
    });
  });
  if (volumes.length === 0) return [];
  const remoteDirs = networkMounts(readFileSync('/proc/self/mountinfo', 'utf8'));
  const heldBack = await withheld.heldBack();
  const local = volumes.filter(({ dir }) => !remoteDirs.has(dir));
  const measure = async (dir: string): Promise<Partial<ClaimUsage> | undefined> => {
    const target = await linkAt(dir);
    return target !== undefined && drivers.owns(target)
      ? { fs: await drivers.usageAt(target) }
      : unlessHung(spaceOf(dir, heldBack));
  };
  const usages = await Promise.all(local.map(async (each) => ({ ...each, ...(await measure(each.dir)) })));
  return usages.filter((usage): usage is ClaimUsage => usage.fs !== undefined);
}

/** Undefined if nothing is mounted there, and for a raw block volume. */
export const usageOf = async (dir: string): Promise<ClaimFsStats | undefined> => (await spaceOf(dir, new Map()))?.fs;

async function spaceOf(
  dir: string,
  heldBack: ReadonlyMap<number, WithheldBytes>,
): Promise<Pick<ClaimUsage, 'fs' | 'deniedBytes'> | undefined> {
  const stats = await userFiles.stat(dir).catch(ignoring('ENOENT'));
  const fsStats = stats?.isDirectory() ? await userFiles.statfs(dir).catch(ignoring('ENOENT')) : undefined;
  if (!stats || !fsStats || !(await isVolume(dir, stats.dev))) return undefined;

  const { balloon = 0, grantable = 0, limited = 0 } = heldBack.get(stats.dev) ?? {};
  const deniedBytes = balloon - grantable + limited;
  const { bavail, bfree, blocks, bsize, ffree, files } = fsStats;
  const fs = {
    availableBytes: bavail * bsize + grantable,
    capacityBytes: blocks * bsize,
    usedBytes: (blocks - bfree) * bsize - balloon,
    inodesFree: ffree,
    inodes: files,
    inodesUsed: files - ffree,
  };
  return { fs, ...(deniedBytes > 0 && { deniedBytes }) };
}

/**
 * Before its mount and after its unmount, a volume's directory shows the node's disk. `device` is from before the measurement, so
 * that a mount or unmount during it is noticed too. A symlink leads to a path of the host, which need not be a mount point.
 */
async function isVolume(dir: string, device: number): Promise<boolean> {
  if ((await linkAt(dir)) !== undefined) return true;

  const deviceOf = async (path: string) => (await userFiles.stat(path).catch(ignoring('ENOENT')))?.dev;
  return (await deviceOf(dirname(dir))) !== device && (await deviceOf(dir)) === device;
}

const metrics: [metric: Metric, value: keyof ClaimFsStats][] = [
  [kubeletMetrics.kubelet_volume_stats_available_bytes, 'availableBytes'],
  [kubeletMetrics.kubelet_volume_stats_capacity_bytes, 'capacityBytes'],
  [kubeletMetrics.kubelet_volume_stats_used_bytes, 'usedBytes'],
  [kubeletMetrics.kubelet_volume_stats_inodes, 'inodes'],
  [kubeletMetrics.kubelet_volume_stats_inodes_free, 'inodesFree'],
  [kubeletMetrics.kubelet_volume_stats_inodes_used, 'inodesUsed'],
];

/** The usage in Prometheus text format, under the kubelet's metric names. Pure. */
export function claimMetrics(usages: readonly ClaimUsage[]): string {
  // Pods that share a PVC see the same volume.
  const byClaim = new Map(
    usages.map(({ namespace, claim, fs }) => [labelsText({ namespace, persistentvolumeclaim: claim }), fs]),
  );
  const rowsOf = (value: keyof ClaimFsStats) => [...byClaim].map(([labels, fs]) => [labels, fs[value]] as const);
  return metrics.map(([metric, value]) => family(metric, rowsOf(value))).join('');
}
