/** Runs scripts where a volume of the source can be read: on this host, or over SSH. reader-pod.ts adds pods. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { peek, without } from '../../backup/encryption.ts';
import { commandFailed } from '../../machinery/commands/errors.ts';
import { lastLines, quoted, sshDestination } from '../../machinery/commands/ssh.ts';

export interface Shell extends AsyncDisposable {
  /** The volume's directory or device. */
  path: string;
  /** Yields the script's output, and then throws if it has failed. */
  run(script: string, args: readonly string[]): AsyncIterable<Uint8Array>;
}

/** Only the end of a longer error output is kept. A login shell that prints more fails the copy. */
export const messageBytesMax = 64 << 10;
/** Separates the output from what a login shell prints. */
const marker = 'kontiki-output';
const asRoot = '[ "$(id -u)" = 0 ] || exec sudo -n "$@"; exec "$@"';

/** Resolves when the process has ended: with its error output if it failed. */
export function failureOf(child: ChildProcessWithoutNullStreams): Promise<string | undefined> {
  let output = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    output = (output + text).slice(-messageBytesMax);
  });
  return new Promise((resolve) => {
    child.once('error', (error) => resolve(`cannot run ${child.spawnfile}: ${error.message}`));
    child.once('close', (code) => resolve(code === 0 ? undefined : lastLines(output) || `${child.spawnfile} failed`));
  });
}

export function hostShell(path: string, ssh?: string): Shell {
  return {
    path,
    run: (script, args) => outputOf(start(['-c', `echo ${marker}; ${script}`, 'sh', ...args], ssh)),
    [Symbol.asyncDispose]: async () => undefined,
  };
}

function start(words: string[], ssh: string | undefined): ChildProcessWithoutNullStreams {
  if (ssh === undefined) return spawn('sh', words);

  const command = ['sh', '-c', asRoot, 'sh', 'sh', ...words].map(quoted).join(' ');
  return spawn('ssh', ['-T', '-o', 'RemoteCommand=none', '-o', 'ServerAliveInterval=15', ...sshDestination(ssh), command]);
}

async function* outputOf(child: ChildProcessWithoutNullStreams): AsyncGenerator<Uint8Array> {
  const ended = failureOf(child);
  const line = `${marker}\n`;
  child.stdin.end();

  try {
    const { head, whole } = await peek(child.stdout, (read) => read.includes(line) || read.length > messageBytesMax);
    if (!head.includes(line)) {
      child.stdout.destroy();
      throw commandFailed((await ended) ?? 'the login shell did not run the command');
    }

    yield* without(whole, head.indexOf(line) + line.length);
    const failure = await ended;
    if (failure) throw commandFailed(failure);
  } finally {
    child.stdout.destroy();
    child.stderr.destroy();
    child.kill();
  }
}
