/** Explains why a Service does not route traffic. */

import { remedy } from '../../machinery/diagnosis/advice.ts';
import type { NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import type { EndpointSlice, Pod, Service } from '../../machinery/kinds/types.ts';
import { externalIpFix } from '../../machinery/network/address-holders.ts';
import { addressesOf, addressProblemOf, isAddressService } from '../../machinery/network/address-requests.ts';
import { virtualIpAnnotation, virtualIpOfAnnotation } from '../../machinery/network/compose-services.ts';
import type { ServicePort } from '../../machinery/network/endpoint-ports.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import * as r from '../../machinery/resources/resources.ts';
import { disabledText } from '../../machinery/settings/built-ins.ts';
import { counted, listed } from '../../machinery/values/words.ts';
import { isDnsService, ownDnsAddresses } from '../../network/index.ts';
import { type Cause, cause, type Explanation, fixesOf } from '../explanation.ts';
import { listenersHidden } from '../node-evidence.ts';
import type { Sources } from '../sources.ts';
import { addressFindings, requestFix, routedCauses, unannouncedCauses } from './addresses.ts';
import { areSlicesHidden, missingBackends, programAt, slicesOf } from './backends.ts';
import { externalIpObstacles, portsMissing } from './host-ports.ts';

/** The pods of further owners are not examined. */
const sampledMax = 4;
const mixedFix = "narrow the Service's selector to leave out that pod, or make it listen like the others";

export async function explainService(service: Service, sources: Sources): Promise<Explanation> {
  const { metadata, spec, status } = service;
  const headless = metadata.annotations?.[virtualIpOfAnnotation];
  const behind = headless ? await sources.find(r.services, metadata.namespace, headless) : undefined;
  const problem = addressProblemOf(service);
  const lacking = [
    ...(problem
      ? [cause('address-not-assigned', `it lacks the address that it requests: ${problem}`, await requestFix(service, sources))]
      : []),
    ...(await externalIpObstacles(service, sources)).map((why) => cause('address-not-assigned', why, externalIpFix)),
  ];
  const { causes: faults, notes } = await addressFindings(service, sources);
  const externalIps = spec?.externalIPs ?? [];
  const unreachable = [...faults, ...(await unannouncedCauses(externalIps, sources)), ...routedCauses(sources, externalIps)];
  const explanation = withCauses([...lacking, ...unreachable], await explainBackends(behind ?? service, sources));
  if (unreachable.length > 0) explanation.state = 'unreachable at its external IP';
  if (notes.length > 0) explanation.notes = [...(explanation.notes ?? []), ...notes];

  // These are no causes: an add-on may run in their place.
  const disabled = (['service-proxy', 'dns'] as const).filter((name) => sources.isDisabled(name));
  const why = [...explanation.why, ...disabled.map((name) => `${disabledText(name)}; its replacement was not checked`)];

  const balanced = balancedAddresses(service);
  if (balanced.length > 0 && !isAddressService(service)) why.push(`its load balancer has the address ${listed(balanced)}`);

  const lacksAddress = spec?.type === 'LoadBalancer' && !spec.loadBalancerClass && !status?.loadBalancer?.ingress?.length;
  if (!lacksAddress || !sources.isDisabled('load-balancer')) return { ...explanation, why };

  const fix = 'change that setting, or check the load balancer that replaces it';
  const causes = [...(explanation.causes ?? []), cause('built-in-disabled', disabledText('load-balancer'), fix)];
  return { ...explanation, why, causes, fixes: [...explanation.fixes, fix] };
}

const balancedAddresses = ({ status }: Service): string[] =>
  (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, hostname }) => ip ?? hostname ?? []);

function withCauses(found: readonly Cause[], explanation: Explanation): Explanation {
  if (found.length === 0) return explanation;

  const { why, fixes, causes = [] } = explanation;
  const first = found.map((one) => one.why);
  return { ...explanation, why: [...first, ...why], fixes: [...fixesOf(found), ...fixes], causes: [...found, ...causes] };
}

export const isBuiltInDns = (service: Service, sources: Sources): boolean =>
  isDnsService(service) && ownDnsAddresses(service).length > 0 && !sources.isDisabled('dns');

