/** The replication process without its sockets: opens the node's replicas, and serves the agent's calls and other nodes' writers. */

import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { BrokenInvariant } from '../../../lib/assert.ts';
import { KeyedMutex } from '../../../lib/async/keyed-mutex.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { hostPort } from '../../../lib/net/addresses.ts';
import type { Random } from '../../../lib/random.ts';
import { type Clock, delay, timeoutSignal } from '../../../lib/time/clock.ts';
import { type ReplicaRecord, type ReplicaRecordChange, replicaNodesOf } from '../../../machinery/volumes/replica-record.ts';
import { FileReplica } from '../files/file-replica.ts';
import type { ReplicaDisk } from '../files/replica-disk.ts';
import { LeaseFeed } from '../leases/lease-feed.ts';
import type { Purpose } from '../protocol/connection-keys.ts';
import { DiskProgress } from '../protocol/disk-progress.ts';
import { isUsable, type ReplicaState } from '../protocol/history.ts';
import type { Channel, FromReplica, ToReplica } from '../protocol/messages.ts';
import type { ReplicaChannel } from '../protocol/replica-link.ts';
import { ApplicationLoad, type DeviceBusyMs } from '../resync/application-load.ts';
import { ResyncQueue } from '../resync/resync-queue.ts';
import type { ScrubbedSlice, ScrubSlice } from '../verification/comparison.ts';
import { Turns } from '../writer/turns.ts';
import { AgentConnection } from './agent-connection.ts';
import { agentLog } from './agent-log.ts';
import { changeCallCodec, endpointCallCodec } from './codecs.ts';
import { FileRescue, type FileRescueOptions, keepUnfinishedCopy } from './file-rescue.ts';
import { MirroredVolume } from './mirrored-volume.ts';
import type { ProcessCalls, ProcessOptions, ReplicaEndpoint, RescueStep, ServedVolume } from './process-calls.ts';
import type { MountPoint } from './served-file.ts';

export interface ReplicaServerHost {
  disk: ReplicaDisk;
  /** Runs before a replica's file is opened. The file may be missing. */
  prepare?(path: string, logger: Logger): Promise<unknown>;
  mountPoint(path: string, logger: Logger): MountPoint;
  /** Connects to the replication process of `node`. */
  openChannel(node: string, endpoint: ReplicaEndpoint, purpose: Purpose, signal: AbortSignal): Promise<ReplicaChannel>;
  deviceBusyMs?: DeviceBusyMs;
  clock: Clock;
  /** Its monotonic time counts from boot, and advances during suspend. */
  bootClock: Clock;
  random: Random;
}

const callNames = [
  'look',
  'adopt',
  'serve',
  'keep',
  'follow',
  'rest',
  'fail',
  'scrub',
  'unsaved',
  'abandon',
  'forget',
  'about',
  'served',
] as const satisfies (keyof ProcessCalls)[];

/** How often open files are checked without the agent, which may be down. */
const fileCheckMs = 10_000;
/** A report that no agent has taken by then is dropped. */
const reportTimeoutMs = 60 * 60_000;

export class ReplicaServer implements ProcessCalls {
  readonly #options: ProcessOptions;
  readonly #host: ReplicaServerHost;
  readonly #agent = new AgentConnection();
  readonly #open = new Map<string, Promise<MirroredVolume | undefined>>();
  /** The entries of `#open` that have finished opening. That can take minutes on btrfs, and `served` must respond meanwhile. */
  readonly #opened = new Map<string, MirroredVolume>();
  /** One for each open replica. */
  readonly #rescues = new Map<string, FileRescue>();
  /** See ServedVolume. */
  readonly #unreachable = new Map<string, string>();
  readonly #serial = new KeyedMutex();
  readonly #running = new AbortController();
  readonly #logger: Logger;
  readonly #resyncs: ResyncQueue;
  readonly #turns = new Turns();
  readonly #diskProgress = new DiskProgress();
  readonly leases = new LeaseFeed();
  /** The replication port. */
  port = 0;

  constructor(options: ProcessOptions, host: ReplicaServerHost) {
    this.#options = options;
    this.#host = host;
    this.#resyncs = new ResyncQueue(host.clock, new ApplicationLoad(host.clock, host.deviceBusyMs));
    this.#logger = agentLog(this.#agent, this.#running.signal);
  }

