/** The agent's client of the replication process. Starts it with the node's first replica, and reconnects to it. */

import { join } from 'node:path';
import { HostError } from '../../../host/errors.ts';
import type { Files } from '../../../host/host.ts';
import { lowBytesOf } from '../../../lib/files/low-disk.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { ThreadRpc } from '../../../lib/process/thread-rpc.ts';
import { type Random, randomBytes } from '../../../lib/random.ts';
import { type Clock, delay } from '../../../lib/time/clock.ts';
import { version } from '../../../lib/version.ts';
import { StorageError } from '../../errors.ts';
import type { HeldLeases } from '../leases/held-leases.ts';
import { socketRpc } from '../process/agent-connection.ts';
import { decodingHandlers } from '../process/codecs.ts';
import type { AgentCalls, ProcessCalls, ProcessOptions, ReplicaEndpoint, ServedVolume } from '../process/process-calls.ts';
import { replicationSocketIn } from '../process/process-calls.ts';
import type { CallResponse, Launcher, ReplicaProcess } from '../process/replica-host.ts';
import { keyFor } from '../protocol/connection-keys.ts';
import { repeatEventMs } from './replica-reports.ts';

export interface MirrorProcessOptions {
  nodeName: string;
  /** The IP address at which other nodes reach this one. */
  address: string;
  port: number;
  /** The daemon's socket for streams to other nodes. If unset, only TCP is used. */
  streamsSocket?: string | undefined;
  /** The agent's data directory. */
  dataDir: string;
  /** The directory of the volumes' mount points, and that of their replicas. */
  volumes: string;
  replicasDir: string;
  launcher: Launcher;
  /** Kept connected to the process. */
  leases?: Pick<HeldLeases, 'watch'>;
  files: Pick<Files, 'exists' | 'list' | 'read' | 'write'>;
  /** How many bytes of a disk with this capacity must stay free. */
  keepFree(capacity: number): number;
  /** Logs, and records an Event on the Node. */
  warnNode?(reason: string, message: string): void;
  clock: Clock;
  random: Random;
  logger: Logger;
}

const responseTimeoutSeconds = 30;
const [exitPollMs, exitPollsMax] = [20, 250];
/** All that an unsupported process must do: enough to keep its pods' volumes running, to fence them and to unmount them. */
const callsToUnsupported: readonly (keyof ProcessCalls)[] = ['served', 'keep', 'follow', 'fail', 'rest'];

export class MirrorProcess implements ReplicaProcess {
  readonly #options: MirrorProcessOptions;
  readonly #process: Launcher;
  /** The directory of the replicas. */
  readonly dir: string;
  readonly mountsDir: string;
  onEnd: (() => void) | undefined;
  #responses: AgentCalls | undefined;
  #connected: Promise<ThreadRpc> | undefined;
  /** The running process is from another version. */
  #isOutdated = false;
  #isSecretPrivate = false;
  #isUnsupported = false;
  /** When the unsupported process was last reported (monotonic time). */
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(options: MirrorProcessOptions) {
    this.#options = options;
    this.#process = options.launcher;
    this.dir = options.replicasDir;
    this.mountsDir = options.volumes;
  }

  get hasReplicas(): boolean {
    const { files } = this.#options;
    return this.#connected !== undefined || (files.exists(this.dir) && files.list(this.dir).length > 0);
  }

  get isUnsupported(): boolean {
    return this.#isUnsupported;
  }

  respond(responses: AgentCalls): void {
    this.#responses = responses;
  }

