/** Records on a Compose Service that it has the health gate, and that it has been ready (docs/adr/0098-compose-virtual-ips.md). */
import { keyOf } from '../../machinery/client/informer.ts';
import { candidatesByLabels } from '../../machinery/client/label-index.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import {
  composeServicesOf,
  firstReadyAnnotation,
  hasBeenReady,
  healthGateAnnotation,
  prefersReady,
} from '../../machinery/network/compose-services.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { objectController } from '../queue-controller.ts';
import { runsAsIntended } from '../unready-backends.ts';

const undecidedIndex = 'never-ready';

const isUndecided = (service: Service) => prefersReady(service) && !hasBeenReady(service);

export function composeGateController(context: ControllerContext): Controller {
  const { client, pods, services } = context;
  const lacksGate = (service: Service) =>
    prefersReady(service) && service.metadata.annotations?.[healthGateAnnotation] !== 'true';

  const controller = objectController(context, r.services, {
    name: 'compose-gate',
    concurrency: 2,
    wants: (service) => lacksGate(service) || isUndecided(service),
    reconcile,
  });
  const { queue } = controller;

  services.addIndex(undecidedIndex, (service) => (isUndecided(service) ? [service.metadata.namespace ?? ''] : []));
  pods.onChange(({ object }) => {
    const undecided = services.byIndex(undecidedIndex, object.metadata.namespace ?? '');
    for (const service of composeServicesOf(object, undecided)) queue.add(keyOf(service));
  });

  async function reconcile(service: Service, signal: AbortSignal): Promise<void> {
    if (lacksGate(service)) return annotate(service, { [healthGateAnnotation]: 'true' }, signal);
    if (!isUndecided(service)) return;

    const candidates = candidatesByLabels(pods, service.metadata.namespace ?? '', service.spec?.selector);
    const own = candidates.filter((pod) => composeServicesOf(pod, [service]).length > 0);
    if (!own.some((pod) => isReady(pod) || runsAsIntended(pod))) return;

    await annotate(service, { [firstReadyAnnotation]: 'true' }, signal);
  }

  async function annotate(service: Service, annotations: object, signal: AbortSignal): Promise<void> {
    const { name, namespace, resourceVersion } = service.metadata;
    const metadata = { resourceVersion, annotations };
    await client.patch(r.services, name, 'merge', { metadata }, { namespace, signal });
  }

  return controller;
}
