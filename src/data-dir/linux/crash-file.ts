/**
 * The file that says: the daemon has died by its own fault. A power failure, a `kill -9` and a hung disk leave none, so no input is
 * blamed for them.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { tolerating } from '../../lib/errors.ts';
import { integer, nullable, object } from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import type { Logger } from '../../lib/logging/logger.ts';

/** Node.js does not always know which thread has run out of memory. */
export type CrashedThread = 'main' | 'other' | 'unknown';

/** Called just before the process ends, for a fault of the main thread. */
export function recordCrash(path: string, logger: Logger): void {
  try {
    writeFileSync(path, '', { mode: 0o600 });
  } catch (error) {
    logger.warn({ error }, 'failed to record the crash');
  }
}

/** Records uncaught exceptions and a full heap, until the returned function is called. */
export function recordCrashes(path: string, logger: Logger): () => void {
  // No JavaScript runs after a fatal error, but Node.js writes its diagnostic report. The environment may hold a token.
  const report = { directory: dirname(path), filename: basename(path), excludeEnv: true, excludeNetwork: true };
  Object.assign(process.report, report, { reportOnFatalError: true });
  const onException = () => recordCrash(path, logger);
  process.on('uncaughtExceptionMonitor', onException);

  return () => {
    process.report.reportOnFatalError = false;
    process.off('uncaughtExceptionMonitor', onException);
  };
}

const reportShape = object({ header: object({ threadId: nullable(integer) }) });

/** Undefined if the previous daemon has not crashed. Removes the file. */
export function takeCrash(path: string): CrashedThread | undefined {
  const text = tolerating(['ENOENT'], () => readFileSync(path, 'utf8'));
  if (text === undefined) return undefined;
  rmSync(path);

  const threadId = parseDisposable<{ header: { threadId: number | null } }>(text, reportShape)?.header.threadId;
  if (threadId === null) return 'unknown';
  return threadId ? 'other' : 'main';
}
