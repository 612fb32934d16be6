/** Routes of every kind, and Services, with a mistake of their own. Unready pods count as problems of their workloads. */

import { selectorOf } from '../../../controllers/service-backends.ts';
import { explainedObject, type Problem } from '../../../machinery/diagnosis/problems.ts';
import type { Ingress, IngressClass } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { isDnsService } from '../../../network/index.ts';
import { addressServiceName } from '../../../routing/dedicated-addresses.ts';
import { RoutingError } from '../../../routing/errors.ts';
import { gateways, routeResources } from '../../../routing/gateway/resources.ts';
import { certificateUsers } from '../../../routing/hosts/certificate-secrets.ts';
import { ownClassOf } from '../../../routing/ingress/classes.ts';
import { readObject } from '../../../routing/readable.ts';
import { ingressRoutes } from '../../../routing/traefik/types.ts';
import { gatewayRefusals, gatewayRouteMistakes } from '../../../why/network/access-paths.ts';
import { addressFindings } from '../../../why/network/addresses.ts';
import { backendMistake, slicesOf } from '../../../why/network/backends.ts';
import { isUsable } from '../../../why/network/certificates.ts';
import { ingressMistakes, neighboursAmong } from '../../../why/network/ingress.ts';
import { ingressRouteMistakes } from '../../../why/network/ingress-route.ts';
import { readSecrets } from '../../../why/network/routing-problems.ts';
import { silentPorts } from '../../../why/network/service.ts';
import { isExposed, missesPods } from '../../../why/network/service-use.ts';
import type { SearchScope } from '../../../why/search-scope.ts';
import { selectedPods } from '../../../why/selected-pods.ts';
import type { Sources } from '../../../why/sources.ts';
import type { Detector } from '../detector.ts';
import { unmetRequest } from './addresses.ts';
import { notIssuedId, notIssuedMs, overdueId } from './certificates.ts';
import { unreachableId } from './unreachable-addresses.ts';

/** Of each kind, a search checks this many of the newest, and as many older ones in turn. */
const checkedMax = 200;
/** Twice the interval of the alerts' searches, so that they miss no turn. */
const turnMs = 120_000;
/** A newer object may still wait for the rest of its manifest. */
const settledMs = 10_000;

export const routeDetector: Detector = {
  name: 'routes',
  area: 'routes',
  async search(scope, sources, alerted) {
    const broken = async <T extends KubeObject>(
      resource: r.Resource<T>,
      mistakesOf: (route: T) => Promise<string[]> | string[],
    ) => {
      const routes = await dueForCheck(resource, scope, sources, alerted);
      return scope.each(resource, routes, async (stored) => {
        const route = readObject(resource, stored);
        if (route instanceof RoutingError) return [routeProblem(resource, stored, [route.message])];

        const mistakes = await mistakesOf(route);
        if (mistakes.length === 0) return [];
        return [{ ...routeProblem(resource, stored, mistakes), ...(await outerCauses(resource, route, sources)) }];
      });
    };

    const neighboursOf = neighboursAmong(await scope.list(r.ingresses));
    const found = await Promise.all([
      broken(r.ingresses, async (ingress) =>
        (await ingressMistakes(ingress, neighboursOf(ingress), sources)).map(({ why }) => why),
      ),
      ...ingressRoutes.map((resource) => broken(resource, (route) => ingressRouteMistakes(route, sources))),
      broken(gateways, gatewayRefusals),
      ...routeResources.map((resource) => broken(resource, (route) => gatewayRouteMistakes(route, sources))),
    ]);
    return sharingAlerts(found.flat(), ({ object, evidence }) => [object?.namespace, evidence]);
  },
};

export const serviceDetector: Detector = {
  name: 'Services',
  area: 'routes',
  async search(scope, sources, alerted) {
    const services = await dueForCheck(r.services, scope, sources, alerted);
    const mistakes = new Map<string, unknown>();

    const problems = await scope.each(r.services, services, async (service): Promise<Problem[]> => {
      if (!(await missesItsPods(service, sources))) return [];

      const subject = explainedObject('routes', r.services, service.metadata);
      const selectsNothing = (await selectedPods(service, sources))?.length === 0;
      const isLeftover = selectsNothing && !(await isExposed(service, sources)) && !(await missesPods(service, sources));
      const severity = isLeftover ? 'warning' : 'critical';
      mistakes.set(subject.id, selectsNothing ? [service.metadata.namespace, selectorOf(service), severity] : subject.id);

      const cause = `${subject.about} does not reach its pods`;
      return [{ ...subject, name: 'ServiceBroken', severity, cause }];
    });
    return sharingAlerts(problems, ({ id }) => mistakes.get(id));
  },
};

