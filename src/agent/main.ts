/**
 * The agent process: `node main.ts '<JSON of AgentOptions>'`, started by the daemon. It ends on SIGTERM or when its parent is gone (its
 * standard input or IPC channel closes); containers keep running. Logs are JSON lines on standard error.
 */

import { mkdir } from 'node:fs/promises';
import { url as debuggerUrl } from 'node:inspector';
import { totalmem } from 'node:os';
import { OperationalError } from '../host/errors.ts';
import { createExecutor, type ExecutorClient } from '../host/linux/executor/executor.ts';
import { raiseInotifyInstances } from '../host/linux/file-systems/inotify.ts';
import { succeedAgent, succeedExecutor } from '../host/linux/processes/orphans.ts';
import { FailingLoops } from '../lib/async/loop-health.ts';
import { createLogger } from '../lib/logging/logger.ts';
import { memoryReleaser } from '../lib/process/memory-releaser.ts';
import { threadPoolResponds } from '../lib/process/thread-pool.ts';
import { systemRandom } from '../lib/random.ts';
import { daemonClock } from '../lib/time/aligned-clock.ts';
import { delay, systemClock } from '../lib/time/clock.ts';
import type { TlsFiles } from '../machinery/access/credentials.ts';
import { EventRecorder, eventFlushMsMax } from '../machinery/client/events.ts';
import { createHttpClient } from '../machinery/client/http-client.ts';
import { lastingFailures } from '../machinery/diagnosis/failing-loops.ts';
import { observeApiRequest } from '../machinery/metrics/agent-metrics.ts';
import { createNodeNetwork, readDnsFailures } from '../network/index.ts';
import { type Agent, createAgent } from './agent.ts';
import { type AgentMessage, type AgentOptions, type DaemonMessage, podsEnded } from './agent-options.ts';
import { readHostInfo } from './capacity/host-info.ts';
import { ownsKernel } from './capacity/kernel-defaults.ts';
import { createCgroups } from './cgroups/cgroups.ts';
import { chooseRuntime } from './composition/chosen-runtime.ts';
import { containerCheckOf } from './composition/containers.ts';
import { migrateNodeFiles } from './migration.ts';
import { allocatableOf } from './node-status/node-object.ts';

/** Less than the daemon's timeout for stopping an agent. */
const stopMsMax = 8_000;