async function explainBackends(service: Service, sources: Sources): Promise<Explanation> {
  const { metadata, spec } = service;
  if (spec?.type === 'ExternalName') {
    return { state: 'an alias (ExternalName)', why: [`its name resolves to ${spec.externalName}`], fixes: [] };
  }
  if (isAddressService(service)) {
    const [owner] = metadata.ownerReferences ?? [];
    const why = addressesOf(service).map((ip) => `it holds ${ip}`);
    return { state: `the address of ${owner ? `${owner.kind} ${owner.name}` : 'an IngressClass or a Gateway'}`, why, fixes: [] };
  }
  if (isBuiltInDns(service, sources)) {
    const unchecked = ['whether it responds (run kontiki doctor on a node)'];
    return { state: 'the address of the built-in DNS', why: ['each node serves it, without endpoints'], fixes: [], unchecked };
  }

  const missing = await missingBackends(service, sources);
  const pending = spec?.type === 'LoadBalancer' && balancedAddresses(service).length === 0;
  const own = !spec?.loadBalancerClass;
  const foreign = `it is waiting for an external IP address from ${spec?.loadBalancerClass}, which is not built into Kontiki`;
  const address = pending ? [own ? 'it has no external IP address yet' : foreign] : [];
  const slices = await slicesOf(metadata.namespace ?? '', metadata.name, sources);
  const taken = own ? await portsMissing(service, slices, sources) : [];
  const fixes = taken.length > 0 ? ['free the port on those nodes, or use another port'] : [];
  if (missing) return { ...missing, why: [...missing.why, ...address, ...taken], fixes: [...missing.fixes, ...fixes] };
  if (await areSlicesHidden(service, sources)) {
    return {
      state: 'possibly working',
      why: [...address, ...taken],
      fixes,
      unchecked: ['its endpoints (needs list on endpointslices)'],
    };
  }
  const endpoints = slices.flatMap(({ endpoints }) => endpoints ?? []);
  const ready = endpoints.filter(({ conditions }) => conditions?.ready !== false);
  const ips = listed([...new Set(ready.flatMap(({ addresses }) => addresses[0] ?? []))]);
  const byName = metadata.annotations?.[virtualIpAnnotation] ? 'its virtual IP routes' : 'its name resolves';
  const where = spec?.clusterIP && spec.clusterIP !== 'None' ? `${spec.clusterIP} routes` : byName;
  const others = endpoints.length - ready.length;
  const what = ready.some(({ targetRef }) => targetRef?.kind === 'Pod') ? 'ready pod' : 'endpoint';
  const programs = await silentPorts(service, slices, sources);
  const policies = await ingressPolicies(programs.pod, sources);
  const blocked = sources.isDisabled('network-policy') ? [] : policyPortCauses(service, policies);

  let state = taken.length > 0 ? 'working, but not on every node' : 'working';
  if (blocked.length > 0) state = 'blocked for other pods';
  if (pending) state = 'external IP pending';
  if (programs.closed) state = 'nothing listens on its target port';
  return {
    state,
    why: [
      ...address,
      ...taken,
      `${where} to ${counted(ready.length, what)}: ${ips}`,
      ...(others > 0 ? [`${others} not ready`] : []),
      ...programs.why,
      ...isolationNotes(policies),
    ],
    fixes: [...fixes, ...programs.fixes, ...fixesOf(blocked)],
    causes: [...programs.causes, ...blocked],
    notes: programs.notes,
    health: programs.notes && spec?.clusterIP !== 'None' ? 'unknown' : undefined,
    unchecked: programs.unchecked ?? (programs.notes && ['whether clients use its closed ports']),
  };
}

type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];

