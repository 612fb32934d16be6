/** Follows a page of the manual: takes the commands from its code blocks, and runs them in a scratch copy of the checkout. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { execute } from '../../support/lab.ts';

/** The lines of the page's code blocks in order, without comments. */
export function commandsOf(page: string): string[] {
  const blocks = [...readFileSync(page, 'utf8').matchAll(/^```\w*\n([\s\S]*?)^```$/gm)];
  const lines = blocks.flatMap(([, block = '']) => block.split('\n'));
  return lines.map((line) => line.replace(/(^|\s+)#.*/, '')).filter(Boolean);
}

/** Fills `dir` with links to this checkout, so that commands find its files but create their own `.kontiki`. */
export function linkCheckout(dir: string): void {
  for (const name of ['package.json', 'package-lock.json', 'kontiki', 'scripts', 'examples']) {
    symlinkSync(resolve(name), join(dir, name));
  }
  // scripts/install.sh refuses a linked node_modules, and leaves one with a new stamp alone.
  mkdirSync(join(dir, 'node_modules'));
  symlinkSync(resolve('node_modules/.bin'), join(dir, 'node_modules/.bin'));
  writeFileSync(join(dir, 'node_modules/.kontiki-installed'), '');
}

export interface Running {
  output(): string;
  /** Interrupts the command, as Ctrl-C does. */
  interrupt(): Promise<void>;
}

/** Runs each command in its own bash, which first repeats the earlier `export` commands. */
export class Terminal {
  readonly #dir: string;
  readonly #exports: string[] = [];

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Returns standard output; throws if the command fails. */
  async run(command: string, input = ''): Promise<string> {
    const { code, stdout, stderr } = await execute('bash', this.#args(command), { input });
    if (code !== 0) throw new Error(`"${command}" exited with ${code}:\n${stdout}${stderr}`);
    if (command.startsWith('export ')) this.#exports.push(command);
    return stdout;
  }

  /** Starts a command that runs until it is interrupted. */
  start(command: string): Running {
    const child = spawn('bash', this.#args(`exec ${command}`), { stdio: ['ignore', 'pipe', 'pipe'] });
    const closed = once(child, 'close');
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (chunk: string) => {
        output += chunk;
      });
    }
    return {
      output: () => output,
      async interrupt() {
        child.kill('SIGINT');
        await closed;
      },
    };
  }

  #args(command: string): string[] {
    // The developer's own kubeconfig, kubectl cache and proxy must play no part.
    const setup = ['cd "$1"', 'export HOME="$1" no_proxy="*" npm_config_update_notifier=false', 'unset KUBECONFIG'];
    return ['-ec', [...setup, ...this.#exports, command].join('\n'), 'bash', this.#dir];
  }
}
