/** Follows an upgrade on this machine: fetches the file when it is its turn, puts it into its place, and has the daemon end. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { open, rm, stat } from 'node:fs/promises';
import { constants, setPriority } from 'node:os';
import { promisify } from 'node:util';
import type { OwnProgram } from '../../data-dir/own-program.ts';
import { type Clock, delay } from '../../lib/clock.ts';
import { cutText } from '../../lib/cut-text.ts';
import { errorMessage } from '../../lib/errors.ts';
import { digestOf } from '../../lib/file-digest.ts';
import type { Logger } from '../../lib/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import { RepeatingTask } from '../../lib/repeating-task.ts';
import type { ProgramFacts } from '../../records/cluster-records.ts';
import type { ProgramFile, UpgradeOrder } from '../../records/upgrade-record.ts';

const run = promisify(execFile);
/** News of an order starts a look at once. */
const lookMs = 30_000;
const retryMs = 2_000;
const fetchesMax = 20;
/** The longest time of one fetch. A slow line needs several, of which each goes on where the last one ended. */
export const fetchMs = 5 * 60_000;
/** The first start unpacks 270 MB. */
const unpackMs = 5 * 60_000;
const detailMax = 300;

export interface MachineUpgradeOptions {
  id: string;
  program: OwnProgram;
  /** The latest order. Rejects while the cluster cannot tell: an older one would mislead this machine. */
  order: (signal: AbortSignal) => Promise<UpgradeOrder | undefined>;
  /** The file from byte `from` on. */
  read: (holder: string, file: { sha256: string; from: number }, signal: AbortSignal) => Promise<AsyncIterable<Uint8Array>>;
  /** Tells the cluster what runs here. */
  tell: (program: ProgramFacts, signal: AbortSignal) => Promise<void>;
  /** Ends the daemon, so that the program starts which is there then. */
  restart: () => void;
  clock: Clock;
  logger: Logger;
}

export class MachineUpgrade {
  readonly #options: MachineUpgradeOptions;
  readonly #task: RepeatingTask;
  #ends = false;

  constructor(options: MachineUpgradeOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.#task = new RepeatingTask({
      clock,
      intervalMs: lookMs,
      run: (signal) => this.look(signal),
      onError: (error) => logger.debug({ error }, 'failed to get the upgrade status from the cluster'),
    });
  }

  /** The daemon works. */
  start(): void {
    this.#task.start();
  }

  /** There is news of the order. */
  now(): void {
    this.#task.now();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  async look(signal: AbortSignal): Promise<void> {
    const { id, program, order: latest, logger } = this.#options;
    if (program.file === undefined || this.#ends) return;
    await program.works();
    const order = await latest(signal);
    const { architecture, build, failed } = program.facts;
    const file = order?.files[architecture];
    if (!order || !file) return;
    const isNew = build === file.build;
    const isAccepted = order.turn !== id && order.to === 'new' && order.changed.includes(id);
    // There is no other order before the last one has ended.
    if (program.isOnTrial && (order.id !== program.triedFor || isAccepted)) {
      await program.confirm();
      logger.info({ build }, 'the cluster confirmed this version');
    }
    if (order.turn !== id) return;
    if (isNew === (order.to === 'new') || failed?.order === order.id) return;
    const refuse = async (error: unknown) => {
      signal.throwIfAborted();
      logger.error({ error }, 'upgrade failed on this node');
      const what = order.to === 'old' ? 'stuck' : 'refused';
      const detail = cutText(errorMessage(error), detailMax);
      await program.refuse({ order: order.id, build: file.build, failed: { what, detail } });
      await this.#options.tell(program.facts, signal);
    };
    try {
      if (order.to === 'old') await this.#versionOf('.old');
      else {
        await this.#fetch(order.holder, file, signal);
        const version = await this.#versionOf('.next');
        if (version !== order.version)
          throw new NodeError('UpgradeRefused', `version mismatch: the binary reports ${cutText(version, 80)}`);
      }
    } catch (error) {
      return refuse(error);
    }
    // It took a while. If the cluster cannot tell now, that is no fault of the program: the next look goes on from here.
    const present = await latest(signal);
    if (present?.id !== order.id || present.turn !== id || present.to !== order.to) return;
    try {
      if (order.to === 'old') await program.goBack();
      else await program.try({ order: order.id, build: file.build });
    } catch (error) {
      return refuse(error);
    }
    this.#ends = true;
    logger.info({ from: build, to: order.to === 'new' ? file.build : 'the previous version' }, 'restarting with another version');
    this.#options.restart();
  }

  async #fetch(holder: string, { sha256, bytes }: ProgramFile, signal: AbortSignal): Promise<void> {
    const { program, read, clock, logger } = this.#options;
    const path = `${program.file}.next`;
    if (existsSync(path) && (await digestOf(path)) === sha256) return;
    await rm(path, { force: true });
    for (let attempt = 1; ; attempt++) {
      try {
        const from = await stat(path).then(
          ({ size }) => size,
          () => 0,
        );
        const target = await open(path, 'a', 0o755);
        try {
          let has = from;
          if (has < bytes) {
            for await (const chunk of await read(holder, { sha256, from }, signal)) {
              has += chunk.length;
              if (has > bytes) throw new NodeError('UpgradeRefused', `${holder} sent more than the expected ${bytes} bytes`);
              await target.writeFile(chunk);
            }
          }
          if (has < bytes) throw new NodeError('NoVoter', 'incomplete download of the binary');
          await target.sync();
        } finally {
          await target.close();
        }
        break;
      } catch (error) {
        signal.throwIfAborted();
        if (attempt === fetchesMax) throw error;
        logger.debug({ error: errorMessage(error) }, 'download of the new binary was interrupted; resuming');
        await delay(clock, retryMs, signal);
      }
    }
    if ((await digestOf(path)) !== sha256) throw new NodeError('UpgradeRefused', 'checksum mismatch for the downloaded binary');
  }

  /** Runs a program beside this one once, which also unpacks it: so this machine is away for a moment only. Resolves with its version. */
  async #versionOf(suffix: string): Promise<string> {
    const program = `${this.#options.program.file}${suffix}`;
    const tried = run(program, ['--version'], { timeout: unpackMs });
    // Pods come first.
    if (tried.child.pid !== undefined) setPriority(tried.child.pid, constants.priority.PRIORITY_BELOW_NORMAL);
    const { stdout } = await tried.catch((error: Error & { stderr?: string }) => {
      throw new NodeError(
        'UpgradeRefused',
        error.stderr?.trim() || `the binary does not run on this node: ${errorMessage(error)}`,
        {},
        error,
      );
    });
    // Earlier releases do this when a power failure has emptied their unpacked files.
    if (stdout.trim() === '')
      throw new NodeError('UpgradeRefused', `${program} prints no version: delete its directory in /var/cache/kontiki`);
    return stdout.trim();
  }
}
