/** The `kontiki` command: runs the program and reports its failure. */
import { version } from '../lib/version.ts';
import { closedPipeExitCode, isCausedByClosedPipe, tolerateClosedPipes } from './terminal/closed-pipe.ts';
import { failureText } from './terminal/failure-text.ts';

tolerateClosedPipes();
try {
  // A fast path: scripts call this often, and it needs none of the commands.
  if (process.argv.length === 3 && process.argv[2] === '--version') {
    const isBeingInstalled = process.env.KONTIKI_SERVICE && process.env.KONTIKI_FILE?.endsWith('.next');
    if (isBeingInstalled) await (await import('./nodes/upgrade-check.ts')).refuseUnconfirmedUpgrade();
    process.stdout.write(`${version}\n`);
  } else {
    const { programFor } = await import('./frequent.ts');
    const program = (await programFor(process.argv[2] ?? '')) ?? (await import('./program.ts')).kontikiProgram();
    await program.parseAsync();
  }
} catch (error) {
  if (isCausedByClosedPipe(error)) process.exit(closedPipeExitCode);
  await drained(process.stdout);
  process.stderr.write(`kontiki: ${failureText(error)}\n`);
  if (process.env.KONTIKI_TRACE) console.error(error);
  await drained(process.stderr);
  // The exit code is not enough: a daemon that could not start may have threads, which would keep the process.
  process.exit(1);
}

/** An exit would drop what a pipe's reader has not taken yet. */
async function drained(stream: NodeJS.WriteStream): Promise<void> {
  if (stream.writable && stream.writableLength > 0) await new Promise((resolve) => stream.write('', resolve));
}
