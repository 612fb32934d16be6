/** The logger for code that a command shares with the daemon. It prints sentences, even into a pipe; only daemons log JSON. */
import { errorMessage } from '../../lib/errors.ts';
import { fieldsText } from '../../lib/logging/log-text.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { stderr } from './streams.ts';

type Fields = Record<string, unknown>;

/** Reports removals of data, warnings and errors. They go to standard error, because standard output may be `-o json`. */
export function commandLogger(output: { write(text: string): unknown } = stderr, context: Fields = {}): Logger {
  const report = (prefix: string) => (fields: Fields, message: string) => {
    output.write(`${prefix}: ${problemText({ ...context, ...fields }, message)}\n`);
  };

  return {
    debug() {},
    info({ code, target }) {
      if (code === 'DataRemoved') output.write(`removing data from ${target}\n`);
    },
    warn: report('kontiki: warning'),
    error: report('kontiki'),
    child: (fields) => commandLogger(output, { ...context, ...fields }),
  };
}

function problemText({ error, ...fields }: Fields, message: string): string {
  const cause = error === undefined ? '' : `: ${errorMessage(error)}`;
  const details = fieldsText(fields);
  return details === '' ? `${message}${cause}` : `${message}${cause} (${details})`;
}
