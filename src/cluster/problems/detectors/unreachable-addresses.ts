/** Addresses of the load balancer pool that no node can serve, also those of IngressClasses and Gateways. */

import { explainedObject, outageMs, type Problem } from '../../../machinery/diagnosis/problems.ts';
import type { EndpointSlice, Node, Service } from '../../../machinery/kinds/types.ts';
import { addressFaults } from '../../../machinery/network/address-faults.ts';
import { addressReportAnnotation } from '../../../machinery/network/address-reports.ts';
import { addressesOf, isAddressService } from '../../../machinery/network/address-requests.ts';
import { serviceKeyOf } from '../../../machinery/network/slice-labels.ts';
import * as r from '../../../machinery/resources/resources.ts';
import type { Detector } from '../detector.ts';

export const unreachableAddressDetector: Detector = {
  name: 'announced addresses',
  area: 'routes',
  resources: [r.services],
  async detect(facts) {
    // Without a pool, no node reports.
    const reporting = await facts.derive(r.nodes, nameOf, [addressReportAnnotation]);
    const services = reporting.length > 0 ? await facts.derive(r.services, withAddress, ['LoadBalancer']) : [];
    if (services.length === 0) return [];

    const nodes = await facts.derive(r.nodes, reducedNode);
    const needsSlices = services.some((one) => one.spec?.externalTrafficPolicy === 'Local' && !isAddressService(one));
    const slices = Map.groupBy(needsSlices ? await facts.derive(r.endpointSlices, reducedSlice) : [], serviceKeyOf);
    return services.flatMap((one) => problemsOf(one, nodes, slices.get(`${one.metadata.namespace}/${one.metadata.name}`)));
  },
};

export const unreachableId = ({ metadata }: Pick<Service, 'metadata'>): string =>
  `${explainedObject('routes', r.services, metadata).id}/unreachable`;

function problemsOf(service: Service, nodes: readonly Node[], slices: readonly EndpointSlice[] | undefined): Problem[] {
  const faults = addressFaults(service, nodes, slices);
  const [owner] = isAddressService(service) ? (service.metadata.ownerReferences ?? []) : [];
  const down = faults.find(({ extent }) => extent === 'all');
  // A Gateway requests each of its ports. A class always has 80 and 443, and a deny rule is the way to close a Service's port.
  const fault = down ?? faults.find(({ extent }) => extent === 'ports' && owner?.kind === 'Gateway');
  if (!fault) return [];

  const { id, about, object } = explainedObject('routes', r.services, service.metadata);
  return [
    {
      id: down ? unreachableId(service) : `${id}/closed ports`,
      name: 'AddressUnreachable',
      severity: down ? 'critical' : 'warning',
      about,
      object,
      cause: `${owner ? `${owner.kind} ${owner.name}` : about}: ${fault.why}`,
      fix: fault.fix,
      afterMs: outageMs,
    },
  ];
}

const nameOf = ({ metadata }: Node) => [metadata.name];
const withAddress = (service: Service) => (addressesOf(service).length > 0 ? [service] : []);

// These stay in memory.

function reducedNode({ metadata: { name, labels, annotations }, spec, status }: Node): Node[] {
  const { addresses, conditions, nodeInfo } = status ?? {};
  return [{ metadata: { name, labels, annotations }, spec, status: { addresses, conditions, nodeInfo } } as Node];
}

function reducedSlice({ metadata: { name, namespace, labels }, endpoints }: EndpointSlice): EndpointSlice[] {
  const places = (endpoints ?? []).map(({ nodeName, conditions }) => ({ nodeName, conditions }));
  return [{ metadata: { name, namespace, labels }, endpoints: places } as EndpointSlice];
}
