/**
 * The process with a machine's copies of mirrored volumes: `node main.ts '<JSON of ProcessOptions>'`. The agent starts it, and it outlives the
 * agent, since file systems that pods use are in it. It writes a line to file descriptor 3: `ready`, or why it cannot
 * be. It ends on SIGTERM when this machine writes no volume.
 */
import { writeSync } from 'node:fs';
import { chmod, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { systemClock as clock } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Copies, CopiesChange } from '../../machinery/volumes/copies.ts';
import { AgentLine } from './agent-line.ts';
import { agentLog } from './agent-log.ts';
import { CopyFiles } from './copy-files.ts';
import { tidyPlaces } from './fuse-places.ts';
import type { Channel, FromCopy, ToCopy } from './messages.ts';
import { MirroredVolume } from './mirrored-volume.ts';
import type { ProcessCalls, ProcessOptions, ServedVolume, Way } from './process-calls.ts';
import type { CopyState } from './regions.ts';
import { openChannel, SecureServer } from './secure-channel.ts';

class Volumes implements ProcessCalls {
  readonly #options: ProcessOptions;
  readonly #agent: AgentLine;
  readonly #open = new Map<string, Promise<MirroredVolume | undefined>>();
  readonly #running = new AbortController();
  readonly logger: Logger;
  /** Where other machines connect. */
  port = 0;

  constructor(options: ProcessOptions, agent: AgentLine) {
    this.#options = options;
    this.#agent = agent;
    this.logger = agentLog(agent, this.#running.signal);
  }

  async look(file: string): Promise<CopyState | undefined> {
    return (await this.#volume(file))?.copy.regions.state;
  }

  async adopt({ file, line, term = 0 }: { file: string; line: number; term?: number }): Promise<void> {
    await this.#volume(file, { term, line, common: 1 });
  }

  async serve({ file, copies }: { file: string; copies: Copies }): Promise<void> {
    const volume = await this.#volume(file);
    if (!volume) throw new Error(`this machine has no copy of ${file}`);
    await volume.serve(copies);
  }

  async keep(file: string): Promise<boolean> {
    return (await (await this.#open.get(file))?.keep()) ?? false;
  }

  async follow({ file, copies }: { file: string; copies: Copies }): Promise<void> {
    (await this.#open.get(file))?.follow(copies);
  }

  async rest(file: string): Promise<boolean> {
    return (await (await this.#open.get(file))?.rest()) ?? true;
  }

  async fail(file: string): Promise<void> {
    (await this.#open.get(file))?.fail();
  }

  async forget(file: string): Promise<void> {
    await (await this.#open.get(file))?.close();
    this.#open.delete(file);
    await CopyFiles.remove(this.#options.copies, file);
  }

  async about(): Promise<{ version: string; port: number }> {
    return { version: this.#options.version, port: this.port };
  }

  async served(): Promise<ServedVolume[]> {
    const volumes = await Promise.all(this.#open.values());
    return volumes.flatMap((volume) => volume?.served ?? []);
  }

  /** Takes a connection from a machine that may write in this term. */
  async accept(file: string, channel: Channel<FromCopy, ToCopy>): Promise<void> {
    // The first connection makes the copy.
    const volume = await this.#volume(file, { term: 0, line: 0, common: 0 });
    await volume?.accept(channel);
  }

  /** `state`: when there is none, it is made with it. */
  async #volume(file: string, state?: CopyState): Promise<MirroredVolume | undefined> {
    const known = this.#open.get(file);
    if (known && ((await known) || !state)) return known;
    const opened = this.#openVolume(file, state);
    this.#open.set(file, opened);
    const volume = await opened.catch((error) => {
      this.#open.delete(file);
      throw error;
    });
    if (!volume) this.#open.delete(file);
    return volume;
  }

  async #openVolume(file: string, state?: CopyState): Promise<MirroredVolume | undefined> {
    const { machine, copies, volumes, bytesPerSecond, keepFree } = this.#options;
    const { signal } = this.#running;
    const copy = await CopyFiles.open(copies, file, state);
    return (
      copy &&
      new MirroredVolume({
        machine,
        file,
        copy,
        folder: volumes,
        bytesPerSecond,
        keepFree,
        clock,
        logger: this.logger.child({ file }),
        change: (change: CopiesChange) => this.#agent.call<Copies>('change', { file, change }, signal),
        connect: async (other, term, stopped) => {
          const way = await this.#agent.call<Way>('way', { file, machine: other, term }, stopped);
          return openChannel(way, { file, term }, stopped);
        },
      })
    );
  }
}

async function main(options: ProcessOptions): Promise<void> {
  await tidyPlaces(options.volumes);
  const agent = new AgentLine();
  const volumes = new Volumes(options, agent);
  const { logger } = volumes;
  const secure = new SecureServer(options.secret, ({ file }, channel) => {
    const followed = volumes.accept(file, channel as Channel<FromCopy, ToCopy>);
    followed.catch((error) => logger.warn({ file, error }, 'a copy could not follow its writer'));
  });
  volumes.port = await secure.listen(options.address, options.port);
  const names = [
    'look',
    'adopt',
    'serve',
    'keep',
    'follow',
    'rest',
    'fail',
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
    if ((await volumes.served()).length > 0) return logger.warn({}, 'pods use volumes of this process, so it goes on');
    // A thread may wait for the kernel, and would keep the process.
    process.kill(process.pid, 'SIGKILL');
  });
  writeSync(3, 'ready\n');
}

try {
  await main(JSON.parse(process.argv[2] ?? '') as ProcessOptions);
} catch (error) {
  // Nobody reads its other output.
  writeSync(3, `${errorMessage(error).replaceAll('\n', ' ')}\n`);
  process.exit(1);
}
