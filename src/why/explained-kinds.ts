/** The kinds that can be explained, by kubectl's names. */

import { helmCharts } from '../machinery/helm/helm-charts.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import * as r from '../machinery/resources/resources.ts';
import { badRequest } from '../machinery/values/status.ts';
import { RoutingError } from '../routing/errors.ts';
import { readObject } from '../routing/readable.ts';
import { ingressRoutes } from '../routing/traefik/types.ts';
import { type Diagnosis, type Explanation, withFindings } from './explanation.ts';
import { ingressHealth, ingressRouteHealth, serviceHealth } from './health/routes.ts';
import { claimHealth, podHealth, workloadHealth } from './health/workloads.ts';
import { explainHelmChart } from './helm-chart.ts';
import { withRouteSync, withServiceSync } from './network/failing-sync.ts';
import { explainIngress } from './network/ingress.ts';
import { explainIngressRoute } from './network/ingress-route.ts';
import { withLocalNames } from './network/local-names.ts';
import { explainUnreadable } from './network/routing-problems.ts';
import { explainService } from './network/service.ts';
import { explainNode } from './node.ts';
import { explainPod } from './pods/pod.ts';
import type { Sources } from './sources.ts';
import { explainDefinition, explainNamespace } from './stuck-deletion.ts';
import { explainClaim } from './volumes/claim.ts';
import { withWarning } from './warnings.ts';
import { explainAutoscaler } from './workloads/autoscaler.ts';
import { explainBudget } from './workloads/budget.ts';
import { explainCronJob, explainJob } from './workloads/jobs.ts';
import {
  explainDaemonSet,
  explainDeployment,
  explainReplicaSet,
  explainReplicationController,
  explainStatefulSet,
} from './workloads/workloads.ts';

export interface Explained {
  resource: r.Resource;
  names: readonly string[];
  explain(object: KubeObject, sources: Sources): Promise<Explanation>;
}

/** Workloads and pods use their explanations too. */
const holdsWarningsItself: readonly r.Resource[] = [r.pods, r.persistentVolumeClaims];

function kind<T extends KubeObject>(
  resource: r.Resource<T>,
  short: string,
  explain: (object: T, sources: Sources) => Promise<Explanation>,
): Explained {
  const names = [resource.kind.toLowerCase(), resource.resource, short];
  const explainReadable: Explained['explain'] = async (stored, sources) => {
    const object = readObject(resource, stored as T);
    if (object instanceof RoutingError) return explainUnreadable(resource, stored, object);

    const explanation = await explain(object, sources);
    return holdsWarningsItself.includes(resource) ? explanation : withWarning(explanation, stored, sources);
  };
  return { resource, names, explain: explainReadable };
}

/** Looks further if the object itself shows no cause. */
function withHealth<T>(
  explain: (object: T, sources: Sources) => Promise<Explanation>,
  health: (object: NoInfer<T>, sources: Sources) => Promise<Diagnosis>,
) {
  return async (object: T, sources: Sources): Promise<Explanation> => {
    const explanation = await explain(object, sources);
    if (explanation.causes?.length || !sources.nodeEvidence.isAvailable) return explanation;
    return withFindings(explanation, await health(object, sources));
  };
}

const explained: readonly Explained[] = [
  kind(r.pods, 'po', withHealth(explainPod, podHealth)),
  kind(r.deployments, 'deploy', withHealth(explainDeployment, workloadHealth)),
  kind(r.replicaSets, 'rs', explainReplicaSet),
  kind(r.replicationControllers, 'rc', explainReplicationController),
  kind(r.statefulSets, 'sts', withHealth(explainStatefulSet, workloadHealth)),
  kind(r.daemonSets, 'ds', withHealth(explainDaemonSet, workloadHealth)),
  kind(r.jobs, 'job', explainJob),
  kind(r.cronJobs, 'cj', explainCronJob),
  kind(r.horizontalPodAutoscalers, 'hpa', explainAutoscaler),
  kind(r.podDisruptionBudgets, 'pdb', explainBudget),
  kind(r.persistentVolumeClaims, 'pvc', withHealth(explainClaim, claimHealth)),
  kind(r.services, 'svc', withServiceSync(withLocalNames(withHealth(explainService, serviceHealth)))),
  kind(r.ingresses, 'ing', withRouteSync(withLocalNames(withHealth(explainIngress, ingressHealth)))),
  ...ingressRoutes.map((resource) =>
    kind(resource, 'ingressroute', withRouteSync(withHealth(explainIngressRoute, ingressRouteHealth))),
  ),
  kind(r.nodes, 'no', explainNode),
  kind(r.namespaces, 'ns', explainNamespace),
  kind(r.customResourceDefinitions, 'crd', explainDefinition),
  kind(helmCharts, 'helmchart', explainHelmChart),
];

/** Like `requestedObject`. Of Traefik's two groups, a type without a group means the one that has the object. */
export async function objectIn(namespace: string, of: string, sources: Sources): Promise<Explained & { name: string }> {
  const requested = requestedObject(of);
  const [current, old] = ingressRoutes;
  if (requested.resource !== current || of.slice(0, of.indexOf('/')).includes('.')) return requested;

  const isOld =
    (await sources.lacks(current!, namespace, requested.name)) && !(await sources.lacks(old!, namespace, requested.name));
  return isOld ? requestedObject(`${old!.resource}.${old!.group}/${requested.name}`) : requested;
}

/** Parses `pod/web` or `deployments.apps/web`. Throws StatusError 400 for an unknown kind. */
export function requestedObject(of: string): Explained & { name: string } {
  const at = of.indexOf('/');
  const [kind, name] = [of.slice(0, at).toLowerCase(), of.slice(at + 1)];
  if (at < 1 || !name || name.includes('/')) throw badRequest(`invalid object "${of}": use TYPE/NAME, such as pod/web`);
  const found = explained.find(({ names, resource }) =>
    names.some((each) => each === kind || `${each}.${resource.group}` === kind),
  );
  if (found) return { ...found, name };
  const known = [...new Set(explained.map(({ names }) => names[0]))].join(', ');
  throw badRequest(`kontiki why does not support the resource type "${kind}"; supported types: ${known}`);
}
