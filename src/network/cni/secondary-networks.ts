/**
 * Attaches pods to the secondary networks in their annotation, after the pod network. NetworkAttachmentDefinitions describe the
 * networks, and the node's CNI plugins attach them.
 */
import { join } from 'node:path';
import { isExecutorUnavailable } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { CoalescingWriter } from '../../lib/async/coalescing-writer.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Client } from '../../machinery/client/client.ts';
import { about } from '../../machinery/diagnosis/findings.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { networkAttachmentDefinitions } from '../../machinery/network/network-attachments.ts';
import { configSourceAnnotation } from '../../machinery/pods/mirror-pods.ts';
import { pods } from '../../machinery/resources/resources.ts';
import { isReason, unless } from '../../machinery/values/status.ts';
import { NetworkError } from '../errors.ts';
import type { ConnectedPod, PodNetwork } from '../pod/types.ts';
import { withMethods } from '../with-methods.ts';
import { Attachments } from './attachments.ts';
import { argumentsOf, withCapabilityArgs, withDevice } from './capabilities.ts';
import { DhcpDaemon } from './dhcp-daemon.ts';
import { type Attachment, planAttachment } from './network-calls.ts';
import type { NetworkDir } from './network-dir.ts';
import { type NetworkList, parseNetwork } from './network-list.ts';
import { networkStatus, type ShownNetwork, statusAnnotation } from './network-status.ts';
import type { Plugins } from './plugins.ts';
import { routeToCluster, setUpRoutes } from './pod-routes.ts';
import { interfacesOf } from './result.ts';
import { type SelectedNetwork, selectedNetworks } from './selection.ts';

export interface SecondaryNetworksOptions {
  network: PodNetwork;
  /** Unset: pods can only be detached. */
  client?: Client;
  executor: Executor;
  plugins: Plugins;
  networks: NetworkDir;
  dataDir: string;
  logger: Logger;
  /** CIDRs in which pods may have addresses, besides the nodes' pod CIDRs. */
  podRanges?: readonly string[];
}

/** Multus' NetworkAttachmentDefinition annotation. Names the device plugin resource that the network's plugins need. */
const resourceAnnotation = 'k8s.v1.cni.cncf.io/resourceName';
/** The name of the default network in a pod's network status. */
const defaultName = 'kontiki';

/** Wraps the pod network so that it also attaches secondary networks. */
export function withSecondaryNetworks(options: SecondaryNetworksOptions): PodNetwork {
  const { network } = options;
  const further = new SecondaryNetworks(options);
  return withMethods(network, {
    async attach(podUid, netnsFile, call) {
      const selected = call ? selectedNetworks(call.pod) : [];
      const setup = await network.attach(podUid, netnsFile, call);
      if (call && !call.isForRuntime) await further.attach(call, { netnsFile, ips: setup.ips, mac: setup.mac }, selected);
      return setup;
    },
    async detach(podUid) {
      await further.detach(podUid);
      await network.detach(podUid);
    },
    async setPeers(peers, own) {
      await network.setPeers(peers, own);
      further.setRanges({ pods: peers.flatMap(({ podCidr }) => podCidr.split(',')) });
    },
    async setServices(frontends, ranges) {
      await network.setServices(frontends, ranges);
      further.setRanges({ services: ranges });
    },
    async start(podCidr, nodeIp) {
      await network.start(podCidr, nodeIp);
      further.setRanges({ own: [...podCidr.split(','), ...(options.podRanges ?? [])] });
    },
    async adopt(pods) {
      await network.adopt(pods);
      await further.adopt(new Set(pods.keys()));
    },
    async repair() {
      await network.repair();
      further.tend();
    },
    async stop() {
      await further.stop();
      await network.stop();
    },
  });
}

interface PodNetworkInfo {
  netnsFile: string;
  /** The pod's IPs in the default network. */
  ips: readonly string[];
  mac: string | undefined;
}

interface ClusterRanges {
  own?: readonly string[];
  pods?: readonly string[];
  services?: readonly string[];
}

