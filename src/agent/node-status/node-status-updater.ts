/**
 * Maintains this node's Node object: registers it, updates labels and status, and restores Ready at once if the node lifecycle
 * controller or another component has changed it. Also passes the pod CIDR and peers to the pod network. After an API outage, the
 * latest state is written.
 */

import type { ImageStore } from '../../images/index.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Random } from '../../lib/random.ts';
import { Backoff } from '../../lib/time/backoff.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { tokenKeyAnnotation } from '../../machinery/client/account-tokens.ts';
import type { Client } from '../../machinery/client/client.ts';
import { Informer } from '../../machinery/client/informer.ts';
import { retryDelayMs } from '../../machinery/client/retry-delay.ts';
import { type DeviceState, deviceAnnotations } from '../../machinery/devices/device-users.ts';
import { trafficLoops } from '../../machinery/diagnosis/failing-loops.ts';
import { findingAnnotation } from '../../machinery/diagnosis/findings.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { servedPortsAnnotation, takenPortsAnnotation } from '../../machinery/network/host-ports.ts';
import { probeAnnotation, probeCondition } from '../../machinery/network/network-probe.ts';
import { byPlugins, policiesAnnotation } from '../../machinery/network/policy-enforcement.ts';
import { wireguardKeyAnnotation } from '../../machinery/network/tunnel-ports.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { unless } from '../../machinery/values/status.ts';
import { unresponsiveMountsAnnotation } from '../../machinery/volumes/unresponsive-mounts.ts';
import type { PodNetwork, ProbeState } from '../../network/index.ts';
import { peersOf, rangesOf } from '../../network/index.ts';
import { type AgentOptions, nodeIpsOf } from '../agent-options.ts';
import type { HostInfo } from '../capacity/host-info.ts';
import type { PressureCondition } from '../eviction/types.ts';
import { findingOf } from '../findings.ts';
import { Waker } from '../pod-facts/waker.ts';
import type { ContainerCheck } from './container-check.ts';
import {
  type DeviceAmounts,
  nodeLabels,
  nodeStatus,
  statusDiffers,
  statusPatch,
  withoutNetworkCondition,
} from './node-object.ts';

export interface NodeStatusUpdaterOptions {
  client: Client;
  options: AgentOptions;
  hostInfo: HostInfo;
  images: ImageStore;
  network: PodNetwork;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** The container runtime. */
  containers: { runtime: { handlers: readonly string[] }; version(): string; problem(): unknown };
  containerCheck?: ContainerCheck;
  kubeletVersion: string;
}

/** Node status inputs from components that themselves depend on the Node. */
export interface NodeFacts {
  /** Runs after the pod network has started and before any pod is connected to it. */
  onNetworkStarted: () => Promise<void>;
  /** The active pressure conditions. Call `refresh` after a change. */
  pressure: () => ReadonlySet<PressureCondition>;
  /** The result of the pod network probe; undefined while none runs. Call `refresh` after a change. */
  probed: () => ProbeState | undefined;
  /** The node is shutting down. Call `refresh` after a change. */
  switchedOff: () => boolean;
  /** 0 when it is closed. Call `refresh` after a change. */
  kubeletPort: () => number;
  /** Device counts by resource. Call `refresh` after a change. */
  devices: () => DeviceAmounts;
  /** Device assignments, for display. Call `refresh` after a change. */
  deviceStates: () => readonly DeviceState[];
  /** The ID of the key that signed the service account tokens of all pods; undefined while several are in use. */
  tokenKey: () => string | undefined;
  /** The names of the mounts that hang. */
  unresponsiveMounts: () => readonly string[];
}

/** How often images are checked. Nothing is written if nothing changed. */
const pollIntervalMs = 10_000;
/** How often the pod network polls state that sends no notification, such as whether direct routes still work. */
const repairIntervalMs = 30_000;
/** Changes of Nodes arrive in bursts, and each pass goes over all Nodes. So the wait grows with their number. */
const batchMsOf = (peers: number) => Math.max(10, peers / 2);
/** A Node stays Ready this long while a restarted agent starts the pod network. That takes 10 s on a busy host. */
export const networkStartMs = 30_000;
const stillStarting = 'the pod network is not up: it is still starting';
const retryMsMin = 200;
const retryMsMax = 5_000;

