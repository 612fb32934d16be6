/**
 * Serves the cluster's Ingresses and Gateways on this node: watches them with their Services and Secrets, and configures haproxy,
 * which listens only while there is something to serve.
 */

import { join } from 'node:path';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { poll } from '../../lib/async/poll.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { ObjectWatches } from '../../machinery/client/held-objects.ts';
import { Informer, keyOf } from '../../machinery/client/informer.ts';
import type { BackendCounters } from '../../machinery/diagnosis/counters.ts';
import { trafficLoops } from '../../machinery/diagnosis/failing-loops.ts';
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { ConfigMap, EndpointSlice, KubeObject, Secret, Service } from '../../machinery/kinds/types.ts';
import type { ServedAddress } from '../../machinery/network/served-addresses.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import {
  configMaps,
  customResourceDefinitions,
  ingressClasses,
  ingresses,
  secrets,
} from '../../machinery/resources/resources.ts';
import type { BuiltIn } from '../../machinery/settings/built-ins.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { StatusError } from '../../machinery/values/status.ts';
import { GatewayObjects } from '../../routing/gateway/objects.ts';
import { gatewayReferences } from '../../routing/gateway/references.ts';
import type { GatewayView } from '../../routing/gateway/view.ts';
import { ingressController, ownClassOf, secretsOf, servesClass } from '../../routing/ingress/classes.ts';
import { ownClassOfRoute } from '../../routing/ingress/traefik-classes.ts';
import { KongObjects } from '../../routing/kong/objects.ts';
import type { ListeningPort, RoutedBackend, Routing } from '../../routing/model.ts';
import { TraefikObjects } from '../../routing/traefik/objects.ts';
import { secretsOfRoutes } from '../../routing/traefik/routing.ts';
import { referencesTraefikObjects } from '../../routing/traefik/view.ts';
import { hostResolver, serversIn } from '../dns/host-resolver.ts';
import { type LocalName, routedNames } from '../mdns/wanted.ts';
import type { ServiceBackend, ServiceFrontend } from '../pod/types.ts';
import type { PortOwners } from '../ports/port-owners.ts';
import { backendsOf, type NodeTopology } from '../services/frontends.ts';
import { sliceIndex } from '../services/service-proxy.ts';
import { datagramFrontends } from './datagrams.ts';
import { backendCounters } from './failed-requests.ts';
import { Haproxy, type HaproxyOptions, RejectedConfiguration } from './haproxy.ts';
import { type HaproxyState, haproxyState, serversBy } from './haproxy-config.ts';
import { destinationMaps, ipsOf } from './haproxy-external.ts';
import { nodeRouting, type ScopeAddress, servedAddresses } from './node-routing.ts';
import { ReachWatch, type ReachWatchOptions } from './reach-watch.ts';
import { ReferencedObjects } from './referenced-objects.ts';
import { findRejectedParts, withoutParts } from './rejected-parts.ts';
import type { ServedAddresses } from './served-addresses.ts';

export interface IngressServerOptions extends Omit<HaproxyOptions, 'defaultCertificate' | 'currentServers'> {
  client: Client;
  services: Informer<Service>;
  /** The slices, with the index `sliceIndex`. */
  slices: Informer<EndpointSlice>;
  objects: ObjectWatches;
  topology: () => NodeTopology;
  /** This node's labels, by which classes select nodes. */
  labels: () => Record<string, string> | undefined;
  /** The addresses that no ExternalName backend may have. */
  clusterRanges: () => readonly string[];
  /** Unset: NetworkPolicies are not enforced. */
  policies?: Pick<ReachWatchOptions, 'watches' | 'nodes' | 'podCidrs' | 'signal'> | undefined;
  /** The host's resolv.conf. Default: /etc/resolv.conf. */
  resolvConf?: string | undefined;
  /** Replaces the UDP routes to pods. */
  setDatagrams: (frontends: readonly ServiceFrontend[]) => void;
  /** Receives the hosts that end in `.local`. Unset: they are not announced. */
  setNames?: (names: readonly LocalName[]) => void;
  ports: Pick<PortOwners, 'claim' | 'report'>;
  addresses?: Pick<ServedAddresses, 'list' | 'keepOnly' | 'set'>;
  isDedicated?: GatewayView['isDedicated'];
  /** Reports what is not served here. */
  warn: (reason: string, message: string) => void;
  disabled?: readonly BuiltIn[] | undefined;
  random: Random;
}

