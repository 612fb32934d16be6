/** Confirmation prompts for destructive actions. */

import { stdin, stdout } from 'node:process';
import { createInterface } from 'node:readline/promises';
import { printable } from '../../lib/text/printable.ts';
import { stdoutClosed } from './closed-pipe.ts';
import { usageError } from './errors.ts';

/** Throws CliError 'Usage' when no prompt is possible. */
export async function confirmed(
  yes: boolean | undefined,
  question: string,
  canAsk = stdin.isTTY && stdout.isTTY,
): Promise<boolean> {
  if (yes) return true;
  if (!canAsk) {
    throw usageError('nothing was changed: there is no terminal to confirm on; review the output above and add --yes');
  }
  const terminal = createInterface({ input: stdin, output: stdout });
  try {
    // A question that cannot be seen is never answered.
    return (
      (await terminal.question(`\n${printable(question)} Type "yes" to confirm: `, { signal: stdoutClosed })).trim() === 'yes'
    );
  } finally {
    terminal.close();
  }
}
