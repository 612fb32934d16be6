import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { stderr } from './streams.ts';

/** Reads a line from the terminal without showing it. Empty if the input ends. */
export async function askHidden(prompt: string): Promise<string> {
  const nowhere = new Writable({ write: (_piece, _encoding, done) => done() });
  // The echo is off before the prompt invites typing.
  const terminal = createInterface({ input: process.stdin, output: nowhere, terminal: true });
  stderr.write(prompt);
  terminal.on('SIGINT', () => process.kill(process.pid, 'SIGINT'));
  try {
    return await new Promise((resolve) => terminal.once('line', resolve).once('close', () => resolve('')));
  } finally {
    terminal.close();
    stderr.write('\n');
  }
}
