/**
 * Explains whether a connection passes, and what blocks it: a policy, a Service without ready pods, or a port without a listener.
 * Routing and policy verdicts come from the same plans as the nodes' rules.
 */

import { familyOf } from '../../lib/net/addresses.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import { podAddresses } from '../../machinery/pods/addresses.ts';
import * as r from '../../machinery/resources/resources.ts';
import { badRequest } from '../../machinery/values/status.ts';
import { counted, listed, withoutPeriod } from '../../machinery/values/words.ts';
import { dnsPods, frontendsOf, isDnsService, zoneLabel } from '../../network/index.ts';
import { type End, judge } from '../diagnosis/policy-verdict.ts';
import { causedBy, type Explanation } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { unannouncedCauses } from './addresses.ts';
import { missingBackends, programAt, slicesOf } from './backends.ts';
import { type Cluster, type ConnectionRequest, endAt, nodeOf, serviceOf, sourceOf, targetOf } from './connection-ends.ts';
import { confirmed } from './real-packets.ts';
import { secondaryNetworkAt } from './secondary-networks.ts';

export async function explainConnection(requested: ConnectionRequest, sources: Sources): Promise<Explanation> {
  const cluster = await readCluster(sources);
  const from = sourceOf(requested, cluster);
  if (typeof from === 'string') return { state: 'refused', why: [from], fixes: ['ask again when that pod runs'] };
  const service = serviceOf(requested, cluster);
  const isExternal = requested.from === 'outside' && service?.spec?.externalIPs?.includes(requested.to);
  const [unannounced] = isExternal ? await unannouncedCauses([requested.to], sources) : [];
  if (unannounced) return causedBy('times out', unannounced);
  if (service) return throughService(from, service, requested, cluster, sources);
  const to = targetOf(requested, cluster);
  if (typeof to === 'string') return { state: 'refused', why: [to], fixes: ['ask again when that pod runs'] };
  const port = Number(requested.port);
  if (!(port > 0 && port < 65_536)) throw badRequest(`a pod or an IP address requires a port number, not "${requested.port}"`);
  if (from.ip === undefined && to.pod) {
    const why = 'pod IP addresses are not reachable from outside the cluster';
    return { state: 'refused', why: [why], fixes: ['use a Service of type LoadBalancer or NodePort, or an Ingress'] };
  }
  const further = to.pod ? undefined : await secondaryNetworkAt(to.ip, from, cluster.all, sources);
  if (further?.blocked) return further.blocked;
  const verdict = judge(from, to, { protocol: requested.protocol, port }, cluster);
  if (further) verdict.why.unshift(further.note);
  if (verdict.state !== 'passes') return verdict;
  const program = await programAt(to.pod, to.name, port, requested.protocol, sources);
  const why = [...verdict.why, ...program.why];
  const attempt = { from, ip: to.ip ?? '', port, protocol: requested.protocol, backends: [to] };
  const tested = await confirmed({ ...verdict, why }, attempt, cluster, sources);
  // A closed port refuses only the packets that reach it.
  if (!program.closed || tested.state === 'times out') return tested;

  const isOnLoopback = program.causes[0]?.code === 'listens-on-loopback';
  return { state: 'refused', why, fixes: isOnLoopback ? program.fixes : ['make the container listen on that port'] };
}

async function readCluster(sources: Sources): Promise<Cluster> {
  const [policies, namespaces, all, nodes, services] = await Promise.all([
    sources.need(r.networkPolicies),
    sources.need(r.namespaces),
    sources.need(r.pods),
    sources.need(r.nodes),
    sources.need(r.services),
  ]);
  const pods = all.flatMap((pod) => podAddresses(pod).map((ip) => ({ pod, ip })));
  return { policies, namespaces, pods, all, nodes, services };
}

