/** Composes the node's pod management: limits, stats, eviction and termination. */

import { withoutNestedMounts } from '../../host/linux/file-systems/mounts.ts';
import { abortable } from '../../lib/async/deferred.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { composeServicesOf } from '../../machinery/network/compose-services.ts';
import type { ClusterDns, PortOwners, ServiceParts } from '../../network/index.ts';
import type { CsiParts, LocalVolumeParts } from '../../storage/index.ts';
import { readCpus } from '../cgroups/cpu-topology.ts';
import { DiskMeter } from '../eviction/disk-meter.ts';
import { readSignals } from '../eviction/linux/signals.ts';
import { PodMeter } from '../eviction/pod-meter.ts';
import { PressureRelief } from '../eviction/pressure-relief.ts';
import { awaitEndpointSync } from '../fencing/lease-watch.ts';
import { scalarsOf } from '../node-status/node-object.ts';
import { CpuLedger } from '../pod-facts/exclusive-cpus.ts';
import { CpuManager } from '../pods/admission/cpu-manager.ts';
import { UserNamespaceCheck } from '../pods/admission/linux/user-namespace.ts';
import { UserRanges } from '../pods/admission/linux/user-ranges.ts';
import { ComposeRoots } from '../pods/containers/compose-roots.ts';
import type { ExitWatch } from '../pods/containers/linux/exit-watch.ts';
import { nodeFacts } from '../pods/containers/linux/host-facts.ts';
import { drainEndpoints, withdrawEndpoints } from '../pods/endpoint-drain.ts';
import { GracefulShutdown } from '../pods/graceful-shutdown.ts';
import { withLinuxParts } from '../pods/linux/index.ts';
import { PodManager } from '../pods/pod-manager.ts';
import { serviceLinks } from '../pods/service-links.ts';
import { namespacesOf } from '../runtime/sandboxes.ts';
import { findPod } from '../server/targets.ts';
import type { DeviceParts } from './devices.ts';
import type { DiskReclaimParts } from './disk.ts';
import type { LeaseParts } from './fencing.ts';
import type { LayoutParts } from './layout.ts';
import type { NodeContext } from './node.ts';
import type { StandbyParts } from './standby.ts';

/** What pods need from the operating system. */
export const linuxPods = { withSystemParts: withLinuxParts, nodeFacts, awaitEndpointSync };

export type PodParts = Awaited<ReturnType<typeof podsPart>>;

interface Needs
  extends NodeContext,
    ServiceParts,
    LocalVolumeParts,
    CsiParts,
    DeviceParts,
    LayoutParts,
    LeaseParts,
    StandbyParts,
    DiskReclaimParts {
  exits: ExitWatch;
  dns: ClusterDns;
  later: { ports: PortOwners; endpointsSynced(revision: number, signal: AbortSignal): Promise<void> };
}