export class NodeStatusUpdater {
  readonly #options: NodeStatusUpdaterOptions;
  readonly #own: Informer<Node>;
  /** All Nodes, reduced by `networkPart`. */
  readonly nodes: Informer<Node>;
  readonly #waker: Waker;
  readonly #stop = new AbortController();
  readonly #networkStarted = Promise.withResolvers<void>();
  readonly #known = Promise.withResolvers<void>();
  readonly #networkReported = Promise.withResolvers<void>();
  /** Resolves when the Node was seen in the API. */
  readonly known = this.#known.promise;
  readonly networkStarted = this.#networkStarted.promise;
  /** Resolves when the Node in the API reports that the pod network has started. */
  readonly networkReported = this.#networkReported.promise;
  readonly #labelListeners: (() => void)[] = [];
  readonly #portListeners: (() => void)[] = [];
  #networkUp = false;
  #podCidr = '';
  #networkError: unknown;
  #appliedPeers: string | undefined;
  #node: Node;
  #loops: Promise<void>[] = [];
  #batch: Timer | undefined;
  #peerCount = 0;
  #poller: RepeatingTask | undefined;
  #repair: RepeatingTask | undefined;

  constructor(options: NodeStatusUpdaterOptions) {
    this.#options = options;
    const { client, clock, random, logger } = options;
    const common = { client, clock, random, logger, resource: nodes };
    this.#own = new Informer({ ...common, fieldSelector: `metadata.name=${options.options.nodeName}` });
    this.nodes = new Informer({ ...common, networkOnly: true });
    this.#waker = new Waker(clock);
    this.#node = this.#wantedNode();
  }

  /** This node's Node as last seen, or as it will be registered. */
  get node(): Node {
    return this.#node;
  }

  /** Calls the listener when the labels of `node` change. */
  onLabels(listener: () => void): void {
    this.#labelListeners.push(listener);
  }

  /** Calls the listener when the addresses of `node` change, or the ports that it reports as in use. */
  onPorts(listener: () => void): void {
    this.#portListeners.push(listener);
  }

