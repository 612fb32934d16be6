/**
 * The cluster for the tables: the real API server, controllers and scheduler in this process, and one node with a fake agent. The
 * Node and pods get the status that the real agent computes; a container's command is a host process in its own directory.
 */

import { spawn } from 'node:child_process';
import type { AgentOptions } from '../../../src/agent/agent-options.ts';
import { nodeLabels, nodeStatus } from '../../../src/agent/node-status/node-object.ts';
import type { ContainerRecord, PodRecord } from '../../../src/agent/pod-facts/record.ts';
import { computePodStatus } from '../../../src/agent/pod-facts/status.ts';
import { kubeletVersion, runtimeVersion } from '../../../src/agent/version.ts';
import { kinds } from '../../../src/api/kinds/index.ts';
import { certificateSigner } from '../../../src/cluster/pki/certificate-requests.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { kubeletPort } from '../../../src/machinery/nodes/kubelet-paths.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { timestamp } from '../../../src/machinery/values/timestamps.ts';
import { channels } from '../../../src/protocols/streams/stream-frames.ts';
import { createCa } from '../../../src/records/pki.ts';
import { startScheduler } from '../../../src/scheduler/index.ts';
import { until } from '../../support/until.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { definingApi } from '../../unit/api/crd-support.ts';
import type { MemoryCluster } from '../../unit/api/memory-cluster.ts';
import { type AgentSession, exited, startWorld } from '../../unit/api/streams/support.ts';
import { TestHealth } from '../../unit/api/widgets.ts';

/** The only node, served by the fake agent. */
const nodeName = 'n1';
const namespace = 'default';
const nodeIp = '10.0.0.1';
const capacity = { cpuMilli: 4_000, memoryBytes: 8 * 2 ** 30, ephemeralStorageBytes: 50 * 2 ** 30, pods: 110 };
const options = { nodeName, nodeIp, systemReserved: { cpuMilli: 0, memoryBytes: 0 }, labels: {} } as unknown as AgentOptions;
const node = {
  ...{ capacity, hugePages: { 'hugepages-1Gi': 0, 'hugepages-2Mi': 0 } },
  ...{ kernelVersion: '6.1.0', osImage: 'Debian GNU/Linux 12 (bookworm)', architecture: 'amd64' },
  ...{ machineId: 'machine', bootId: 'boot', systemUuid: 'system', inUserNamespace: false },
};

async function addNode(client: Client): Promise<void> {
  const facts = {
    options,
    hostInfo: node,
    runtimeVersion,
    kubeletVersion,
    images: [],
    handlers: ['runc'],
    notReady: undefined,
    kubeletPort,
    capacity: undefined,
  };
  const status = nodeStatus({ ...facts, devices: new Map(), pressure: new Set(), nowMs: Date.now(), conditions: [] });
  await client.create(r.nodes, { metadata: { name: nodeName, labels: nodeLabels(options, 'amd64') }, spec: {} });
  await client.patch(r.nodes, nodeName, 'merge', { status }, { subresource: 'status' });
}

/** The agent's status for a pod whose containers have all just started. */
function runningStatus(pod: Pod, ip: string) {
  const nowMs = Date.now();
  const started = ({ name, image = '' }: { name: string; image?: string }): [string, ContainerRecord] => {
    const run = { id: `${pod.metadata.uid}-${name}`, attempt: 0, image, imageId: `sha256:${image}`, wantedImage: image };
    return [name, { current: { ...run, state: 'running', startedAtMs: nowMs, stopSignal: 'SIGTERM' } }];
  };
  const containers = Object.fromEntries((pod.spec?.containers ?? []).map(started));
  const record: PodRecord = { version: 1, pod, startTime: timestamp(nowMs), hadSandbox: true, ip, containers, ended: false };
  const probes = { ready: () => true, started: () => true };
  return computePodStatus({ pod, record, hostIps: [nodeIp], nowMs, sandboxReady: true, waiting: {}, ...probes });
}

/** The agent's usage report: the same values for each container. */
function usage(pods: readonly Pod[]): string {
  const used = { cpu: { time: timestamp(Date.now()), usageNanoCores: 20_000_000 }, memory: { workingSetBytes: 32 * 2 ** 20 } };
  const ofPod = ({ metadata, spec }: Pod) => ({
    podRef: { name: metadata.name, namespace: metadata.namespace },
    containers: spec?.containers.map(({ name }) => ({ name, ...used })),
  });
  return JSON.stringify({ node: used, pods: pods.map(ofPod), windowMs: 15_000 });
}

