/** Tells the cluster which pods' files the next pods of a service take over (src/machinery/pods/compose-kept-files.ts). */
import { errorMessage } from '../../lib/errors.ts';
import type { Deployment, KubeObject, Pod, Service } from '../../machinery/kinds/types.ts';
import {
  formerPodOf,
  holdsRecords,
  type KeptFiles,
  keptFilesAnnotation,
  keptFilesOf,
} from '../../machinery/pods/compose-kept-files.ts';
import * as r from '../../machinery/resources/resources.ts';
import { type Api, failed, type Session } from '../session.ts';
import { containersIn, podsOf } from './containers.ts';
import { isPodOf, labelled, serviceOf, workloadKinds } from './project-objects.ts';
import { isStopped } from './workload-state.ts';

/** The annotations of an object have 256 KiB. Further replicas get new containers. */
const formerPodsMax = 500;
/** Not that of `up`, whose next apply would remove the annotation. */
const fieldManager = 'kontiki-compose-files';

const holdersIn = (objects: readonly KubeObject[]) =>
  objects.filter((one): one is Service => one.kind === 'Service' && holdsRecords(one as Service));

const readHolders = async (api: Api, project: string) =>
  holdersIn((await labelled(api, project, [r.services])).map(({ object }) => object));

async function write({ client, namespace }: Api, { metadata }: Service, kept: KeptFiles | null): Promise<void> {
  const annotations = { [keptFilesAnnotation]: kept && JSON.stringify(kept) };
  await client.patch(r.services, metadata.name, 'merge', { metadata: { annotations } }, { namespace, fieldManager });
}

/** A pod with a reason was evicted or rejected, and has no files. */
const podsWithFiles = (pods: readonly Pod[], workload: KubeObject) =>
  pods.filter((pod) => isPodOf(pod, workload) && !pod.status?.reason);

const haveStarted = (pods: readonly Pod[]) =>
  pods.length > 0 && pods.flatMap(containersIn).every(({ status }) => status?.containerID);

/** Call it before the pods of these workloads are deleted. */
export async function keepFiles(api: Api, project: string, workloads: readonly KubeObject[], followsTag = false): Promise<void> {
  if (workloads.length === 0) return;
  const [holders, all] = await Promise.all([readHolders(api, project), podsOf(api, project)]);

  for (const workload of workloads) {
    const holder = holders.find((one) => serviceOf(one) === serviceOf(workload));
    if (!holder) throw failed(`${serviceOf(workload)} cannot keep its files without its Service; run kontiki compose up`);

    const own = podsWithFiles(all, workload);
    const current = own.filter(({ spec }) => spec?.nodeName).map(formerPodOf);
    // Until the present pods have started, the files may still be with their predecessors.
    const former = haveStarted(own) ? [] : (keptFilesOf(holder)?.pods ?? []);
    const pods = [...current, ...former.filter(({ uid }) => !current.some((one) => one.uid === uid))];
    if (pods.length > 0) await write(api, holder, { pods: pods.slice(0, formerPodsMax), followsTag });
  }
}

/** Call it before a workload's containers are created anew. `objects`: those of its project. */
export async function discardFiles(api: Api, objects: readonly KubeObject[], workload: KubeObject): Promise<void> {
  for (const holder of holdersIn(objects).filter(keptFilesOf))
    if (serviceOf(holder) === serviceOf(workload)) await write(api, holder, null);
}

/** Ends the handover for the services that run again, so that nodes remove what no pod has taken. The next command tries again. */
export async function finishHandovers(api: Session, project: string): Promise<void> {
  try {
    const holders = (await readHolders(api, project)).filter(keptFilesOf);
    if (holders.length === 0) return;

    const [workloads, pods] = await Promise.all([labelled(api, project, workloadKinds), podsOf(api, project)]);
    for (const { object } of workloads) {
      const holder = holders.find((one) => serviceOf(one) === serviceOf(object));
      const own = podsWithFiles(pods, object);
      if (!holder || isStopped(object) || !(haveStarted(own) || (object as Deployment).spec?.replicas === 0)) continue;

      const nodes = keptFilesOf(holder)!.pods.map(({ node }) => node);
      const left = nodes.find((node) => !own.some(({ spec }) => spec?.nodeName === node));
      if (left && own.some(({ spec }) => !nodes.includes(spec!.nodeName!)))
        api.reporter.warn(
          `${serviceOf(object)} could not return to node ${left}, so it has a new container, without the old one's files`,
        );
      await write(api, holder, null);
    }
  } catch (error) {
    api.reporter.warn(`the files of former containers were not released: ${errorMessage(error)}`);
  }
}
