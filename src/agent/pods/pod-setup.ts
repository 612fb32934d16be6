/**
 * What a pod's containers need before they start: cgroup, namespaces, address and volumes. `prepare` creates what is missing and is quick
 * when nothing is; `remove` removes everything.
 */

import { join } from 'node:path';
import { allOrFirstError } from '../../lib/async/promises.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Node, Pod, PodSpec, Service } from '../../machinery/kinds/types.ts';
import { observeDuration } from '../../machinery/metrics/agent-metrics.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import type { PodEvents } from '../../machinery/pods/pod-events.ts';
import { qosClassOf } from '../../machinery/pods/qos.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../machinery/resources/resources.ts';
import { claimNameOf } from '../../machinery/volumes/pod-claims.ts';
import type { HostPorts, NodeNetwork, PolicyEnforcer, QuorumContact, Resolver } from '../../network/index.ts';
import { type DriverVolumes, isStorageError, type KubeletDir, type LocalDisk, type Mirrors } from '../../storage/index.ts';
import type { AgentOptions } from '../agent-options.ts';
import type { Cgroups } from '../cgroups/cgroups.ts';
import type { CgroupLimits } from '../cgroups/types.ts';
import type { ClaimedDevices } from '../devices/claims/claimed-devices.ts';
import { type FenceParts, PodFence } from '../fencing/pod-fence.ts';
import { findingOf } from '../findings.ts';
import type { NodeLayout } from '../layout/node-layout.ts';
import { podCgroupLimits, unthrottled } from '../pod-facts/needs.ts';
import type { Objects, PodObjects } from '../pod-facts/objects.ts';
import type { PodContext } from '../pod-facts/pod-context.ts';
import type { PodPaths, PodRecord, RecordOf } from '../pod-facts/record.ts';
import { inForce, looser } from '../pod-facts/resize.ts';
import { hasUserNamespace, mappingOf } from '../pod-facts/user-namespaces.ts';
import type { PodRuntime, Sandboxes } from '../runtime/types.ts';
import { PodCertificates } from '../volumes/pod-certificates.ts';
import { PodTokens } from '../volumes/pod-tokens.ts';
import type { PodVolumes } from '../volumes/pod-volumes.ts';
import type { CpuManager } from './admission/cpu-manager.ts';
import type { UserRanges } from './admission/linux/user-ranges.ts';
import { type HandlerParts, runtimeHandler } from './admission/runtime-handler.ts';
import type { ReleaseParts } from './containers/container-launch.ts';
import { imageVolumeId } from './containers/image-volumes.ts';
import { kernelHostnameOf, type PodFilesRequest } from './pod-files.ts';

/** The limit on processes and threads per pod. */
export const pidsMax = 32_768;

/** How often a postponed renewal checks whether the quorum is back. */
const postponeMs = 5_000;

export interface SetupParts extends HandlerParts, ReleaseParts, FenceParts {
  deleteAll(path: string): Promise<void>;
  removeMountPoint(path: string): Promise<void>;
  podFilesExist(paths: PodPaths): Promise<boolean>;
  /** Returns problems with resolv.conf. */
  writePodFiles(pod: Pod, request: PodFilesRequest): Promise<Resolver['complaints']>;
  composeServicesOf(pod: Pod): Service[];
  newPodVolumes(options: ConstructorParameters<typeof PodVolumes>[0]): PodVolumes;
  /** Removes everything but the record and the logs. The pod must be fully stopped. */
  tearDownPod(pod: Pod, paths: PodPaths, record: PodRecord): Promise<void>;
  options: Pick<AgentOptions, 'nodeName' | 'resolvConf' | 'runtime' | 'cni'>;
  clock: Clock;
  events: PodEvents;
  logger: Logger;
  runtime: PodRuntime;
  sandboxes: Sandboxes;
  cgroups: Cgroups;
  network: NodeNetwork;
  /** See PodTokensOptions. */
  tokenKey(): string | undefined;
  /** Resolves when the pod network has started; rejects with the signal's reason. */
  networkReady(signal: AbortSignal): Promise<void>;
  /** Resolves when Services have synced, which the pod network also waits for; rejects with the signal's reason. */
  servicesRead(signal: AbortSignal): Promise<void>;
  /** The cluster DNS servers; empty while none responds. */
  clusterDns(): readonly string[];
  /** Volumes that outlive pods. */
  localDisk: LocalDisk;
  /** If unset, no volume is replicated. */
  mirrors?: Pick<Mirrors, 'isNeededBy' | 'leasedFilesOf' | 'fail' | 'handOver'>;
  driverVolumes: DriverVolumes;
  objects: Objects;
  claims: Pick<ClaimedDevices, 'prepare' | 'release' | 'healthOf'>;
  node(): Node;
  kubeletDir: KubeletDir;
  layout: NodeLayout;
  hostPorts: HostPorts;
  policies: Pick<PolicyEnforcer, 'admit'>;
  userRanges: UserRanges;
  cpuManager: CpuManager;
  contact: Pick<QuorumContact, 'state'>;
}

