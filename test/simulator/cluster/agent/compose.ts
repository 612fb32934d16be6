/** Composes the shipped agent over the fakes of this directory. Ingresses, DNS, devices, CSI, stats and streams are left out. */
import { statfs } from 'node:fs/promises';
import { createServer } from 'node:http';
import { type Agent, assembleAgent } from '../../../../src/agent/agent.ts';
import type { AgentOptions } from '../../../../src/agent/agent-options.ts';
import type { HostInfo } from '../../../../src/agent/capacity/host-info.ts';
import { runtimePart } from '../../../../src/agent/composition/containers.ts';
import type { AgentContext } from '../../../../src/agent/composition/context.ts';
import { type DeviceParts, devicesPart } from '../../../../src/agent/composition/devices.ts';
import { type LeaseSystem, leasePart } from '../../../../src/agent/composition/fencing.ts';
import { fullDiskPart } from '../../../../src/agent/composition/full-disk.ts';
import { kubeletFilesPart } from '../../../../src/agent/composition/kubelet-files.ts';
import { layoutPart } from '../../../../src/agent/composition/layout.ts';
import { mountWatchPart } from '../../../../src/agent/composition/mount-watch.ts';
import { podsPart } from '../../../../src/agent/composition/pods.ts';
import { type ServingContext, servingPart, volumeSourcesOf } from '../../../../src/agent/composition/serving.ts';
import { volumeUsersPart } from '../../../../src/agent/composition/volumes.ts';
import { agentParts } from '../../../../src/agent/parts.ts';
import { serveVolume } from '../../../../src/agent/server/volumes.ts';
import type { Executor } from '../../../../src/host/executor.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import type { Lifetime } from '../../../../src/lib/process/lifetime.ts';
import { EventRecorder } from '../../../../src/machinery/client/events.ts';
import { createHttpClient } from '../../../../src/machinery/client/http-client.ts';
import { StatusError, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { announcementsPart, dnsPart, hostNetworkPart, ingressPart, unreachableNodesPart } from '../../../../src/network/index.ts';
import { type CsiParts, csiPart, ioMonitorPart, localVolumesPart } from '../../../../src/storage/index.ts';
import type { SimProcess } from '../kernel/index.ts';
import type { ClaimVolumes, CreateClaimVolumes } from './claim-volumes.ts';
import { SimLeaseGuard } from './lease-guard.ts';
import { fakeNetwork } from './network.ts';
import { nothing, partial } from './partial.ts';
import { podSystem } from './pod-system.ts';
import { mountsBelow } from './pod-volumes.ts';
import { fakeCgroups, fakeContainers, fakeImages } from './runtime.ts';

/** A component whose named methods do nothing. */
const idle = <T extends object>(name: string, methods: NoInfer<keyof T>[], more: NoInfer<Partial<T>> = {}): T =>
  partial<T>(name, { ...Object.fromEntries(methods.map((method) => [method, nothing])), ...more });

/** `exiting` aborts the API requests, as in src/agent/main.ts. */
export async function composeAgent(
  agent: SimProcess,
  options: AgentOptions,
  exiting: AbortSignal,
  createVolumes: CreateClaimVolumes,
): Promise<Agent> {
  const leaseSystem: LeaseSystem = {
    bootClock: agent.host.bootClock,
    sockets: agent.host.sockets,
    newGuard: (given) => new SimLeaseGuard(agent.computer, given),
  };
  let claims: ClaimVolumes;

  const parts = simulatedParts
    .replace(runtimePart, (context) => runtimePart(context, fakeContainers(agent)))
    .replace(localVolumesPart, (context) => {
      claims = createVolumes(agent, context);
      return claims;
    })
    .replace(leasePart, (context) => leasePart(context, leaseSystem))
    .replace(podsPart, (context) => podsPart(context, podSystem(agent, claims)))
    .replace(volumeUsersPart, (context) => volumeUsersPart(context, async (dir) => mountsBelow(agent, dir)))
    .replace(servingPart, (context) => serve(agent, context));

  return assembleAgent(parts, (lifetime) => contextOf(agent, options, exiting, lifetime));
}

function contextOf(agent: SimProcess, options: AgentOptions, exiting: AbortSignal, lifetime: Lifetime): AgentContext {
  const { host, logger, random, computer } = agent;
  const { clock } = host;
  const client = createHttpClient({ socketPath: options.apiSocket, userAgent: 'kontiki-agent', signal: exiting });
  const capacity = { cpuMilli: 4_000, memoryBytes: 2 ** 33, ephemeralStorageBytes: computer.disk.totalBytes };
  const hostInfo: HostInfo = {
    capacity: { ...capacity, pods: options.podsMax, ...options.capacity },
    ...{ hugePages: {}, kernelVersion: '6.1.0', osImage: 'Simulated', architecture: 'amd64', inUserNamespace: false },
    ...{ machineId: computer.name, systemUuid: computer.name, bootId: `${computer.name}-${computer.boots}` },
    usage: async () => ({ cpuMilli: 100, memoryBytes: 2 ** 28, ephemeralStorageFreeBytes: 2 ** 33, load1: 0 }),
  };
  return {
    ...{ client, hostInfo, clock, aligned: host.alignedClock, random, logger },
    ...lifetime,
    options: { ...options, imageGarbage: undefined },
    eviction: options.eviction!,
    events: new EventRecorder({ client, component: 'kubelet', host: options.nodeName, clock, logger, signal: exiting }),
    // Only `du` is run, for evictions. Every pod is large enough that its eviction helps.
    executor: partial<Executor>('executor', {
      async run(_command, args) {
        const stdout = args.map((dir) => `${computer.disk.totalBytes}\t${dir}\n`).join('');
        return { exitCode: 0, signal: undefined, stdout, stderr: '' };
      },
    }),
    cgroups: fakeCgroups(agent),
    images: fakeImages(agent),
    network: fakeNetwork(agent, options.dataDir),
    async readSignals() {
      const { bavail, blocks } = await statfs(options.dataDir);
      return { 'nodefs.available': { available: bavail, capacity: blocks } };
    },
  };
}

const noDevices = (): DeviceParts => ({
  deviceRegistry: idle('deviceRegistry', []),
  claimDrivers: idle('claimDrivers', ['start']),
  claims: idle('claims', ['follow', 'prepare', 'release'], { healthOf: () => [], edits: async () => [] }),
  devices: idle('devices', ['follow', 'admit', 'adopt', 'release'], {
    amounts: () => new Map(),
    states: () => [],
    edits: async () => [],
  }),
});

const noCsi = (): CsiParts => ({
  kubeletDir: idle('kubeletDir', []),
  drivers: idle('drivers', []),
  driverVolumes: idle('driverVolumes', ['release', 'detached'], {
    inUse: async () => [],
    attachedDirsOf: () => [],
    hasAttached: () => false,
    dueAtMs: () => Number.POSITIVE_INFINITY,
  }),
});

const noLayout: typeof layoutPart = () => ({
  layout: idle(
    'layout',
    ['adopt', 'addNetwork', 'addVolumes', 'addContainer', 'addRun', 'removeVolumes', 'removeNetwork', 'retireLogs'],
    {
      logMounts: idle('logMounts', []),
      retainedLogs: idle('retainedLogs', ['expire', 'clear']),
    },
  ),
});

const noAnnouncements: typeof announcementsPart = () => ({
  announcer: idle('announcer', []),
  addressChecks: idle('addressChecks', ['start']),
  announcements: idle('announcements', ['start']),
  balanceAt: () => undefined,
  localNames: idle('localNames', ['start']),
});

const noDns: typeof dnsPart = () => ({ dns: idle('dns', ['start'], { servers: [] }) });

const noHostNetwork: typeof hostNetworkPart = () => ({
  kernel: idle('kernel', ['run']),
  clientFilter: idle('clientFilter', ['start']),
});

const noIngress: typeof ingressPart = () => ({
  servedAddresses: idle('servedAddresses', ['adopt']),
  trustProxies: () => undefined,
  handover: idle('handover', [], { release: async () => {}, drain: async () => {} }),
  ports: idle('ports', [], { holderOf: () => undefined }),
  ingress: idle('ingress', ['settled']),
});

/** The shipped list, without what is not simulated. */
const simulatedParts = agentParts
  .replace(announcementsPart, noAnnouncements)
  .replace(unreachableNodesPart, () => undefined)
  .replace(dnsPart, noDns)
  .replace(hostNetworkPart, noHostNetwork)
  .replace(ingressPart, noIngress)
  .replace(ioMonitorPart, () => undefined)
  .replace(fullDiskPart, () => undefined)
  .replace(mountWatchPart, () => undefined)
  .replace(csiPart, noCsi)
  .replace(layoutPart, noLayout)
  .replace(kubeletFilesPart, () => undefined)
  .replace(devicesPart, noDevices);

function serve({ host }: SimProcess, context: ServingContext): ReturnType<typeof servingPart> {
  const { options, hostInfo, signal, ledger, endpointsSynced, onStart } = context;
  const respond = async ([what, ...names]: string[], gone: AbortSignal) => {
    const { capacity, usage } = hostInfo;
    if (what === 'summary')
      return { capacity, allocatable: ledger.allocatable, reserved: ledger.reserved(), usage: await usage() };
    if (what === 'led') return endpointsSynced(Number(names[0]), gone).then(() => ({}));
    if (what === 'stats') return { node: { cpu: { time: new Date(host.clock.wallMs()).toISOString() } } };
    if (what === 'csi') return { volumes: [] };
    throw serviceUnavailable(`/${what} is not simulated`);
  };
  const server = createServer((request, response) => {
    const gone = new AbortController();
    response.on('close', () => response.writableEnded || gone.abort(new Error('the client disconnected')));
    function send(code: number, body: unknown): void {
      const text = JSON.stringify(body);
      response.writeHead(code, { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) }).end(text);
    }
    const { pathname, searchParams: query } = new URL(`http://agent${request.url}`);
    const path = pathname.slice(1).split('/');
    const served =
      path[0] === 'volumes'
        ? serveVolume(volumeSourcesOf(context), { request, response, names: path.slice(1), query }, gone.signal)
        : respond(path, gone.signal).then((body) => send(200, body));
    served.catch((error: unknown) => {
      const { code, status } = error instanceof StatusError ? error : serviceUnavailable(errorMessage(error));
      if (response.headersSent) response.destroy();
      else send(code, status);
    });
  });
  const listen = async () => {
    const listener = await host.sockets.listen(options.agentSocket, (socket) => server.emit('connection', socket));
    signal.addEventListener('abort', () => listener.close());
  };
  onStart(listen);
  return { kubeletPort: undefined };
}