async function throughService(
  from: End,
  service: Service,
  requested: ConnectionRequest,
  cluster: Cluster,
  sources: Sources,
): Promise<Explanation> {
  const { metadata, spec } = service;
  const { namespace = '', name } = metadata;
  const ports = spec?.ports ?? [];
  const protocol = requested.protocol.toUpperCase();
  if (spec?.type === 'ExternalName') {
    return {
      state: 'leaves the cluster',
      why: [`${name} resolves to ${spec.externalName}, outside the cluster`],
      fixes: [],
    };
  }
  const port = ports.find(
    (each) => (each.name === requested.port || String(each.port) === requested.port) && (each.protocol ?? 'TCP') === protocol,
  );
  if (!port) {
    const has = ports.map(
      (each) =>
        `${each.port}${each.name ? ` (${each.name})` : ''}${(each.protocol ?? 'TCP') === 'TCP' ? '' : `/${each.protocol}`}`,
    );
    const why = `Service ${name} has no ${protocol} port ${requested.port}; it has ${listed(has) || 'none'}`;
    return { state: 'refused', why: [why], fixes: ['use one of its ports'] };
  }
  const own = dnsPods(isDnsService(service) ? service : undefined, nodeOf(from, cluster));
  const destination = own.find(({ ip }) => from.ip !== undefined && familyOf(ip) === familyOf(from.ip));
  if (destination) {
    const to: End = { name: `${namespace}/${name}`, ip: destination.ip };
    const view = { ...cluster, pods: [...cluster.pods, ...own] };
    const verdict = judge(from, to, { protocol: requested.protocol, port: port.port }, view);
    const why = [...verdict.why, `each node serves requests to ${name} locally`];
    const attempt = { from, ip: destination.ip, port: port.port, protocol: requested.protocol, backends: [] };
    return confirmed({ ...verdict, why }, attempt, cluster, sources);
  }
  const slices = await slicesOf(namespace, name, sources);
  const isHeadless = !spec?.clusterIP || spec.clusterIP === 'None';
  const zone = nodeOf(from, cluster)?.metadata.labels?.[zoneLabel];
  const frontends = frontendsOf(service, slices, { nodeName: from.node ?? '', zone });
  const isOutside = from.ip === undefined;
  const frontend = isOutside
    ? frontends.find((each) => each.public && (each.port === port.port || each.port === port.nodePort))
    : frontends.find((each) => each.ip === spec?.clusterIP && each.port === port.port && each.protocol === requested.protocol);
  if (isOutside && !frontend) {
    const why = `Service ${name} is of type ${spec?.type ?? 'ClusterIP'}: its IP address is reachable only inside the cluster`;
    return { state: 'refused', why: [why], fixes: ['change its type to LoadBalancer or NodePort, or add an Ingress'] };
  }
  const direct = slices.flatMap(({ endpoints, ports }) => {
    const number = ports?.find((each) => (each.name ?? '') === (port.name ?? ''))?.port;
    const ready = (endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false);
    return number ? ready.flatMap(({ addresses }) => (addresses[0] ? [{ ip: addresses[0], port: number }] : [])) : [];
  });
  const backends = isHeadless ? direct : (frontend?.backends ?? []);
  if (backends.length === 0) {
    if (frontend?.drop) {
      const why = `Service ${name} routes only to pods on the client's node (internalTrafficPolicy Local), and ${from.node} has no ready one`;
      return { state: 'times out', why: [why], fixes: [`run one of its pods on ${from.node}`] };
    }
    const missing = await missingBackends(service, sources, port);
    const why = missing?.why.map(withoutPeriod) ?? ['none of its pods is ready'];
    return {
      state: 'refused',
      why: [`Service ${name} has no usable endpoint: ${why[0]}`, ...why.slice(1)],
      fixes: missing?.fixes ?? [],
    };
  }
  const verdicts = backends.map((backend) => {
    const end = endAt(backend.ip, cluster);
    const verdict = judge(from, end, { protocol: requested.protocol, port: backend.port }, cluster);
    return { name: end.name, isPod: end.pod !== undefined, ...verdict };
  });
  const refused = verdicts.filter(({ state }) => state === 'refused');
  const what = verdicts.some(({ isPod }) => isPod) ? 'ready pod' : 'endpoint';
  const routeText = `Service ${name} routes to ${counted(backends.length, what)}, port ${backends[0]?.port}`;
  if (refused.length === 0) {
    const [first] = backends;
    const end = first && endAt(first.ip, cluster);
    const program = await programAt(end?.pod, end?.name ?? '', first?.port ?? 0, requested.protocol, sources);
    const why = [routeText, ...(verdicts[0]?.why ?? []), ...program.why];

    const address = isHeadless ? first! : { ip: frontend?.ip ?? '', port: port.port };
    const ends = backends.map(({ ip }) => endAt(ip, cluster));
    const attempt = { from, ...address, protocol: requested.protocol, backends: ends };
    const tested = await confirmed({ state: 'passes', why, fixes: [] }, attempt, cluster, sources);
    if (!program.closed || tested.state === 'times out') return tested;
    return { state: 'refused', why, fixes: program.fixes, causes: program.causes };
  }
  const state = refused.length === verdicts.length ? 'refused' : `refused by ${refused.length} of ${verdicts.length} pods`;
  return { state, why: [...(refused[0]?.why ?? []), routeText], fixes: refused[0]?.fixes ?? [] };
}
