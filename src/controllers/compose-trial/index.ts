/**
 * Records on a Compose Service that it has the health gate, that it has been ready, and whether it needed a caller
 * (docs/adr/0098-compose-virtual-ips.md).
 */
import { keyOf } from '../../machinery/client/informer.ts';
import { candidatesByLabels } from '../../machinery/client/label-index.ts';
import type { Pod, Service } from '../../machinery/kinds/types.ts';
import {
  composeServicesOf,
  type FirstReady,
  firstReadyAnnotation,
  firstReadyOf,
  hasBeenReady,
  healthGateAnnotation,
  prefersReady,
  trialMsOf,
} from '../../machinery/network/compose-services.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { objectController } from '../queue-controller.ts';
import { runsAsIntended } from '../unready-backends.ts';

const undecidedIndex = 'compose-trial';

const isUndecided = (service: Service) => prefersReady(service) && !hasBeenReady(service);

/** Pulling the image takes none of a trial's time. In a shared pod, one container may wait for another's health. */
const hasStarted = ({ metadata, status }: Pod) =>
  !metadata.deletionTimestamp &&
  (status?.phase === 'Running' || (status?.phase === 'Pending' && status.containerStatuses?.some((one) => one.containerID)));

export function composeTrialController(context: ControllerContext): Controller {
  const { client, clock, pods, services } = context;
  const isAdopted = !context.options.pendingDefaults?.includes('compose-health-gate');
  const lacksGate = (service: Service) =>
    isAdopted && prefersReady(service) && service.metadata.annotations?.[healthGateAnnotation] !== 'true';

  /** By Service key. A new leader starts each trial again. */
  const trials = new Map<string, { podUid: string | undefined; sinceMs: number }>();
  const controller = objectController(context, r.services, {
    name: 'compose-trial',
    concurrency: 2,
    wants: (service) => lacksGate(service) || isUndecided(service),
    reconcile,
  });
  const { queue } = controller;

  services.addIndex(undecidedIndex, (service) => (isUndecided(service) ? [service.metadata.namespace ?? ''] : []));
  services.onChange(({ type, object }) => (type === 'deleted' || !isUndecided(object)) && trials.delete(keyOf(object)));
  pods.onChange(({ object }) => {
    const undecided = services.byIndex(undecidedIndex, object.metadata.namespace ?? '');
    for (const service of composeServicesOf(object, undecided)) queue.add(keyOf(service));
  });

  async function reconcile(service: Service, signal: AbortSignal): Promise<void> {
    if (lacksGate(service)) return annotate(service, { [healthGateAnnotation]: 'true' }, signal);
    if (!isUndecided(service)) return;

    const observed = observe(service);
    if (observed !== firstReadyOf(service)) await annotate(service, { [firstReadyAnnotation]: observed ?? null }, signal);
  }

  async function annotate(service: Service, annotations: object, signal: AbortSignal): Promise<void> {
    const { name, namespace, resourceVersion } = service.metadata;
    const metadata = { resourceVersion, annotations };
    await client.patch(r.services, name, 'merge', { metadata }, { namespace, signal });
  }

  function observe(service: Service): FirstReady | undefined {
    const recorded = firstReadyOf(service);
    const candidates = candidatesByLabels(pods, service.metadata.namespace ?? '', service.spec?.selector);
    const own = candidates.filter((pod) => composeServicesOf(pod, [service]).length > 0);
    if (own.some((pod) => isReady(pod) || runsAsIntended(pod))) return recorded ? 'after-trial' : 'true';

    // A pod that never became ready shows nothing, so its successor gets a trial of its own.
    const started = own.filter(hasStarted).map(({ metadata }) => metadata.uid);
    if (started.some((uid) => recorded === `waiting:${uid}`)) return recorded;
    if (started.length === 0 || trialMsOf(service) === 0) return undefined;

    const key = keyOf(service);
    if (!started.includes(trials.get(key)?.podUid)) trials.set(key, { podUid: started[0], sinceMs: clock.monotonicMs() });
    const { podUid, sinceMs } = trials.get(key)!;
    const leftMs = sinceMs + trialMsOf(service) - clock.monotonicMs();
    if (leftMs <= 0) return `waiting:${podUid}`;

    queue.addAfter(key, leftMs);
    return undefined;
  }

  return controller;
}
