/** Returns to an earlier release, as a new release. */
import { errorMessage } from '../../lib/errors.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { fallbackAnnotation } from '../../machinery/workloads/compose-release.ts';
import { differInClaims } from '../../machinery/workloads/compose-standby.ts';
import { inspectImages, inspectionMsMin, nodesRunning } from '../project/image-inspection.ts';
import { discardFiles } from '../project/kept-files.ts';
import { isRefusal } from '../project/outage.ts';
import { counterpart, type Live, serviceOf, servicesIn, templateOf } from '../project/project-objects.ts';
import { refuseTakenPorts } from '../project/published-ports.ts';
import { excusesOf } from '../rollout/excuses.ts';
import { awaitRollout } from '../rollout/rollout.ts';
import { failed, type Session } from '../session.ts';
import { withRightsOfAuthor } from './authority.ts';
import { dataNotices, isGood, leftByFailures, rollbackTarget } from './history.ts';
import { type ReleaseRecord, recordsOf } from './records.ts';
import { type Attempt, type Change, type ReleaseOptions, release } from './release.ts';
import { readProject, restore } from './restore.ts';
import { hasSameTemplate, isSame, planRollback } from './snapshot.ts';

interface RollbackOptions extends Omit<ReleaseOptions, 'awaited'> {
  number?: number | undefined;
  /** Restores with the caller's rights, whoever has written the record. */
  force?: boolean | undefined;
}

export async function rollback(options: RollbackOptions): Promise<void> {
  const newest = (await recordsOf(options.api, options.project)).at(-1);
  await release({ ...options, awaited: newest?.snapshot?.migrations ?? [] }, (records, recovered) => {
    // After a release that was interrupted or left in place, the one before is the last good one.
    const lastGood = recovered || leftByFailures(records) ? records.findLast(isGood)?.number : undefined;
    return prepare(options, rollbackTarget(records, options.number ?? lastGood));
  });
}

async function prepare({ api, project, limitMs, force }: RollbackOptions, target: ReleaseRecord): Promise<Change> {
  const live = await readProject(api, project);
  const plan = planRollback(target.snapshot!, live);
  const objects = plan.write;
  const replaced = objects.filter((object) => templateOf(object) && !hasSameTemplate(object, counterpart(live.objects, object)));
  if (plan.held.length > 0) throw failed('nothing was changed: a migration is still running; try again later');
  await refuseTakenPorts(api, project, objects);
  await refuseMissingImages(api, replaced, live, limitMs);

  const withFix = (error: unknown): never => {
    if (force || !isRefusal(error)) throw error;
    throw failed(`${errorMessage(error)}\na release is restored with its author's rights; to use your own, add --force`, error);
  };
  const asAuthor = force ? api : await withRightsOfAuthor(api, target, live).catch(withFix);

  async function perform({ guarded, preserve, signal }: Attempt): Promise<void> {
    for (const next of objects) {
      const present = counterpart(live.objects, next);
      if (present && (replaced.includes(next) || differInClaims(present, next))) await preserve(present, next);
    }

    for (const workload of replaced) await discardFiles(api, live.objects, workload);

    const write: KubeObject[] = [];
    // If this is interrupted, a workload that it has brought back must stay: its successor may be gone.
    for (const object of objects) {
      const present = counterpart(live.objects, object);
      if (!present) write.push(object);
      else if (!isRestored(object, present)) write.push(await guarded(object));
    }
    const restored = await restore(asAuthor, { ...plan, write }, live).catch(withFix);

    const affected = [...replaced, ...live.objects.filter(({ kind }) => kind === 'Job')].flatMap(servicesIn);
    for (const notice of dataNotices(live.pods.filter((pod) => affected.includes(serviceOf(pod) ?? ''))))
      api.reporter.warn(notice);

    const touched = restored.objects.map((one) => serviceOf(one)!);
    const awaited = touched.filter((service) => !target.snapshot!.failing?.[service]);
    const waiting = { health: true, mustStayUp: true, limitMs, signal, excuses: excusesOf(live, touched), awaited };
    await awaitRollout(api, { project, objects, awaitedServices: [] }, restored, waiting);
  }
  const rollbackOf = target.rollbackOf ?? target.number;
  return { description: `rollback to ${target.number}`, rollbackOf, objects, moved: [], obsolete: [], perform };
}

/** The cluster would act on the fallback of an interrupted release, so that must be overwritten. */
function isRestored(wanted: KubeObject, present: KubeObject): boolean {
  const { managedFields, annotations } = present.metadata;
  return isSame(wanted, present) && sameJson(wanted.metadata.managedFields, managedFields) && !annotations?.[fallbackAnnotation];
}

/** A service must not stop for an image that is gone. */
async function refuseMissingImages(
  api: Session,
  workloads: readonly KubeObject[],
  { pods }: Live,
  limitMs: number,
): Promise<void> {
  const specs = workloads.flatMap((workload) => {
    const spec = templateOf(workload)!.spec!;
    const [nodeName] = nodesRunning(pods, serviceOf(workload)!);
    return spec.containers.map((container) => ({ ...spec, ...(nodeName && { nodeName }), containers: [container] }));
  });

  const results = await inspectImages(api, specs, Math.max(limitMs, inspectionMsMin));
  const lines = results.flatMap((result, index) => {
    const { name, image } = specs[index]!.containers[0]!;
    return 'failure' in result ? `${name}: cannot get the image ${image}: ${result.failure}` : [];
  });
  if (lines.length > 0) throw failed(`nothing was changed:\n${lines.join('\n')}`);
}
