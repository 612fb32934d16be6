/**
 * What happens when the reader of standard output or standard error exits, as `head` does. Dying at once could leave a change half done, or
 * take the daemon down with its log reader. So the command runs to its end and its output is dropped. A command whose output is the result,
 * such as a backup, awaits its writes, and fails.
 */
import { errorCode } from '../../lib/errors.ts';

/** What shells report for a process that SIGPIPE has killed. */
export const closedPipeExitCode = 141;

/** `main` and the commands are bundled separately, each with its own copy of this module. */
const closingKey = Symbol.for('kontiki.stdoutClosing');
const shared = globalThis as { [closingKey]?: AbortController };
const stdoutClosing = shared[closingKey] ?? new AbortController();
shared[closingKey] = stdoutClosing;

/** Aborts when a write finds standard output closed. */
export const stdoutClosed: AbortSignal = stdoutClosing.signal;

/** A socket whose reader left unread data gives ECONNRESET. */
const isClosedPipe = (error: unknown) => ['EPIPE', 'ECONNRESET'].includes(errorCode(error) ?? '');

export function tolerateClosedPipes(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error) => {
      // Other errors, such as a full disk, go to other listeners, or else end the process.
      if (!isClosedPipe(error)) {
        if (stream.listenerCount('error') === 1) throw error;
      } else if (stream === process.stdout) stdoutClosing.abort(error);
    });
  }
}

/** An exit would drop what a pipe's reader has not taken yet. */
export async function drained(name: 'stdout' | 'stderr'): Promise<void> {
  const stream = process[name];
  if (stream.writable && stream.writableLength > 0) await new Promise((resolve) => stream.write('', resolve));
}

/** Causes further down are not examined. */
const causesMax = 8;

/** Whether a command failed only because standard output was closed. */
export function isCausedByClosedPipe(error: unknown): boolean {
  let cause = error;
  for (let depth = 0; stdoutClosed.aborted && cause instanceof Error && depth < causesMax; depth++) {
    if (isClosedPipe(cause)) return true;
    cause = cause.cause;
  }
  return false;
}
