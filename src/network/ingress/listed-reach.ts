/** The verdicts of a node's proxy, for programs that list the cluster's objects instead of watching them. Pure. */
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import { checkPod } from '../../machinery/network-checks/pods.ts';
import { checkService, checkSlice } from '../../machinery/network-checks/services.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { FindService } from '../../routing/finders.ts';
import { readable } from '../../routing/readable.ts';
import { middlewares } from '../../routing/traefik/types.ts';
import { CallerPolicies } from '../policies/caller-policies.ts';
import { withSharedAuthServers } from './calls.ts';
import { byAddress, podCidrsOf, Reach } from './reach.ts';

/** All objects of a kind, in all namespaces. */
export type ListAll = <T extends KubeObject>(resource: r.Resource<T>) => T[];

export interface ListedReach {
  reach: Reach;
  findService: FindService;
}

/** The kinds that `listedReach` lists. */
export const reachResources: readonly r.Resource[] = [
  ...[r.networkPolicies, r.namespaces, r.nodes, r.services, r.serviceCidrs, r.endpointSlices, r.pods],
  ...middlewares,
];

/** Undefined without any NetworkPolicy. */
export function listedReach(list: ListAll): ListedReach | undefined {
  const written = list(r.networkPolicies);
  if (written.length === 0) return undefined;

  const nodes = list(r.nodes);
  const services = list(r.services).map((one) => checkService(one).object);
  const byKey = new Map(services.map((one) => [`${one.metadata.namespace}/${one.metadata.name}`, one]));
  const findService = (namespace: string, name: string) => byKey.get(`${namespace}/${name}`);
  const slices = Map.groupBy(list(r.endpointSlices), serviceKeyOf);
  const podCidrs = podCidrsOf(nodes);
  const known = middlewares.flatMap((resource) => readable(resource, list(resource)));
  const policies = new CallerPolicies(withSharedAuthServers(written, known, findService), list(r.namespaces), podCidrs);

  let pods: ReturnType<typeof listPods> | undefined;
  function listPods() {
    const all = list(r.pods).map((one) => checkPod(one).object);
    return { all, byIp: byAddress(all) };
  }
  const allPods = () => (pods ??= listPods());

  const reach = new Reach({
    policies,
    podCidrs,
    serviceCidrs: list(r.serviceCidrs).flatMap(({ spec }) => spec?.cidrs ?? []),
    topology: { nodeName: '', zone: undefined },
    nodes: () => nodes,
    services: () => services,
    service: findService,
    slicesOf: (key) => (slices.get(key) ?? []).map((one) => checkSlice(one).object),
    podsAt: (ip) => allPods().byIp.get(ip) ?? [],
    localPods: () => allPods().all,
  });
  return { reach, findService };
}
