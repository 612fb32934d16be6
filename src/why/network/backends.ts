/** Checks whether a Service or one of its ports has a ready backend, and why not. */

import { type Advice, remedy } from '../../machinery/diagnosis/advice.ts';
import type { DaemonSet } from '../../machinery/kinds/kind-types.ts';
import type { Deployment, EndpointSlice, Pod, Service } from '../../machinery/kinds/types.ts';
import { hasServicePort, portNameMismatch, type ServicePort } from '../../machinery/network/endpoint-ports.ts';
import { serviceNameLabel } from '../../machinery/network/slice-labels.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import { namedPort } from '../../machinery/pods/named-port.ts';
import * as r from '../../machinery/resources/resources.ts';
import { counted, listed } from '../../machinery/values/words.ts';
import { closedPortCause } from '../diagnosis/ports.ts';
import { type Cause, cause, causedBy, type Explanation, fixesOf, lead, type Suggestion } from '../explanation.ts';
import { unreadyPods } from '../pods/missing-pods.ts';
import { selectedPods } from '../selected-pods.ts';
import type { Sources } from '../sources.ts';
import { isExposed, serviceOfOtherRole } from './service-use.ts';

const slicesNamed = (namespace: string, name: string) => ({ namespace, labelSelector: `${serviceNameLabel}=${name}` });

/** Also empty if `areSlicesHidden`. */
export async function slicesOf(namespace: string, name: string, sources: Sources): Promise<EndpointSlice[]> {
  if (!sources.recentListeners) return (await sources.list(r.endpointSlices, slicesNamed(namespace, name))) ?? [];

  // In a search of the cluster, a list for each Service would read the namespace's slices again and again.
  const all = (await sources.list(r.endpointSlices, { namespace })) ?? [];
  return all.filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === name);
}

export function areSlicesHidden({ metadata: { namespace = '', name } }: Service, sources: Sources): Promise<boolean> {
  return sources.isForbidden(r.endpointSlices, slicesNamed(namespace, name));
}

export interface MissingBackends extends Explanation {
  /** Pods may be ready, but none has the port. */
  isPortDead?: true;
  /** No pod is wanted, so nothing is broken. */
  isIdle?: true;
}

/** Why a Service port has no backends; undefined if all have some. `only` restricts the check to one port. */
export async function missingBackends(
  service: Service,
  sources: Sources,
  only?: ServicePort,
): Promise<MissingBackends | undefined> {
  const { metadata, spec } = service;
  const { namespace = '', name } = metadata;
  const slices = (await slicesOf(namespace, name, sources)).filter(({ endpoints }) =>
    endpoints?.some(({ conditions }) => conditions?.ready !== false),
  );
  const ports = only ? [only] : (spec?.ports ?? []);
  const dead = ports.filter((port) => !slices.some((slice) => hasServicePort(slice, port)));
  if (slices.length > 0 && dead.length === 0) return undefined;
  const selector = Object.entries(spec?.selector ?? {}).map(([key, value]) => `${key}=${value}`);
  const isHidden = await areSlicesHidden(service, sources);
  if (selector.length === 0) {
    if (isHidden) return undefined;
    if (slices.length > 0) return deadPorts(dead, ports, (port) => portNameMismatch(port, slices));
    return {
      state: 'no endpoints',
      why: ['it has neither a selector nor endpoints'],
      fixes: ['add a selector, or create EndpointSlices for it'],
    };
  }
  const state = 'no ready pod';
  const pods = await sources.list(r.pods, { namespace, labelSelector: selector.join(',') });
  if (!pods) return isHidden ? undefined : { state, why: ['none of the pods that it selects is ready'], fixes: [] };
  if (pods.length === 0) return withoutPods(service, sources);
  const nameless = dead.filter((port) => !pods.some((pod) => hasTarget(pod, port)));
  if (nameless.length > 0 && pods.some(isReady)) return deadPorts(nameless, ports, (port) => unknownTarget(port, pods));
  if (isHidden && pods.some(isReady)) return undefined;

  const refusal =
    pods.some(isReady) && (await sources.events(service)).find(({ reason }) => reason === 'FailedToUpdateEndpointSlices');
  if (refusal)
    return { state: 'no endpoints', why: [`its ready pods are not in its EndpointSlices: ${refusal.message}`], fixes: [] };

  const unready = await unreadyPods(pods, sources);
  return { ...unready, state, why: [`none of the ${counted(pods.length, 'pod')} that it selects is ready`, ...unready.why] };
}

/** Whether a Service without endpoints has itself to blame. Its pods are not examined. */
export async function backendMistake(service: Service, sources: Sources): Promise<boolean> {
  const { ports = [] } = service.spec ?? {};
  const pods = await selectedPods(service, sources);
  if (!pods) return false;
  if (pods.length === 0) return (await withoutPods(service, sources)).causes?.[0]?.code === 'selector-mismatch';
  return !ports.some((port) => pods.some((pod) => hasTarget(pod, port)));
}