/** Objects with the same mistake, such as the routes to a deleted Service, share the alert of the last one: the oldest of its kind. */
function sharingAlerts(problems: readonly Problem[], mistakeOf: (problem: Problem) => unknown): Problem[] {
  const keyOf = (problem: Problem) => JSON.stringify(mistakeOf(problem));
  const lastIds = new Map(problems.map((problem) => [keyOf(problem), problem.id]));

  return problems.map((problem) => {
    const id = lastIds.get(keyOf(problem)) ?? problem.id;
    return id === problem.id ? problem : { ...problem, causeIds: [...(problem.causeIds ?? []), id] };
  });
}

/** A broken route's certificates and address have problems of their own. */
async function outerCauses(resource: r.Resource, route: KubeObject, sources: Sources): Promise<Partial<Problem>> {
  const keys = certificateUsers.find((user) => user.resource === resource)?.secretsOf(route) ?? [];
  const { find, unread } = await readSecrets(keys, sources);
  const secretOf = (key: string) => find(...(key.split('/') as [string, string]));
  const unusable = keys.filter((key) => !unread.has(key) && !isUsable(secretOf(key), sources.nowMs));
  const firstOrders = unusable.flatMap((key) => (secretOf(key) ? [] : (sources.orderOf(key) ?? [])));

  const classes = (await sources.list(r.ingressClasses)) ?? [];
  const owner = resource === gateways ? route : resource === r.ingresses ? ownClassOf(route as Ingress, classes) : undefined;
  const address = owner && addressServiceName(owner as IngressClass);
  const service = address && (await sources.find(r.services, address.namespace, address.name));
  const addressIds = service ? unmetRequest(service).flatMap(({ id, severity }) => (severity === 'critical' ? id : [])) : [];
  if (service && (await addressFindings(service, sources)).causes.length > 0) addressIds.push(unreachableId(service));

  return {
    causeIds: [...unusable.flatMap((key) => [overdueId(key), notIssuedId(key)]), ...addressIds],
    // DNS-01 can take longer than an outage's alert.
    afterMs: firstOrders.some(({ failure }) => !failure) ? notIssuedMs : undefined,
  };
}

/** The newest first. An object with an alert is in every search, or the alert would end with its turn. */
async function dueForCheck<T extends KubeObject>(
  resource: r.Resource<T>,
  scope: SearchScope,
  { nowMs }: Sources,
  alerted: ReadonlySet<string>,
): Promise<T[]> {
  const ageMs = ({ metadata }: T) => nowMs - Date.parse(metadata.creationTimestamp ?? '');
  const all = (await scope.list(resource)).filter((object) => ageMs(object) > settledMs && !object.metadata.deletionTimestamp);

  const turns = Math.max(1, Math.ceil(all.length / checkedMax) - 1);
  const group = 1 + (Math.floor(nowMs / turnMs) % turns);
  const isDue = ({ metadata }: T, index: number) =>
    [0, group].includes(Math.floor(index / checkedMax)) || alerted.has(explainedObject('routes', resource, metadata).id);
  const due = all.sort((a, b) => ageMs(a) - ageMs(b)).filter(isDue);

  if (due.length < all.length) {
    const reason = `a search covers the newest ${checkedMax}; each older one has its turn within ${(turns * turnMs) / 60_000} minutes`;
    scope.unknown.push({ check: `${all.length - due.length} ${resource.resource}`, reason });
  }
  return due;
}

function routeProblem(resource: r.Resource, { metadata }: KubeObject, evidence: string[]): Problem {
  const subject = explainedObject('routes', resource, metadata);
  const problem: Problem = {
    ...subject,
    name: 'RouteBroken',
    severity: 'critical',
    cause: `${subject.about} is not fully served`,
    evidence,
  };
  if (resource.group !== gateways.group) return problem;

  const fix = `see its conditions: kubectl describe ${resource.kind.toLowerCase()}/${metadata.name} -n ${metadata.namespace}`;
  return { ...problem, fix, isExplained: false };
}

/** Charts declare ports that are not in use, and operators keep Services without pods. Neither is a problem. */
async function missesItsPods(service: Service, sources: Sources): Promise<boolean> {
  const { name, namespace = '', ownerReferences } = service.metadata;
  const { ports = [] } = service.spec ?? {};
  if (!selectorOf(service) || ports.length === 0 || ownerReferences?.length || isDnsService(service)) return false;

  const slices = await slicesOf(namespace, name, sources);
  if (!slices.some((slice) => slice.endpoints?.length && slice.ports?.length)) return backendMistake(service, sources);
  const { causes, isMixed } = await silentPorts(service, slices, sources);
  // If some pods listen, the port is in use.
  return causes.filter(({ code }) => isMixed || code !== 'nothing-listens').length >= ports.length;
}
