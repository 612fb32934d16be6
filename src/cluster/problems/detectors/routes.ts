/** Routes of every kind, and Services, with a mistake of their own. Unready pods count as problems of their workloads. */

import { selectorOf } from '../../../controllers/service-backends.ts';
import { explainedObject, type Problem } from '../../../machinery/diagnosis/problems.ts';
import type { KubeObject, Service } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { isDnsService } from '../../../network/index.ts';
import { RoutingError } from '../../../routing/errors.ts';
import { gateways, routeResources } from '../../../routing/gateway/resources.ts';
import { readObject } from '../../../routing/readable.ts';
import { ingressRoutes } from '../../../routing/traefik/types.ts';
import { gatewayRefusals, routeRefusals } from '../../../why/network/access-paths.ts';
import { backendMistake, slicesOf } from '../../../why/network/backends.ts';
import { ingressMistakes } from '../../../why/network/ingress.ts';
import { ingressRouteMistakes } from '../../../why/network/ingress-route.ts';
import { silentPorts } from '../../../why/network/service.ts';
import type { SearchScope } from '../../../why/search-scope.ts';
import type { Sources } from '../../../why/sources.ts';
import type { Detector } from '../detector.ts';

/** Of each kind, only the newest are checked. */
const checkedMax = 200;
/** A newer object may still wait for the rest of its manifest. */
const settledMs = 10_000;

export const routeDetector: Detector = {
  name: 'routes',
  async search(scope, sources) {
    const broken = async <T extends KubeObject>(
      resource: r.Resource<T>,
      mistakesOf: (route: T) => Promise<string[]> | string[],
    ) => {
      const routes = await settled(resource, scope, sources);
      return scope.each(resource, routes, async (stored) => {
        const route = readObject(resource, stored);
        return routeProblem(resource, stored, route instanceof RoutingError ? [route.message] : await mistakesOf(route));
      });
    };

    const found = await Promise.all([
      broken(r.ingresses, async (ingress) => (await ingressMistakes(ingress, sources)).map(({ why }) => why)),
      ...ingressRoutes.map((resource) => broken(resource, (route) => ingressRouteMistakes(route, sources))),
      broken(gateways, gatewayRefusals),
      ...routeResources.map((resource) => broken(resource, routeRefusals)),
    ]);
    return found.flat();
  },
};

export const serviceDetector: Detector = {
  name: 'Services',
  async search(scope, sources) {
    const services = await settled(r.services, scope, sources);
    const broken = await scope.each(r.services, services, async (one) => ((await missesItsPods(one, sources)) ? [one] : []));

    return broken.map(({ metadata }) => {
      const subject = explainedObject('routes', r.services, metadata);
      return {
        ...subject,
        name: 'ServiceBroken',
        severity: 'critical',
        cause: `the selector or ports of ${subject.about} do not fit its pods`,
      };
    });
  },
};

async function settled<T extends KubeObject>(resource: r.Resource<T>, scope: SearchScope, { nowMs }: Sources): Promise<T[]> {
  const ageMs = ({ metadata }: T) => nowMs - Date.parse(metadata.creationTimestamp ?? '');
  const all = (await scope.list(resource)).filter((object) => ageMs(object) > settledMs && !object.metadata.deletionTimestamp);

  if (all.length > checkedMax) {
    const reason = `a search covers the newest ${checkedMax}`;
    scope.unknown.push({ check: `${all.length - checkedMax} ${resource.resource}`, reason });
  }
  return all.sort((a, b) => ageMs(a) - ageMs(b)).slice(0, checkedMax);
}

function routeProblem(resource: r.Resource, { metadata }: KubeObject, evidence: string[]): Problem[] {
  if (evidence.length === 0) return [];

  const subject = explainedObject('routes', resource, metadata);
  const problem: Problem = {
    ...subject,
    name: 'RouteBroken',
    severity: 'critical',
    cause: `${subject.about} is not fully served`,
    evidence,
  };
  if (resource.group !== gateways.group) return [problem];

  const fix = `see its conditions: kubectl describe ${resource.kind.toLowerCase()}/${metadata.name} -n ${metadata.namespace}`;
  return [{ ...problem, fix, isExplained: false }];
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
