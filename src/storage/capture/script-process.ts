/** Runs a command of capture.pl. */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { createInterface } from 'node:readline';
import { perlProgram } from '../../host/linux/perl/programs.ts';
import { spawn } from '../../host/linux/processes/spawn.ts';
import { CaptureError } from './errors.ts';

/** The script is next to this file in the sources, and next to the bundle in a build. */
export const program = perlProgram('capture.pl');

export class ScriptProcess implements AsyncDisposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string, undefined>;
  readonly #exitCode: Promise<number | null>;
  #stderr = '';

  constructor(...args: string[]) {
    // In its own session, it survives a kill of this process group, and cleans up.
    this.#child = spawn('perl', [program, ...args], { detached: true });
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    this.#exitCode = new Promise((resolve) => this.#child.on('close', resolve));

    const record = (text: unknown) => {
      this.#stderr += String(text);
    };
    this.#child.on('error', record);
    this.#child.stderr.on('data', record);
    // `read` reports why it has exited.
    this.#child.stdin.on('error', () => undefined);
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  get wasKilled(): boolean {
    return this.#child.signalCode !== null;
  }

  send(line: string): void {
    this.#child.stdin.write(`${line}\n`);
  }

  /** The next line; undefined after a successful exit. CaptureError after a failure. */
  async read(): Promise<string | undefined> {
    const { value } = await this.#lines.next();
    if (value !== undefined || (await this.#exitCode) === 0) return value;
    throw new CaptureError('Disturbed', this.#stderr.trim() || 'a helper process was killed');
  }

  async reply(): Promise<string> {
    const line = await this.read();
    if (line === undefined) throw new CaptureError('Disturbed', 'a helper process timed out');
    return line;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.stdin.end();
    await this.#exitCode;
  }
}
