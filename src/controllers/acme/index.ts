/**
 * Orders and renews the certificates that routes request. Only the leader orders (orders.ts). Every node answers HTTP-01
 * challenges (src/routing/ingress/acme.ts), and lego solves DNS-01 (lego-job.ts).
 */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { gatewayClasses, gateways } from '../../routing/gateway/resources.ts';
import {
  requestsCertificate,
  thumbprintAnnotation,
  usesDns,
  type WantedCertificate,
  wantedCertificates,
} from '../../routing/ingress/acme.ts';
import { readable } from '../../routing/readable.ts';
import { ingressRoutes } from '../../routing/traefik/types.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { queueController } from '../queue-controller.ts';
import { accountOf } from './accounts.ts';
import { thumbprintOf } from './client.ts';
import { Orders } from './orders.ts';
import { requestOf } from './plan.ts';

/** Time for a new host and the account to reach every node. */
const settleMs = 3_000;
/** Of a namespace's steps. One holds a worker only for its requests, never while an order waits. */
const concurrency = 8;
const resyncIntervalMs = 30_000;
const resyncKey = 'resync';

export function acmeController(context: ControllerContext): Controller {
  const { client } = context;
  const ingresses = context.informer(r.ingresses);
  const classes = context.informer(r.ingressClasses);
  const orders = new Orders(context);
  let hasResumed = false;
  const controller = queueController(context, { name: 'acme', concurrency, reconcile });
  const { queue } = controller;
  classes.onChange(() => queue.add(resyncKey));
  ingresses.onChange(({ object, previous = object }) => [object, previous].some(requestsCertificate) && queue.add(resyncKey));

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    if (key === resyncKey) return resync(signal);

    const nextMs = await orders.step(key, signal);
    if (nextMs !== undefined) queue.addAfter(key, nextMs);
  }

  /** Finds the requested certificates and publishes the accounts to the nodes. */
  async function resync(signal: AbortSignal): Promise<void> {
    const [allGateways, theirClasses] = [await list(gateways, signal), await list(gatewayClasses, signal)];
    // No node answers the challenges for objects that are not served.
    const servedIngresses = context.isDisabled('ingress') ? [] : ingresses.list();
    const servedGateways = context.isDisabled('gateway') ? [] : allGateways;
    const routeKinds = !context.isDisabled('ingress') && classes.list().some(usesDns) ? ingressRoutes : [];
    const routes = await Promise.all(routeKinds.map((resource) => list(resource, signal)));
    const found = wantedCertificates(servedIngresses, classes.list(), servedGateways, theirClasses, routes.flat());
    for (const ownerClass of new Set(found.map((one) => one.ownerClass)))
      if (!usesDns(ownerClass)) await publish(ownerClass, signal);

    const unfinished = hasResumed ? [] : await orders.resume(signal);
    hasResumed = true;

    const before = orders.wanted;
    orders.wanted = new Map(found.map((one) => [`${one.namespace}/${one.secret}`, one]));
    const hasChanged = (key: string) => requestOf(before.get(key)) !== requestOf(orders.wanted.get(key));
    const changed = [...before.keys(), ...orders.wanted.keys()].filter(hasChanged);
    for (const key of [...unfinished, ...changed]) queue.addAfter(key, settleMs);
    queue.addAfter(resyncKey, resyncIntervalMs);
  }

  async function publish(ownerClass: WantedCertificate['ownerClass'], signal: AbortSignal): Promise<void> {
    const thumbprint = thumbprintOf((await accountOf(context, ownerClass, signal)).key);
    const { annotations, name } = ownerClass.metadata;
    if (annotations?.[thumbprintAnnotation] === thumbprint) return;
    const resource = (ownerClass.spec && 'controllerName' in ownerClass.spec ? gatewayClasses : r.ingressClasses) as r.Resource;
    const metadata = { annotations: { [thumbprintAnnotation]: thumbprint } };
    await client.patch(resource, name, 'merge', { metadata }, { signal });
  }

  /** Empty if the CRD is not installed. */
  async function list<T extends KubeObject>(resource: r.Resource<T>, signal: AbortSignal): Promise<T[]> {
    return readable(resource, (await ifFound(client.list(resource, { resourceVersion: '0', signal })))?.items ?? []);
  }

  return controller;
}
