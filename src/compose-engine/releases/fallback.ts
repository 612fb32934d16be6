/** What a release leaves in the cluster, so that the compose-rollback controller can undo it without this command. */

import { errorMessage } from '../../lib/errors.ts';
import type { Deployment, KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import { type Fallback, fallbackAnnotation, templateDigest } from '../../machinery/workloads/compose-release.ts';
import {
  differInClaims,
  serviceOfStandby,
  standbyJob,
  standbyLabel,
  standbySet,
} from '../../machinery/workloads/compose-standby.ts';
import { freeQuota, ifAllowed } from '../project/allowance.ts';
import { isRefusal } from '../project/outage.ts';
import { counterpart, removeAll, resourceOf, serviceOf, servicesIn, templateOf, withImages } from '../project/project-objects.ts';
import { hasFinished, isStopped } from '../project/workload-state.ts';
import type { Api, Session } from '../session.ts';
import type { ReleaseRecord } from './records.ts';
import { hadCompleted, type Snapshot } from './snapshot.ts';

export function withFallback(object: KubeObject, snapshot: Snapshot, record: ReleaseRecord): KubeObject {
  if (!templateOf(object) || (object.kind === 'Job' && !wasServer(object, snapshot))) return object;

  const annotations = {
    ...object.metadata.annotations,
    [fallbackAnnotation]: JSON.stringify(fallbackOf(object, snapshot, record)),
  };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

/** Any other Job may be a migration, which the cluster must neither end nor repeat. */
function wasServer(job: KubeObject, { objects, migrations, completed = [] }: Snapshot): boolean {
  const service = serviceOf(job)!;
  if ([...migrations, ...completed].includes(service)) return false;
  return objects.some((one) => templateOf(one) && serviceOf(one) === service && !isStopped(one));
}

function fallbackOf(workload: KubeObject, snapshot: Snapshot, { secret }: ReleaseRecord): Fallback {
  const { objects, images, migrations } = snapshot;
  const earlier = counterpart(objects, workload);
  const digests = Object.entries(images).flatMap(([service, id]) => (id.includes('@') ? [[service, id.split('@')[1]]] : []));
  const { name: record, uid = '' } = secret.metadata;
  return {
    record,
    uid,
    template: earlier && templateDigest(templateOf(earlier)!),
    replicas: earlier && !hadCompleted(earlier, snapshot) ? (earlier as Deployment).spec?.replicas : 0,
    digests: Object.fromEntries(digests),
    migrations,
  };
}

interface Pending {
  snapshot: Snapshot;
  record: ReleaseRecord;
  /** The objects that the release adds. Under a quota, they come first. */
  added: readonly KubeObject[];
}

/** Does nothing if the workload needs no standby. A refusal is only a warning. */
export async function createStandby(api: Session, pending: Pending, present: KubeObject, next?: KubeObject): Promise<void> {
  const { snapshot, record, added } = pending;
  const earlier = counterpart(snapshot.objects, present);
  if (!earlier) return;
  const isRecreated = next !== undefined && differInClaims(earlier, next);
  if (!isRecreated && !(await needsStandbyJob(api, snapshot, earlier, next))) return;

  const standbyOf = isRecreated ? standbySet : standbyJob;
  const standby: KubeObject = standbyOf(withImages(earlier, snapshot.images), fallbackOf(earlier, snapshot, record));
  const resource = resourceOf(standby);

  const warn = (cause: string) =>
    api.reporter.warn(`${serviceOf(earlier)}: the cluster cannot restore it if this command is killed: ${cause}`);
  // A quota may still count a deleted workload when its successor is created.
  const reserved = [...added, earlier].filter(({ kind }) => kind === standby.kind).length;
  if ((await freeQuota(api, resource)) <= reserved) return warn(`a quota allows no further ${standby.kind}`);

  try {
    await api.client.create(resource, standby, { namespace: api.namespace });
  } catch (error) {
    if (isRefusal(error)) warn(errorMessage(error));
    else if (!isReason(error, 'AlreadyExists')) throw error;
  }
}

async function needsStandbyJob(
  { client, namespace }: Api,
  snapshot: Snapshot,
  earlier: KubeObject,
  next?: KubeObject,
): Promise<boolean> {
  if (earlier.kind === 'Job') {
    // It may have ended since the snapshot.
    const job = await ifFound(client.get(r.jobs, earlier.metadata.name, { namespace }));
    return job !== undefined && !hasFinished(job) && wasServer(earlier, snapshot);
  }
  if (!next) return false;

  // An image that was imported on a node has only an ID.
  return Object.entries(snapshot.images).some(([name, id]) => servicesIn(earlier).includes(name) && !id.includes('@'));
}

/** A standby StatefulSet stays, since this command's own rollback would delete the original again. */
export async function removeStandbys(api: Api, project: string, isOf: (service: string) => boolean): Promise<void> {
  const { items } = await api.client.list(r.jobs, { namespace: api.namespace, labelSelector: `${standbyLabel}=${project}` });
  const standbys = items.filter((job) => isOf(serviceOfStandby(job))).map((object) => ({ resource: r.jobs, object }));
  await ifAllowed(removeAll(api, standbys));
}
