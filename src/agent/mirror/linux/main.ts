/**
 * The replication process, which holds a node's replicas: `node main.ts '<JSON of ProcessOptions>'`. The agent starts it. It
 * outlives the agent, since it serves file systems that pods use. It writes one line to file descriptor 3: `ready`, or the error.
 * It exits on SIGTERM if this node writes no volume.
 */

import { writeSync } from 'node:fs';
import { chmod, readFile, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { systemClock } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { systemRandom } from '../../../lib/random.ts';
import { convertToNocow, directRunner } from '../../host/copy-on-write.ts';
import type { Channel, FromReplica, ToReplica } from '../messages.ts';
import type { ProcessOptions } from '../process-calls.ts';
import { ReplicaServer } from '../replica-server.ts';
import { fuseMountPoint, unmountStale } from './fuse-mount-points.ts';
import { openPeerLink } from './peer-link.ts';
import { linuxReplicaDisk } from './replica-disk.ts';
import { openChannel, SecureServer } from './secure-channel.ts';

async function main(options: ProcessOptions): Promise<void> {
  const { peerLink } = options;
  await unmountStale(options.volumes);
  const server = new ReplicaServer(options, {
    disk: linuxReplicaDisk,
    prepare: (path, logger) => convertToNocow(directRunner, path, logger),
    mountPoint: fuseMountPoint,
    openChannel: (node, endpoint, purpose, signal) =>
      openChannel(endpoint, purpose, signal, peerLink && ((until) => openPeerLink(peerLink.streamsSocket, node, until))),
    clock: systemClock,
    random: systemRandom,
  });
  const secure = new SecureServer(await readFile(options.secretFile, 'utf8'), ({ file }, channel) =>
    server.acceptWriter(file, channel as Channel<FromReplica, ToReplica>),
  );
  server.port = await secure.listen(options.address, options.port);
  if (peerLink) await secure.listenLocally(peerLink.socket);
  await rm(options.socket, { force: true });
  const local = createServer((socket) => server.acceptAgent(socket));
  await new Promise<void>((resolve, reject) => local.once('error', reject).listen(options.socket, resolve));
  await chmod(options.socket, 0o600);
  process.on('SIGTERM', async () => {
    // A thread blocked in the kernel would keep the process alive.
    if (await server.mayExit()) process.kill(process.pid, 'SIGKILL');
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
