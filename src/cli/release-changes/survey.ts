/** Reads a cluster through its API, so that it also works with the previous release. */
import { isAtLeast, version, versionIn } from '../../lib/version.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';

export interface Survey {
  /** Empty if the cluster does not serve the kind. */
  list<T extends KubeObject>(resource: r.Resource<T>): Promise<T[]>;
}

/** Names what a change may affect, as `KIND NAMESPACE/NAME`. */
export type Finder = (survey: Survey) => Promise<string[]>;

/** Each kind is listed once. */
export function surveyOf(client: Client): Survey {
  const lists = new Map<object, KubeObject[]>();

  async function list<T extends KubeObject>(resource: r.Resource<T>): Promise<T[]> {
    if (!lists.has(resource)) lists.set(resource, (await ifFound(client.list(resource)))?.items ?? []);
    return lists.get(resource) as T[];
  }

  return { list };
}

/** The Kontiki version of each node. */
export const versionsOf = async (survey: Survey): Promise<string[]> =>
  (await survey.list(r.nodes)).flatMap(({ status }) => versionIn(status?.nodeInfo?.kubeletVersion) ?? []);

export const hasEarlierRelease = (versions: readonly string[]): boolean => versions.some((one) => !isAtLeast(one, version));

export function objects<T extends KubeObject>(resource: r.Resource<T>, matches: (object: T) => unknown): Finder {
  const nameOf = ({ metadata: { namespace, name } }: T) => `${resource.kind} ${namespace ? `${namespace}/` : ''}${name}`;
  return async (survey) => (await survey.list(resource)).filter(matches).map(nameOf);
}

export function anyOf(...finders: Finder[]): Finder {
  return async (survey) => (await Promise.all(finders.map((find) => find(survey)))).flat();
}

interface Workload extends KubeObject {
  spec?: { template?: Pod; jobTemplate?: Workload };
}

const workloadKinds = [r.deployments, r.statefulSets, r.daemonSets, r.cronJobs, r.jobs, r.replicaSets, r.replicationControllers];

const groupOf = (apiVersion: string) => apiVersion.split('/').at(-2) ?? '';

const hasWorkloadOwner = ({ metadata: { ownerReferences = [] } }: KubeObject) =>
  ownerReferences.some((owner) =>
    workloadKinds.some(({ group, kind }) => kind === owner.kind && group === groupOf(owner.apiVersion)),
  );

/** The workloads whose template matches, also those without a pod now, and the matching pods of no workload. */
export function workloads(matches: (pod: Pod) => unknown): Finder {
  function templateMatches(workload: Workload): unknown {
    const template = (workload.spec?.jobTemplate ?? workload).spec?.template;
    return !hasWorkloadOwner(workload) && matches({ apiVersion: 'v1', kind: 'Pod', metadata: { name: '' }, ...template });
  }

  return anyOf(
    ...workloadKinds.map((kind) => objects(kind as r.Resource<Workload>, templateMatches)),
    objects(r.pods, (pod) => !hasWorkloadOwner(pod) && matches(pod)),
  );
}