export class PodSetup {
  readonly volumes: PodVolumes;
  readonly fence: PodFence;
  readonly #context: PodContext;
  readonly #parts: SetupParts;
  readonly #objects: PodObjects;
  readonly #tokens: PodTokens;
  readonly #certificates: PodCertificates;
  #cgroupParent: string | undefined;
  #ready = false;
  #hasCredentials = false;

  constructor(context: PodContext, parts: SetupParts, objects: PodObjects) {
    this.#context = context;
    this.#parts = parts;
    this.#objects = objects;
    this.fence = new PodFence(context, parts, () => this.#ensureCgroup());
    const { paths } = context;
    const { executor, client, clock, logger } = parts;
    this.#tokens = new PodTokens({ client, clock, logger, tokenKey: parts.tokenKey, volumesDir: paths.volumes });
    this.#certificates = new PodCertificates({
      client,
      clock,
      logger,
      objects: parts.objects,
      node: () => parts.node(),
      volumesDir: paths.volumes,
      onResponse: () => context.waker.wake(),
    });
    const sources = {
      configMap: objects.configMap,
      secret: objects.secret,
      trustBundles: objects.trustBundles,
      token: (volume: string, path: string) => this.#tokens.get(volume, path),
      certificate: (volume: string, index: number) => this.#certificates.get(volume, index),
    };
    this.volumes = parts.newPodVolumes({
      paths,
      executor,
      clock,
      sources,
      nodeName: parts.options.nodeName,
      node: () => parts.node(),
      disk: parts.localDisk,
      driverVolumes: parts.driverVolumes,
      // The daemon may stop between the mount and the end of the setup.
      onAttached: () => this.#cgroupParent && this.fence.sync(parts.cgroups.dirOf(this.#cgroupParent)),
      kubeletDir: parts.kubeletDir,
      logMounts: parts.layout.logMounts,
      claim: (name) => client.get(persistentVolumeClaims, name, { namespace: context.pod().metadata.namespace! }),
      persistentVolume: (name) => client.get(persistentVolumes, name),
      values: context.values,
      mapping: () => mappingOf(context.pod(), context.record, paths),
      imageRoot: (volume) => parts.images.mountedRoot(imageVolumeId(context.uid, volume)),
    });
  }

  /** True while namespaces and network exist. */
  get ready(): boolean {
    return this.#ready;
  }

  /** The parent of the containers' cgroups. Only after `prepare`. */
  get cgroupParent(): string {
    return this.#cgroupParent!;
  }

  /** Checks whether namespaces and network still exist, since something else may have removed them. */
  async check(): Promise<void> {
    const { record, paths, pod } = this.#context;
    const hasAddress = pod().spec?.hostNetwork === true || record.ip !== undefined;
    const mayBeIntact = !record.ended && record.hadSandbox && hasAddress && (await this.#parts.podFilesExist(paths));
    this.#ready = mayBeIntact && (await this.#parts.sandboxes.isIntact(pod(), paths, record));
  }

  /** Rejects with the signal's reason, AgentError 'Sandbox', 'Network' or 'Volume'; records the events itself. */
  async prepare(signal: AbortSignal): Promise<void> {
    const pod = this.#context.pod();
    if (!this.#ready) {
      await this.#parts.cpuManager.give(pod, this.#context.record);
      await this.#prepareClaims(pod, signal);
    }
    await this.#ensureCgroup();
    if (hasUserNamespace(pod)) {
      // Volumes are ID-mapped to the sandbox's user namespace.
      await this.#prepareSandbox(pod, signal);
      return this.#prepareVolumes(pod, signal);
    }
    // They do not depend on each other. Wait for both, so that nothing continues during a teardown.
    await allOrFirstError([this.#prepareSandbox(pod, signal), this.#prepareVolumes(pod, signal)]);
  }

  /** Returns its directory. */
  async #ensureCgroup(): Promise<string> {
    if (!this.#cgroupParent) {
      const pod = this.#context.pod();
      // After an agent restart, containers may still use more than a resize that is not in effect yet leaves them.
      const now = inForce(pod, this.#context.record);
      await this.limit((limits) => looser(limits(now.spec!), limits(pod.spec!)));
    }
    return this.#parts.cgroups.dirOf(this.cgroupParent);
  }

  /** Rejects with AgentError 'Device' while a driver is unavailable or cannot prepare its devices. */
  async #prepareClaims(pod: Pod, signal: AbortSignal): Promise<void> {
    try {
      await this.#parts.claims.prepare(pod, signal);
    } catch (error) {
      signal.throwIfAborted();
      const message = `Failed to prepare dynamic resources: ${errorMessage(error)}`;
      this.#parts.events.record(pod, 'Warning', 'FailedPrepareDynamicResources', message, undefined, findingOf(error));
      throw error;
    }
  }

  async #prepareSandbox(pod: Pod, signal: AbortSignal): Promise<void> {
    const parts = this.#parts;
    try {
      if (!pod.spec?.hostNetwork) await parts.networkReady(signal);
      // Cluster DNS and Service variables depend on Services. A static pod does not wait for the API.
      else if (!this.#context.record.static) await parts.servicesRead(signal);
      signal.throwIfAborted();
      await this.check();
      if (!this.#ready) await this.#makeSandbox(pod, signal);
    } catch (error) {
      signal.throwIfAborted();
      const message = `Failed to create pod sandbox: ${errorMessage(error)}`;
      parts.events.record(pod, 'Warning', 'FailedCreatePodSandBox', message, undefined, findingOf(error));
      throw error;
    }
  }

  async #prepareVolumes(pod: Pod, signal: AbortSignal): Promise<void> {
    const parts = this.#parts;
    await this.#objects.synced(signal);
    try {
      for (const credentials of this.#renewable) await credentials.ensure(pod, signal);
      this.#hasCredentials = true;
      await this.volumes.setUp(pod, signal);
      this.fence.sync(parts.cgroups.dirOf(this.cgroupParent));
      await parts.layout.addVolumes(pod);
    } catch (error) {
      if (isStorageError(error, 'Volume'))
        parts.events.record(pod, 'Warning', 'FailedMount', error.message, undefined, findingOf(error));
      throw error;
    }
  }

  /** Sets the pod-level limits, computed by `make`. AgentError 'Cgroup', or the kernel's error. */
  async limit(make: (limits: (spec: PodSpec) => CgroupLimits) => CgroupLimits): Promise<void> {
    const parts = this.#parts;
    const { uid, pod, record } = this.#context;
    const qos = pod().status?.qosClass ?? qosClassOf(pod().spec!);
    const requested = make((spec) => podCgroupLimits(spec, pidsMax));
    const limits = record.ownProcessors ? unthrottled(requested) : requested;
    const beganMs = parts.clock.monotonicMs();
    this.#cgroupParent = await parts.cgroups.ensurePod(uid, qos as 'Burstable', limits);
    observeDuration('cgroups', { operation_type: 'create' }, (parts.clock.monotonicMs() - beganMs) / 1_000);
    this.fence.sync(parts.cgroups.dirOf(this.cgroupParent));
  }

  /** Whether the current signing key has signed the pod's tokens. */
  get hasCurrentTokens(): boolean {
    return this.#tokens.areCurrent(this.#context.pod());
  }

  /** Without the quorum, a renewal would delay each restart of a container until its request has timed out. */
  get #postponesRenewal(): boolean {
    return this.#hasCredentials && this.#parts.contact.state === 'lost';
  }

  get #renewable(): (PodTokens | PodCertificates)[] {
    return this.#postponesRenewal ? [] : [this.#tokens, this.#certificates];
  }

  /** When files of the pod must be renewed even without changes (wall time). */
  get renewAtMs(): number {
    if (!this.#ready) return Number.POSITIVE_INFINITY;
    const pod = this.#context.pod();
    const { driverVolumes, clock } = this.#parts;
    const dueAtMs = Math.min(
      this.#tokens.dueAtMs(pod),
      this.#certificates.dueAtMs(pod),
      driverVolumes.dueAtMs(this.#context.uid),
    );
    return this.#postponesRenewal ? Math.max(dueAtMs, clock.wallMs() + postponeMs) : dueAtMs;
  }

  /** Updates the files in volumes. If a source no longer exists, they stay as they are. */
  async refresh(signal: AbortSignal): Promise<void> {
    const pod = this.#context.pod();
    let hasAll = true;
    for (const credentials of this.#renewable) {
      try {
        await credentials.ensure(pod, signal);
      } catch (error) {
        if (!isStorageError(error, 'Volume')) throw error;
        this.#parts.logger.warn({ error, pod: pod.metadata.name }, "a pod's token or certificate is not available yet");
        hasAll = false;
      }
    }
    this.#hasCredentials = hasAll;

    await this.volumes.refresh(pod);
    const { clock, driverVolumes, logger } = this.#parts;
    if (clock.wallMs() < driverVolumes.dueAtMs(this.#context.uid)) return;
    try {
      await this.volumes.republish(pod, signal);
    } catch (error) {
      signal.throwIfAborted();
      logger.warn({ error, pod: pod.metadata.name }, 'failed to republish a CSI volume; retrying');
    }
  }

  /** Containers cannot be stopped while they block on a replicated volume whose other replicas do not respond. */
  async failVolumes(): Promise<void> {
    await this.#parts.mirrors?.fail(this.#context.pod());
  }

  /** Unmounts volumes that other nodes may now attach. They are remounted before the pod starts. The pod must be fully stopped. */
  async releaseAttachedVolumes(): Promise<void> {
    const { driverVolumes, mirrors, localDisk, unmountBelow, deleteAll, removeMountPoint } = this.#parts;
    const { uid, paths } = this.#context;
    const pod = this.#context.pod();
    const isMirrored = mirrors?.isNeededBy(pod) === true;
    if (!isMirrored && !driverVolumes.hasAttached(uid)) return;

    await this.#parts.layout.removeVolumes(uid);
    // While a mount point exists, other mount namespaces keep their copies of its mount, and so the device.
    for (const dir of [paths.subPaths, paths.mapped]) {
      await unmountBelow(dir);
      await deleteAll(dir);
    }
    await driverVolumes.release(uid, { mayRemount: true });
    if (!isMirrored) return;
    const claimed = (pod.spec?.volumes ?? []).filter((volume) => claimNameOf(pod, volume) !== undefined);
    for (const { name } of claimed) {
      await unmountBelow(join(paths.volumes, name));
      await removeMountPoint(join(paths.volumes, name));
    }
    await localDisk.devices.release();
    await localDisk.space.release();
  }

  /** Removes everything except the logs. The pod must be fully stopped. */
  async remove(): Promise<void> {
    const parts = this.#parts;
    const { paths, record, pod } = this.#context;
    this.#certificates.release();
    await parts.tearDownPod(pod(), paths, record);
    // Otherwise the volumes stay here for a moment, so that a pod that is only restarted keeps its node.
    if (isLeaving(pod(), parts.node())) await parts.mirrors?.handOver(pod());
    this.#ready = false;
    this.#cgroupParent = undefined;
  }

  async #makeSandbox(pod: Pod, signal: AbortSignal): Promise<void> {
    const parts = this.#parts;
    const { paths, uid, save, publish } = this.#context;
    const record: RecordOf<'pods/pod-setup.ts'> = this.#context.record;
    const { options, network } = parts;
    const { nodeName } = options;
    record.runtimeHandler = await runtimeHandler(pod, parts, signal);
    // The record is on disk before the first mount, so that the next agent finds what a crash leaves behind.
    record.hadSandbox = true;
    record.ip = undefined;
    record.ips = undefined;
    if (hasUserNamespace(pod)) record.firstUserId = await parts.userRanges.take(uid);
    await save();
    const hostname = kernelHostnameOf(pod, nodeName);
    await parts.sandboxes.ensure({ pod, paths, record, hostname, cgroupParent: this.cgroupParent });
    const namedNetns = await parts.layout.addNetwork(pod);
    // Some CNI plugins pass the path to a pod of theirs, which mounts only /run/netns.
    const netns = options.cni?.podNetwork && namedNetns ? namedNetns : paths.netns;
    const devicesOf = (resource: string) => Object.values(record.devices ?? {}).flatMap((held) => held[resource]?.ids ?? []);
    const setup = pod.spec?.hostNetwork ? undefined : await network.attach(uid, netns, { pod, signal, devicesOf });
    if (setup) {
      await parts.policies.admit(pod, setup.ips);
      await parts.hostPorts.lead(uid, setup.ips);
    }
    const nodeIp = parts.node().status?.addresses?.find(({ type }) => type === 'InternalIP')?.address;
    const problems = await parts.writePodFiles(pod, {
      paths,
      nodeName,
      nodeIp,
      mapping: mappingOf(pod, record, paths),
      ips: setup?.ips ?? this.#context.addresses(),
      services: parts.composeServicesOf(pod),
      clusterDns: parts.clusterDns(),
      resolvConf: options.resolvConf,
    });
    for (const { reason, message } of problems) parts.events.record(pod, 'Warning', reason, message);
    // Last, since the sandbox counts as complete once the address is recorded.
    record.ip = setup?.ip;
    record.ips = setup && [...setup.ips];
    this.#ready = true;
    await save();
    publish();
  }
}

/** Whether the pod was evicted, or its node is being drained or shut down. */
function isLeaving(pod: Pod, { spec }: Node): boolean {
  const isShuttingDown = spec?.taints?.some(({ key }) => key === 'node.kubernetes.io/not-ready') === true;
  return isConditionTrue(pod, 'DisruptionTarget') || spec?.unschedulable === true || isShuttingDown;
}