  /** Serves an agent that has connected. */
  acceptAgent(socket: Duplex): void {
    this.#agent.connect(socket, Object.fromEntries(callNames.map((name) => [name, (argument: never) => this[name](argument)])));
  }

  /** Serves a node that may write in this term. */
  acceptWriter(file: string, channel: Channel<FromReplica, ToReplica>): void {
    // The first connection creates the replica.
    this.#volume(file, { term: 0, line: 0, common: 0 })
      .then((volume) => volume?.accept(channel))
      .catch((error) => {
        if (error instanceof BrokenInvariant) throw error;
        this.#logger.warn({ file, error }, 'replication from the writer failed');
      });
  }

  /** Nothing reads this process's stderr. */
  logCrash(error: Error): void {
    this.#logger.error({ error, stack: error.stack }, 'the replication process has crashed');
  }

  /** Handles SIGTERM. */
  async mayExit(): Promise<boolean> {
    if ((await this.served()).length === 0 && (await this.unsaved()).length === 0) return true;
    this.#logger.warn({}, 'not stopping the replication process: pods still use its volumes, or deleted files are not saved yet');
    return false;
  }

  async look(file: string): Promise<ReplicaState | undefined> {
    await this.#checkFile(file);
    return (await this.#volume(file))?.replica.regions.state;
  }

  async adopt({ file, line, term = 0 }: { file: string; line: number; term?: number }): Promise<void> {
    await this.#volume(file, { term, line, common: 1 });
  }

  async serve({ file, copies: record }: { file: string; copies: ReplicaRecord }): Promise<void> {
    const volume = await this.#volume(file);
    if (!volume) throw new Error(`this node has no replica of ${file}`);
    this.#rescues.get(file)!.isAbandoned = false;
    await volume.serve(record);
  }

  async keep(file: string): Promise<boolean> {
    return (await (await this.#open.get(file))?.keep()) ?? false;
  }

  async follow({ file, copies: record }: { file: string; copies: ReplicaRecord }): Promise<void> {
    (await this.#open.get(file))?.follow(record);
    // The agent must not wait for a hung or failing disk: it has to replace that volume's pods.
    void this.#tryCheckFile(file);
  }

  async scrub({ file, slice }: { file: string; slice: ScrubSlice }): Promise<ScrubbedSlice> {
    const volume = await this.#volume(file);
    if (!volume) throw new Error(`this node has no replica of ${file}`);
    return volume.scrub(slice);
  }

  async rest(file: string): Promise<boolean> {
    return (await (await this.#open.get(file))?.rest()) ?? true;
  }

  async fail(file: string): Promise<void> {
    (await this.#open.get(file))?.fail();
  }

  async unsaved(): Promise<string[]> {
    return [...this.#rescues].filter(([, rescue]) => rescue.isRunning).map(([file]) => file);
  }

  async abandon(file: string): Promise<void> {
    const rescue = this.#rescues.get(file);
    if (!rescue) return;
    rescue.isAbandoned = true;
    await rescue.stop();
  }

  async forget(file: string): Promise<void> {
    await this.#serial.run(file, async () => {
      await this.#close(file);
      await FileReplica.forget(this.#host.disk, this.#options.copies, file);
    });
  }

  async #close(file: string): Promise<void> {
    await this.#rescues.get(file)?.stop();
    await (await this.#open.get(file))?.close();
    this.#open.delete(file);
    this.#opened.delete(file);
    this.#rescues.delete(file);
  }

  /** An open file that was deleted is saved. One that was truncated or abandoned is closed, and opens again as lost. */
  #checkFile(file: string): Promise<void> {
    return this.#serial.run(file, async () => {
      const [volume, rescue] = [this.#opened.get(file), this.#rescues.get(file)];
      if (!volume || !rescue || rescue.isRunning || (await volume.replica.isAtItsPath())) return;

      // The other replicas may have fallen out of sync since the agent's decision.
      if (volume.served?.copies.current.join() === this.#options.node) rescue.isAbandoned = false;
      if (isUsable(volume.replica.regions.state) && !rescue.isAbandoned) rescue.start();
      else if (volume.served) volume.onFileLost();
      else await this.#close(file);
    });
  }

  #tryCheckFile(file: string): Promise<void> {
    return this.#checkFile(file).catch((error) => this.#logger.warn({ file, error }, "failed to check a replica's file"));
  }

  async #watchFile(file: string, volume: MirroredVolume): Promise<void> {
    while (this.#opened.get(file) === volume) {
      await delay(this.#host.clock, fileCheckMs);
      await this.#tryCheckFile(file);
    }
  }

  #rescueOptions(file: string): FileRescueOptions {
    const { copies, volumes, keepFree } = this.#options;
    const { disk, clock } = this.#host;
    const logger = this.#logger.child({ file });
    const report = (step: RescueStep) =>
      void this.#agent
        .call('rescue', { file, step }, timeoutSignal(clock, reportTimeoutMs))
        .catch((error) => logger.warn({ step, error }, "failed to report on a replica's deleted file"));
    return { disk, path: join(copies, file), mountPoint: join(volumes, file), keepFree, report, clock, logger };
  }

  async about(): ReturnType<ProcessCalls['about']> {
    return { version: this.#options.version, port: this.port, hasPrivateSecret: true, savesDeletedFiles: true };
  }

  async served(): Promise<ServedVolume[]> {
    return [...this.#opened.values()]
      .flatMap((volume) => volume.served ?? [])
      .map((served) => {
        const unreachable = [...this.#unreachable].filter(([node]) => replicaNodesOf(served.copies).includes(node));
        return { ...served, unreachable: Object.fromEntries(unreachable) };
      });
  }

  /** `state`: the initial state, if the replica has to be created. */
  #volume(file: string, state?: ReplicaState): Promise<MirroredVolume | undefined> {
    // A replica that was opened twice would have two states, which overwrite each other.
    return this.#serial.run(file, async () => {
      const known = this.#opened.get(file);
      if (known) return known;
      const opened = this.#openVolume(file, state);
      this.#open.set(file, opened);
      const volume = await opened.catch((error) => {
        this.#open.delete(file);
        throw error;
      });
      if (!volume) {
        this.#open.delete(file);
        return undefined;
      }
      this.#opened.set(file, volume);
      void this.#watchFile(file, volume);
      return volume;
    });
  }

  async #openVolume(file: string, state?: ReplicaState): Promise<MirroredVolume | undefined> {
    const { node: nodeName, copies: record, volumes, keepFree } = this.#options;
    const { disk, prepare, mountPoint, openChannel, clock, bootClock, random } = this.#host;
    const { signal } = this.#running;
    await prepare?.(join(record, file), this.#logger);
    const rescueOptions = this.#rescueOptions(file);
    await keepUnfinishedCopy(rescueOptions);
    const replica = await FileReplica.open(disk, record, file, state);
    if (replica) this.#rescues.set(file, new FileRescue(replica, rescueOptions));
    return (
      replica &&
      new MirroredVolume({
        nodeName,
        file,
        replica,
        mountPoint: mountPoint(join(volumes, file), this.#logger.child({ file })),
        random,
        resyncs: this.#resyncs,
        diskProgress: this.#diskProgress,
        turns: this.#turns,
        keepFree,
        clock,
        bootClock,
        // An agent that does not respond in time has no quorum.
        hasQuorum: (until) => this.#agent.call<boolean>('hasQuorum', undefined, until).catch(() => false),
        onLease: (untilMs) => this.leases.publish(file, untilMs),
        logger: this.#logger.child({ file }),
        change: (change: ReplicaRecordChange) =>
          this.#agent.call<ReplicaRecord>('change', changeCallCodec.encode({ file, change }), signal),
        requestEndpoint: (other, term, stopped) =>
          this.#agent.call<ReplicaEndpoint>('way', endpointCallCodec.encode({ file, node: other, term }), stopped),
        connect: async (other, endpoint, term, stopped) => {
          try {
            const channel = await openChannel(other, endpoint, { file, term }, stopped);
            this.#unreachable.delete(other);
            return channel;
          } catch (error) {
            const address = hostPort(endpoint.host, endpoint.port);
            if (stopped.aborted || this.#unreachable.has(other)) throw error;
            this.#unreachable.set(other, address);
            this.#logger.warn({ node: other, address, error }, "cannot connect to a node's replication port");
            throw error;
          }
        },
      })
    );
  }
}
