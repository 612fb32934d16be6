/**
 * Starts threads, and finds the files of the other entry points: next to this bundle in dist/, or in the source tree when run
 * from there.
 */
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { type Clock, delay } from '../time/clock.ts';

const endMsMax = 5_000;

const fromSource = import.meta.url.endsWith('.ts');

const sources = {
  'peer-thread': '../../peer/linux/peer-thread.ts',
  'control-loops': '../../daemon/linux/controller-thread.ts',
  agent: '../../agent/main.ts',
  witness: '../../daemon/witness/linux/start.ts',
  puller: '../../images/puller/main.ts',
  'log-search': '../../agent/server/log-search/thread.ts',
  parsers: '../../daemon/linux/parsers.ts',
  backup: '../../cluster/backup/linux/backup-process.ts',
};

export function entryFile(name: keyof typeof sources): string {
  return fileURLToPath(new URL(fromSource ? sources[name] : `./${name}.js`, import.meta.url));
}

/**
 * `youngSpaceMb` is the size of each semi-space of the thread's young generation, which is never released once used. V8 reads
 * this flag when a thread starts; `resourceLimits` would be overridden by the launcher's flags for the main thread.
 */
export function startThread(name: keyof typeof sources, options: WorkerOptions & { youngSpaceMb: number }): Worker {
  setFlagsFromString(`--max-semi-space-size=${options.youngSpaceMb}`);
  // The name also appears in top, ps and /proc.
  return new Worker(entryFile(name), { name, ...options });
}

/** Returns false when the thread did not exit in time, as when it is blocked in a system call. */
export async function endThread(worker: Worker, clock: Clock): Promise<boolean> {
  const ended = new AbortController();
  const late = delay(clock, endMsMax, ended.signal).then(
    () => false,
    () => true,
  );
  void worker.terminate().then(() => ended.abort());
  return late;
}