/** Ports that certainly (`closed`) or possibly have no listener. */
export async function silentPorts(
  { metadata, spec }: Service,
  slices: readonly EndpointSlice[],
  sources: Sources,
  only?: ServicePort,
) {
  const isReady = ({ targetRef, conditions }: Endpoint) => targetRef?.kind === 'Pod' && conditions?.ready !== false;
  const ready = slices.find(({ endpoints }) => endpoints?.some(isReady));
  const names = (ready?.endpoints ?? []).filter(isReady).flatMap(({ targetRef }) => targetRef?.name ?? []);
  const pods = await samplePods(metadata.namespace, names, sources);
  const ports = (ready?.ports ?? []).filter((port) => !only || (port.name ?? '') === (only.name ?? ''));

  const examine = (pod: Pod) =>
    Promise.all(
      ports.map(({ port = 0, protocol = 'TCP' }) => programAt(pod, `pod ${pod.metadata.name}`, port, protocol, sources)),
    );
  const examined = await Promise.all(pods.map(examine));

  // Charts declare ports that are not in use, and the clients of a headless Service choose their own.
  const isHeadless = !only && spec?.clusterIP === 'None' && !metadata.annotations?.[virtualIpAnnotation];
  const mayBeUnused = (index: number) =>
    (isHeadless || examined.every((programs) => programs.some(({ closed }) => !closed))) &&
    examined.every((programs) => programs[index]?.closed && programs[index].causes[0]?.code !== 'listens-on-loopback');
  const byPod = examined.map((programs) => programs.filter((_, index) => !mayBeUnused(index)));
  const notes = examined[0]?.flatMap(({ why }, index) => (mayBeUnused(index) ? why : []));

  const deaf = byPod.filter((programs) => programs.some(({ closed }) => closed));
  const programs = deaf[0] ?? byPod[0] ?? [];
  const isMixed = deaf.length > 0 && deaf.length < byPod.length;

  const [pod] = pods;
  const isHidden = pod && !(await sources.nodeEvidence.maySeeListeners(pod));
  return {
    pod,
    isMixed,
    notes: notes?.length ? notes : undefined,
    closed: deaf.length > 0,
    why: programs.flatMap(({ why }) => why),
    fixes: isMixed ? [mixedFix] : [...new Set(programs.flatMap(({ fixes }) => fixes))],
    causes: programs.flatMap(({ causes }) => causes).map((one) => (isMixed ? { ...one, fix: mixedFix } : one)),
    unchecked: isHidden ? [listenersHidden] : undefined,
  };
}

/** One pod of each owner, since a selector may match another workload by accident. */
async function samplePods(namespace: string | undefined, names: readonly string[], sources: Sources): Promise<Pod[]> {
  const all = await sources.list(r.pods, { namespace });
  if (!all) {
    const first = names[0] && (await sources.find(r.pods, namespace, names[0]));
    return first ? [first] : [];
  }

  const wanted = new Set(names);
  const pods = all.filter(({ metadata }) => wanted.has(metadata.name));
  const byOwner = Map.groupBy(pods, ({ metadata }) => metadata.ownerReferences?.[0]?.uid ?? metadata.name);
  return [...byOwner.values()].flatMap(([first]) => first ?? []).slice(0, sampledMax);
}

async function ingressPolicies(pod: Pod | undefined, sources: Sources): Promise<NetworkPolicy[]> {
  const all = pod && (await sources.list(r.networkPolicies, { namespace: pod.metadata.namespace }));
  return (all ?? []).filter(
    ({ spec }) => spec?.policyTypes?.includes('Ingress') && labelSelectorMatches(spec.podSelector ?? {}, pod?.metadata.labels),
  );
}

/** Policies see packets after the Service has translated their port. */
function policyPortCauses({ spec }: Service, policies: readonly NetworkPolicy[]): Cause[] {
  const rules = policies.flatMap((policy) => policy.spec?.ingress ?? []);
  const hasOnlyNumbers = rules.every(
    ({ ports }) => ports?.length && ports.every(({ port, endPort }) => typeof port === 'number' && !endPort),
  );
  if (!hasOnlyNumbers) return [];

  const allowed = rules.flatMap(({ ports }) => ports ?? []).map(({ port }) => port);
  const names = listed(policies.map(({ metadata }) => metadata.name));
  return (spec?.ports ?? []).flatMap(({ port, targetPort }) => {
    if (typeof targetPort !== 'number' || !allowed.includes(port) || allowed.includes(targetPort)) return [];
    const why = `NetworkPolicy ${names} allows the Service's port ${port}, but not its targetPort ${targetPort}`;
    return cause(
      'policy-blocks',
      why,
      remedy('allow-traffic', `allow port ${targetPort} in the NetworkPolicy`, { direction: 'ingress', port: targetPort }),
    );
  });
}

/** A policy is no mistake, but it explains why a working Service is out of reach. */
function isolationNotes(policies: readonly NetworkPolicy[]): string[] {
  if (policies.length === 0) return [];

  const effect = policies.some(({ spec }) => spec?.ingress?.length)
    ? 'decides which pods may connect'
    : 'lets no other pod connect';
  return [`NetworkPolicy ${listed(policies.map(({ metadata }) => metadata.name))} ${effect}`];
}
