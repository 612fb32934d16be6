/** Applications that fail although their pods are Ready, by the counters of the nodes. See docs/adr/0072-diagnosis.md. */
import { explainedObject, type Problem } from '../../../machinery/diagnosis/problems.ts';
import type { KubeObject, Pod } from '../../../machinery/kinds/types.ts';
import { isReady } from '../../../machinery/objects/conditions.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { counted } from '../../../machinery/values/words.ts';
import { hasHitLimit, limitFindings } from '../../../why/diagnosis/limits.ts';
import { isFailing, readTraffic, trafficFindings } from '../../../why/health/requests.ts';
import type { SearchScope } from '../../../why/search-scope.ts';
import { selectedPods } from '../../../why/selected-pods.ts';
import type { Sources } from '../../../why/sources.ts';
import type { Detector } from '../detector.ts';
import { ownerOf } from '../failing-pods.ts';

/** Further owners of a Service's pods have alerts of their own. */
const ownersMax = 8;

export const podLimitDetector: Detector = {
  name: 'limits of pods',
  area: 'failing-pods',
  async search(scope, sources) {
    if (!(await scope.mayList(r.pods))) return [];
    const responses = await Promise.all(sources.readyNodes().map((node) => sources.nodeEvidence.allPodCounters(node)));
    const known = responses.filter((response) => typeof response !== 'string');
    reportSilence(scope, podLimitDetector, responses.length - known.length);

    const problems = new Map<string, Problem>();
    for (const { namespace, name } of known.flat().filter((one) => scope.covers(one) && hasHitLimit(one))) {
      const [pod] = (await sources.list(r.pods, { namespace, fieldSelector: `metadata.name=${name}` })) ?? [];
      if (!pod || !isReady(pod) || pod.metadata.deletionTimestamp) continue;
      const { causes = [] } = await limitFindings(pod, sources);
      if (causes.length === 0) continue;

      const { resource, object } = await workloadOf(pod, sources);
      const subject = explainedObject('failing-pods', resource, object.metadata);
      const cause = `${subject.about} is ready, but failing`;
      problems.set(subject.id, {
        ...subject,
        name: 'ReadyPodFailing',
        severity: 'warning',
        cause,
        evidence: causes.map(({ why }) => why),
      });
    }
    return [...problems.values()];
  },
};

/** The problem is the Service's, so that it covers every kind of route. */
export const requestDetector: Detector = {
  name: 'failed requests',
  area: 'failing-requests',
  async search(scope, sources) {
    if (!(await scope.mayList(r.services))) return [];
    const { backends, silentNodes } = await readTraffic(sources, (one) => scope.covers(one));
    reportSilence(scope, requestDetector, silentNodes);

    const byService = Map.groupBy(backends.filter(isFailing), ({ namespace, service }) => `${namespace}/${service}`);
    const problems = [...byService.values()].map(async (failing): Promise<Problem> => {
      const { namespace, service: name } = failing[0]!;
      const subject = explainedObject('failing-requests', r.services, { namespace, name });
      const evidence = trafficFindings({ backends: failing, silentNodes: 0 }).causes?.map(({ why }) => why);
      const cause = `requests for ${subject.about} fail`;
      const causeIds = await backendProblemIds(namespace, name, sources);
      return { ...subject, name: 'RequestsFailing', severity: 'critical', cause, evidence, causeIds };
    });
    return Promise.all(problems);
  },
};

/** Of a Service and its workloads. */
async function backendProblemIds(namespace: string, name: string, sources: Sources): Promise<string[]> {
  const service = await sources.find(r.services, namespace, name);
  const pods = (service && (await selectedPods(service, sources))) ?? [];
  const byOwner = new Map(pods.map((pod) => [ownerOf(pod)?.name ?? pod.metadata.name, pod]));

  const workloads = await Promise.all([...byOwner.values()].slice(0, ownersMax).map((pod) => workloadOf(pod, sources)));
  const ids = workloads.map(({ resource, object }) => explainedObject('workloads', resource, object.metadata).id);
  return [explainedObject('routes', r.services, { namespace, name }).id, ...new Set(ids)];
}

function reportSilence(scope: SearchScope, { name }: Detector, nodes: number): void {
  if (nodes > 0) scope.unknown.push({ check: name, reason: `${counted(nodes, 'node')} reported no counters` });
}

/** As far up as the caller may read. A pod has at most two owners above it: ReplicaSet and Deployment, or Job and CronJob. */
async function workloadOf(pod: Pod, sources: Sources): Promise<{ resource: r.Resource; object: KubeObject }> {
  const parentOf = async (child: KubeObject) => {
    const owner = ownerOf(child);
    const object = owner && (await sources.find(owner.resource, owner.namespace, owner.name));
    return owner && object && { resource: owner.resource, object };
  };

  const parent = await parentOf(pod);
  return (parent && (await parentOf(parent.object))) ?? parent ?? { resource: r.pods, object: pod };
}