/** Its start adopts the pods of the previous agent. */
export async function podsPart(context: Needs, system = linuxPods) {
  const { options, hostInfo, events, executor, cgroups, images, clock, random, logger, later, run, onStart } = context;
  const { containers, statusUpdater, node, services, slices, dns, devices, claims, leaseGate } = context;
  const { dataDir, leaseSocket } = options;

  /** Resolves once all live nodes route by the EndpointSlices as of this revision. */
  async function awaitEndpointSync(revision: number, signal: AbortSignal): Promise<void> {
    await Promise.all([
      later.endpointsSynced(revision, signal),
      leaseSocket && system.awaitEndpointSync(leaseSocket, revision, signal),
    ]);
  }
  const endpointsOf = ({ metadata }: Pod) => ({ slices: () => slices.list(metadata.namespace), awaitEndpointSync, clock });

  const diskMeter = new DiskMeter({ executor, logger, isolate: withoutNestedMounts });
  const meter = new PodMeter({ cgroups, images, disk: diskMeter });
  const pressure = new PressureRelief({
    settings: context.eviction,
    readSignals: context.readSignals ?? (() => readSignals(dataDir)),
    usage: (pod, resource, signal) => meter.usage(pod, resource, signal),
    enforceFloors: context.enforceFloors,
    reclaimDisk: context.reclaimDisk,
    events,
    node,
    clock,
    logger,
    onChange: () => statusUpdater.refresh(),
  });

  const switchOff = new GracefulShutdown(context, statusUpdater);
  context.defer(() => switchOff.begun && context.mirrors.disconnect());
  /** The id of the service account signing key, as the daemon reported it. */
  const signing: { key?: string } = {};
  const cpuManager = new CpuManager(context, await cpuLedger(context));

  const composeRoots = new ComposeRoots({
    ...context,
    pods: () => manager,
    cachedServices: (namespace) => services.list(namespace),
  });
  const manager: PodManager = new PodManager(
    system.withSystemParts({
      ...context,
      tokenKey: () => signing.key,
      networkReady: (signal) => abortable(statusUpdater.networkStarted, signal),
      servicesRead: (signal) => services.synced(signal),
      runtime: containers.runtime,
      sandboxes: containers.sandboxes,
      passingStatuses: new Set(),
      portHolderOf: (pod) => later.ports.holderOf(pod),
      cpuManager,
      composeRoots,
      userRanges: new UserRanges({ seed: dataDir }),
      userNamespaces: new UserNamespaceCheck(executor, dataDir),
      departed: (pod, signal) => drainEndpoints(pod, endpointsOf(pod), signal),
      withdrawn: (pod, report, signal) => withdrawEndpoints(pod, report, endpointsOf(pod), signal),
      scalars: () => scalarsOf(node(), hostInfo, devices.amounts()),
      pressure: () => pressure.conditions,
      meter,
      gate: leaseGate,
      switchedOff: () => switchOff.begun,
      ...(await system.nodeFacts({ ...context, dataDir })),
      editSources: [devices.edits, claims.edits],
      clusterDns: () => dns.servers,
      composeServicesOf: (pod) => composeServicesOf(pod, services.list(pod.metadata.namespace)),
      serviceLinks: (namespace, all) => serviceLinks(services.list(), namespace, all),
    }),
    random,
  );
  images.setUsers(() => manager.imageUsers());

  let arePodsAdopted = false;
  run(manager);
  run(composeRoots.sweeper);
  onStart(() => {
    arePodsAdopted = true;
  });

  return { cpuManager, diskMeter, meter, pressure, switchOff, signing, manager, arePodsAdopted: () => arePodsAdopted };
}

/** What the network's parts need to know of pods. */
export function podNamespacesPart({ manager }: PodParts) {
  function attachedPods(): Map<string, string> {
    const attached = manager.all().filter(({ record }) => record.hadSandbox && !record.ended);
    return new Map(attached.map(({ uid, paths }) => [uid, paths.netns]));
  }

  function networkNamespaceOf({ namespace, name }: { namespace: string; name: string }): string | undefined {
    const worker = findPod(manager, { namespace, pod: name });
    return namespacesOf(worker.pod(), worker.paths).net;
  }

  return { attachedPods, networkNamespaceOf };
}

export function cpuManagerPart({ cpuManager, onStart }: NodeContext & PodParts): void {
  onStart(() => cpuManager.start());
}

export function evictionPart({ pressure, manager, onStart, defer }: NodeContext & PodParts): void {
  onStart(() => pressure.start(() => manager.all()));
  defer(() => pressure.stop());
}

/** Undefined: containers get no exclusive CPUs. */
async function cpuLedger({ options, cgroups, warnNode }: NodeContext) {
  if (options.cpuManager !== 'static') return undefined;
  const usable = cgroups.usableCpus();
  if (usable !== undefined) return new CpuLedger(await readCpus(usable), options.systemReserved.cpuMilli);
  warnNode('NoExclusiveCPUs', "agent.cpuManager is static, but this node's kernel has no cpuset cgroup controller");
  return undefined;
}
