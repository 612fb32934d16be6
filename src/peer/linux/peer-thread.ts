/**
 * The peer thread, which keeps Raft and heartbeats running while the main thread is busy. It starts before its options are known,
 * and gets them over the port in workerData.
 */

import { once } from 'node:events';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { pathsOf } from '../../config/paths.ts';
import { FileLogStorage } from '../../consensus/index.ts';
import { cloneRefusalHandler } from '../../data-dir/clone-file.ts';
import { recordCrash } from '../../data-dir/linux/crash-file.ts';
import { linuxHost } from '../../host/linux/index.ts';
import { keepThreadRealTime } from '../../host/linux/processes/real-time.ts';
import { assert } from '../../lib/assert.ts';
import { FailingLoops } from '../../lib/async/loop-health.ts';
import { createLogger } from '../../lib/logging/logger.ts';
import { peerAddress } from '../../lib/net/addresses.ts';
import { activityOf, describeProcess } from '../../lib/process/process-state.ts';
import { threadPoolResponds } from '../../lib/process/thread-pool.ts';
import { ThreadRpc } from '../../lib/process/thread-rpc.ts';
import { mainThreadStack } from '../../lib/process/thread-stack.ts';
import { lastingFailures } from '../../machinery/diagnosis/failing-loops.ts';
import { createTransport } from '../../transport/index.ts';
import { watchMainThread } from '../main-watch.ts';
import { runNodePeer } from '../node-peer.ts';
import type { MainNotices, PeerThreadData } from '../peer-protocol.ts';
import { summaryReader } from '../summary-request.ts';
import { tcpStats } from './tcp-stats.ts';

// Each connection keeps a few small buffers for life, and each pins its whole Buffer pool: 64 KiB by default.
Buffer.poolSize = 8 * 1024;

const host = linuxHost();
const clock = host.alignedClock;
const given = workerData as MessagePort;
const [options] = (await once(given, 'message')) as [PeerThreadData];
given.close();
const failingLoops = new FailingLoops(host.clock);
const logger = failingLoops.attach(createLogger('peer', options.logLevel));
const stopping = new AbortController();

const handleRefusal = cloneRefusalHandler(host.files, options, logger);
const cloned = Promise.withResolvers<MainNotices['fatal']>();
const transport = await createTransport({
  privateKey: Buffer.from(options.privateKey, 'base64'),
  listen: [peerAddress(options.nodeIp, options.peerPort)],
  announce: options.externalIp ? [peerAddress(options.externalIp, options.peerPort)] : [],
  onCloned: (otherIp) => cloned.resolve(handleRefusal(otherIp)),
  logger: logger.child({ part: 'transport' }),
  clock,
});
assert(transport.id === options.id, "the transport must use this node's identity");

const { peer, port } = await runNodePeer(host, options, {
  transport,
  openLog: (directory, mayBlock) => FileLogStorage.open(directory, { mayBlock }),
  callAgent: summaryReader(host, options.agentSocket),
  counts: () => tcpStats(options.peerPort),
  connect: (handlers, unhurried) => new ThreadRpc(parentPort!, handlers, unhurried),
  onStarted: () =>
    void keepThreadRealTime(clock, stopping.signal).catch((error: unknown) => {
      if (!stopping.signal.aborted)
        logger.info({ error }, "failed to set the peer thread's priority; high CPU load may delay it");
    }),
  onStopping: () => stopping.abort(),
  logger,
});

void cloned.promise.then(({ message, code }) => port.notify('fatal', { message, code }));

const mainWatch = watchMainThread({
  request: () => port.call('alive', lastingFailures(failingLoops)),
  pingThreadPool: threadPoolResponds,
  onSpinning: () => recordCrash(pathsOf(options.dataDir).crashFile, logger),
  activity: () => activityOf(process.pid),
  readStack: () => mainThreadStack(host.clock),
  state: () => describeProcess(process.pid),
  yieldLeadership: peer.yieldLeadership,
  // process.exit in a thread does not end the process while the main thread hangs.
  endProcess: () => process.kill(process.pid, 'SIGKILL'),
  clock,
  logger,
});
stopping.signal.addEventListener('abort', () => mainWatch.stop());
