/** Finds what relied on traffic that passed NetworkPolicies: to a pod's own node, and through the proxy. */
import { familyOf } from '../../lib/net/addresses.ts';
import type { NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import * as r from '../../machinery/resources/resources.ts';
import {
  allows,
  type Call,
  callsOfGatewayRoute,
  callsOfIngress,
  callsOfIngressRoute,
  isolationsOf,
  listedReach,
  nodeIpsOf,
  reachResources,
} from '../../network/index.ts';
import { routeResources } from '../../routing/gateway/resources.ts';
import { isServed } from '../../routing/ingress/classes.ts';
import { ownClassOfRoute } from '../../routing/ingress/traefik-classes.ts';
import { readable } from '../../routing/readable.ts';
import { ingressRoutes, middlewares } from '../../routing/traefik/types.ts';
import { anyOf, type Finder, objects } from './survey.ts';

const limitsEgress = ({ spec }: NetworkPolicy) => spec?.policyTypes?.includes('Egress');

/** The egress policies that keep a pod from any port of a node. Only its programs know whether they need it. */
export const policiesClosingNodes: Finder = async (survey) => {
  const byNamespace = Map.groupBy(
    (await survey.list(r.networkPolicies)).filter(limitsEgress),
    ({ metadata }) => metadata.namespace,
  );
  if (byNamespace.size === 0) return [];
  const nodeIps = Map.groupBy((await survey.list(r.nodes)).flatMap(nodeIpsOf), familyOf);
  const pods = Map.groupBy(await survey.list(r.pods), ({ metadata }) => metadata.namespace);

  const isKept = (pod: Pod, policies: readonly NetworkPolicy[]) =>
    nodeIps.values().some((ips) => {
      const [isolation] = isolationsOf([{ pod, ip: ips[0]! }], { policies, namespaces: [], pods: [] });
      const onAllPorts = isolation?.egress?.filter(({ ports }) => !ports);
      return !ips.every((ip) => allows(onAllPorts, ip, { protocol: 'tcp', port: 0 }));
    });

  return objects(r.networkPolicies, (policy) => {
    const { metadata, spec } = policy;
    if (!limitsEgress(policy)) return false;
    const selected = pods
      .get(metadata.namespace)
      ?.filter((pod) => labelSelectorMatches(spec?.podSelector ?? {}, pod.metadata.labels));
    if (selected?.length)
      return selected.some((pod) => !pod.spec?.hostNetwork && isKept(pod, byNamespace.get(metadata.namespace)!));

    // Its pods may come later, as those of a CronJob do.
    const anyPod: Pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: '', namespace: metadata.namespace } };
    return isKept(anyPod, [{ ...policy, spec: { ...spec, podSelector: {} } }]);
  })(survey);
};

/** Host names are not resolved: a route with one is named unless its namespace may reach every address. */
export const blockedRoutes: Finder = async (survey) => {
  if ((await survey.list(r.networkPolicies)).length === 0) return [];
  const lists = new Map<r.Resource, KubeObject[]>();
  for (const resource of reachResources) lists.set(resource, await survey.list(resource));
  const list = <T extends KubeObject>(resource: r.Resource<T>) => lists.get(resource) as T[];

  const { reach, findService } = listedReach(list)!;
  const classes = await survey.list(r.ingressClasses);
  const traefik = { routes: [], options: [], middlewares: middlewares.flatMap((one) => readable(one, list(one))) };
  const isBlocked = (call: Call) => reach.refusals(call).some(({ directions }) => directions.length > 0);
  const blocked = <T extends KubeObject>(resource: r.Resource<T>, callsOf: (route: T) => Call[]) =>
    objects(resource, (stored) => readable(resource, [stored]).flatMap(callsOf).some(isBlocked));

  return anyOf(
    blocked(r.ingresses, (one) => (isServed(one, classes) ? callsOfIngress(one, findService, { traefik }) : [])),
    ...ingressRoutes.map((resource) =>
      blocked(resource, (one) => (ownClassOfRoute(one, classes) ? callsOfIngressRoute(one, findService, traefik) : [])),
    ),
    ...routeResources.map((resource) => blocked(resource, (one) => callsOfGatewayRoute(one, findService, traefik))),
  )(survey);
};