interface Routed {
  /** The routing that haproxy accepts: rejected parts deny their requests. */
  routing: Routing;
  addresses: readonly ScopeAddress[];
  served: readonly ServedAddress[];
  /** Without servers, and with open destinations: see `#withTargets`. */
  state?: HaproxyState;
  findRejected?: () => ReturnType<typeof findRejectedParts>;
}

const checkIntervalMs = 1_000;
/** Poll interval while a caller waits for haproxy to apply a change. */
const settlePollMs = 10;
/** Changes within this time are applied together. */
const gatherMs = 30;
/** The pause after an apply, per backend. It is about five times the CPU time that a backend adds to an apply of that kind. */
const pauseMsEach = { pods: 0.25, routes: 1 };
const pauseMsMax = 1_000;
/** Interval for rechecking ports that others hold. */
const portPauseMs = 30_000;

export class IngressServer {
  readonly #options: IngressServerOptions;
  readonly #haproxy: Haproxy;
  readonly #health: LoopHealth;
  readonly #ingresses: Informer<Ingress>;
  readonly #classes;
  readonly #definitions;
  readonly #gateways: GatewayObjects;
  readonly #traefik: TraefikObjects;
  readonly #kong: KongObjects;
  readonly #secrets: ReferencedObjects<Secret>;
  readonly #configMaps: ReferencedObjects<ConfigMap>;
  readonly #policies: ReachWatch | undefined;
  readonly #onChange = () => this.#touch('routes');
  /** Most changes are of pods, for which the routes need not be computed again. */
  #changed: 'routes' | 'pods' | undefined = 'routes';
  /** The routes as last computed. Without a state, haproxy has nothing to serve. */
  #routed: Routed | undefined;
  /** The dedicated addresses in haproxy's running configuration; undefined while that is unknown. */
  #listening: readonly ServedAddress[] | undefined;
  #isDraining = false;
  /** The ids of the parts that haproxy has rejected. */
  #rejected: ReadonlySet<string> = new Set();
  /** The keys of the services that the routes were computed from, also of missing ones. Changes of others do not matter. */
  readonly #needed = new Set<string>();
  #pauseEndsMs = 0;
  /** Counts of changes received and applied. */
  #touches = 1;
  #applied = 0;
  /** The result of `#currentServers`, and what it was computed from. */
  #servers: { touches: number; routing: Routing; servers: HaproxyState['servers'] } | undefined;
  #trustedProxies: readonly string[] = [];
  /** As haproxy gets them; undefined without an ExternalName backend. */
  #clusterRanges: readonly string[] | undefined;
  #gathering = false;
  #applying: Promise<void> = Promise.resolve();
  #warned: string | undefined;
  #reportedPorts: string | undefined;
  #signal: AbortSignal | undefined;

