/**
 * The replication process, which holds a node's replicas: `node main.ts '<JSON of ProcessOptions>'`. The agent starts it. It
 * outlives the agent, since it serves file systems that pods use. It writes one line to file descriptor 3: `ready`, or the error.
 * It exits on SIGTERM if this node writes no volume.
 */

import { writeSync } from 'node:fs';
import { chmod, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { hostPort } from '../../../lib/addresses.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { KeyedMutex } from '../../../lib/keyed-mutex.ts';
import type { Logger } from '../../../lib/logger.ts';
import { systemRandom } from '../../../lib/random.ts';
import { type ReplicaRecord, type ReplicaRecordChange, replicaNodesOf } from '../../../machinery/volumes/replica-record.ts';
import { convertToNocow, directRunner } from '../../host/copy-on-write.ts';
import { AgentConnection } from '../agent-connection.ts';
import { agentLog } from '../agent-log.ts';
import type { ScrubbedSlice, ScrubSlice } from '../comparison.ts';
import type { ReplicaState } from '../history.ts';
import type { Channel, FromReplica, ToReplica } from '../messages.ts';
import { MirroredVolume } from '../mirrored-volume.ts';
import type { ProcessCalls, ProcessOptions, ReplicaEndpoint, ServedVolume } from '../process-calls.ts';
import { FileReplica } from './file-replica.ts';
import { fuseMountPoint, unmountStale } from './fuse-mount-points.ts';
import { openPeerLink } from './peer-link.ts';
import { openChannel, SecureServer } from './secure-channel.ts';

class Volumes implements ProcessCalls {
  readonly #options: ProcessOptions;
  readonly #agent: AgentConnection;
  readonly #open = new Map<string, Promise<MirroredVolume | undefined>>();
  /** The entries of `#open` that have finished opening. That can take minutes on btrfs, and `served` must respond meanwhile. */
  readonly #opened = new Map<string, MirroredVolume>();
  /** See ServedVolume. */
  readonly #unreachable = new Map<string, string>();
  readonly #serial = new KeyedMutex();
  readonly #running = new AbortController();
  readonly logger: Logger;
  /** The replication port. */
  port = 0;

  constructor(options: ProcessOptions, agent: AgentConnection) {
    this.#options = options;
    this.#agent = agent;
    this.logger = agentLog(agent, this.#running.signal);
  }

  async look(file: string): Promise<ReplicaState | undefined> {
    await this.#checkFile(file);
    return (await this.#volume(file))?.copy.regions.state;
  }

  async adopt({ file, line, term = 0 }: { file: string; line: number; term?: number }): Promise<void> {
    await this.#volume(file, { term, line, common: 1 });
  }

  async serve({ file, copies }: { file: string; copies: ReplicaRecord }): Promise<void> {
    const volume = await this.#volume(file);
    if (!volume) throw new Error(`this node has no replica of ${file}`);
    await volume.serve(copies);
  }

  async keep(file: string): Promise<boolean> {
    return (await (await this.#open.get(file))?.keep()) ?? false;
  }

  async follow({ file, copies }: { file: string; copies: ReplicaRecord }): Promise<void> {
    (await this.#open.get(file))?.follow(copies);
    // The agent must not wait for a hung or failing disk: it has to replace that volume's pods.
    this.#checkFile(file).catch((error) => this.logger.warn({ file, error }, "failed to check a replica's file"));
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

  async forget(file: string): Promise<void> {
    await this.#serial.run(file, async () => {
      await this.#close(file);
      await FileReplica.forget(this.#options.copies, file);
    });
  }

  async #close(file: string): Promise<void> {
    await (await this.#open.get(file))?.close();
    this.#open.delete(file);
    this.#opened.delete(file);
  }

  /** An open file may be deleted or truncated. Opening it again finds the replica lost. */
  #checkFile(file: string): Promise<void> {
    return this.#serial.run(file, async () => {
      const volume = await this.#open.get(file);
      if (!volume || (await volume.copy.isInPlace())) return;
      if (volume.served) volume.onFileLost();
      else await this.#close(file);
    });
  }

  async about(): Promise<{ version: string; port: number }> {
    return { version: this.#options.version, port: this.port };
  }

  async served(): Promise<ServedVolume[]> {
    return [...this.#opened.values()]
      .flatMap((volume) => volume.served ?? [])
      .map((served) => {
        const unreachable = [...this.#unreachable].filter(([node]) => replicaNodesOf(served.copies).includes(node));
        return { ...served, unreachable: Object.fromEntries(unreachable) };
      });
  }

  /** Accepts a connection from a node that may write in this term. */
  async accept(file: string, channel: Channel<FromReplica, ToReplica>): Promise<void> {
    // The first connection creates the replica.
    const volume = await this.#volume(file, { term: 0, line: 0, common: 0 });
    await volume?.accept(channel);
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
      if (volume) this.#opened.set(file, volume);
      else this.#open.delete(file);
      return volume;
    });
  }

  async #openVolume(file: string, state?: ReplicaState): Promise<MirroredVolume | undefined> {
    const { machine, copies, volumes, bytesPerSecond, keepFree, peerLink } = this.#options;
    const { signal } = this.#running;
    await convertToNocow(directRunner, join(copies, file), this.logger);
    const copy = await FileReplica.open(copies, file, state);
    return (
      copy &&
      new MirroredVolume({
        machine,
        file,
        copy,
        mountPoint: fuseMountPoint(join(volumes, file), this.logger.child({ file })),
        random: systemRandom,
        bytesPerSecond,
        keepFree,
        clock,
        logger: this.logger.child({ file }),
        change: (change: ReplicaRecordChange) => this.#agent.call<ReplicaRecord>('change', { file, change }, signal),
        connect: async (other, term, stopped) => {
          const endpoint = await this.#agent.call<ReplicaEndpoint>('way', { file, machine: other, term }, stopped);
          const overLink = peerLink && ((until: AbortSignal) => openPeerLink(peerLink.streamsSocket, other, until));
          try {
            const channel = await openChannel<ToReplica, FromReplica>(endpoint, { file, term }, stopped, overLink);
            this.#unreachable.delete(other);
            return channel;
          } catch (error) {
            const address = hostPort(endpoint.host, endpoint.port);
            if (stopped.aborted || this.#unreachable.has(other)) throw error;
            this.#unreachable.set(other, address);
            this.logger.warn({ node: other, address, error }, "cannot connect to a node's replication port");
            throw error;
          }
        },
      })
    );
  }
}

async function main(options: ProcessOptions): Promise<void> {
  await unmountStale(options.volumes);
  const agent = new AgentConnection();
  const volumes = new Volumes(options, agent);
  const { logger } = volumes;
  const secure = new SecureServer(options.secret, ({ file }, channel) => {
    const accepted = volumes.accept(file, channel as Channel<FromReplica, ToReplica>);
    accepted.catch((error) => logger.warn({ file, error }, 'replication from the writer failed'));
  });
  volumes.port = await secure.listen(options.address, options.port);
  if (options.peerLink) await secure.listenLocally(options.peerLink.socket);
  const names = [
    'look',
    'adopt',
    'serve',
    'keep',
    'follow',
    'rest',
    'fail',
    'scrub',
    'forget',
    'about',
    'served',
  ] as const satisfies (keyof ProcessCalls)[];
  const handlers = Object.fromEntries(names.map((name) => [name, (argument: never) => volumes[name](argument)]));
  await rm(options.socket, { force: true });
  const local = createServer((socket) => agent.connect(socket, handlers));
  await new Promise<void>((resolve, reject) => local.once('error', reject).listen(options.socket, resolve));
  await chmod(options.socket, 0o600);
  process.on('SIGTERM', async () => {
    if ((await volumes.served()).length > 0)
      return logger.warn({}, 'not stopping the replication process: pods still use its volumes');
    // A thread blocked in the kernel would keep the process alive.
    process.kill(process.pid, 'SIGKILL');
  });
  writeSync(3, 'ready\n');
}

try {
  await main(JSON.parse(process.argv[2] ?? '') as ProcessOptions);
} catch (error) {
  // Its stdout and stderr are not read.
  writeSync(3, `${errorMessage(error).replaceAll('\n', ' ')}\n`);
  process.exit(1);
}