async function main(): Promise<void> {
  const options = JSON.parse(process.argv[2] ?? '') as AgentOptions;
  const clock = systemClock;
  const failingLoops = new FailingLoops(clock);
  const logger = failingLoops.attach(createLogger('agent', options.logLevel));
  let executor: ExecutorClient | undefined;
  let agent: Agent | undefined;
  let events: EventRecorder | undefined;
  let tls: TlsFiles | undefined;
  let tokenKey: string | undefined;
  let balancerAddresses: readonly string[] | undefined;
  let trustedProxies: readonly string[] | undefined;
  let started = false;
  const { promise: begun, resolve: begin } = Promise.withResolvers<void>();
  if (!options.waits) begin();
  let isSwitchedOff = false;
  /** A send to a daemon that has just exited fails; `orphaned` handles the exit. */
  const sendToDaemon = (message: AgentMessage) => process.send?.(message, undefined, undefined, () => undefined);
  const endPods = () => agent?.endPods().then(() => sendToDaemon(podsEnded));
  const running = Promise.withResolvers<Agent>();
  async function tryPod(): Promise<void> {
    const problem = await (await running.promise).tryPod();
    // The next agent repeats an interrupted trial.
    if (!isStopping) sendToDaemon({ trialPod: { problem } });
  }
  const releaseMemory = memoryReleaser();
  // Installed before anything that takes time, since the daemon uses it to check that this thread responds.
  process.on('message', (order: DaemonMessage) => {
    if (typeof order === 'object') {
      if ('tls' in order) {
        tls = order.tls;
        return agent?.renewTls(tls);
      }
      if ('balancerAddresses' in order) {
        balancerAddresses = order.balancerAddresses;
        return agent?.balanceAt(balancerAddresses);
      }
      if ('trustedProxies' in order) {
        trustedProxies = order.trustedProxies;
        return agent?.trustProxies(trustedProxies);
      }
      tokenKey = order.tokenKey;
      return agent?.signTokensWith(tokenKey);
    }
    if (order === 'begin') return begin();
    if (order === 'try a pod') return void tryPod();
    if (order === 'end your pods') {
      isSwitchedOff = true;
      return void (started && endPods());
    }
    // The daemon's check wakes this process anyway, so this needs no timer.
    releaseMemory().catch((error) => logger.warn({ error }, 'failed to release unused memory'));
    const failures = [...lastingFailures(failingLoops), ...readDnsFailures(options.apiSocket, clock.wallMs())];
    void threadPoolResponds().then(() =>
      sendToDaemon({ executorSilentMs: executor?.silentMs ?? 0, debugged: debuggerUrl() !== undefined, failures }),
    );
  });
  const flushEvents = () => Promise.race([events?.flush(), delay(clock, eventFlushMsMax)]);
  const stopping = new AbortController();
  let isStopping = false;
  const stop = async (why: string) => {
    if (isStopping) return;
    isStopping = true;
    logger.info({ why }, 'stopping the agent; containers keep running');
    // An orphan has no API.
    if (why === 'SIGTERM') await Promise.all([agent?.withdraw(), flushEvents()]);
    stopping.abort(new Error(why));
    // Pending commands must not keep this process alive: without the daemon, nothing would kill it.
    clock.setTimer(stopMsMax, () => process.exit(1));
    if (agent) {
      await agent.stop();
      await executor?.close();
    }
    process.exit(0);
  };
  const orphaned = () => void stop('the parent process exited');
  process.on('SIGTERM', () => void stop('SIGTERM'));
  process.on('disconnect', orphaned);
  process.stdin.on('end', orphaned).on('error', orphaned).resume();
  const { dataDir, podsMax, capacity } = options;
  await mkdir(dataDir, { recursive: true, mode: 0o700 });
  await succeedAgent(options.agentSocket);
  await migrateNodeFiles(dataDir, logger);
  await raiseInotifyInstances(podsMax, logger);
  const cgroups = await createCgroups({ root: options.cgroupRoot });
  // Started while this process is small, because a fork copies its memory map.
  executor = await createExecutor({ logger, clock: daemonClock(process.ppid), prepare: (pid) => succeedExecutor(cgroups, pid) });
  const node = await readHostInfo({ dataDir, podsMax, ...(capacity ? { capacity } : {}) });
  // `agent.capacity` only affects scheduling.
  const { memoryBytes } = allocatableOf(
    { ...node, capacity: { ...node.capacity, memoryBytes: totalmem() } },
    options.systemReserved,
  );
  if (!(await cgroups.limitPods(memoryBytes))) {
    const advice = 'lower agent.systemReserved.memory, or move pods away, then restart the daemon';
    logger.warn({ code: 'PodMemoryNotLimited', memoryBytes }, `pods use memory that is reserved for the system: ${advice}`);
  }
  const client = createHttpClient({
    socketPath: options.apiSocket,
    userAgent: 'kontiki-agent',
    onResponse: observeApiRequest,
    signal: stopping.signal,
  });
  const network = createNodeNetwork({
    client,
    dataDir,
    executor,
    logger,
    underlayMtu: options.underlayMtu,
    podRoutes: options.podRoutes,
    allowsUnencrypted: options.allowUnencryptedPodTraffic,
    externalIp: options.nodeExternalIp,
    cni: options.cni,
  });
  events = new EventRecorder({
    client,
    component: 'kubelet',
    host: options.nodeName,
    clock,
    logger,
    signal: stopping.signal,
  });
  const runtime = await chooseRuntime({ options, executor, cgroups, clock, logger });
  const composed = await createAgent({
    options,
    client,
    events,
    executor,
    cgroups,
    ...runtime,
    containerCheck: containerCheckOf({ ...runtime, options, cgroups, clock }),
    network,
    // Plugins need a Pod in the API to connect a namespace, and some maintain the condition themselves.
    probesNetwork: !options.cni?.podNetwork,
    ownsKernel: ownsKernel(),
    hostInfo: node,
    clock,
    random: systemRandom,
    logger,
  });
  await begun;
  agent = composed;

  if (tls) agent.renewTls(tls);
  if (tokenKey) agent.signTokensWith(tokenKey);
  if (balancerAddresses) agent.balanceAt(balancerAddresses);
  if (trustedProxies) agent.trustProxies(trustedProxies);

  await agent.start();
  started = true;
  running.resolve(agent);
  if (isSwitchedOff) await endPods();
}

await main().catch((error: unknown) => {
  if (!(error instanceof OperationalError)) throw error;
  createLogger('agent', 'error').error({ error }, 'failed to start the agent');
  process.exit(1);
});
