/** How other commands learn the outcome of the daemon's start. Service managers report only that it has failed, or nothing. */
import { rmSync, writeFileSync } from 'node:fs';
import type { NodePaths } from '../../config/config.ts';
import { readIfExists } from '../../host/linux/durable-file.ts';
import { errorCode } from '../../lib/errors.ts';
import { delay, systemClock } from '../../lib/time/clock.ts';
import { callDaemon } from '../client/control-client.ts';
import { isStarting } from '../client/local-state.ts';
import { failureText } from '../terminal/failure-text.ts';

/** It is not in dataDir, which may be the cause of the failure. */
const failureFile = '/run/kontiki.failure';
const pollMs = 200;

/** Runs `start`. Under a service manager, keeps the reason of its failure for `kontiki install`. */
export async function recordingFailure(start: () => Promise<void>): Promise<void> {
  try {
    await start();
  } catch (error) {
    try {
      if (process.env.KONTIKI_SERVICE) writeFileSync(failureFile, failureText(error), { mode: 0o600 });
    } catch {
      // The reason is in the log too, and must not be replaced by this one.
    }
    throw error;
  }
}

/** Why the service's last start has failed, since `forgetFailure`. */
export const recordedFailure = (): string | undefined => readIfExists(failureFile) || undefined;

export const forgetFailure = (): void => rmSync(failureFile, { force: true });

/** Resolves with false after `timeoutMs`, or as soon as `hasFailed`. */
export async function untilDaemonResponds(paths: NodePaths, timeoutMs: number, hasFailed = () => false): Promise<boolean> {
  const timeout = AbortSignal.timeout(timeoutMs);
  while (!timeout.aborted && !hasFailed()) {
    // An error is also a response, and the caller's own request reports it.
    const responds = await callDaemon(paths.controlSocket, 'GET /status').then(
      () => true,
      (error: unknown) => errorCode(error) !== 'DaemonNotRunning' && !isStarting(error),
    );
    if (responds) return true;
    await delay(systemClock, pollMs);
  }
  return false;
}
