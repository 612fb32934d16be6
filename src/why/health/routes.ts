/** A Service or route whose configuration is valid can still fail: by its traffic, its selector, or its pods. */

import { remedy } from '../../machinery/diagnosis/advice.ts';
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { Pod, Service } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { listed } from '../../machinery/values/words.ts';
import type { IngressRoute } from '../../routing/traefik/types.ts';
import { externalNameCause, missingServiceNotes } from '../diagnosis/dependencies.ts';
import { cause, type Diagnosis, joinDiagnoses } from '../explanation.ts';
import { routingOfIngress } from '../network/ingress.ts';
import { backendsOfIngressRoute } from '../network/ingress-route.ts';
import { lostPods, workloadPods } from '../pods/missing-pods.ts';
import { backendPods } from '../selected-pods.ts';
import type { Sources } from '../sources.ts';
import { readTraffic, type Traffic, trafficFindings } from './requests.ts';
import { responseFindings, untriedAuthServers } from './responses.ts';

/** The pods of further Services are not examined. */
const servicesMax = 4;
/** Workloads that differ in one of these are different applications. */
const identityLabels = ['app', 'app.kubernetes.io/name', 'app.kubernetes.io/instance'];
/** The parts of one application may share a Service on purpose, as a database's primary and replicas do. */
const roleLabels = ['component', 'role', 'tier', 'app.kubernetes.io/component'];
const versionLabels = ['track', 'version', 'color', 'slot'];

export async function serviceHealth(service: Service, sources: Sources): Promise<Diagnosis> {
  const invalid = externalNameCause(service);
  if (invalid) return { causes: [invalid] };

  const pods = await backendPods(service, sources);
  return joinDiagnoses([
    await podFindings(pods, sources),
    await deliveryFindings(service, sources),
    { notes: settingNotes(service, pods) },
  ]);
}

/** Whether requests reach the right pods, and succeed. */
export async function deliveryFindings(service: Service, sources: Sources): Promise<Diagnosis> {
  const { namespace, name } = service.metadata;
  const traffic = await readTraffic(sources, (one) => one.namespace === namespace && one.service === name);
  return joinDiagnoses([selectorFindings(service, await backendPods(service, sources)), await requestFindings(traffic, sources)]);
}

/** Pods that respond with 5xx often lack a server of their own. */
async function requestFindings(traffic: Traffic, sources: Sources): Promise<Diagnosis> {
  const erring = traffic.backends.filter((backend) =>
    trafficFindings({ ...traffic, backends: [backend] }).causes?.some(({ code }) => code === 'backend-errors'),
  );
  const leads = erring.slice(0, servicesMax).map(async ({ namespace, service: name }) => {
    const service = await sources.find(r.services, namespace, name);
    const pod = service && (await backendPods(service, sources))?.find(isReady);
    return { notes: pod && (await missingServiceNotes(pod, sources)) };
  });
  return joinDiagnoses([trafficFindings(traffic), ...(await Promise.all(leads))]);
}

export async function ingressHealth(ingress: Ingress, sources: Sources): Promise<Diagnosis> {
  // One that only provides certificates never gets a request.
  const hasBackends = ingress.spec?.defaultBackend || ingress.spec?.rules?.some(({ http }) => http);
  const routing = hasBackends && (await routingOfIngress(ingress, sources));
  if (!routing) return {};

  const traffic = await readTraffic(sources, ({ name }) => routing.backends.some((one) => one.name === name));
  const services = routing.backends.map(({ service }) => service);
  const isIdle = traffic.backends.length === 0 && traffic.silentNodes === 0;
  const idle: Diagnosis = {
    health: 'unknown',
    unchecked: ["its responses (no request has matched it since the proxy's last reload)"],
  };
  return joinDiagnoses([
    await backendFindings(ingress.metadata.namespace, services, sources),
    isIdle ? idle : await requestFindings(traffic, sources),
    ...(await Promise.all(traffic.backends.map((backend) => responseFindings(backend, routing, sources)))),
    untriedAuthServers(routing.backends, traffic),
    { notes: pathNotes(ingress) },
  ]);
}

export async function ingressRouteHealth(route: IngressRoute, sources: Sources): Promise<Diagnosis> {
  const {
    metadata: { namespace },
    spec,
  } = route;
  const services = (spec?.routes ?? []).flatMap(({ services = [] }) => services.map(({ name }) => name));
  // Other routes to the same Services have backends of their own, if they have other settings.
  const backends = await backendsOfIngressRoute(route, sources);
  const traffic = await readTraffic(sources, ({ name }) => backends.some((one) => one.name === name));
  return joinDiagnoses([
    await backendFindings(namespace, services, sources),
    await requestFindings(traffic, sources),
    untriedAuthServers(backends, traffic),
  ]);
}