/** Gives each network the next of the pod's devices, in annotation order. */
function deviceAllocatorOf({ devicesOf }: ConnectedPod): (resource: string) => string | undefined {
  const taken = new Map<string, number>();
  return (resource) => {
    const index = taken.get(resource) ?? 0;
    taken.set(resource, index + 1);
    return devicesOf?.(resource)[index];
  };
}

class SecondaryNetworks {
  readonly #options: SecondaryNetworksOptions;
  readonly #attachments: Attachments;
  readonly #dhcp: DhcpDaemon;
  readonly #tending: CoalescingWriter;
  #ranges: ClusterRanges = {};
  /** The CIDRs for which all pods have routes. */
  #routed = '';
  /** Network statuses not yet written to the API, by pod uid. */
  readonly #unreported = new Map<string, () => Promise<void>>();

  constructor(options: SecondaryNetworksOptions) {
    this.#options = options;
    const { plugins, executor, dataDir, logger } = options;
    const dir = join(dataDir, 'cni');
    this.#dhcp = new DhcpDaemon({ plugins, executor, dir, logger });
    this.#attachments = new Attachments({
      plugins,
      dir: join(dir, 'further-networks'),
      logger,
      prepare: async (attachments) => {
        if (await this.#dhcp.serve(attachments)) await this.#dhcp.renew(this.#all());
      },
    });
    this.#tending = new CoalescingWriter({
      health: new LoopHealth('secondary networks', logger),
      write: () => this.#tend(),
      onError: (error) =>
        isExecutorUnavailable(error) || logger.warn({ error }, 'failed to reconcile secondary pod networks; retrying'),
      // `tend` is called regularly.
      retry: () => undefined,
    });
  }

  /** Rejects with NetworkError 'Network' or the signal's reason, leaving nothing attached. */
  async attach(call: ConnectedPod, podInfo: PodNetworkInfo, selected: readonly SelectedNetwork[]): Promise<void> {
    const { pod, signal } = call;
    const uid = pod.metadata.uid as string;
    if (selected.length === 0 && this.#attachments.of(uid).length === 0) return;
    const wanted: Attachment[] = [];
    const nextDevice = deviceAllocatorOf(call);
    for (const network of selected) wanted.push(await this.#plan(pod, podInfo, network, nextDevice, signal));
    const made = await this.#attachments.attach(uid, wanted, signal);
    if (made.length === 0) return;
    await this.#route(made);
    const { ips, mac } = podInfo;
    const own = { name: 'eth0', ...(mac && { mac }), ips, gateways: [], dns: {} };
    const shown = made.map(({ result, interface: name }, index): ShownNetwork => {
      const { namespace, name: network } = selected[index] as SelectedNetwork;
      return { name: `${namespace}/${network}`, interfaces: interfacesOf(result, name) };
    });
    this.#unreported.set(uid, () =>
      this.#reportStatus(pod, [{ name: defaultName, interfaces: [own], isDefault: true }, ...shown]),
    );
    await this.#tending.written().catch(() => undefined);
  }

  async detach(podUid: string): Promise<void> {
    this.#unreported.delete(podUid);
    await this.#attachments.detach(podUid);
  }

  async adopt(podUids: ReadonlySet<string>): Promise<void> {
    await this.#attachments.adopt(podUids);
    this.tend();
  }

  /** Sets the CIDRs that pods reach through the pod network, regardless of their default route. */
  setRanges(ranges: ClusterRanges): void {
    Object.assign(this.#ranges, ranges);
    this.tend();
  }

  /** Retries failed work in the background. */
  tend(): void {
    this.#tending.changed();
  }

  async stop(): Promise<void> {
    await this.#attachments.adopt(new Set());
    await this.#dhcp.rest(() => []);
  }

  async #tend(): Promise<void> {
    await this.#attachments.retry();
    if (await this.#dhcp.serve(this.#all())) await this.#dhcp.renew(this.#all());
    await this.#dhcp.rest(() => this.#all());
    const ranges = this.#clusterRanges().join();
    if (ranges !== this.#routed)
      for (const attachments of this.#attachments.all().values()) await this.#routeToCluster(attachments);
    this.#routed = ranges;
    for (const [uid, report] of this.#unreported) {
      await report();
      this.#unreported.delete(uid);
    }
  }

  #all(): Attachment[] {
    return [...this.#attachments.all().values()].flat();
  }

  #clusterRanges(): string[] {
    const { own = [], pods: others = [], services = [] } = this.#ranges;
    return [...own, ...others, ...services].filter(Boolean);
  }

  async #plan(
    pod: Pod,
    { netnsFile }: PodNetworkInfo,
    selected: SelectedNetwork,
    nextDevice: (resource: string) => string | undefined,
    signal?: AbortSignal,
  ): Promise<Attachment> {
    const { resource, ...list } = await this.#definition(selected, signal);
    const device = resource && nextDevice(resource);
    const plugins = withDevice(withCapabilityArgs(list.plugins, selected), device).map((plugin) => this.#dhcp.connect(plugin));
    const { defaultRoute } = selected;
    const capabilities = { ...selected.capabilities, ...(device && { deviceID: device }) };
    const containerId = pod.metadata.uid as string;
    const parameters = { containerId, netnsFile, interface: selected.interface, args: argumentsOf(pod), capabilities };
    const attachment = await planAttachment(this.#options.plugins, { ...list, plugins }, parameters, signal);
    return { ...attachment, ...(defaultRoute && { defaultRoute }) };
  }

  /** The network's definition, with the resource whose devices its plugins need. */
  async #definition({ namespace, name }: SelectedNetwork, signal?: AbortSignal): Promise<NetworkList & { resource?: string }> {
    const { client, networks } = this.#options;
    const shown = `NetworkAttachmentDefinition ${namespace}/${name}`;
    try {
      const definition = await client?.get(networkAttachmentDefinitions, name, { namespace, signal });
      const config = definition?.spec?.config;
      const resource = definition?.metadata.annotations?.[resourceAnnotation];
      const its = resource ? { resource } : {};
      if (!config?.trim()) return { ...(await networks.find(name)), ...its };
      const list = parseNetwork(config, shown, name);
      if (list.plugins.length > 0) return { ...list, ...its };
      throw new NetworkError('Network', `${shown}: the network has no plugins`, about({ type: 'network-wrong', place: shown }));
    } catch (error) {
      if (!isReason(error, 'NotFound')) throw error;
      const finding = about({ type: 'missing', kind: 'NetworkAttachmentDefinition', namespace, name });
      throw new NetworkError('Network', `${shown}, which the pod references, was not found`, finding);
    }
  }

  /** Called right after the pod gets its interfaces. */
  async #route(attachments: readonly Attachment[]): Promise<void> {
    const [{ netnsFile = '' } = {}] = attachments;
    const withDefaultRoute = attachments.find(({ defaultRoute }) => defaultRoute);
    const elsewhere = withDefaultRoute?.defaultRoute && {
      interface: withDefaultRoute.interface,
      gateways: withDefaultRoute.defaultRoute,
    };
    await setUpRoutes(this.#options.executor, netnsFile, elsewhere);
    await this.#routeToCluster(attachments);
  }

  async #routeToCluster(attachments: readonly Attachment[]): Promise<void> {
    const withDefaultRoute = attachments.find(({ defaultRoute, result }) => defaultRoute && result !== undefined);
    if (withDefaultRoute) await routeToCluster(this.#options.executor, withDefaultRoute.netnsFile, this.#clusterRanges());
  }

  async #reportStatus({ metadata }: Pod, networks: readonly ShownNetwork[]): Promise<void> {
    const { uid, name, namespace, annotations } = metadata;
    // A static pod has only a mirror pod in the API.
    if (!this.#options.client || (annotations?.[configSourceAnnotation] ?? 'api') !== 'api') return;
    const patch = { metadata: { uid, annotations: { [statusAnnotation]: networkStatus(networks) } } };
    const patched = this.#options.client.patch(pods, name, 'strategic', patch, { namespace, subresource: 'status' });
    // The pod was deleted, and another may have its name.
    await unless(['NotFound', 'Invalid'], patched);
  }
}
