/** Several image stores as those of machines of one cluster, without daemons between them. */
import { mkdirSync, mkdtempSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Executor } from '../../../src/agent/host/types.ts';
import { createImageStore, type OwnImageStore } from '../../../src/agent/images/image-store.ts';
import { ImageDoor } from '../../../src/agent/images/sharing/image-door.ts';
import type { Asker, Machine, Machines } from '../../../src/agent/images/sharing/messages.ts';
import { OtherMachines } from '../../../src/agent/images/sharing/other-machines.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { type Clock, systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { hasImage } from '../../../src/peer/images/image-streams.ts';

export interface TestMachine extends Machine {
  store: OwnImageStore;
  machines: OtherMachines;
  folder: string;
  /** The others have no link to it, as to a worker of a large cluster. */
  isFar: boolean;
  /** Called with each byte stream to another machine, before it begins. Returns whether that is refused. */
  refuses: (to: string) => boolean;
  /** Cuts a stream from this machine after so many bytes. */
  cutAfter: number;
  close(): Promise<void>;
}

export interface MachineOptions {
  speaksForCluster?: boolean;
  insecureRegistries: string[];
  bytesPerSecond?: number;
  clock?: Clock;
}

export class SharingMachines {
  readonly all: TestMachine[] = [];
  readonly folder = mkdtempSync(join(tmpdir(), 'kontiki-sharing-'));
  /** What the cluster has kept of tags. */
  readonly tags = new Map<string, string>();
  /** The machines whose Nodes list the images. */
  listing: string[] = [];
  readonly #executor: Executor;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  async add(name: string, options: MachineOptions): Promise<TestMachine> {
    const { speaksForCluster = true, insecureRegistries, bytesPerSecond = 1e9, clock = systemClock } = options;
    const folder = join(this.folder, name);
    mkdirSync(folder);
    const streamsSocket = join(folder, 'streams.sock');
    const parts = { clock, logger: silentLogger };
    const machines = new OtherMachines({
      ...parts,
      streamsSocket,
      readTag: async (image) => this.tags.get(image),
      readImageNodes: async () => this.listing,
      random: seededRandom(1),
    });
    const store = await createImageStore({ ...parts, dataDir: folder, executor: this.#executor, insecureRegistries, machines });
    const door = new ImageDoor({ ...parts, socket: join(folder, 'images.sock'), images: store.lent, bytesPerSecond });
    await door.listen();
    const server = createServer({ allowHalfOpen: true }, (socket) => this.#pass(machine, socket));
    await new Promise<void>((resolve) => server.listen(streamsSocket, resolve));
    const close = async () => {
      await door.close();
      await closed(server);
    };
    const machine: TestMachine = {
      ...{ id: `id-${name}`, nodeName: name, speaksForCluster, store, machines, folder },
      ...{ isFar: false, refuses: () => false, cutAfter: Number.POSITIVE_INFINITY, close },
    };
    this.all.push(machine);
    return machine;
  }

  async close(): Promise<void> {
    for (const machine of this.all) await machine.close();
  }

  async #whoCanBeAsked(others: readonly TestMachine[], names: readonly string[], image?: string): Promise<TestMachine[]> {
    if (image === undefined) return others.filter(({ isFar, nodeName }) => !isFar || names.includes(nodeName));
    const asked = others.map(async (other) => {
      const asker: Asker = { from: 'id-holder', to: other.id, speaksForCluster: true };
      return (await hasImage(linuxHost(), join(other.folder, 'images.sock'), asker, image)) ? other : [];
    });
    return (await Promise.all(asked)).flat();
  }

  /** Does what the peer threads do. */
  #pass(asking: TestMachine, socket: Socket): void {
    socket.on('error', () => undefined);
    socket.once('data', (first: Buffer) => {
      const end = first.indexOf('\n');
      const [to = '', names = '', image] = first.subarray(0, end).toString().split(' ');
      if (to === '?') {
        const others = this.all.filter((other) => other !== asking);
        return void this.#whoCanBeAsked(others, names.split(','), image).then((known) => {
          const machines: Machines = {
            own: asking.id,
            others: known.map(({ id, nodeName, speaksForCluster }) => ({ id, nodeName, speaksForCluster })),
          };
          socket.end(`${JSON.stringify(machines)}\n`);
        });
      }
      const asked = this.all.find(({ id }) => id === to);
      if (!asked || asking.refuses(asked.nodeName)) return void socket.destroy();
      const door = connect({ path: join(asked.folder, 'images.sock'), allowHalfOpen: true });
      door.on('error', () => socket.destroy());
      const asker: Asker = { from: asking.id, to, speaksForCluster: asking.speaksForCluster };
      door.write(`${JSON.stringify(asker)}\n`);
      door.write(first.subarray(end + 1));
      socket.pipe(door);
      let sent = 0;
      door.on('data', (part: Buffer) => {
        sent += part.length;
        socket.write(sent > asked.cutAfter ? part.subarray(0, part.length - (sent - asked.cutAfter)) : part);
        if (sent > asked.cutAfter) {
          socket.end();
          door.destroy();
        }
      });
      door.on('end', () => socket.end());
      socket.on('close', () => door.destroy());
    });
  }
}

function closed(server: Server): Promise<unknown> {
  return new Promise((resolve) => server.close(resolve));
}
