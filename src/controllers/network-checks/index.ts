/**
 * Records an Event on each object of which the nodes' networks leave something out. Nodes make the same checks and stay silent,
 * so the number of Events does not grow with the cluster.
 */
import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import { fixText } from '../../machinery/diagnosis/hints.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { headlessKeyOf } from '../../machinery/network/compose-services.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import { isLocalName, localHostsProblem } from '../../machinery/network-checks/local-names.ts';
import { hostPortProblem } from '../../machinery/network-checks/pods.ts';
import { checkPolicy } from '../../machinery/network-checks/policies.ts';
import { entriesOfService, overLimitMessage, ServiceLimit } from '../../machinery/network-checks/service-limit.ts';
import { checkService, checkSlice } from '../../machinery/network-checks/services.ts';
import * as r from '../../machinery/resources/resources.ts';
import { localNameAnnotation, localNameOf } from '../../routing/local-name.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { queueController } from '../queue-controller.ts';

const name = 'network-checks';
const sliceIndex = 'checked-service';
const virtualIpIndex = 'checked-virtual-ip';

export function networkChecksController(context: ControllerContext): Controller {
  const { services } = context;
  const slices = context.informer(r.endpointSlices);
  const recorder = context.recorder(name);
  const controller = queueController(context, { name, concurrency: 1, reconcile });
  const limit = new ServiceLimit();
  const changedServices = new Set<string>();

  function report<T extends KubeObject>(resource: r.Resource<T>, problemOf: (object: T) => string | undefined): void {
    context.informer(resource).onChange(({ type, object, previous }) => {
      const problem = type === 'deleted' ? undefined : problemOf(object);
      if (problem && problem !== (previous && problemOf(previous))) recorder.record(object, 'Warning', 'NotApplied', problem);
    });
  }

  report(r.services, (service) => checkService(service).problem);
  report(r.services, (service) => localNameProblem(checkService(service).object));
  report(r.endpointSlices, (slice) => checkSlice(slice).problem);
  report(r.pods, hostPortProblem);
  if (!context.isDisabled('network-policy')) report(r.networkPolicies, (policy) => checkPolicy(policy).problem);
  if (!context.isDisabled('mdns')) report(r.ingresses, localHostsProblem);

  function touch(key: string): void {
    changedServices.add(key);
    // One key for all: a namespace is judged as a whole.
    controller.queue.add('limit');
  }

  if (!context.isDisabled('service-proxy')) {
    slices.addIndex(sliceIndex, (slice) => [serviceKeyOf(checkSlice(slice).object)]);
    services.addIndex(virtualIpIndex, (service) => [headlessKeyOf(checkService(service).object) ?? []].flat());
    services.onChange(({ object }) => touch(keyOf(object)));
    slices.onChange(({ object, previous = object }) => {
      for (const slice of [object, previous]) touch(serviceKeyOf(checkSlice(slice).object));
    });
  }

  const serviceAt = (key: string) => services.get(splitKey(key).namespace, splitKey(key).name);

  function entriesAt(key: string): number {
    const stored = serviceAt(key);
    if (!stored) return 0;

    const service = checkService(stored).object;
    const own = slices.byIndex(sliceIndex, headlessKeyOf(service) ?? key).map((slice) => checkSlice(slice).object);
    return entriesOfService(service, own);
  }

  async function reconcile(): Promise<void> {
    const keys = [...changedServices].flatMap((key) => [key, ...services.byIndex(virtualIpIndex, key).map(keyOf)]);
    changedServices.clear();

    for (const key of limit.update(keys.map((one) => [one, entriesAt(one)]))) {
      const service = serviceAt(key);
      if (service && limit.isLeftOut(key)) recorder.record(service, 'Warning', 'NotApplied', overLimitMessage);
    }
  }

  return controller;
}

function localNameProblem(service: Service): string | undefined {
  const requested = localNameOf(service);
  if (requested === undefined || isLocalName(requested)) return undefined;

  const fix = fixText(['use letters, digits and hyphens, at most 63 between dots and 253 in all']);
  return `The annotation ${localNameAnnotation} is no valid mDNS name, and is not announced. ${fix}`;
}