async function withoutPods(service: Service, sources: Sources): Promise<MissingBackends> {
  const { metadata, spec } = service;
  const { namespace, ownerReferences: [operator] = [] } = metadata;
  const labels = Object.entries(spec?.selector ?? {}).map(([key, value]) => `${key}=${value}`);
  const why = `no pod in ${namespace} has the labels ${labels.join(', ')}`;
  const broken = (found: Cause) => causedBy('no ready pod', found);
  const idle = (text: string): MissingBackends => ({ state: 'no pod wanted', why: [text], fixes: [], isIdle: true });

  for (const resource of [r.deployments, r.statefulSets, r.daemonSets, r.jobs] as r.Resource[]) {
    const workloads = (await sources.list(resource, { namespace })) as Deployment[] | undefined;
    if (!workloads) return broken(cause('no-pods', why));
    const owners = workloads.filter((one) =>
      labelSelectorMatches({ matchLabels: spec?.selector }, one.spec?.template.metadata?.labels),
    );
    const owner = owners.find(wantsPods) ?? owners[0];
    if (!owner) continue;

    const name = `${resource.kind.toLowerCase()}/${owner.metadata.name}`;
    if (!wantsPods(owner)) return idle(`${name} ${resource === r.daemonSets ? 'matches no node' : 'is scaled to zero'}`);
    return broken(cause('no-pods', `${why}: ${name} matches, but has no pods`, lead(name, namespace)));
  }

  // Operators keep a Service for each role, such as that of read-only replicas.
  if (operator) return idle(`${why}; it is managed by ${operator.kind} ${operator.name}`);
  const other = await serviceOfOtherRole(service, sources);
  if (other && !(await isExposed(service, sources)))
    return { ...idle(why), notes: [`Service ${other.metadata.name} serves the pods of another role; no route uses this one`] };

  return broken(cause('selector-mismatch', why, remedy('match-selector', 'make its selector match the labels of its pods')));
}

function wantsPods({ spec, status }: Deployment): boolean {
  return spec?.replicas !== 0 && (status as DaemonSet['status'])?.desiredNumberScheduled !== 0;
}

function deadPorts(
  dead: readonly ServicePort[],
  all: readonly ServicePort[],
  reason: (port: ServicePort) => { why: string; fix: Advice },
): MissingBackends {
  const numbers = listed(dead.map(({ port }) => String(port)));
  const found = dead.map(reason);
  return {
    isPortDead: true,
    causes: found.map(({ why, fix }) => cause('port-name-unknown', why, fix)),
    state: dead.length < all.length ? `working, except port ${numbers}` : 'has no usable port',
    why: found.map(({ why }) => why),
    fixes: [...new Set(found.map(({ fix }) => fix))],
  };
}

const hasTarget = (pod: Pod, { targetPort, protocol = 'TCP' }: ServicePort) =>
  typeof targetPort !== 'string' || namedPort(pod, targetPort, protocol) !== undefined;

function unknownTarget({ port, targetPort }: ServicePort, pods: readonly Pod[]): { why: string; fix: Advice } {
  const names = [...new Set(pods.flatMap((pod) => containerPorts(pod).flatMap(({ name }) => name ?? [])))];
  const known = names.length > 0 ? `; they declare ${listed(names)}` : '';
  return {
    why: `port ${port} has targetPort "${targetPort}", which none of its pods declares${known}`,
    fix: names[0]
      ? remedy('set-port', `set its targetPort to ${listed(names, 'or')}`, { port: names[0] })
      : 'set its targetPort to a number',
  };
}

const containerPorts = (pod: Pod | undefined) => (pod?.spec?.containers ?? []).flatMap(({ ports = [] }) => ports);

/** How a ready pod handles connections to a port. `closed`: no process listens. */
export async function programAt(
  pod: Pod | undefined,
  name: string,
  port: number,
  protocol: string,
  sources: Sources,
): Promise<{ closed: boolean; why: string[]; fixes: Suggestion[]; causes: Cause[] }> {
  const open = { closed: false, why: [], fixes: [], causes: [] };
  const wanted = { server: name, port, protocol: protocol.toUpperCase(), setting: "the Service's targetPort" };
  const listeners =
    pod && wanted.protocol !== 'SCTP' ? await sources.nodeEvidence.listeners(pod, sources.recentListeners) : undefined;
  const found = listeners && closedPortCause(listeners, wanted);
  // A search of the whole cluster opens no connection without a suspicion.
  if (!found && (listeners || sources.recentListeners)) return open;

  // Rules in the pod, such as those of a service mesh, may redirect the port.
  const response = pod && wanted.protocol === 'TCP' ? await sources.probePort(pod, port) : undefined;
  if (response === 'open') return open;
  if (found) return { closed: true, why: [found.why], fixes: fixesOf([found]), causes: [found] };
  if (response === 'refused') {
    const why = `nothing in ${name} listens on port ${port}, or only on 127.0.0.1`;
    return {
      ...open,
      closed: true,
      why: [`${why}${declared(pod, protocol, (known) => `; it declares ${known}`)}`],
      fixes: [programFix],
    };
  }

  // Containers may listen at ports that they do not declare, so this is no more than a hint.
  const isDeclared = containerPorts(pod).some((one) => one.containerPort === port);
  const hint = isDeclared
    ? ''
    : declared(pod, protocol, (known) => `${name} declares no port ${port}, only ${known}: possibly nothing listens on it`);
  return { ...open, why: hint ? [hint] : [] };
}

const programFix = 'set its targetPort to the port that the container listens on';

/** Empty when the pod declares no port of the protocol. */
function declared(pod: Pod | undefined, protocol: string, text: (known: string) => string): string {
  const same = containerPorts(pod).filter((each) => (each.protocol ?? 'TCP') === protocol.toUpperCase());
  return same.length > 0 ? text(listed(same.map(({ containerPort }) => String(containerPort)))) : '';
}
