/** Several image stores that act as the nodes of one cluster, without daemons. */
import { mkdirSync, mkdtempSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Executor } from '../../../src/host/executor.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { createImageStore, type OwnImageStore } from '../../../src/images/image-store.ts';
import type { Puller } from '../../../src/images/puller/tasks.ts';
import { ImagePeerClient } from '../../../src/images/sharing/image-peer-client.ts';
import { ImageShareServer } from '../../../src/images/sharing/image-share-server.ts';
import type { ImagePeer, ImagePeers, Requester } from '../../../src/images/sharing/messages.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { type Clock, systemClock } from '../../../src/lib/time/clock.ts';
import { hasImage } from '../../../src/peer/images/image-streams.ts';

export interface TestNode extends ImagePeer {
  store: OwnImageStore;
  peerClient: ImagePeerClient;
  dir: string;
  /** The others have no link to it, as to a worker of a large cluster. */
  isFar: boolean;
  /** Called before each stream to another node. Returns whether to reject it. */
  refuses: (to: string) => boolean;
  /** Cuts a stream from this node after this many bytes. */
  cutAfter: number;
  close(): Promise<void>;
}

export interface NodeOptions {
  speaksForCluster?: boolean;
  insecureRegistries: string[];
  registriesFile?: string;
  bytesPerSecond?: number;
  clock?: Clock;
  newPuller?: () => Puller;
}

export class SharingNodes {
  readonly all: TestNode[] = [];
  readonly dir = mkdtempSync(join(tmpdir(), 'kontiki-sharing-'));
  /** The tags that the cluster has cached. */
  readonly tags = new Map<string, string>();
  /** The nodes whose Node objects list the images. */
  listing: string[] = [];
  readonly #executor: Executor;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  async add(name: string, options: NodeOptions): Promise<TestNode> {
    const { speaksForCluster = true, insecureRegistries, bytesPerSecond = 1e9, clock = systemClock, newPuller } = options;
    const dir = join(this.dir, name);
    mkdirSync(dir);
    const streamsSocket = join(dir, 'streams.sock');
    const parts = { clock, logger: silentLogger };
    const nodes = new ImagePeerClient({
      ...parts,
      streamsSocket,
      readTag: async (image) => this.tags.get(image),
      readImageNodes: async () => this.listing,
      random: seededRandom(1),
    });
    const store = await createImageStore({
      ...parts,
      dataDir: dir,
      executor: this.#executor,
      insecureRegistries,
      registriesFile: options.registriesFile,
      peerClient: nodes,
      newPuller,
    });
    const shareEndpoint = new ImageShareServer({
      ...parts,
      socket: join(dir, 'images.sock'),
      images: store.lent,
      bytesPerSecond,
    });
    await shareEndpoint.listen();
    const server = createServer({ allowHalfOpen: true }, (socket) => this.#pass(node, socket));
    await new Promise<void>((resolve) => server.listen(streamsSocket, resolve));
    const close = async () => {
      await shareEndpoint.close();
      await closed(server);
    };
    const node: TestNode = {
      ...{ id: `id-${name}`, nodeName: name, speaksForCluster, store, peerClient: nodes, dir },
      ...{ isFar: false, refuses: () => false, cutAfter: Number.POSITIVE_INFINITY, close },
    };
    this.all.push(node);
    return node;
  }

  async close(): Promise<void> {
    for (const node of this.all) await node.close();
  }

  async #whoCanBeAsked(others: readonly TestNode[], names: readonly string[], image?: string): Promise<TestNode[]> {
    if (image === undefined) return others.filter(({ isFar, nodeName }) => !isFar || names.includes(nodeName));
    const pending = others.map(async (other) => {
      const requester: Requester = { from: 'id-holder', to: other.id, speaksForCluster: true };
      return (await hasImage(linuxHost(), join(other.dir, 'images.sock'), requester, image)) ? other : [];
    });
    return (await Promise.all(pending)).flat();
  }

  /** Does what the peer threads do. */
  #pass(asking: TestNode, socket: Socket): void {
    socket.on('error', () => undefined);
    const endUnused = () => socket.destroy();
    socket.once('end', endUnused);
    socket.once('data', (first: Buffer) => {
      socket.off('end', endUnused);
      const end = first.indexOf('\n');
      const [to = '', names = '', image] = first.subarray(0, end).toString().split(' ');
      if (to === '?') {
        const others = this.all.filter((other) => other !== asking);
        return void this.#whoCanBeAsked(others, names.split(','), image).then((known) => {
          const nodes: ImagePeers = {
            own: asking.id,
            others: known.map(({ id, nodeName, speaksForCluster }) => ({ id, nodeName, speaksForCluster })),
          };
          socket.end(`${JSON.stringify(nodes)}\n`);
        });
      }
      const requested = this.all.find(({ id }) => id === to);
      if (!requested || asking.refuses(requested.nodeName)) return void socket.destroy();
      const shareEndpoint = connect({ path: join(requested.dir, 'images.sock'), allowHalfOpen: true });
      shareEndpoint.on('error', () => socket.destroy());
      const requester: Requester = { from: asking.id, to, speaksForCluster: asking.speaksForCluster };
      shareEndpoint.write(`${JSON.stringify(requester)}\n`);
      shareEndpoint.write(first.subarray(end + 1));
      socket.pipe(shareEndpoint);
      let sent = 0;
      shareEndpoint.on('data', (part: Buffer) => {
        sent += part.length;
        socket.write(sent > requested.cutAfter ? part.subarray(0, part.length - (sent - requested.cutAfter)) : part);
        if (sent > requested.cutAfter) {
          socket.end();
          shareEndpoint.destroy();
        }
      });
      shareEndpoint.on('end', () => socket.end());
      socket.on('close', () => shareEndpoint.destroy());
    });
  }
}

function closed(server: Server): Promise<unknown> {
  return new Promise((resolve) => server.close(resolve));
}
