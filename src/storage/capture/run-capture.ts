/** Starts the capture process from the agent. */
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { isBucket, TargetError } from '../../backup/target.ts';
import type { Runner } from '../../host/linux/file-systems/copy-on-write.ts';
import { whileResponsive } from '../../host/linux/file-systems/while-responsive.ts';
import { spawn } from '../../host/linux/processes/spawn.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { waitAtMost } from '../../lib/async/promises.ts';
import { oomScores, setOomScore } from '../../lib/process/oom-score.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { StorageError } from '../errors.ts';
import type { CaptureMessage, CaptureProgress } from './capture-process.ts';
import { thawAbandoned } from './freezer.ts';
import type { CaptureRequest, CaptureResult } from './tasks.ts';

export interface CaptureListeners {
  onProgress?: (progress: CaptureProgress) => void;
  /** A request to the backup target has failed, and is repeated. */
  onRetry?: (message: string) => void;
  /** Consumes the output of a `stream` task. */
  onOutput?: (extents: Readable) => Promise<void>;
}

const entry = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? './capture-process.ts' : './volume-backup.js', import.meta.url),
);
export const nodeOptions = [
  '--max-semi-space-size=2',
  // By default, the heap may grow to four times the index before it is collected.
  '--heap-growing-percent=20',
  '--single-threaded-gc',
  '--expose-gc',
  '--disable-warning=ExperimentalWarning',
];
/** Otherwise glibc keeps the freed buffers of packs, in an arena for each thread. */
export const mallocEnv = { MALLOC_MMAP_THRESHOLD_: '131072', MALLOC_ARENA_MAX: '2' };
/** A process that makes no progress for this long is killed. Verification and pruning report none. Targets time out sooner. */
const stallMs = 24 * 3_600_000;
const stderrLengthMax = 2_000;
/** With this many killed processes that cannot exit, a backup target gets no more. */
const blockedMax = 3;
/** The backup target of each killed process that has not exited. */
const blocked = new Map<object, string>();
/** Then the next turn begins beside it, so that a hung volume blocks no other. */
const turnMsMax = 2_000;
const inOrder = mutex();

/** Calls `begin` when the earlier turns have ended. Returns the function that ends this one, or withdraws it. */
export function queueTurn(begin: () => void, clock = systemClock): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  void inOrder(() => {
    begin();
    return waitAtMost(clock, turnMsMax, promise);
  });
  return resolve;
}

/** StorageError 'Volume' when the capture fails, and 'MountUnresponsive' when its backup target hangs. */
export function runCapture(
  runner: Runner,
  request: CaptureRequest,
  signal: AbortSignal,
  listeners: CaptureListeners = {},
): Promise<CaptureResult> {
  const { task } = request;
  const run = (signal: AbortSignal) => runProcess(runner, request, signal, listeners);
  return 'place' in task && !isBucket(task.place.to) ? whileResponsive({ dir: task.place.to, signal }, run) : run(signal);
}

async function runProcess(
  runner: Runner,
  request: CaptureRequest,
  signal: AbortSignal,
  { onProgress, onRetry, onOutput }: CaptureListeners,
): Promise<CaptureResult> {
  signal.throwIfAborted();
  const to = 'place' in request.task ? request.task.place.to : undefined;
  if ([...blocked.values()].filter((each) => each === to).length >= blockedMax)
    throw new StorageError('Volume', `earlier backups are still blocked on ${to}: check its disk, or set another backup.to`);

  const child = spawn(process.execPath, [...nodeOptions, entry], {
    env: { ...process.env, ...mallocEnv },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  setOomScore(child.pid, oomScores.task);
  const stall = setTimeout(() => child.kill('SIGKILL'), stallMs);

  let last: CaptureMessage = {};
  let endTurn: (() => void) | undefined;
  // After its target has hung, the process can report that, but cannot exit.
  const failed = Promise.withResolvers<void>();
  child.on('message', (message: CaptureMessage) => {
    if (message.retry !== undefined) return onRetry?.(message.retry);
    if (message.turn) {
      endTurn?.();
      // If it cannot be sent, the process has ended.
      if (message.turn === 'take') endTurn = queueTurn(() => child.send({}, () => undefined));
      return;
    }
    last = message;
    stall.refresh();
    if (to !== undefined && message.error !== undefined) failed.resolve();
    if (message.progress) onProgress?.(message.progress);
  });
  let stderr = '';
  child.stderr?.on('data', (text: Buffer) => {
    stderr = `${stderr}${text}`.slice(0, stderrLengthMax);
  });

  try {
    const closed = Promise.race([once(child, 'close'), failed.promise]);
    // If it cannot be sent, the process has ended, which is reported below.
    child.send({ ...request, takesTurns: true }, () => undefined);
    await abortable(Promise.all([closed, onOutput?.(child.stdout!)]), signal);
    if (last.result) return last.result;
    if (last.code === 'NoRepository') throw new TargetError(last.code, last.error!);
    throw new StorageError(
      'Volume',
      last.error ?? `the capture process ended with ${child.signalCode ?? child.exitCode} ${stderr}`.trim(),
    );
  } finally {
    clearTimeout(stall);
    endTurn?.();
    if (child.kill('SIGKILL') && to !== undefined) {
      blocked.set(child, to);
      child.once('exit', () => blocked.delete(child));
    }
    // Its helpers may have been killed with it.
    if (!last.result && !last.error) await Promise.all(request.sources.map(({ file }) => thawAbandoned(runner, file)));
  }
}
