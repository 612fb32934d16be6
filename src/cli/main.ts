/** The `kontiki` command: runs the program and reports its failure. */
import { inspect } from 'node:util';
import { version } from '../lib/version.ts';
import { isFrequent, isLight } from './program-words.ts';
import { closedPipeExitCode, drained, isCausedByClosedPipe, tolerateClosedPipes } from './terminal/closed-pipe.ts';
import { failureText } from './terminal/failure-text.ts';
import { stderr, stdout } from './terminal/streams.ts';

async function programFor(word: string) {
  if (isFrequent(word)) return (await import('./frequent.ts')).programFor(word);
  if (isLight(word)) return (await import('./light.ts')).programFor(word);
  return (await import('./commands.ts')).programFor(word);
}

tolerateClosedPipes();
try {
  // A fast path: scripts call this often, and it needs none of the commands.
  if (process.argv.length === 3 && process.argv[2] === '--version') {
    const isBeingInstalled = process.env.KONTIKI_SERVICE && process.env.KONTIKI_FILE?.endsWith('.next');
    if (isBeingInstalled) await (await import('./nodes/upgrade-check.ts')).guardInstallation();
    stdout.write(`${version}\n`);
  } else {
    const program = await programFor(process.argv[2] ?? '');
    await program.parseAsync();
  }
} catch (error) {
  if (isCausedByClosedPipe(error)) process.exit(closedPipeExitCode);
  await drained('stdout');
  stderr.write(`kontiki: ${failureText(error)}\n`);
  if (process.env.KONTIKI_TRACE) stderr.write(`${inspect(error)}\n`);
  await drained('stderr');
  // The exit code is not enough: a daemon that could not start may have threads, which would keep the process.
  process.exit(1);
}
