/** Writes addresses into the status of the Ingresses that the cluster serves, and records events for unsupported parts. */

import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { EndpointSlice, KubeObject, Secret } from '../../machinery/kinds/types.ts';
import { managedByLabel, serviceNameLabel, sliceManager } from '../../machinery/network/slice-labels.ts';
import * as r from '../../machinery/resources/resources.ts';
import { disabledText } from '../../machinery/settings/built-ins.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { addressServiceName, annotatedRequest, gatewayRequest } from '../../routing/dedicated-addresses.ts';
import { GatewayObjects } from '../../routing/gateway/objects.ts';
import type { Gateway } from '../../routing/gateway/types.ts';
import { usesOfIngress } from '../../routing/hosts/host-uses.ts';
import {
  ingressController as controllerName,
  isServed,
  nodesAnnotation,
  ownClassOf,
  secretsOf,
  servicesOf,
  sharesAddress,
} from '../../routing/ingress/classes.ts';
import { hostsOf } from '../../routing/ingress/host-names.ts';
import { ownClassOfRoute } from '../../routing/ingress/traefik-classes.ts';
import { KongObjects } from '../../routing/kong/objects.ts';
import { localNameOf } from '../../routing/local-name.ts';
import { errorService } from '../../routing/nginx/custom-errors.ts';
import type { RoutingProblem } from '../../routing/problems.ts';
import { TraefikObjects } from '../../routing/traefik/objects.ts';
import { secretsOfRoutes, traefikRouting } from '../../routing/traefik/routing.ts';
import { referencesTraefikObjects } from '../../routing/traefik/view.ts';
import { unreadableProblems } from '../../routing/unreadable.ts';
import { changesAddresses } from '../address-changes.ts';
import { addressStatus, syncAddressService } from '../address-service.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { readGatewayReferences } from '../gateway-references.ts';
import { HeldPorts, servicesByPort } from '../held-ports.ts';
import { queueController, throwIfFailed, writeAll } from '../queue-controller.ts';
import { ClosedEvents } from './closed-events.ts';
import { type Entries, entriesFor, portProblem, portsOf, problemsOf } from './plan.ts';
import { SharedHostEvents } from './shared-host-events.ts';

/** Special key: recompute the serving nodes. */
const nodesKey = 'machines';
/** Special key: sync the address Services of the classes. */
const addressesKey = 'addresses';
const webPorts = [80, 443].map((port) => ({ port, protocol: 'TCP' }));
/** Special key for all IngressRoutes and all unreadable objects, which are reported together. */
const routesKey = 'routes';
/** Special key: report the hosts that several namespaces use. */
const hostsKey = 'hosts';
/** Special key: report the objects that another one closes. */
const closedKey = 'closed';
/** Both read all objects with hosts, so changes are batched. */
const hostsDelayMs = 500;
const hostIndex = 'host';
const serviceIndex = 'service';
const localNameIndex = 'has-local-name';
const namingIndex = 'names-traefik-objects';
/** Externally managed slices, by Service. */
const writtenIndex = 'written';
/** Secrets are polled, since a watch would make the leader cache all of them. */
const secretPollIntervalMs = 60_000;

/** An object's further problems get their Events once these are solved. */
const problemsMax = 25;

const disabledProblem: RoutingProblem = {
  reason: 'ClassNotServed',
  message: `No node serves this class: ${disabledText('ingress')}`,
};

