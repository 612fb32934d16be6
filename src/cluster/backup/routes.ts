/** The API paths behind the dashboard's page of backups. RBAC decides who may use them. */
import { hash } from 'node:crypto';
import type { OwnPath } from '../../api/requests/types.ts';
import { oneChunk } from '../../backup/chunks.ts';
import type { BackupSettings } from '../../backup/target.ts';
import { succeeds } from '../../lib/async/promises.ts';
import { errorMessage } from '../../lib/errors.ts';
import { NodeError } from '../../lib/node-error.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import { serviceUnavailable } from '../../machinery/values/status.ts';
import type { BackupOutcome, BackupSchedule, ReportedPoints } from '../../machinery/volumes/backup-report.ts';
import type { BackupStatus, LastBackup } from '../../rpc/messages/backup.ts';
import type { BackupSchedulerOptions } from './node.ts';
import type { PointQuery } from './point-report.ts';

export interface BackupRoutes {
  schedule: Required<Pick<OwnPath, 'get' | 'post'>>;
  points: Required<Pick<OwnPath, 'get'>>;
}

export interface BackupRoutesOptions {
  nodeName: string;
  clusterId: string;
  /** Undefined if this node makes no backups. */
  settings: () => BackupSettings | undefined;
  status: () => Promise<BackupStatus>;
  damaged: (signal: AbortSignal) => Promise<string[]>;
  backUp: () => Promise<LastBackup>;
  /** Not the scheduler's runner, so that a listing and a backup do not wait for each other. */
  run: BackupSchedulerOptions['run'];
  clock: Clock;
  /** Aborts when the daemon stops. */
  signal: AbortSignal;
}

/** A slower listing fails, just before its request would time out. */
const listingMsMax = 55_000;

export function backupRoutes(options: BackupRoutesOptions): BackupRoutes {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<ReportedPoints> | undefined;
  /** Requests share the next listing: the running one may have missed the latest point. */
  const points = () => {
    next ??= running.then(() => {
      next = undefined;
      return readPoints(options);
    });
    running = succeeds(next);
    return next;
  };

  return {
    schedule: { get: async () => scheduleOf(await options.status()), post: async () => outcomeOf(options.backUp) },
    points: { get: points },
  };
}

function scheduleOf({ makers, last, key, nextMs, isOverdue, isPaused, damagedVolumes }: BackupStatus): BackupSchedule {
  const [maker] = makers.toSorted((a, b) => a.everyMs - b.everyMs);
  return {
    to: maker?.to,
    everyMs: maker?.everyMs,
    nextMs,
    isOverdue,
    isPaused: isPaused === true,
    isEncrypted: Boolean(key?.recipient),
    last: last && { name: last.name, savedMs: last.savedMs, nodeName: last.nodeName, lacks: last.points?.lacks },
    pointsVersion: hash('sha256', JSON.stringify([maker?.to, last, damagedVolumes])).slice(0, 16),
  };
}

/** A stream, because a backup may take longer than a request may. */
async function* outcomeOf(backUp: BackupRoutesOptions['backUp']): AsyncGenerator<Uint8Array> {
  const outcome: BackupOutcome = await backUp().then(
    ({ name, points }) => ({ name, lacks: points?.lacks }),
    (error: unknown) => ({ error: errorMessage(error) }),
  );
  yield Buffer.from(JSON.stringify(outcome));
}

async function readPoints(options: BackupRoutesOptions): Promise<ReportedPoints> {
  const { nodeName, clusterId, run } = options;
  const settings = options.settings();
  if (!settings) throw serviceUnavailable(`${nodeName} has no backup target: run kontiki backup list on a node that has one`);

  const { place, keep } = settings;
  const timeout = timeoutSignal(options.clock, listingMsMax);
  const signal = AbortSignal.any([options.signal, timeout]);
  const { last } = await options.status();
  const query: PointQuery = { last: last?.to === place.to ? last : undefined, damaged: await options.damaged(signal) };

  try {
    return await run({ place, keep, clusterId, onlyLists: true }, oneChunk(Buffer.from(JSON.stringify(query))), signal);
  } catch (error) {
    if (timeout.aborted) throw serviceUnavailable(`reading ${place.to} takes too long: run kontiki backup list on a node`);
    throw error instanceof NodeError ? serviceUnavailable(`${nodeName} cannot list the backups: ${error.message}`) : error;
  }
}