/** Runs an exec command, with `dir` as the pod's files. */
async function runInPod(session: AgentSession, dir: string): Promise<void> {
  const { pathname, searchParams } = new URL(session.url, 'http://agent');
  if (!pathname.startsWith('/exec/')) {
    session.write(channels.stdout, `${session.url}\n`);
    return session.end();
  }
  const [command = '', ...args] = searchParams.getAll('command');
  const child = spawn(command, args, { cwd: dir });
  child.on('error', () => session.end(exited(127)));
  child.stdout.on('data', (chunk) => session.write(channels.stdout, chunk));
  child.stderr.on('data', (chunk) => session.write(channels.stderr, chunk));
  child.on('close', (code) => session.end(code === 0 ? undefined : exited(code ?? 137)));
  child.stdin.on('error', () => undefined); // The command may exit without reading.
  for (let open = searchParams.get('stdin') === 'true'; open;) {
    const { channel, payload } = await session.next();
    if (channel === channels.stdin) child.stdin.write(payload);
    open = channel !== channels.close;
  }
  child.stdin.end();
}

type AgentWorld = Awaited<ReturnType<typeof startWorld>>;
type Ca = Awaited<ReturnType<typeof testCa>>;

/** Starts the real API server with all controllers. `store` is the state of an earlier one. */
async function startApi(agents: AgentWorld, ca: Ca, store?: MemoryCluster) {
  const nodeHealth = new TestHealth();
  nodeHealth.views.push({ nodeName, verdict: 'alive', agentReady: true, lastHeartbeatMs: Date.now() });
  const signer = certificateSigner(await createCa(linuxHost(), 'test'), linuxHost(), async () => undefined);
  return definingApi({ kinds, agents: agents.agents, nodeHealth, issuer: ca, ...(store && { store }) }, () => {
    return { credentials: { rootCertificate: ca.ca }, certificates: signer };
  });
}

/**
 * The initial state of each cluster: built-in kinds, default objects and the node. Building it costs as much CPU as several
 * commands, so it is built once and copied.
 */
async function buildInitialState() {
  const agents = await startWorld();
  const ca = await testCa();
  const it = await startApi(agents, ca);
  const client = it.api.client();
  await addNode(client);
  await furnished(client);
  // Each cluster's controllers record the node's Events again.
  for (const { metadata } of (await client.list(r.events, { namespace })).items) {
    await client.delete(r.events, metadata.name, { namespace });
  }
  await it.close();
  await agents.close();
  return { issuer: ca, store: it.store };
}
/** Built by the first cluster. */
let initialState: ReturnType<typeof buildInitialState> | undefined;

async function furnished(client: Client): Promise<void> {
  await until('the controllers have furnished the namespace and seen the node', async () => {
    const lists = [r.serviceAccounts, r.configMaps, r.events].map((resource) =>
      client.list(resource as r.Resource, { namespace }),
    );
    return (await Promise.all(lists)).every(({ items }) => items.length > 0);
  });
  await until('the kinds that the cluster brings are served', async () => {
    const { items } = await client.list(r.customResourceDefinitions);
    return items.every(({ status }) =>
      status?.conditions?.some(({ type, status }) => type === 'Established' && status === 'True'),
    );
  });
}

export async function startCluster(podDir: string) {
  initialState ??= buildInitialState();
  const { issuer, store } = await initialState;
  const agents = await startWorld();
  agents.onSession = (session) => runInPod(session, podDir).catch(() => void session.socket.destroy());
  const it = await startApi(agents, issuer, await store.copy());
  const client = it.api.client();
  const stop = new AbortController();
  const common = { client, clock: systemClock, random: systemRandom, logger: silentLogger };
  const pods = new Informer({ ...common, resource: r.pods });
  const logsOf = agents.answer;
  agents.answer = (url) => (url.startsWith('/stats/') ? usage(pods.list()) : logsOf(url));
  let addresses = 0;
  const reported = new Set<string>();
  const failures: unknown[] = [];
  const ignoreGone = (error: unknown) => {
    if (!isReason(error, 'NotFound') && !isReason(error, 'Conflict') && !stop.signal.aborted) failures.push(error);
  };
  pods.onChange(({ type, object }) => {
    const { name, namespace = '', uid = '', deletionTimestamp } = object.metadata;
    if (type === 'deleted' || object.spec?.nodeName !== nodeName) return;
    if (deletionTimestamp) {
      client.delete(r.pods, name, { namespace, gracePeriodSeconds: 0, preconditions: { uid } }).catch(ignoreGone);
    } else if (!reported.has(uid)) {
      reported.add(uid);
      const patch = { metadata: { uid }, status: runningStatus(object, `10.42.0.${++addresses}`) };
      client.patch(r.pods, name, 'strategic', patch, { namespace, subresource: 'status' }).catch(ignoreGone);
    }
  });
  const ended = [startScheduler(common, stop.signal), pods.start(stop.signal)];
  await furnished(client);
  return {
    ...it,
    async close() {
      stop.abort(new Error('end of test'));
      await Promise.all(ended);
      await it.close();
      await agents.close();
      if (failures.length > 0) throw new AggregateError(failures, 'the played node could not report');
    },
  };
}
