/**
 * Changed-block tracking for a loop device, with the tracepoint block_rq_complete in a private trace instance. The event comes
 * after the data is in the backing file, and before the writer learns of it.
 */
import { randomUUID } from 'node:crypto';
import { closeSync, constants, existsSync, openSync, readdirSync, readFileSync, readSync, writeFileSync } from 'node:fs';
import { errorMessage, tolerating } from '../../lib/errors.ts';
import { attributeOf, changedSectors, sectorBytes } from './devices.ts';
import { CaptureError } from './errors.ts';
import { PageSet, type Range } from './page-set.ts';
import { ScriptProcess } from './script-process.ts';

const event = 'events/block/block_rq_complete';
const eventLine = /block_rq_complete: \d+,\d+ \w+ \(.*\) (\d+) \+ (\d+) /;
/** About 35,000 events for each CPU. If more are unread, they are lost, and `verify` fails. */
const bufferKiB = 2_048;
const pollMs = 50;

const incomplete = () => new CaptureError('Tracking', 'the kernel did not report all of its writes');

/** Why this host cannot track writes; undefined if it can. Needs root. */
export async function whyNoTracking(): Promise<string | undefined> {
  if (!readdirSync('/sys/block').some((device) => attributeOf(device, 'diskseq'))) return 'the kernel is older than 5.15';
  await using helper = new ScriptProcess('trace', randomUUID());
  const check = (instance: string) => (existsSync(`${instance}/${event}`) ? undefined : 'the kernel has no block tracepoints');
  return await helper.reply().then(check, errorMessage);
}

export class WriteTracker implements AsyncDisposable {
  readonly #device: string;
  readonly #helper: ScriptProcess;
  readonly #instance: string;
  readonly #pipe: number;
  readonly #timer: NodeJS.Timeout;
  readonly #buffer = Buffer.allocUnsafe(64 << 10);
  #partialLine = '';
  #written = new PageSet();
  /** What the device's own counter must show at most, if no event was missed. */
  #sectors = 0;
  #hasGap = false;

  /** Rejects if the host cannot track writes. */
  static async start(device: string): Promise<WriteTracker> {
    // Without it, a device that was detached and attached again looks unchanged.
    if (!attributeOf(device, 'diskseq')) throw new CaptureError('Tracking', 'the kernel is older than 5.15');
    const helper = new ScriptProcess('trace', randomUUID());
    try {
      return new WriteTracker(device, helper, await helper.reply());
    } catch (error) {
      await helper[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(device: string, helper: ScriptProcess, instance: string) {
    this.#device = device;
    this.#helper = helper;
    this.#instance = instance;

    const [major = 0, minor = 0] = attributeOf(device, 'dev').split(':').map(Number);
    writeFileSync(`${instance}/buffer_size_kb`, String(bufferKiB));
    writeFileSync(`${instance}/options/context-info`, '0');
    writeFileSync(`${instance}/${event}/filter`, `dev == ${major * 2 ** 20 + minor} && nr_sector > 0 && !(rwbs ~ "R*")`);
    writeFileSync(`${instance}/${event}/enable`, '1');

    this.#pipe = openSync(`${instance}/trace_pipe`, constants.O_RDONLY | constants.O_NONBLOCK);
    this.#timer = setInterval(() => this.#poll(), pollMs);
  }

  /** Tracking counts from here. While the device is idle, this makes the comparison in `verify` exact. */
  reset(): void {
    this.take();
    this.#sectors = changedSectors(this.#device);
  }

  /** The pages written since the last call. */
  take(): PageSet {
    this.#poll();
    const written = this.#written;
    this.#written = new PageSet();
    return written;
  }

  /** Drops the writes so far to a range that the caller is about to read. */
  forget(range: Range): void {
    this.#written.delete(range);
  }

  /** CaptureError 'Tracking' if a write may have been missed. The device's statistics are independent of tracing. */
  verify(): void {
    const counted = changedSectors(this.#device);
    this.#poll();
    if (this.#hasGap || counted > this.#sectors) throw incomplete();
  }

  /** Call it after `verify`, when writes go on again: these files block while another capture sets up or removes its tracing. */
  verifyTracing(): void {
    const read = (name: string) => readFileSync(`${this.#instance}/${name}`, 'utf8');
    const isEnabled = read('tracing_on').trim() === '1' && read(`${event}/enable`).trim() === '1';
    const cpus = readdirSync(`${this.#instance}/per_cpu`);
    const hasOverrun = cpus.some((cpu) => /(overrun|dropped events): [1-9]/.test(read(`per_cpu/${cpu}/stats`)));
    if (!isEnabled || hasOverrun) throw incomplete();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    closeSync(this.#pipe);
    await this.#helper[Symbol.asyncDispose]();
  }

  #poll(): void {
    for (;;) {
      const length = tolerating(['EAGAIN'], () => readSync(this.#pipe, this.#buffer));
      if (!length) return;

      const lines = (this.#partialLine + this.#buffer.toString('latin1', 0, length)).split('\n');
      this.#partialLine = lines.pop()!;
      for (const line of lines) this.#record(line);
    }
  }

  #record(line: string): void {
    const match = eventLine.exec(line);
    if (!match) {
      // Such as the kernel's note about lost events.
      this.#hasGap = true;
      return;
    }

    const first = Number(match[1]);
    const count = Number(match[2]);
    this.#written.add([first * sectorBytes, (first + count) * sectorBytes]);
    this.#sectors += count;
  }
}