  constructor(options: IngressServerOptions) {
    this.#options = options;
    this.#health = new LoopHealth(trafficLoops.routes, options.logger);
    const { dataDir, clock } = options;
    const defaultCertificate = async () =>
      // Loaded lazily, to save memory on nodes without Ingresses.
      (await import('./default-certificate.ts')).defaultCertificate(join(dataDir, 'ingress-default.pem'), clock);
    this.#haproxy = new Haproxy({ ...options, defaultCertificate, currentServers: () => this.#currentServers() });
    this.#definitions = new Informer({ ...options, resource: customResourceDefinitions, networkOnly: true });
    const custom = { ...options, definitions: this.#definitions, onChange: this.#onChange };
    this.#gateways = new GatewayObjects(custom);
    this.#traefik = new TraefikObjects(custom);
    this.#kong = new KongObjects(custom);
    this.#secrets = new ReferencedObjects({ ...options, resource: secrets, onChange: this.#onChange });
    this.#configMaps = new ReferencedObjects({ ...options, resource: configMaps, onChange: this.#onChange });
    this.#policies = options.policies && new ReachWatch({ ...options, ...options.policies, onChange: () => this.#touch('pods') });
    this.#ingresses = new Informer({ ...options, resource: ingresses, networkOnly: true });
    this.#classes = new Informer({ ...options, resource: ingressClasses });
    for (const informer of [this.#ingresses, this.#classes]) informer.onChange(this.#onChange);
    const isNeeded = (slice: EndpointSlice) => this.#needed.has(serviceKeyOf(slice));
    options.services.onChange(({ object }) => this.#needed.has(keyOf(object)) && this.#touch('routes'));
    options.services.onChange(({ type, object, previous }) => {
      const isSame = type === 'updated' && sameJson(ipsOf(object), previous && ipsOf(previous));
      if (this.#clusterRanges && !isSame) this.#touch('routes');
    });
    options.slices.onChange(({ object, previous = object }) => [object, previous].some(isNeeded) && this.#touch('pods'));
  }

  /** Resolves after the signal was aborted; haproxy continues. */
  async start(signal: AbortSignal): Promise<void> {
    const { services, slices } = this.#options;
    const all = [this.#ingresses, this.#classes, this.#definitions, this.#gateways, this.#traefik, this.#kong];
    const watchesDone = Promise.all(all.map((one) => one.start(signal)));
    const filled = [this.#ingresses, this.#classes, services, slices].map((informer) => informer.synced(signal));
    try {
      await Promise.all([...filled, this.#policies?.synced(signal)]);
      this.#signal = signal;
      this.#watch();
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    await watchesDone;
    await this.#applying;
    await this.#policies?.close();
    this.#secrets.release();
    this.#configMaps.release();
  }

  /** Must be called when the node's labels change: classes select nodes by them, and one is the zone. */
  labelsChanged(): void {
    this.#touch('routes');
  }

  trustProxies(ranges: readonly string[]): void {
    this.#trustedProxies = ranges;
    this.#touch('routes');
  }

  nodeAddressesChanged(): void {
    // A Gateway may name a node's address.
    if (this.#gateways.hasGateways || this.#clusterRanges) this.#touch('routes');
  }

  /** Must be called when `topology` selects other pods. */
  topologyChanged(): void {
    this.#touch('pods');
  }

  /** Resolves once haproxy has applied or rejected everything known before this call. One that drains applies nothing. */
  async settled(clock: Clock, signal: AbortSignal): Promise<void> {
    const wanted = this.#touches;
    await poll({ clock, intervalMs: settlePollMs, signal }, () => this.#applied >= wanted || this.#warned || this.#isDraining);
  }

  /** Stops serving for good. See `Haproxy.drain`. */
  async drain(timeoutMs: number): Promise<void> {
    this.#isDraining = true;
    await this.#applying;
    await this.#haproxy.drain(timeoutMs);
  }

  #touch(what: 'routes' | 'pods'): void {
    if (this.#changed !== 'routes') this.#changed = what;
    this.#touches += 1;
    if (this.#signal) this.#keepAfter(gatherMs);
  }

  #keepAfter(delayMs: number): void {
    if (this.#gathering) return;
    this.#gathering = true;
    this.#options.clock.setTimer(delayMs, () => {
      this.#gathering = false;
      this.#keepSoon();
    });
  }

  /** Starts haproxy again if it has ended, and applies changes that had to wait. */
  #watch(): void {
    if (this.#signal?.aborted) return;
    this.#keepSoon();
    this.#secrets.check();
    this.#configMaps.check();
    this.#options.clock.setTimer(checkIntervalMs, () => this.#watch());
  }

  #keepSoon(): void {
    this.#applying = this.#applying.then(async () => {
      if (this.#signal?.aborted || this.#isDraining) return;
      const pauseMs = this.#pauseEndsMs - this.#options.clock.monotonicMs();
      if (this.#changed && pauseMs > 0) return this.#keepAfter(Math.ceil(pauseMs));
      try {
        await this.#keep()
          .catch((error) => this.#keepWithoutRejected(error))
          .finally(() => this.#offerAddresses());
        this.#warned = undefined;
        // A reload that has to wait, as after a failed one, is no success yet.
        if (this.#listening) this.#health.succeeded();
      } catch (error) {
        this.#health.failed(error);
        this.#changed = 'routes';
        this.#warn(error);
      }
    });
  }

  /** A haproxy that is dead or hangs attracts no address. */
  async #offerAddresses(): Promise<void> {
    const { addresses } = this.#options;
    const served = this.#listening ?? addresses?.list() ?? [];
    const works = served.every(({ ports }) => ports.length === 0) || (await this.#haproxy.responds());
    await addresses?.set(works ? served : []);
  }

  #warn(error: unknown): void {
    const why = errorMessage(error);
    if (why === this.#warned) return;
    this.#warned = why;
    this.#options.logger.warn({ error }, 'failed to apply Ingresses; retrying');
    this.#options.warn('IngressNotServed', `This node cannot apply the current Ingresses: ${why}`);
  }

  async #keep(): Promise<void> {
    if (!this.#changed && this.#routed?.state && !(await this.#haproxy.check())) this.#changed = 'routes';
    if (!this.#changed || (this.#changed === 'routes' && !this.#isReadyToApply())) return;
    const { clock } = this.#options;
    const touches = this.#touches;
    const known = this.#changed === 'pods' ? this.#routed : undefined;
    this.#changed = undefined;
    this.#routed = known ?? (await this.#route());
    const { routing, state, addresses, served } = this.#routed;
    this.#pauseEndsMs =
      clock.monotonicMs() + Math.min(pauseMsMax, routing.backends.length * pauseMsEach[known ? 'pods' : 'routes']);
    const judge = () => this.#withTargets(routing, state, addresses);
    const wanted = this.#policies ? await this.#policies.settled(judge) : judge();
    this.#options.setDatagrams(wanted.datagrams);

    await this.#options.addresses?.keepOnly(served);
    this.#listening = undefined;
    let waitMs = 0;
    if (!wanted.state) await this.#haproxy.end();
    else waitMs = await this.#haproxy.apply(wanted.state);
    if (waitMs > 0) clock.setTimer(waitMs, () => this.#touch('pods'));
    else this.#listening = served;
    this.#applied = touches;
  }

  /** Adds what depends on pods and NetworkPolicies. */
  #withTargets(routing: Routing, state: HaproxyState | undefined, addresses: readonly ScopeAddress[]) {
    const datagrams = datagramFrontends(routing.datagrams, (one) => this.#podsOf(one, 'UDP').flat(), addresses);
    if (!state) return { datagrams };

    const reach = this.#policies?.reach;
    const maps = new Map([...state.maps, ...(reach ? destinationMaps(routing.backends, (one) => reach.mapOf(one)) : [])]);
    return { datagrams, state: { ...state, maps, servers: serversBy(routing, this.#requestedPods) } };
  }

  #currentServers(): HaproxyState['servers'] | undefined {
    const routing = this.#routed?.routing;
    if (!routing) return undefined;

    if (this.#servers?.touches !== this.#touches || this.#servers.routing !== routing)
      this.#servers = { touches: this.#touches, routing, servers: serversBy(routing, this.#requestedPods) };
    return this.#servers.servers;
  }

  async #keepWithoutRejected(error: unknown): Promise<void> {
    // A repeated error means that the search has already failed.
    const isNew = error instanceof RejectedConfiguration && errorMessage(error) !== this.#warned;
    const parts = isNew ? await this.#routed?.findRejected?.() : undefined;
    if (!parts) throw error;
    for (const { name, complaint } of parts.filter(({ id }) => !this.#rejected.has(id)))
      this.#options.warn('IngressNotServed', `This node does not serve ${name}, which haproxy rejects: ${complaint}`);
    this.#rejected = new Set(parts.map(({ id }) => id));
    this.#changed = 'routes';
    await this.#keep();
  }

  /** haproxy still serves the previous agent's routes. An incomplete set would reject their clients, or lack what guards them. */
  #isReadyToApply(): boolean {
    return (
      this.#traefik.follow(this.#ownIngresses().some(referencesTraefikObjects)) && this.#kong.isKnown && this.#gateways.isSynced
    );
  }

  #ownIngresses(): Ingress[] {
    const classes = this.#classes.list();
    return this.#ingresses.list().filter((one) => this.#serves('ingress', ownClassOf(one, classes)));
  }

  readonly #service = (namespace: string, name: string): Service | undefined => {
    this.#needed.add(`${namespace}/${name}`);
    return this.#options.services.get(namespace, name);
  };

  async #route(): Promise<Routed> {
    this.#needed.clear();
    const classes = this.#classes.list();
    const ingresses = this.#ownIngresses();
    const { view: found } = this.#traefik;
    const isOwn = (route: KubeObject) => this.#serves('ingress', ownClassOfRoute(route, classes));
    const traefik = {
      ...found,
      routes: found.routes.filter(isOwn),
      unreadableRoutes: found.unreadableRoutes?.filter(isOwn) ?? [],
    };
    const referred = { traefik, kong: this.#kong.viewWith(classes) };
    const view = this.#gatewayView();
    const named = gatewayReferences(view);
    const secretsOfIngresses = ingresses.flatMap((one) => secretsOf(one, referred, this.#service));
    await this.#secrets.hold(new Set([...secretsOfIngresses, ...secretsOfRoutes(traefik), ...named.secrets]));
    await this.#configMaps.hold(named.configMaps);

    const servedClasses = classes.filter((one) => one.spec?.controller === ingressController && this.#serves('ingress', one));
    const solvesChallenges = !this.#options.disabled?.includes('acme');
    const { routing, routes, addresses } = nodeRouting({ classes, servedClasses, ingresses, referred, view, solvesChallenges });
    this.#options.setNames?.(routedNames(ingresses, routes));
    this.#policies?.setMiddlewares(traefik.middlewares);
    const ports = await this.#usable(routing.ports);
    const served = servedAddresses(addresses, routing.ports, ports);
    if (ports.length === 0) return { routing, addresses, served };

    const resolver = await hostResolver(this.#options.resolvConf ?? '/etc/resolv.conf', { hostNetwork: true });
    this.#clusterRanges = routing.backends.some(({ external }) => external) ? this.#options.clusterRanges() : undefined;
    const settings = {
      ...this.#haproxy.settings,
      addresses,
      nameservers: serversIn(resolver.text),
      trustedProxies: this.#trustedProxies,
      clusterRanges: this.#clusterRanges ?? [],
    };
    const stateOf = (one: Routing) => haproxyState({ ...one, ports }, () => [], settings);
    const accepted = withoutParts(routing, this.#rejected);
    const findRejected = () => findRejectedParts(routing, (tried) => this.#haproxy.configErrorOf(stateOf(tried)));
    return { routing: accepted, addresses, served, state: stateOf(accepted), findRejected };
  }

  #gatewayView(): GatewayView {
    const { view } = this.#gateways;
    return {
      ...view,
      classes: view.classes.filter((one) => this.#serves('gateway', one)),
      isDedicated: this.#options.isDedicated,
      service: this.#service,
      secret: (namespace, name) => this.#secrets.get(namespace, name),
      configMap: (namespace, name) => this.#configMaps.get(namespace, name),
    };
  }

  /** Filters out ports that a host process, a pod or a Service holds. */
  async #usable(ports: readonly ListeningPort[]): Promise<ListeningPort[]> {
    const { clock, logger, warn } = this.#options;
    const { usable, taken } = await this.#options.ports.claim([...new Set(ports.map(({ port }) => port))]);
    // Requests do not wait for this, which needs the API.
    this.#options.ports.report().catch((error) => {
      logger.warn({ error, taken }, "failed to report this node's port conflicts in resource statuses; retrying");
      clock.setTimer(portPauseMs, this.#onChange);
    });
    const portList = taken.join(', ');
    if (portList) clock.setTimer(portPauseMs, this.#onChange);
    if (portList && portList !== this.#reportedPorts)
      warn('PortUnavailable', `This node cannot serve Ingresses and Gateways on ports that are already in use: ${portList}`);
    this.#reportedPorts = portList;
    return ports.filter(({ port }) => usable.includes(port));
  }

  #serves(builtIn: BuiltIn, own: Pick<KubeObject, 'metadata'> | undefined): boolean {
    if (this.#options.disabled?.includes(builtIn)) return false;
    try {
      return own !== undefined && servesClass(own, this.#options.labels());
    } catch (error) {
      // The controller reports this on the Ingresses.
      if (error instanceof StatusError) return false;
      throw error;
    }
  }

  pid(): Promise<number | undefined> {
    return this.#haproxy.pid();
  }

  metrics(): Promise<string> {
    return this.#haproxy.metrics();
  }

  async counters(): Promise<BackendCounters[]> {
    if (!this.#routed?.state) return [];
    return backendCounters(this.#routed.routing.backends, await this.#haproxy.report(), this.#options.clock.wallMs());
  }

  /** Each pod once, in the IP family that most have: pods from before the cluster became dual-stack lack the second. */
  readonly #requestedPods = (backend: RoutedBackend): ServiceBackend[] =>
    this.#podsOf(backend, 'TCP').reduce((most, others) => (others.length > most.length ? others : most), []);

  /** The pods that NetworkPolicies allow, by family. */
  #podsOf(
    { namespace, service: name, port, caller = namespace }: Pick<RoutedBackend, 'namespace' | 'service' | 'port' | 'caller'>,
    wanted: 'TCP' | 'UDP',
  ): ServiceBackend[][] {
    const { slices, topology } = this.#options;
    const service = this.#service(namespace, name);
    const isWanted = ({ protocol = 'TCP' }) => protocol === wanted;
    const found = service?.spec?.ports?.find((one) => isWanted(one) && (one.name === port || one.port === port));
    if (!found || service?.spec?.type === 'ExternalName') return [];
    const all = backendsOf(found, slices.byIndex(sliceIndex, `${namespace}/${name}`), topology());
    return all.map((pods) => this.#policies?.reach.admitted(caller, service!, pods, wanted === 'TCP' ? 'tcp' : 'udp') ?? pods);
  }
}