export function ingressController(context: ControllerContext): Controller {
  const { client, clock, nodes, pods, services } = context;
  const ingresses = context.informer(r.ingresses);
  const classes = context.informer(r.ingressClasses);
  const slices = context.informer(r.endpointSlices);
  const recorder = context.recorder('ingress-controller');
  /** Problems already reported in events, by Ingress or IngressRoute uid. */
  const reported = new Map<string, readonly string[]>();
  let uidsOfRoutes: ReadonlySet<string> = new Set();
  const { definitions } = context;
  const traefik = new TraefikObjects({ ...context, definitions, onChange: () => addAll() });
  const kong = new KongObjects({ ...context, definitions, onChange: () => addAll() });
  const checkHosts = () => queue.addAfter(hostsKey, hostsDelayMs);
  const checkClosed = () => queue.addAfter(closedKey, hostsDelayMs);
  const gateways: GatewayObjects = new GatewayObjects({
    ...context,
    definitions,
    onChange: () => {
      checkHosts();
      if (gateways.hasGateways) checkClosed();
      if (gateways.unreadable.length > 0) queue.add(routesKey);
    },
  });
  const isDisabled = context.isDisabled('ingress');
  const sharedHosts = new SharedHostEvents(recorder);
  const closed = new ClosedEvents(recorder);
  const serviceIn = (namespace: string, name: string) => services.get(namespace, name);
  const slicesOf = (namespace: string, name: string) => slices.byIndex(writtenIndex, `${namespace}/${name}`);
  const controller = queueController(context, {
    name: 'ingress',
    keysOf: r.ingresses,
    concurrency: 2,
    reconcile,
    start: (signal) => {
      void traefik.start(signal);
      void kong.start(signal);
      void gateways.start(signal);
    },
  });
  const { queue } = controller;
  /** Keyed by class and port. */
  let entries: Record<string, Entries | undefined> = {};
  const addAll = () => {
    for (const ingress of ingresses.list()) queue.add(keyOf(ingress));
    queue.add(routesKey);
    checkHosts();
  };
  ingresses.addIndex(hostIndex, hostsOf);
  ingresses.addIndex(serviceIndex, servicesOf);
  ingresses.addIndex(namingIndex, (ingress) => (referencesTraefikObjects(ingress) ? [''] : []));
  const watchTraefik = () => traefik.follow(ingresses.countIn(namingIndex, '') > 0);
  ingresses.onChange(({ type, object }) => {
    if (type === 'deleted') reported.delete(object.metadata.uid ?? '');
    if (type === 'deleted' && closed.update(object, [])) checkClosed();
    // Other Ingresses with the same host may gain or lose paths.
    for (const host of hostsOf(object)) for (const one of ingresses.byIndex(hostIndex, host)) queue.add(keyOf(one));
    queue.add(keyOf(object));

    const uses = type !== 'deleted' && isServed(object, classes.list()) ? usesOfIngress(object) : [];
    if (sharedHosts.update(object, uses)) checkHosts();
  });
  const syncNodes = () => {
    const ours = classes.list().filter(({ spec }) => spec?.controller === controllerName);
    const now = Object.fromEntries(
      ours.map((one) => [one.metadata.name, entriesFor(one, nodes.list(), (port) => held.at(port), servicesAt)]),
    );
    if (sameJson(now, entries)) return;
    entries = now;
    addAll();
  };
  const held = new HeldPorts(pods, clock, (afterMs) => queue.addAfter(nodesKey, afterMs));
  const servicesAt = servicesByPort(services, () => queue.add(nodesKey));
  classes.onChange(() => {
    queue.add(addressesKey);
    syncNodes();
    addAll();
  });
  services.addIndex(localNameIndex, (service) => (localNameOf(service) ? [''] : []));
  services.onChange(({ object }) => {
    for (const ingress of ingresses.byIndex(serviceIndex, keyOf(object))) queue.add(keyOf(ingress));
    if (traefik.view.routes.length > 0) queue.add(routesKey);
    if (localNameOf(object)) checkHosts();
    if (keyOf(object) === keyOf({ metadata: errorService })) addAll();
    if (classes.list().some((one) => keyOf({ metadata: addressServiceName(one) }) === keyOf(object))) {
      queue.add(addressesKey);
      addAll();
    }
  });
  slices.addIndex(writtenIndex, writtenFor);
  slices.onChange(({ object }) => {
    for (const service of writtenFor(object))
      for (const ingress of ingresses.byIndex(serviceIndex, service)) queue.add(keyOf(ingress));
  });
  // The initial list delivers all nodes at once.
  nodes.onChange((change) => changesAddresses(change) && queue.add(nodesKey));

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    if (key === nodesKey) return syncNodes();
    if (key === addressesKey) return syncAddresses(signal);
    if (key === hostsKey) return reportHosts();
    if (key === closedKey) return reportClosed(signal);
    if (key === routesKey) return reportRoutes(signal);
    const { namespace, name } = splitKey(key);
    const ingress = ingresses.get(namespace, name);
    const own = ingress && ownClassOf(ingress, classes.list());
    if (!own || ingress.metadata.deletionTimestamp) return;
    const found = isDisabled ? undefined : entries[own.metadata.name];
    const ports = portsOf(ingress).flatMap((port) => found?.[port] ?? []);
    const dedicated = found && annotatedRequest(own) ? addressStatus(own, serviceIn, []) : undefined;
    const served = ((dedicated ?? ports[0])?.addresses ?? []).map((ip) => ({ ip }));
    if (!sameJson(served, ingress.status?.loadBalancer?.ingress ?? [])) {
      const status = { ...ingress.status, loadBalancer: { ingress: served } };
      await client.update(r.ingresses, { ...ingress, status }, { subresource: 'status', signal });
    }
    if (isDisabled) return reportNew(ingress, [disabledProblem]);

    const message = `Annotation ${nodesAnnotation} of IngressClass ${own.metadata.name} is not a valid label selector, so no node serves the class`;
    const taken = ports.flatMap(({ taken }) => (taken ? [portProblem(taken)] : []));
    if (dedicated?.problem?.reason === 'AddressNotUsable') {
      const why = `IngressClass ${own.metadata.name} has no address: ${dedicated.problem.message}`;
      taken.push({ reason: 'ClassNotServed', message: why });
    }
    await reportProblems(ingress, found ? taken : [{ reason: 'ClassNotServed', message }], signal);
  }

  async function syncAddresses(signal: AbortSignal): Promise<void> {
    const ours = classes
      .list()
      .filter(({ spec, metadata }) => spec?.controller === controllerName && !metadata.deletionTimestamp);
    const errors = await writeAll(ours, (owner) => {
      const claim = { owner, request: annotatedRequest(owner), ports: webPorts, annotations: owner.metadata.annotations };
      return syncAddressService(context, claim, signal);
    });
    throwIfFailed(errors, 'failed to sync the address Services of IngressClasses', {});
  }

  async function reportProblems(ingress: Ingress, ofClass: RoutingProblem[], signal: AbortSignal): Promise<void> {
    // A change to other ingress controllers' objects requeues all Ingresses.
    if (!watchTraefik() || !kong.isKnown) return;
    const referred = {
      traefik: traefik.view,
      kong: kong.viewWith(classes.list()),
    };
    const secrets = new Map<string, Secret | undefined>();
    for (const name of secretsOf(ingress, referred, serviceIn)) secrets.set(name, await secretOf(name, signal));
    const sharing = new Set(hostsOf(ingress).flatMap((host) => ingresses.byIndex(hostIndex, host)));
    sharing.delete(ingress);
    const neighbours = [...sharing].filter((one) => sharesAddress(one, ingress, classes.list()));
    const secretIn = (namespace: string, name: string) => secrets.get(`${namespace}/${name}`);
    const problems = [...ofClass, ...problemsOf(ingress, neighbours, secretIn, serviceIn, referred, slicesOf)];
    reportNew(ingress, problems);
    if (secrets.size > 0) queue.addAfter(keyOf(ingress), secretPollIntervalMs);
  }

  function reportNew(object: KubeObject, problems: readonly RoutingProblem[]): void {
    const uid = object.metadata.uid ?? '';
    const before = reported.get(uid) ?? [];
    const shown = [...new Map(problems.map((one) => [one.message, one])).values()].slice(0, problemsMax);
    for (const { reason, message } of shown) if (!before.includes(message)) recorder.record(object, 'Warning', reason, message);
    reported.set(
      uid,
      shown.map(({ message }) => message),
    );
    if (closed.update(object, problems)) checkClosed();
  }

  async function reportClosed(signal: AbortSignal): Promise<void> {
    // Until then, a missing ReferenceGrant could make a listener look broken. The sync of each kind queues this key.
    if (gateways.hasGateways && !gateways.isSynced) return;
    const { view } = gateways;
    const { needsPolling, ...referenced } = await readGatewayReferences(client, view, signal);
    const isDedicated = (gateway: Gateway) => gatewayRequest(gateway, nodes.list()) !== undefined;
    closed.report({
      classes: isDisabled ? [] : classes.list(),
      ingresses: ingresses.list(),
      traefik: traefik.view,
      gateways: { ...view, ...referenced, service: serviceIn, isDedicated },
    });
    if (needsPolling) queue.addAfter(closedKey, secretPollIntervalMs);
  }

  function reportHosts(): void {
    sharedHosts.report({
      classes: classes.list(),
      ingresses: ingresses.list(),
      ingressRoutes: traefik.view.routes,
      services: services.byIndex(localNameIndex, ''),
      gateways: gateways.view,
    });
  }

  async function reportRoutes(signal: AbortSignal): Promise<void> {
    if (!watchTraefik()) return;
    const { view: found } = traefik;
    const routes = found.routes.filter((one) => ownClassOfRoute(one, classes.list()));
    const view = { ...found, routes };
    const secrets = new Map<string, Secret | undefined>();
    for (const name of new Set(secretsOfRoutes(view))) secrets.set(name, await secretOf(name, signal));
    const { problems } = traefikRouting(view, (namespace, name) => secrets.get(`${namespace}/${name}`), serviceIn);
    const byRoute = Map.groupBy(problems, ({ route }) => route);
    const all = new Map<KubeObject, readonly RoutingProblem[]>([
      ...routes.map((route) => [route, isDisabled ? [disabledProblem] : (byRoute.get(route) ?? [])] as const),
      ...[traefik, kong, gateways]
        .flatMap(({ unreadable }) => unreadable)
        .map(({ kind, object, error }) => [object, unreadableProblems(kind, object, error)] as const),
    ]);

    const uids = new Set([...all.keys()].map(({ metadata }) => metadata.uid ?? ''));
    for (const uid of uidsOfRoutes) if (!uids.has(uid)) reported.delete(uid);
    uidsOfRoutes = uids;
    for (const [object, own] of all) reportNew(object, own);
    if (secrets.size > 0) queue.addAfter(routesKey, secretPollIntervalMs);
  }

  async function secretOf(key: string, signal: AbortSignal): Promise<Secret | undefined> {
    const { namespace = '', name } = splitKey(key);
    return ifFound(client.get(r.secrets, name, { namespace, signal }));
  }

  return controller;
}

function writtenFor({ metadata: { namespace, labels = {} } }: EndpointSlice): string[] {
  const name = labels[serviceNameLabel];
  return name && labels[managedByLabel] !== sliceManager ? [`${namespace}/${name}`] : [];
}
