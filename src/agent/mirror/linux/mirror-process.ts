/** The agent's client of the replication process. Starts it with the node's first replica, and reconnects to it. */

import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readOptional, writeAtomic } from '../../../host/linux/durable-file.ts';
import { delay, systemClock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { lowBytesOf } from '../../../lib/low-disk.ts';
import type { ThreadRpc } from '../../../lib/thread-rpc.ts';
import { version } from '../../../lib/version.ts';
import { AgentError } from '../../errors.ts';
import { DetachedProcess } from '../../host/detached-process.ts';
import { callNumbers } from '../../host/system-calls.ts';
import type { Executor } from '../../host/types.ts';
import { socketRpc } from '../agent-connection.ts';
import type { AgentCalls, ProcessCalls, ProcessOptions, ReplicaEndpoint, ServedVolume } from '../process-calls.ts';
import { replicationSocketIn } from '../process-calls.ts';
import type { Answer, ReplicaProcess } from '../replica-host.ts';
import { keyFor } from './secure-channel.ts';

export interface MirrorProcessOptions {
  machine: string;
  /** The IP address at which other nodes reach this one. */
  address: string;
  port: number;
  /** The daemon's socket for streams to other nodes. If unset, only TCP is used. */
  streamsSocket?: string | undefined;
  /** The agent's data directory. */
  dataDir: string;
  /** The directory of the volumes' mount points, and that of their replicas. */
  volumes: string;
  copies: string;
  executor: Executor;
  /** How many bytes of a disk with this capacity must stay free. */
  keepFree(capacity: number): number;
  logger: Logger;
}

const answerTimeoutSeconds = 30;
const [endLookMs, endLooksMax] = [20, 250];

/** The replication port, unless it is taken. */
export const mirrorPort = 10_260;

/** One pool thread per volume blocks on the next FUSE request, and file I/O needs some more. */
const threads = 192;
const bytesPerSecond = 100 << 20;
export const nodeFlags = ['--max-semi-space-size=1', '--max-old-space-size=512', '--disable-warning=ExperimentalWarning'];
/**
 * This process's allocations must never wait for I/O that it serves, and it is exempt from the OOM killer. Some hosts forbid
 * these settings.
 */
const prelude = `
  $ENV{UV_THREADPOOL_SIZE} = ${threads};
  # What held large pieces of volumes goes back to the machine at once.
  $ENV{MALLOC_MMAP_THRESHOLD_} = 65536;
  $ENV{MALLOC_ARENA_MAX} = 2;
  syscall(shift(@ARGV) + 0, 57, 1, 0, 0, 0);
  if (open(my $score, '>', '/proc/self/oom_score_adj')) { print $score -999; close $score }
  exec @ARGV or die "$ARGV[0]: $!\\n"`;

/** The script is next to this file in the sources, and a separate bundle in a build. */
const program = () => {
  const built = fileURLToPath(new URL('./mirror.js', import.meta.url));
  return existsSync(built) ? built : fileURLToPath(new URL('./main.ts', import.meta.url));
};

export class MirrorProcess implements ReplicaProcess {
  readonly #options: MirrorProcessOptions;
  readonly #process: DetachedProcess;
  readonly #copies: string;
  onEnd: (() => void) | undefined;
  #answers: AgentCalls | undefined;
  #connected: Promise<ThreadRpc> | undefined;
  /** The running process is from another version. */
  #isOutdated = false;

  constructor(options: MirrorProcessOptions) {
    this.#options = options;
    this.#process = new DetachedProcess({ executor: options.executor, file: join(options.dataDir, 'mirror.json') });
    this.#copies = options.copies;
  }

  get hasCopies(): boolean {
    return this.#connected !== undefined || (existsSync(this.#copies) && readdirSync(this.#copies).length > 0);
  }

  get dir(): string {
    return this.#copies;
  }

  get places(): string {
    return this.#options.volumes;
  }

  answer(answers: AgentCalls): void {
    this.#answers = answers;
  }

  async call<M extends keyof ProcessCalls>(method: M, argument: Parameters<ProcessCalls[M]>[0]): Promise<Answer<M>> {
    const rpc = await this.#connect();
    return rpc.call<Answer<M>>(method, argument);
  }

  /**
   * The volumes that this node writes. An unresponsive process is killed, so that they fail over. An idle, outdated one is
   * replaced.
   */
  async served(): Promise<ServedVolume[]> {
    // Counts ticks instead of reading the clock, so that an agent that was paused does not blame the process.
    let seconds = 0;
    const timer = setInterval(() => {
      if (++seconds !== answerTimeoutSeconds) return;
      this.#options.logger.error({ seconds }, 'the replication process is not responding; killing it');
      this.#process
        .signal('SIGKILL')
        .catch((error) => this.#options.logger.error({ error }, 'failed to kill the replication process'));
    }, 1_000);
    try {
      const served = await this.call('served', undefined);
      if (served.length === 0 && this.#isOutdated) await this.#process.signal('SIGTERM');
      return served;
    } finally {
      clearInterval(timer);
    }
  }

  async way(file: string, term: number): Promise<ReplicaEndpoint> {
    const { port } = await this.call('about', undefined);
    return { host: this.#options.address, port, key: keyFor(await this.#secret(), { file, term }) };
  }

  #connect(): Promise<ThreadRpc> {
    this.#connected ??= this.#find().catch((error) => {
      this.#connected = undefined;
      throw error;
    });
    return this.#connected;
  }

  /** A process of another version keeps running while pods use its volumes. */
  async #find(): Promise<ThreadRpc> {
    if (await this.#process.isAlive()) {
      const rpc = await this.#open();
      const about = await rpc.call<Answer<'about'>>('about', undefined);
      this.#isOutdated = about.version !== version;
      if (!this.#isOutdated || (await rpc.call<ServedVolume[]>('served', undefined)).length > 0) return rpc;
      await this.#end();
    }
    this.#isOutdated = false;
    await this.#start();
    return this.#open();
  }

  /** Two processes would write to the same replicas. */
  async #end(): Promise<void> {
    await this.#process.signal('SIGTERM');
    for (let left = endLooksMax; await this.#process.isAlive(); left--) {
      if (left === 0) throw new AgentError('CommandFailed', 'timed out waiting for the previous replication process to exit');
      await delay(systemClock, endLookMs);
    }
  }

  async #start(): Promise<void> {
    const { machine, address, port, volumes, keepFree, streamsSocket, dataDir } = this.#options;
    const { blocks, bsize } = await statfs(dataDir);
    const options: ProcessOptions = {
      version,
      machine,
      address,
      port,
      volumes,
      copies: this.#copies,
      socket: this.#socketPath,
      peerLink: streamsSocket === undefined ? undefined : { streamsSocket, socket: replicationSocketIn(dataDir) },
      secret: await this.#secret(),
      bytesPerSecond,
      keepFree: Math.floor(Math.max(keepFree(blocks * bsize), lowBytesOf(blocks * bsize))),
      logLevel: 'info',
    };
    const args = ['-e', prelude, String(callNumbers().prctl), process.execPath, ...nodeFlags, program(), JSON.stringify(options)];
    await this.#process.keep('perl', args, version);
  }

  async #open(): Promise<ThreadRpc> {
    const socket = connect(this.#socketPath);
    await new Promise<void>((resolve, reject) => socket.once('connect', resolve).once('error', reject));
    const { change, way, log } = this.#answers!;
    const rpc = socketRpc(socket, { change, way, log });
    socket.once('close', async () => {
      // A replacement may already be starting.
      if ((await this.#connected?.catch(() => undefined)) !== rpc) return;
      this.#connected = undefined;
      this.onEnd?.();
    });
    return rpc;
  }

  get #socketPath(): string {
    return join(this.#options.dataDir, 'mirror.sock');
  }

  /** The secret from which connection keys are derived. It never leaves this node. */
  async #secret(): Promise<string> {
    const file = join(this.#options.dataDir, 'mirror-secret');
    const known = await readOptional(file);
    if (known) return known;
    const secret = randomBytes(32).toString('hex');
    await writeAtomic(file, secret);
    return secret;
  }
}
