/** Backs up this node's imported images when they change, since no registry has them. */

import { isDeepStrictEqual } from 'node:util';
import type { ImageSource, ImageTask, ImportedImage } from '../../backup/image-archive.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { errorMessage } from '../../lib/errors.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import { Reconciler } from '../part.ts';
import { AttemptTimeout } from './attempt-timeout.ts';
import { knownTarget } from './known-target.ts';
import type { BackupScheduler, BackupSchedulerOptions } from './node.ts';

interface Options extends Pick<BackupSchedulerOptions, 'nodeName' | 'records' | 'clusterId' | 'diskPolicy' | 'clock' | 'logger'> {
  source: ImageSource;
  agentSocket: string;
  stagingDir: string;
  scheduler: Pick<BackupScheduler, 'settings' | 'targetChanged' | 'reportImageProblem'>;
}

const pollMs = 30_000;
const retryMs = 300_000;
/** How often the target is checked for missing archives. */
const recheckMs = 6 * 3_600_000;

export function imageBackups(options: Options) {
  const { source, agentSocket, scheduler, nodeName, records, clusterId, clock, logger } = options;
  const serialized = mutex();
  const timeout = new AttemptTimeout(clock);
  let last: { input: string; untilMs: number; problem?: string } | undefined;
  let reported: string[] | undefined;
  const failure = (error: unknown) => logger.debug({ error }, 'failed to check the imported images; retrying');

  /** Recovery points learn from this which images they need. */
  async function report(ids: string[], signal: AbortSignal): Promise<void> {
    if (isDeepStrictEqual(ids, reported)) return;
    reported = undefined;
    await records.setImages({ nodeName, ids }, signal);
    reported = ids;
  }

  async function listAndReport(signal: AbortSignal): Promise<ImportedImage[]> {
    const images = await source.list(agentSocket, timeoutSignal(clock, pollMs, signal));
    const ids = images.map(({ id }) => id);
    // The images are worth uploading without it, and the next poll reports again.
    await report(ids, signal).catch(failure);
    return images;
  }

  /** Reports go on meanwhile, since an upload can take an hour. */
  async function upload(task: ImageTask, signal: AbortSignal): Promise<void> {
    const reconcile = async (stopped: AbortSignal) => void (await listAndReport(stopped));
    const reports = new Reconciler({ name: 'image backup reports', clock, logger, intervalMs: pollMs, reconcile, failure });
    reports.start();
    await source.save(task, signal).finally(() => reports.stop());
  }

  async function save(signal: AbortSignal, isRequested: boolean): Promise<void> {
    const { place, skipImages } = scheduler.settings ?? {};
    if (!place || skipImages) {
      if (place) await report([], signal).catch(failure);
      return scheduler.reportImageProblem(undefined, signal);
    }

    const cancelled = AbortSignal.any([signal, scheduler.targetChanged]);
    const images = await listAndReport(signal);
    if (images.length === 0 && !last) return;
    const { key, origin, ...state } = await records.read(signal);
    if (origin?.pause) return;

    const input = JSON.stringify([place, state.last?.repositoryId, key, images]);
    if (last?.input !== input || clock.monotonicMs() >= last.untilMs || isRequested) {
      const recipient = key?.recipient ?? undefined;
      const task = {
        place: knownTarget(place, state, nodeName),
        agentSocket,
        stagingDir: options.stagingDir,
        diskPolicy: options.diskPolicy,
        nodeName,
        recipient,
        clusterId: await clusterId(signal),
        isUndecided: !key,
      };
      const problem = await upload(task, timeout.start(cancelled)).then(() => undefined, errorMessage);
      if (problem) timeout.failed();
      last = { input, problem, untilMs: clock.monotonicMs() + (problem ? retryMs : recheckMs) };
    }
    await scheduler.reportImageProblem(last.problem, signal);
  }

  const reconcile = (signal: AbortSignal) => serialized(() => save(signal, false));
  return {
    task: new Reconciler({ name: 'image backups', clock, logger, intervalMs: pollMs, reconcile, failure }),
    /** Never rejects: the backup status shows a failure. */
    now: (signal: AbortSignal) => serialized(() => save(signal, true)).catch(failure),
  };
}
