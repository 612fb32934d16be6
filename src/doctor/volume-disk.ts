/** Reports what happens to volumes when this node's disk is full, which depends on its file system. */
import { existsSync, statfsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import {
  type CowFileSystem,
  type CowReason,
  cowFileSystemOf,
  cowReason,
  directRunner,
} from '../host/linux/file-systems/copy-on-write.ts';
import { errorMessage } from '../lib/errors.ts';
import { shareDisk } from '../machinery/nodes/disk-shares.ts';
import { formatBytes } from '../machinery/values/quantity.ts';
import { isRaw, pausedVolumes, type StoredVolume, storedVolumes, volumesDir } from '../storage/index.ts';
import { type Finding, good, problem, warning } from './finding.ts';

const about = 'volume space';
const namedMax = 5;

const newFile = 'kontiki volume move or a copy of the PVC gives a volume a new file';
/** The cause and its fix. Little metadata space is normal on a disk that is not full, so it is left out. */
const explanations: Record<Exclude<CowReason, 'file-system' | 'metadata'>, [cause: string, fix: string]> = {
  'cow-file': [
    'their files are copy-on-write',
    `restart their pods (for replicas: the node), which converts files with up to 8 GiB of data if the disk has space for a copy; ${newFile}`,
  ],
  'subvolume-snapshot': [
    'their btrfs subvolume was snapshotted or balanced',
    `keep dataDir on a dedicated subvolume, and take no btrfs snapshots of it; ${newFile}`,
  ],
  'shared-extents': [
    'they share blocks with other files',
    'wait for running snapshots and backups, delete reflink copies, and exclude dataDir from deduplication; on XFS a restart of the daemon unshares them if the disk has space',
  ],
};

export async function examineVolumeDisk(agentDir: string): Promise<Finding[]> {
  let directory = agentDir;
  while (!existsSync(directory)) directory = dirname(directory);
  const pausedFiles = pausedVolumes(join(agentDir, volumesDir));
  const paused = pausedFiles.length > 0 ? storedVolumes(agentDir).filter(({ file }) => pausedFiles.includes(basename(file))) : [];
  const findings = await examineFileSystem(agentDir, directory);
  if (paused.length === 0) return findings;

  const fix = `free up space on the disk of ${directory}; writes then resume by themselves`;
  return [problem(about, `writes to ${named(paused)} are paused because the disk is nearly full`, fix), ...findings];
}

async function examineFileSystem(agentDir: string, directory: string): Promise<Finding[]> {
  const fileSystem = await cowFileSystemOf(directory);
  if (!fileSystem) return [good(about, 'the file system overwrites in place, so a full disk cannot damage volumes')];

  const { blocks, bsize } = statfsSync(directory);
  return examineFiles(fileSystem, storedVolumes(agentDir), blocks * bsize).catch((error) => [
    warning(about, `failed to inspect the volumes on ${fileSystem}: ${errorMessage(error)}`, 'run kontiki doctor again'),
  ]);
}

async function examineFiles(fileSystem: CowFileSystem, volumes: readonly StoredVolume[], capacity: number): Promise<Finding[]> {
  const consequence = (affected: readonly StoredVolume[]) => {
    const raw = affected.filter(({ handle }) => isRaw(handle));
    const pause = `Writes pause below ${formatBytes(shareDisk(capacity).cowPause)} of free space`;
    return raw.length === 0 ? pause : `${pause}, but those to raw block volumes (${named(raw)}) fail on a full disk`;
  };
  if (fileSystem !== 'btrfs' && fileSystem !== 'XFS') {
    const message = `${fileSystem} is copy-on-write, so space cannot be reserved for volumes. ${consequence(volumes)}`;
    const fix = 'put dataDir on ext4 or XFS (with ZFS: on a zvol that is not sparse), or keep the disk from filling';
    return [warning(about, message, fix)];
  }
  const reasons: (CowReason | undefined)[] = [];
  for (const { file } of volumes) reasons.push(await cowReason(directRunner, file));
  const findings = Object.entries(explanations).flatMap(([reason, [cause, fix]]) => {
    const affected = volumes.filter((_, index) => reasons[index] === reason);
    if (affected.length === 0) return [];
    const message = `${fileSystem} needs free space to overwrite ${named(affected)}: ${cause}. ${consequence(affected)}`;
    return warning(about, message, fix);
  });
  if (findings.length > 0) return findings;
  const how = fileSystem === 'btrfs' ? 'are NOCOW files (no btrfs checksums or compression)' : 'share no blocks';
  return [good(about, `volumes on ${fileSystem} ${how}, so a full disk cannot damage them`)];
}

function named(volumes: readonly StoredVolume[]): string {
  const names = volumes.slice(0, namedMax).map(({ claim, handle }) => claim ?? handle);
  return volumes.length > namedMax ? `${names.join(', ')} and ${volumes.length - namedMax} more` : names.join(', ');
}
