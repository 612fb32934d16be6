/**
 * One SSH session with a Kontiki script. The login shell may be any shell and may print anything, so its output never becomes
 * part of a command, and only text between markers counts as a message: `<ID KIND>TEXT</ID>`.
 */

import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { lastLines, quoted, sshDestination } from '../../machinery/commands/ssh.ts';

/** Only the end of a longer output is kept. */
const outputMax = 2 ** 20;
const configLookupMs = 10_000;

export interface Message {
  kind: string;
  text: string;
}

/** The hostname or address behind a destination, which may be an alias in ssh's configuration. Undefined if ssh does not report it. */
export async function sshHostname(target: string): Promise<string | undefined> {
  const pending = promisify(execFile)('ssh', ['-G', ...sshDestination(target)], { timeout: configLookupMs });
  pending.child.stdin?.end();
  // The session reports what is wrong with ssh or its configuration.
  const response = await pending.catch(() => undefined);
  return /^hostname (\S+)$/m.exec(response?.stdout ?? '')?.[1];
}

export class SshSession {
  readonly id = randomBytes(12).toString('hex');
  readonly #child: ChildProcessWithoutNullStreams;
  /** The output that no message has consumed yet. */
  readonly #unread = { stdout: '', stderr: '' };
  readonly #closed = Promise.withResolvers<void>();
  #end: string | undefined;
  #wake = () => {};

  /** `command` gets the ID. ssh asks for its own passwords on the local terminal. */
  constructor(target: string, command: (id: string) => string[], hasTerminal: boolean) {
    // RequestTTY must not decide this: a terminal that the script does not expect would alter the binary and echo the token.
    const options = hasTerminal ? ['-tt', '-e', 'none'] : ['-T'];
    // ssh refuses a command for a host that has one in its configuration.
    options.push('-o', 'RemoteCommand=none');
    this.#child = spawn('ssh', [...options, ...sshDestination(target), command(this.id).map(quoted).join(' ')]);
    for (const name of ['stdout', 'stderr'] as const)
      this.#child[name].setEncoding('utf8').on('data', (text: string) => {
        this.#unread[name] = (this.#unread[name] + text).slice(-outputMax);
        this.#wake();
      });
    // If the input is cut short, the last message or the output says why.
    this.#child.stdin.on('error', () => undefined);
    this.#child.once('error', (error) =>
      this.#finish(errorCode(error) === 'ENOENT' ? 'ssh is not installed' : errorMessage(error)),
    );
    this.#child.once('close', (code, signal) => this.#finish(`ssh exited with ${code ?? signal}`));
  }

  /**
   * The next message. Output that ends with `prompt` counts as one of the kind `password`. At the end of the session, or after `timeoutMs`, the
   * kind is `ended`, with the remaining output.
   */
  async next(timeoutMs: number, prompt?: RegExp): Promise<Message> {
    const timer = systemClock.setTimer(timeoutMs, () => this.#finish(`no response for ${timeoutMs / 1_000} s`));
    let message = this.#take(prompt);
    while (!message && !this.#end) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      message = this.#take(prompt);
    }
    timer.cancel();
    return (
      message ?? { kind: 'ended', text: `${lastLines(`${this.#unread.stdout}\n${this.#unread.stderr}`)} (${this.#end})`.trim() }
    );
  }

  #finish(how: string): void {
    this.#end ??= how;
    this.#closed.resolve();
    this.#wake();
  }

  #take(prompt: RegExp | undefined): Message | undefined {
    for (const name of ['stdout', 'stderr'] as const) {
      const found = new RegExp(`<${this.id} (\\w+)>(.*?)</${this.id}>`, 's').exec(this.#unread[name]);
      if (!found) continue;
      this.#unread[name] = this.#unread[name].slice(found.index + found[0].length);
      return { kind: found[1] ?? '', text: found[2] ?? '' };
    }
    if (!prompt?.test(this.#unread.stdout)) return undefined;
    this.#unread.stdout = '';
    return { kind: 'password', text: '' };
  }

  send(line: string): void {
    this.#child.stdin.write(`${line}\n`);
  }

  /** If the upload breaks off, the input ends. The script then says so, or the session ends. */
  async upload(file: string): Promise<void> {
    await pipeline(createReadStream(file), this.#child.stdin, { end: false }).catch(() => this.#child.stdin.end());
  }

  /** The script gets `waitMs` to clean up. */
  async close(waitMs = 0): Promise<void> {
    const timer = systemClock.setTimer(waitMs, () => this.#finish('closed'));
    this.#child.stdin.end();
    await this.#closed.promise;
    timer.cancel();
    this.#child.kill();
    // A multiplexing master that ssh has left behind may hold the pipes open.
    for (const stream of [this.#child.stdout, this.#child.stderr]) stream.destroy();
  }
}
