/** Connects the Compose engine to the cluster, the terminal and this process's signals. */
import { EngineError, type Session } from '../../compose-engine/session.ts';
import { errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { type AccessOptions, type Api, withApi } from '../client/api-access.ts';
import { CliError, commandFailed } from '../terminal/errors.ts';
import { say, textTable } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { explanationOf } from './diagnosis.ts';

export type CliSession = Api & Session;

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
export const interruptedExitCode = 130;

export function withSession(options: AccessOptions, use: (session: CliSession) => Promise<void>, output = stdout): Promise<void> {
  return withApi(options, async (api) => {
    const reporter: Session['reporter'] = {
      info: (line) => say(line, output),
      warn: (line) => say(line, stderr),
      table: (rows) => output.write(textTable(rows)),
      during: withProgress,
      explain: async (...about) => void output.write(await explanationOf(api, ...about)),
    };
    await use({ ...api, clock: systemClock, reporter }).catch((error: unknown) => {
      throw error instanceof EngineError ? new CliError(error.code, error.message, {}, error.cause) : error;
    });
  });
}

/** The first signal aborts the release, and exits unless it has already succeeded. A second one leaves the rollback to the cluster. */
export async function interruptible<T>(release: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interrupted = new AbortController();
  const interrupt = () => {
    if (interrupted.signal.aborted) process.exit(interruptedExitCode);
    interrupted.abort(commandFailed('interrupted'));
  };

  for (const name of signals) process.on(name, interrupt);
  try {
    return await release(interrupted.signal);
  } catch (error) {
    if (!interrupted.signal.aborted) throw error;
    say(errorMessage(error), stderr);
    // A build or an import may still be running.
    return process.exit(interruptedExitCode);
  } finally {
    for (const name of signals) process.off(name, interrupt);
  }
}
