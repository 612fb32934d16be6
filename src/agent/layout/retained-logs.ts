/** The logs of deleted pods: `logs/retained/UID/` holds `pod.json`, and `CONTAINER.ATTEMPT.log` with its rotated files. */

import { lstatSync } from 'node:fs';
import { lstat, mkdir, rename, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { readUnsynced, writeReplacing } from '../../host/linux/durable-file.ts';
import { lazily } from '../../lib/async/deferred.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { ignoring } from '../../lib/errors.ts';
import * as shape from '../../lib/files/shape.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type RemovalReason, removeData, removeDataSync, routinely } from '../../lib/removal.ts';
import type { Clock } from '../../lib/time/clock.ts';
import {
  isInScope,
  type NamespaceScope,
  ownersOf,
  type RetainedPod,
  type RetainedRun,
} from '../../machinery/pods/retained-logs.ts';
import { lastRotatedFile, rotatedFiles } from '../pod-facts/linux/log-rotation.ts';
import { type PodRecord, podPaths } from '../pod-facts/record.ts';
import { namesIn } from './host-entries.ts';
import { retainedRootOf } from './names.ts';
import { expired, type Retained, retentionLimits } from './retention.ts';

export interface RetainedLogsOptions {
  dataDir: string;
  nodeName: string;
  /** Below this many free bytes, the node starts to delete trashed volumes or images. */
  trashThreshold(capacity: number): number;
  clock: Clock;
  logger: Logger;
}

interface Entry extends Retained {
  pod: RetainedPod;
}

const entryShape = shape.object({ pod: shape.object({ uid: shape.string }), deletedAtMs: shape.number, bytes: shape.number });

type RunAddress = Pick<RetainedRun, 'container' | 'attempt'>;

const entryFile = 'pod.json';
const byLimit: RemovalReason = { type: 'retention', setting: 'logs of deleted pods' };

export class RetainedLogs {
  readonly #options: RetainedLogsOptions;
  readonly #root: string;
  readonly #entries = new Map<string, Entry>();
  readonly #mutex = mutex();

  constructor(options: RetainedLogsOptions) {
    this.#options = options;
    this.#root = retainedRootOf(options.dataDir);
  }

  readonly #load = lazily(async () => {
    for (const uid of namesIn(this.#root)) {
      const entry = await readUnsynced<Entry>(join(this.#root, uid, entryFile), entryShape);
      if (entry?.pod?.uid === uid) this.#entries.set(uid, entry);
      // Its pod was deleted, and without a namespace nobody may read it.
      else await this.#remove(uid, { type: 'object-deleted', kind: 'Pod', name: uid });
    }
  });

  /** Takes the log files of a deleted pod. Repeating it completes an interrupted call. */
  keep(record: PodRecord, namespaceUid: string): Promise<void> {
    const { nodeName, clock } = this.#options;
    const { uid = '', name, namespace = '' } = record.pod.metadata;

    return this.#serially(async () => {
      const runs = runsOf(record);
      if (runs.length === 0) return;
      // A static pod comes back with the same UID.
      if (record.static) await this.#remove(uid, byLimit);

      const deletedAtMs = clock.wallMs();
      const deletedAt = new Date(deletedAtMs).toISOString();
      const pod: RetainedPod = { uid, name, namespace, node: nodeName, owners: ownersOf(record.pod), deletedAt, runs };
      const entry: Entry = { pod, namespaceUid, deletedAtMs, bytes: 0 };
      // Known before its files move, so that they expire even if a step fails.
      this.#entries.set(uid, entry);

      await mkdir(join(this.#root, uid), { recursive: true, mode: 0o700 });
      for (const run of runs) entry.bytes += await this.#moveFiles(uid, run);
      await writeReplacing(join(this.#root, uid, entryFile), JSON.stringify(entry));
      await this.#expire();
    });
  }

  list(scope: NamespaceScope): Promise<RetainedPod[]> {
    return this.#serially(async () =>
      [...this.#entries.values()]
        .filter((entry) => isInScope(scope, entry.pod.namespace, entry.namespaceUid))
        .map(({ pod }) => pod),
    );
  }

  /** The uncompressed files of a run, the older first; either may be missing. Undefined if this namespace has no such run. */
  async filesOf(scope: NamespaceScope, podUid: string, wanted: RunAddress): Promise<string[] | undefined> {
    const pod = (await this.list(scope)).find(({ uid }) => uid === podUid);
    const run = pod?.runs.find(({ container, attempt }) => container === wanted.container && attempt === wanted.attempt);
    return run && this.#filesOf(podUid, run);
  }

  /** Where the current file of a run is, once its pod is deleted. */
  logOf(podUid: string, { container, attempt }: RunAddress): string {
    return join(this.#root, podUid, `${container}.${attempt}.log`);
  }

  /** Applies the limits, and frees space on a disk that is nearly full. Returns whether it deleted anything. */
  expire(): Promise<boolean> {
    return this.#serially(() => this.#expire());
  }

  /** For disk pressure, which may also be a lack of inodes. */
  clear(): Promise<void> {
    return this.#serially(async () => {
      for (const uid of this.#entries.keys()) await this.#remove(uid, { type: 'disk-pressure' });
    });
  }

  #serially<T>(work: () => Promise<T>): Promise<T> {
    return this.#mutex(() => this.#load().then(work));
  }

  async #expire(): Promise<boolean> {
    const { dataDir, trashThreshold, clock } = this.#options;
    const all = [...this.#entries.values()];
    if (all.length === 0) return false;

    // The margin makes these logs go before anything else does.
    const { bavail, blocks, bsize } = await statfs(dataDir);
    const spareBytes = bavail * bsize - trashThreshold(blocks * bsize) - retentionLimits.bytes;
    const usedBytes = all.reduce((sum, entry) => sum + entry.bytes, 0);
    const bytes = Math.min(retentionLimits.bytes, Math.max(0, usedBytes + spareBytes));

    const due = expired(all, clock.wallMs(), { ...retentionLimits, bytes });
    for (const { pod } of due) await this.#remove(pod.uid, spareBytes < 0 ? { type: 'disk-pressure' } : byLimit);
    return due.length > 0;
  }

  async #remove(podUid: string, reason: RemovalReason): Promise<void> {
    await removeData(join(this.#root, podUid), { reason, logger: routinely(this.#options.logger) });
    this.#entries.delete(podUid);
  }

  #filesOf(podUid: string, run: RunAddress): string[] {
    const file = this.logOf(podUid, run);
    return [`${file}.1`, file];
  }

  /** Returns their size. */
  async #moveFiles(podUid: string, run: RunAddress): Promise<number> {
    const statOf = (path: string) => lstat(path).catch(ignoring('ENOENT'));
    const file = podPaths(this.#options.dataDir, podUid).log(run.container, run.attempt);
    const log = this.logOf(podUid, run);
    const move = async (source: string | undefined, target: string) => {
      if (source && (await statOf(source))?.isFile()) await rename(source, target);
    };

    const rotated = await lastRotatedFile(file);
    for (const source of await rotatedFiles(file)) {
      // Beside its original, a compressed file is incomplete.
      if (source.endsWith('.gz') && source !== `${rotated}.gz`) await move(source, log + source.slice(file.length));
    }
    await move(rotated, `${log}.1`);
    await move(file, log);

    let bytes = 0;
    for (const kept of [...(await rotatedFiles(log)), ...this.#filesOf(podUid, run)]) bytes += (await statOf(kept))?.size ?? 0;
    return bytes;
  }
}

/** The runs that have a log. */
export function runsOf({ containers }: PodRecord): RetainedRun[] {
  return Object.entries(containers).flatMap(([container, { last, current }]) =>
    [last, current]
      .filter((run) => run !== undefined)
      .filter(({ state }) => state !== 'creating')
      .map(({ attempt, image, exit }) => ({ container, attempt, image, exitCode: exit?.code, reason: exit?.reason })),
  );
}

/** Frees space on a disk too full to start on. Returns the bytes freed. */
export function purgeRetainedLogs(dataDir: string, logger: Logger): number {
  const root = retainedRootOf(dataDir);
  const files = namesIn(root).flatMap((uid) => namesIn(join(root, uid)).map((name) => join(root, uid, name)));
  const bytes = files.reduce((sum, file) => sum + (lstatSync(file, { throwIfNoEntry: false })?.size ?? 0), 0);
  if (files.length > 0) removeDataSync(root, { reason: { type: 'disk-pressure' }, logger });
  return bytes;
}
