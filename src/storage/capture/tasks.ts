/** What the capture process does with volumes: back them up, prune their backups, copy one to a file, or stream one. */
import { truncateSync } from 'node:fs';
import type { Hold } from '../../backup/hold.ts';
import { type BackupGroup, backUpGroup, pruneSeries } from '../../backup/points/volume-backups.ts';
import type { Retention } from '../../backup/retention.ts';
import type { BackupTarget, PruneGuard, RepositoryUse } from '../../backup/target.ts';
import { openRepository, openTarget, type TargetSettings } from '../../backup/targets/index.ts';
import type { OnRetry } from '../../backup/targets/s3-client.ts';
import { endFrame, extentFrame, failureFrame, streamMagic } from '../../backup/volumes/extent-stream.ts';
import type { Extent, VolumeSink } from '../../backup/volumes/extents.ts';
import type { BackupOutcome, SeriesOptions } from '../../backup/volumes/series.ts';
import { errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { BackupMemory } from '../../machinery/volumes/backups.ts';
import { volumeHold } from './backup-holds.ts';
import { type Captured, type CaptureOptions, capture } from './capture.ts';
import { ImageFile } from './image-file.ts';
import type { SpoolSpace } from './spool.ts';
import type { VolumeSource } from './volume-reader.ts';

interface Guarded {
  /** Without it, nothing holds the pruning. */
  guard?: PruneGuard;
  /** One for each volume. */
  memories?: (BackupMemory & { repositoryId?: string })[];
}

/** It has one volume for each source. */
export interface BackupTask extends BackupGroup, Guarded {
  type: 'backup';
  place: TargetSettings;
  /** The operator has not yet chosen whether backups are encrypted. */
  isUndecided: boolean;
}

/** It has no sources. */
export interface PruneTask extends Guarded {
  type: 'prune';
  place: TargetSettings;
  retention: Retention;
  volumes: SeriesOptions[];
}

interface CopyTask {
  type: 'copy';
  /** An empty file. A process that outlives its agent must not create one after the next agent has cleaned up. */
  to: string;
}

export type CaptureTask = BackupTask | PruneTask | CopyTask | { type: 'stream' };

export interface CaptureRequest {
  task: CaptureTask;
  sources: VolumeSource[];
  spool: SpoolSpace;
  /** The parent grants turns: see `CaptureOptions`. */
  takesTurns?: true;
}

export interface CaptureResult extends Captured {
  /** Of a backup: one for each source. */
  backups?: BackupOutcome[];
  repository?: RepositoryUse;
  /** For each volume of a backup or a pruning: why nothing was pruned. */
  holds?: (Hold | null)[];
  /** Why volumes could not be pruned. */
  failures?: string[];
  /** What the process has read from the node's disk, and its peak memory. */
  usage?: { readBytes: number; memoryBytes: number };
}

export function runTask(
  { task, sources, spool }: CaptureRequest,
  onProgress: CaptureOptions['onProgress'],
  onRetry?: OnRetry,
  takeTurn?: CaptureOptions['takeTurn'],
): Promise<CaptureResult> {
  const options = { spool, onProgress, takeTurn };
  if (task.type === 'backup') return backUp(task, sources, options, onRetry);
  if (task.type === 'prune') return prune(task);
  return task.type === 'copy' ? copy(sources[0]!, task.to, options) : stream(sources[0]!, options);
}

async function backUp(
  task: BackupTask,
  sources: VolumeSource[],
  options: CaptureOptions,
  onRetry?: OnRetry,
): Promise<CaptureResult> {
  const { target, repository } = await openRepository({ ...task, onRetry }, systemClock);

  // A backup on another of the rotated disks has not vanished.
  const volumes = task.volumes.map((volume, index) => {
    const last = task.memories?.[index];
    const isHere = repository.id !== undefined && last?.repositoryId === repository.id;
    return isHere ? { ...volume, series: { ...volume.series, lastSavedAt: last.savedAt } } : volume;
  });

  const holds: (Hold | null)[] = [];
  for (const [index, { series }] of volumes.entries()) holds.push(await holdOf(target, task, series, index));
  const isHeld = task.guard?.clocksDiffer || holds.some(Boolean);

  const result = await backUpGroup(target, { ...task, volumes, isHeld }, (sinks) => {
    const withSinks = sinks.map((sink, index) => ({ ...sources[index]!, sink }));
    return capture(withSinks, options);
  });
  return { ...result, repository, holds };
}

async function holdOf(target: BackupTarget, { guard, memories }: Guarded, series: SeriesOptions, index: number) {
  return (guard && (await volumeHold(target, guard, { series, memory: memories?.[index] ?? {} }, systemClock.wallMs()))) ?? null;
}

/** A failure of one volume does not stop the others. */
async function prune(task: PruneTask): Promise<CaptureResult> {
  const target = await openTarget(task.place, systemClock);
  const holds = task.volumes.map((_, index) => task.memories?.[index]?.hold ?? null);
  const failures: string[] = [];
  for (const [index, series] of task.volumes.entries()) {
    try {
      holds[index] = await holdOf(target, task, series, index);
      if (!holds[index] && !task.guard?.clocksDiffer) await pruneSeries(target, series, task.retention);
    } catch (error) {
      failures.push(`${series.namespace}/${series.claim}: ${errorMessage(error)}`);
    }
  }
  return { savedMs: systemClock.wallMs(), sizes: [], pauseMs: 0, spooledBytes: 0, retries: [], holds, failures };
}

const sinkOf = (write: (extent: Extent) => Promise<void>): VolumeSink => ({ fingerprintKey: '', chunk: write, patch: write });

async function copy(source: VolumeSource, to: string, options: CaptureOptions): Promise<Captured> {
  using file = new ImageFile(to, 'r+');
  const captured = await capture([{ ...source, sink: sinkOf(async (extent) => file.write(extent)) }], options);
  truncateSync(to, captured.sizes[0]);
  return captured;
}

async function stream(source: VolumeSource, options: CaptureOptions): Promise<Captured> {
  const send = (bytes: Uint8Array) =>
    new Promise<void>((resolve, reject) => process.stdout.write(bytes, (error) => (error ? reject(error) : resolve())));

  await send(streamMagic);
  try {
    const captured = await capture([{ ...source, sink: sinkOf((extent) => send(extentFrame(extent))) }], options);
    await send(endFrame(captured.sizes[0]!));
    return captured;
  } catch (error) {
    await send(failureFrame(errorMessage(error)));
    throw error;
  }
}