  async call<M extends keyof ProcessCalls>(method: M, argument: Parameters<ProcessCalls[M]>[0]): Promise<CallResponse<M>> {
    const rpc = await this.#connect();
    if (this.#isUnsupported && !callsToUnsupported.includes(method)) throw new StorageError('Volume', this.#refusal);
    return rpc.call<CallResponse<M>>(method, argument);
  }

  /**
   * The volumes that this node writes. An unresponsive process is killed, so that they fail over. An idle, outdated one is
   * replaced.
   */
  async served(): Promise<ServedVolume[]> {
    const { clock, logger } = this.#options;
    // Counts ticks instead of reading the clock, so that an agent that was paused does not blame the process.
    let seconds = 0;
    const tick = () => {
      if (++seconds < responseTimeoutSeconds) {
        timer = clock.setTimer(1_000, tick);
        return;
      }
      logger.error({ seconds }, 'the replication process is not responding; killing it');
      this.#process.signal('SIGKILL').catch((error) => logger.error({ error }, 'failed to kill the replication process'));
    };
    let timer = clock.setTimer(1_000, tick);
    try {
      const served = await this.call('served', undefined);
      if (served.length > 0) this.#options.leases?.watch();
      if (served.length > 0 && this.#isUnsupported) this.#reportUnsupported();
      if (served.length === 0 && this.#isOutdated) await this.stopIfIdle();
      return served;
    } finally {
      timer.cancel();
    }
  }

  async way(file: string, term: number): Promise<ReplicaEndpoint> {
    const { port } = await this.call('about', undefined);
    const secret = this.#options.files.read(this.#secretFile);
    if (!secret)
      throw new StorageError('Volume', `${this.#secretFile} is missing: drain and reboot this node to create a new one`);
    return { host: this.#options.address, port, key: keyFor(secret, { file, term }) };
  }

  stopIfIdle(): Promise<void> {
    return this.#process.signal('SIGTERM');
  }

  #connect(): Promise<ThreadRpc> {
    this.#connected ??= this.#find().catch((error) => {
      this.#connected = undefined;
      throw error;
    });
    return this.#connected;
  }

  /** A process of another version keeps running while pods use its volumes, or it has deleted files to save. */
  async #find(): Promise<ThreadRpc> {
    if (await this.#process.isAlive()) {
      const rpc = await this.#open();
      const about = await rpc.call<CallResponse<'about'>>('about', undefined);
      this.#isUnsupported = !about.savesDeletedFiles;
      this.#isSecretPrivate = !this.#isUnsupported;
      this.#isOutdated = about.version !== version || this.#isUnsupported;
      const hasAny = async (method: 'served' | 'unsaved') => (await rpc.call<unknown[]>(method, undefined)).length > 0;
      if (!this.#isOutdated || (await hasAny('served')) || (!this.#isUnsupported && (await hasAny('unsaved')))) return rpc;
      await this.#end();
    }
    this.#isOutdated = this.#isUnsupported = false;
    await this.#start();
    return this.#open();
  }

  get #refusal(): string {
    const what = `pods on ${this.#options.nodeName} still use the replication process of release 1.0.0 or earlier`;
    const effect = 'so its volumes are not replicated to other nodes, and it mounts no others';
    return `${what}, ${effect}: reboot that node, or stop all of its pods with replicated volumes for a minute`;
  }

  #reportUnsupported(): void {
    const { clock, warnNode } = this.#options;
    if (clock.monotonicMs() - this.#reportedMs < repeatEventMs) return;
    this.#reportedMs = clock.monotonicMs();
    warnNode?.('ReplicationProcessOutdated', this.#refusal);
  }

  /** Two processes would write to the same replicas. */
  async #end(): Promise<void> {
    await this.#process.signal('SIGTERM');
    for (let left = exitPollsMax; await this.#process.isAlive(); left--) {
      if (left === 0) throw new HostError('CommandFailed', 'timed out waiting for the previous replication process to exit');
      await delay(this.#options.clock, exitPollMs);
    }
  }

  async #start(): Promise<void> {
    const { nodeName, address, port, volumes, keepFree, streamsSocket, dataDir, files, random } = this.#options;
    // An unsupported process may have shown the stored secret in the process list. A private one is kept: without quorum, writers
    // can get no new key.
    if (!this.#isSecretPrivate || !files.read(this.#secretFile))
      files.write(this.#secretFile, randomBytes(random, 32).toString('hex'));
    this.#isSecretPrivate = true;

    const capacity = await this.#process.diskBytes();
    const options: ProcessOptions = {
      version,
      node: nodeName,
      address,
      port,
      volumes,
      copies: this.dir,
      socket: this.#socketPath,
      peerLink: streamsSocket === undefined ? undefined : { streamsSocket, socket: replicationSocketIn(dataDir) },
      secretFile: this.#secretFile,
      keepFree: Math.floor(Math.max(keepFree(capacity), lowBytesOf(capacity))),
      logLevel: 'info',
    };
    await this.#process.start(options);
  }

  async #open(): Promise<ThreadRpc> {
    const socket = await this.#process.connect(this.#socketPath);
    const rpc = socketRpc(socket, decodingHandlers(this.#responses!));
    this.#options.leases?.watch();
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

  /** Holds the secret of the running process. It never leaves this node. */
  get #secretFile(): string {
    return join(this.#options.dataDir, 'mirror-secret');
  }
}