async function backendFindings(namespace: string | undefined, names: readonly string[], sources: Sources): Promise<Diagnosis> {
  const services = (await sources.list(r.services, { namespace }))?.filter(({ metadata }) => names.includes(metadata.name)) ?? [];
  const findings = services.slice(0, servicesMax).map(async (service) => {
    const pods = await backendPods(service, sources);
    return joinDiagnoses([selectorFindings(service, pods), await podFindings(pods, sources)]);
  });
  return joinDiagnoses(await Promise.all(findings));
}

/** The notes about healthy pods belong to their workload. */
async function podFindings(pods: readonly Pod[] | undefined, sources: Sources): Promise<Diagnosis> {
  const ready = pods?.filter(isReady);
  const found = await workloadPods(ready, sources);
  // Endpoints follow the Ready condition, which outlasts a pod's node for a while.
  const health = (await lostPods(ready ?? [], sources)).size > 0 ? 'suspect' : found.health;
  return health || found.causes?.length ? { ...found, health, notes: [...found.why, ...(found.notes ?? [])] } : {};
}

/** The ReplicaSets of one Deployment count as one. */
function workloadOf({ metadata: { name, labels, ownerReferences } }: Pod): string {
  const owner = ownerReferences?.find(({ controller }) => controller);
  if (!owner) return `Pod ${name}`;
  const hash = labels?.['pod-template-hash'];
  return hash ? `Deployment ${owner.name.replace(`-${hash}`, '')}` : `${owner.kind} ${owner.name}`;
}

function selectorFindings({ metadata, spec }: Service, pods: readonly Pod[] = []): Diagnosis {
  const byWorkload = new Map(pods.filter(isReady).map((pod) => [workloadOf(pod), pod]));
  // Headless Services and those of operators often span several roles.
  if (byWorkload.size < 2 || spec?.clusterIP === 'None' || metadata.ownerReferences?.length) return {};

  const why = `the selector of Service ${metadata.name} matches the pods of ${listed([...byWorkload.keys()])}, which all get its traffic`;
  const differs = (key: string) => new Set([...byWorkload.values()].map((pod) => pod.metadata.labels?.[key])).size > 1;
  const label = [...identityLabels, ...roleLabels].find(differs);
  if (!label || versionLabels.some(differs)) return { notes: [why] };
  if (roleLabels.includes(label))
    return { health: 'unknown', notes: [why], unchecked: [`whether its selector should have the label ${label}`] };
  return {
    causes: [cause('selector-too-wide', why, remedy('narrow-selector', `add the label ${label} to its selector`, { label }))],
  };
}

function settingNotes({ spec }: Service, pods: readonly Pod[] = []): string[] {
  const notes: string[] = [];
  const nodes = listed([...new Set(pods.filter(isReady).flatMap((pod) => pod.spec?.nodeName ?? []))]);
  for (const policy of ['internalTrafficPolicy', 'externalTrafficPolicy'] as const) {
    if (spec?.[policy] === 'Local' && nodes)
      notes.push(`with ${policy} Local, it works only on nodes with a ready pod: ${nodes}`);
  }
  if (spec?.externalTrafficPolicy === 'Cluster')
    notes.push("with externalTrafficPolicy Cluster, pods may see a node's IP address instead of the client's");
  if (spec?.sessionAffinity === 'ClientIP')
    notes.push('with sessionAffinity ClientIP, all connections from one address go to one pod');

  const isHeadless = spec?.clusterIP === 'None';
  const mapped = spec?.ports?.find(({ port, targetPort }) => typeof targetPort === 'number' && targetPort !== port);
  if (isHeadless && mapped)
    notes.push(`a headless Service maps no ports: clients must use ${mapped.targetPort}, not ${mapped.port}`);
  if (!isHeadless && spec?.publishNotReadyAddresses && !pods.every(isReady))
    notes.push('with publishNotReadyAddresses, its unready pods get traffic too');
  return notes;
}

function pathNotes({ metadata, spec }: Ingress): string[] {
  const paths = (spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []);
  const exact = paths.flatMap(({ path = '', pathType }) => (pathType === 'Exact' ? path : []));
  const notes = exact.length > 0 ? [`with pathType Exact, paths below ${listed(exact)} do not match`] : [];

  const target = metadata.annotations?.['nginx.ingress.kubernetes.io/rewrite-target'];
  if (target && !target.includes('$')) notes.push(`its rewrite-target has no capture group, so every request goes to ${target}`);
  return notes;
}
