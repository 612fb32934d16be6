/** Writes the statuses of the Gateway API's objects that the cluster serves, and creates its GatewayClass. */

import { errorMessage } from '../../lib/errors.ts';
import { keyOf } from '../../machinery/client/informer.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { type Port, takenAt } from '../../machinery/network/host-ports.ts';
import { isReason, unless } from '../../machinery/values/status.ts';
import { gatewayRequest } from '../../routing/dedicated-addresses.ts';
import { setsOf } from '../../routing/gateway/listeners.ts';
import { GatewayObjects } from '../../routing/gateway/objects.ts';
import { gatewayClasses } from '../../routing/gateway/resources.ts';
import type { Gateway } from '../../routing/gateway/types.ts';
import { gatewayController as controllerName, type GatewayView, ownGateways } from '../../routing/gateway/view.ts';
import { invalidRoute } from '../../routing/problems.ts';
import { changesAddresses } from '../address-changes.ts';
import { syncAddressService } from '../address-service.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { readGatewayReferences } from '../gateway-references.ts';
import { HeldPorts, servicesByPort } from '../held-ports.ts';
import { addressesFor, nodesFor } from '../ingress/plan.ts';
import { queueController, throwIfFailed, writeAll } from '../queue-controller.ts';
import { sameStatus } from '../same.ts';
import { gatewayStatuses } from './plan.ts';
import { droppedRulesIn } from './route-status.ts';

const className = 'kontiki';
/** All statuses depend on each other. */
const onlyKey = 'all';
/** Batches changes. */
const gatherMs = 50;
/** For Secrets and ConfigMaps. */
const pollIntervalMs = 10_000;

const portOf = ({ port, protocol }: Port): Port => ({ port, protocol: protocol === 'UDP' ? 'UDP' : 'TCP' });

export function gatewayController(context: ControllerContext): Controller {
  const { client, clock, random, logger, nodes, services, pods } = context;
  const isDisabled = context.isDisabled('gateway');
  const recorder = context.recorder('gateway-controller');
  const servingNodes = () => (isDisabled ? [] : nodes.list());
  const requestOf = (gateway: Gateway) => gatewayRequest(gateway, nodes.list());
  const touch = () => queue.addAfter(onlyKey, gatherMs);
  const objects = new GatewayObjects({ client, clock, random, logger, definitions: context.definitions, onChange: touch });
  const controller = queueController(context, {
    name: 'gateway',
    concurrency: 1,
    reconcile,
    start: (signal) => void objects.start(signal),
  });
  const { queue } = controller;
  const held = new HeldPorts(pods, clock, (afterMs) => {
    if (objects.hasGateways) queue.addAfter(onlyKey, gatherMs + afterMs);
  });
  const servicesAt = servicesByPort(services, () => objects.hasGateways && touch());
  /** Keys of the Services that the statuses depend on, including missing ones. */
  const needed = new Set<string>();
  services.onChange(({ object }) => needed.has(keyOf(object)) && touch());
  nodes.onChange((change) => changesAddresses(change) && objects.hasGateways && touch());

  async function reconcile(_: string, signal: AbortSignal): Promise<void> {
    if (!objects.isSynced) return;
    const { view } = objects;
    // Create the GatewayClass up front, so that users can reference it.
    if (!isDisabled && !view.classes.some(({ metadata }) => metadata.name === className)) await provideClass(signal);
    const { needsPolling, ...referenced } = await readGatewayReferences(client, view, signal);
    const complete: GatewayView = {
      ...view,
      service(namespace, name) {
        needed.add(`${namespace}/${name}`);
        return services.get(namespace, name);
      },
      ...referenced,
      isDedicated: (gateway) => requestOf(gateway) !== undefined,
      taken(listener, { spec }) {
        const own = view.classes.find(({ metadata }) => metadata.name === spec.gatewayClassName)!;
        const wanted = portOf(listener);
        return takenAt(wanted, nodesFor(own, servingNodes()) ?? [], held.at(wanted), servicesAt(wanted));
      },
    };
    needed.clear();
    const errors = await writeAll(ownGateways(view), (gateway) => syncAddress(complete, gateway, signal));
    const updates = gatewayStatuses(
      complete,
      (gatewayClass) => addressesFor(gatewayClass, servingNodes()) ?? [],
      clock.wallMs(),
      servingNodes(),
    );
    for (const { resource, object, status } of updates) {
      if (sameStatus(status, object.status)) continue;
      for (const message of droppedRulesIn(status).difference(droppedRulesIn(object.status)))
        recorder.record(object, 'Warning', invalidRoute, message);

      // One status that a webhook or a CRD refuses must not hold up the others.
      const update = client.update(resource, { ...object, status } as KubeObject, { subresource: 'status', signal });
      await update.catch((error) => errors.push(error));
      signal.throwIfAborted();
    }
    if (needsPolling) queue.addAfter(onlyKey, pollIntervalMs);
    throwIfFailed(errors, 'failed to sync Gateways and their routes', {});
  }

  async function syncAddress(view: GatewayView, owner: Gateway, signal: AbortSignal): Promise<void> {
    const sets = setsOf(view, owner).flatMap(({ set, allowed }) => (allowed ? set : []));
    const ports = [owner, ...sets].flatMap(({ spec }) => spec.listeners.map(portOf));
    const annotations = { ...owner.metadata.annotations, ...owner.spec.infrastructure?.annotations };
    try {
      await syncAddressService(context, { owner, request: requestOf(owner), ports, annotations }, signal);
    } catch (error) {
      // The namespace's quota or a policy may refuse the Service.
      if (isReason(error, 'Forbidden')) recorder.record(owner, 'Warning', 'FailedCreate', errorMessage(error));
      throw error;
    }
  }

  async function provideClass(signal: AbortSignal): Promise<void> {
    // The kind may be missing, since users can delete the CRDs.
    await unless(
      ['AlreadyExists', 'NotFound'],
      client.create(gatewayClasses, { metadata: { name: className }, spec: { controllerName } }, { signal }),
    );
  }

  return controller;
}