  start(facts: NodeFacts): void {
    const { clock, logger } = this.#options;
    this.#own.onChange(({ type, object }) => {
      if (type !== 'deleted') this.#seen(object);
      this.#waker.wake();
    });
    this.nodes.onChange(() => {
      this.#batch ??= clock.setTimer(batchMsOf(this.#peerCount), () => {
        this.#batch = undefined;
        this.#waker.wake();
      });
    });
    this.#poller = new RepeatingTask({
      health: undefined,
      clock,
      intervalMs: pollIntervalMs,
      run: () => this.#waker.wake(),
      onError: (error) => logger.error({ error }, 'periodic node status check failed'),
    });
    this.#poller.start();
    this.#repair = new RepeatingTask({
      health: new LoopHealth('direct routes', logger),
      clock,
      intervalMs: repairIntervalMs,
      run: () => (this.#networkUp ? this.#options.network.repair() : undefined),
      onError: (error) => logger.warn({ error }, 'failed to check the pod network'),
    });
    this.#repair.start();
    const signal = this.#stop.signal;
    this.#loops = [
      this.#own.start(signal),
      this.nodes.start(signal),
      this.#loop('the node status', signal, async () => {
        const isConnected = this.#networkUp;
        await this.#syncNode(facts);
        if (isConnected) this.#networkReported.resolve();
      }),
      this.#loop(trafficLoops.podNetwork, signal, () => this.#keepNetwork(facts)),
    ];
  }

  /** The network and the Node remain. */
  async stop(): Promise<void> {
    this.#stop.abort(new Error('the agent is stopping'));
    await this.#poller?.stop();
    await this.#repair?.stop();
    await Promise.all(this.#loops);
    this.#batch?.cancel();
  }

  /** Removes what the probe has published: other nodes must not probe this one while no agent responds. */
  async withdrawProbe(signal: AbortSignal): Promise<void> {
    if (!probeCondition(this.#node)) return;
    const { client, options } = this.#options;
    const patch = { metadata: { annotations: { [probeAnnotation]: null } }, status: { conditions: [withoutNetworkCondition] } };
    this.#seen(await client.patch(nodes, options.nodeName, 'strategic', patch, { subresource: 'status', signal }));
  }

  /** Updates the status at once, for example after an image was imported. */
  refresh(): void {
    this.#waker.wake();
  }

  async #loop(name: string, signal: AbortSignal, run: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#options;
    const backoff = new Backoff(retryMsMin, retryMsMax);
    const health = new LoopHealth(name, logger);
    while (!signal.aborted) {
      const seen = this.#waker.count;
      try {
        await run();
        backoff.reset();
        health.succeeded();
        await this.#waker.sleep(seen, clock.wallMs() + pollIntervalMs, signal);
      } catch (error) {
        if (signal.aborted) return;
        health.failed(error);
        logger.warn({ error }, `failed to sync ${name}; retrying`);
        const waitMs = retryDelayMs(backoff.nextMs(), error, this.#options.random);
        await this.#waker.sleep(this.#waker.count, clock.wallMs() + waitMs, signal);
      }
    }
  }

  #wantedNode(): Node {
    const { options, hostInfo } = this.#options;
    return {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: options.nodeName, labels: nodeLabels(options, hostInfo.architecture) },
      spec: {},
    };
  }

  /** Ensures that the Node exists and has the right labels and status. */
  async #syncNode(facts: NodeFacts): Promise<void> {
    const { client, options, logger } = this.#options;
    const signal = this.#stop.signal;
    await this.#own.synced(signal);
    if (!this.#own.get(undefined, options.nodeName)) {
      this.#seen(await this.#register(signal));
      logger.info({ node: options.nodeName }, 'node registered');
    }
    const node = this.#node;
    // The pods and their network outlive an agent. NotReady would taint the node, and evict those that do not tolerate it.
    if (isReady(node) && this.#isNetworkStarting && !facts.switchedOff()) return;
    const missing = Object.entries(this.#wantedNode().metadata.labels!).filter(
      ([key, value]) => node.metadata.labels?.[key] !== value,
    );
    const problem = await this.#problem(facts);
    const finding = findingOf(problem);
    const status = await this.#status(node, facts, problem);
    const report = facts.probed()?.report;
    const differs = statusDiffers(status, node.status);
    const leavesPolicies = this.#options.network.leavesPolicies || this.#options.options.disabled?.includes('network-policy');
    const annotations = Object.entries({
      [findingAnnotation]: finding && JSON.stringify(finding),
      ...deviceAnnotations(facts.deviceStates()),
      [tokenKeyAnnotation]: facts.tokenKey() ?? node.metadata.annotations?.[tokenKeyAnnotation],
      [policiesAnnotation]: leavesPolicies ? byPlugins : undefined,
      [probeAnnotation]: report && JSON.stringify(report),
      [unresponsiveMountsAnnotation]: facts.unresponsiveMounts().join('\n') || undefined,
      // Known once the pod network has started.
      ...(this.#networkUp
        ? { [wireguardKeyAnnotation]: this.#options.network.publicKey, ...this.#options.network.annotations }
        : {}),
    }).filter(([key, value]) => node.metadata.annotations?.[key] !== value);
    if (missing.length === 0 && annotations.length === 0 && !differs) return;
    // A strategic merge keeps other components' conditions and addresses. Labels are sent with the status, as kubelets do, so that a
    // webhook or policy that protects Nodes cannot keep the node from becoming Ready.
    const metadata = {
      labels: Object.fromEntries(missing),
      annotations: Object.fromEntries(annotations.map(([key, value]) => [key, value ?? null])),
    };
    const patch = {
      ...(missing.length + annotations.length > 0 && { metadata }),
      ...(differs && { status: statusPatch(status, node.status) }),
    };
    this.#seen(await client.patch(nodes, options.nodeName, 'strategic', patch, { subresource: 'status', signal }));
  }

  /** Write responses and watch events arrive in any order, so the newest version wins. */
  #seen(node: Node): void {
    const another = node.metadata.uid !== this.#node.metadata.uid;
    this.#known.resolve();
    if (!another && versionOf(node) < versionOf(this.#node)) return;
    const { metadata: before, status } = this.#node;
    this.#node = node;
    if (!sameJson(before.labels, node.metadata.labels)) for (const listener of this.#labelListeners) listener();

    const hasChanged = (key: string) => before.annotations?.[key] !== node.metadata.annotations?.[key];
    const hasMoved = !sameJson(status?.addresses, node.status?.addresses);
    if (hasMoved || [takenPortsAnnotation, servedPortsAnnotation].some(hasChanged))
      for (const listener of this.#portListeners) listener();
  }

  async #register(signal: AbortSignal): Promise<Node> {
    const { client, options } = this.#options;
    const created = await unless('AlreadyExists', client.create(nodes, this.#wantedNode(), { signal }));
    return created ?? client.get(nodes, options.nodeName, { signal });
  }

  /** The error that keeps pods from starting here. */
  async #problem({ switchedOff }: NodeFacts): Promise<unknown> {
    if (switchedOff()) return 'node is shutting down';
    const { containers, containerCheck, network } = this.#options;
    if (this.#networkUp) return containers.problem() ?? (await containerCheck?.problem()) ?? (await network.problem?.());
    if (this.#isNetworkStarting) return stillStarting;
    return this.#networkError ?? 'the pod network is not up: the node has no podCIDR yet';
  }

  get #isNetworkStarting(): boolean {
    return !this.#networkUp && !this.#networkError && Boolean(rangesOf(this.#node));
  }

  #setNetworkError(error: unknown): void {
    // Only the first wakes the loops: each later one would cut the backoff short.
    if (!this.#networkError) this.#waker.wake();
    this.#networkError = error;
  }

  async #status(node: Node, { pressure, probed, kubeletPort, devices }: NodeFacts, problem: unknown) {
    const { options, hostInfo, images, clock, containers, kubeletVersion } = this.#options;
    const present = await images.list();
    const notReady = problem === undefined ? undefined : { reason: 'KubeletNotReady', message: errorMessage(problem) };
    const verdict = probed()?.verdict;
    return nodeStatus({
      options,
      nodeIps: nodeIpsOf(options, node),
      hostInfo,
      runtimeVersion: containers.version(),
      kubeletVersion,
      images: present,
      handlers: containers.runtime.handlers,
      notReady,
      network: verdict && { ...verdict, isUnavailable: verdict.markedBy !== undefined },
      pressure: pressure(),
      kubeletPort: kubeletPort(),
      devices: devices(),
      nowMs: clock.wallMs(),
      capacity: node.status?.capacity,
      conditions: node.status?.conditions ?? [],
    });
  }

  async #keepNetwork({ onNetworkStarted }: NodeFacts): Promise<void> {
    const { network, options, clock, logger } = this.#options;
    const own = this.#own.get(undefined, options.nodeName);
    const podCidr = own && rangesOf(own);
    if (!podCidr) return;
    if (!this.#networkUp) {
      const timeout = clock.setTimer(networkStartMs, () => this.#setNetworkError(this.#networkError ?? stillStarting));
      try {
        await network.start(podCidr, options.nodeIp);
        await onNetworkStarted();
      } catch (error) {
        this.#setNetworkError(new Error(`failed to start the pod network: ${errorMessage(error)}`, { cause: error }));
        throw error;
      } finally {
        timeout.cancel();
      }
      this.#podCidr = podCidr;
      this.#networkUp = true;
      this.#networkStarted.resolve();
      logger.info({ podCidr }, 'pod network started');
      this.#waker.wake();
    }
    if (this.nodes.isSynced) {
      const peers = peersOf(this.nodes.list(), options.nodeName);
      this.#peerCount = peers.length;
      const peersJson = JSON.stringify(peers);
      if (peersJson !== this.#appliedPeers) await network.setPeers(peers, this.#node);
      this.#appliedPeers = peersJson;
    }
    // Last, so that the first IP family keeps working if this node cannot have the second.
    if (podCidr !== this.#podCidr) {
      await network.start(podCidr, options.nodeIp);
      this.#podCidr = podCidr;
      logger.info({ podCidr }, 'the pod network is now dual-stack');
    }
  }
}

function versionOf(node: Node): bigint {
  return BigInt(node.metadata.resourceVersion ?? 0);
}
