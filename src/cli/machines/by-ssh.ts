/** Brings the program to other machines by ssh, and has each join the cluster. */
import { spawn } from 'node:child_process';
import { createReadStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { delay, systemClock } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import { Slots } from '../../lib/slots.ts';
import * as r from '../../machinery/resources.ts';
import { type AccessOptions, withApi } from '../client/api-access.ts';
import { CliError } from '../terminal/errors.ts';

/** All at once would share one line out of this machine. */
const atOnce = 4;
const readyMs = 180_000;
const pollMs = 500;
const outputMax = 16_384;
const processors: Record<string, string> = { x86_64: 'x64', aarch64: 'arm64' };

export interface Joining {
  /** The machines only vote. */
  witness?: boolean | undefined;
  address: string;
  token: string;
}

/** `targets`: as ssh takes them. `file`: the one file for their processor. Resolves with the names of the new nodes. Throws CliError for all that failed. */
export async function addBySsh(
  targets: readonly string[],
  file: string | undefined,
  joining: Joining,
  access: AccessOptions,
): Promise<string[]> {
  const program = file ?? process.env.KONTIKI_FILE;
  if (!program)
    throw new CliError(
      'Usage',
      'this kontiki is not one file that could be copied: name one with --file (npm run package makes packages/ARCH/kontiki)',
    );
  // One login for all commands of a machine.
  const folder = mkdtempSync(join(tmpdir(), 'kontiki-ssh-'));
  const ssh = ['-o', 'ControlMaster=auto', '-o', `ControlPath=${folder}/%C`, '-o', 'ControlPersist=30'];
  const slots = new Slots(atOnce);
  const { signal } = new AbortController();
  try {
    const results = await Promise.allSettled(
      targets.map((target) =>
        slots.run(signal, () => addOne(new Remote(target, ssh), { program: resolve(program), isOwn: !file, joining, access })),
      ),
    );
    const failed = results.flatMap((result, index) =>
      result.status === 'rejected' ? [`${targets[index]}: ${errorMessage(result.reason)}`] : [],
    );
    if (failed.length > 0) throw new CliError('CommandFailed', failed.join('\n'));
    return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

interface Work {
  program: string;
  /** It is for this machine's processor. */
  isOwn: boolean;
  joining: Joining;
  access: AccessOptions;
}

async function addOne(remote: Remote, { program, isOwn, joining, access }: Work): Promise<string> {
  const [machine = '', user = ''] = (await remote.run('uname -m; id -u')).split('\n');
  if (isOwn && processors[machine] !== process.arch)
    throw new CliError('Usage', `it has another processor (${machine}): name the file for it with --file`);
  const root = user === '0' ? '' : 'sudo -n ';
  const receive = 'folder=$(mktemp -d) && cat >"$folder/kontiki" && echo "$folder"';
  const folder = (await remote.run(receive, createReadStream(program))).trim();
  // The shell is named, since programs may not run there.
  const kontiki = `${root}sh ${folder}/kontiki`;
  try {
    const words = `install ${joining.witness ? '--witness ' : ''}--join ${joining.address} --token-file -`;
    await remote.run(`${kontiki} ${words}`, Readable.from([`${joining.token}\n`]));
    const name = await nameOf(remote, kontiki);
    // A witness is no node.
    if (!joining.witness) await untilReady(name, access);
    return name;
  } finally {
    // What is left there is in nobody's way.
    await remote.run(`rm -r ${folder}`).catch(() => undefined);
  }
}

/** Its daemon may be starting. */
async function nameOf(remote: Remote, kontiki: string): Promise<string> {
  const patience = AbortSignal.timeout(readyMs);
  for (;;) {
    try {
      const { nodeName } = JSON.parse(await remote.run(`${kontiki} status -o json`)) as { nodeName: string };
      return nodeName;
    } catch (error) {
      if (patience.aborted) throw error;
      await delay(systemClock, pollMs);
    }
  }
}

async function untilReady(name: string, access: AccessOptions): Promise<void> {
  const patience = AbortSignal.timeout(readyMs);
  await withApi(access, async ({ client }) => {
    for (;;) {
      const node = await client.get(r.nodes, name).catch(() => undefined);
      if (node?.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True')) return;
      if (patience.aborted)
        throw new CliError(
          'NotReady',
          `${name} has joined, and is not ready after ${readyMs / 1_000} s: kontiki why node/${name}`,
        );
      await delay(systemClock, pollMs);
    }
  });
}

class Remote {
  readonly #target: string;
  readonly #options: readonly string[];

  constructor(target: string, options: readonly string[]) {
    this.#target = target;
    this.#options = options;
  }

  /** Resolves with what the command says. Throws what it complains of. ssh asks for passwords on the terminal by itself. */
  async run(command: string, input?: Readable): Promise<string> {
    const child = spawn('ssh', [...this.#options, '--', this.#target, command], { stdio: ['pipe', 'pipe', 'pipe'] });
    const texts = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr'] as const)
      child[name].setEncoding('utf8').on('data', (text: string) => {
        texts[name] = (texts[name] + text).slice(-outputMax);
      });
    const ended = new Promise<number | null>((resolve, reject) => child.once('error', reject).once('close', resolve));
    // If the command ends without reading all, its exit code tells why.
    if (input) await Promise.race([pipeline(input, child.stdin).catch(() => undefined), ended]);
    else child.stdin.end();
    const code = await ended;
    if (code === 0) return texts.stdout;
    throw new CliError('CommandFailed', texts.stderr.trim() || `${command.split(' ')[0]} ended with ${code}`);
  }
}
