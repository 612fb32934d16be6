/** Turns a plan into the writes of a release. */

import type { Converted } from '../../compose/convert.ts';
import { isVersioned } from '../../compose/pod-content.ts';
import { routeKinds } from '../../compose/traefik/routes.ts';
import type { Deployment, KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { planCutover } from '../planning/cutover.ts';
import type { Plan } from '../planning/plan.ts';
import { leftOver, otherDirectory, startedAgain } from '../planning/removal-plan.ts';
import { awaitPodsGone, containersIn, podsOf } from '../project/containers.ts';
import { movedImages } from '../project/image-inspection.ts';
import { discardFiles, keepFiles } from '../project/kept-files.ts';
import {
  apply,
  type Checked,
  checkAll,
  counterpart,
  isPodOf,
  isVip,
  keyOf,
  keysOf,
  type Made,
  madeBefore,
  patchUnowned,
  removeAll,
  serviceOf,
  servicesIn,
  templateOf,
} from '../project/project-objects.ts';
import { refuseTakenPorts } from '../project/published-ports.ts';
import { isStopped, replacePods, startWorkload, stopWorkload } from '../project/workload-state.ts';
import { judgingOf } from '../rollout/excuses.ts';
import { awaitHealth, awaitRollout, type Waiting } from '../rollout/rollout.ts';
import { failed, type Session } from '../session.ts';
import { isGood, leftByFailures } from './history.ts';
import type { ReleaseRecord } from './records.ts';
import type { Attempt, Change } from './release.ts';
import { trafficSteps, warnOfMissingVip } from './traffic.ts';

export interface ChangeOptions {
  forceConflicts?: boolean;
  removeOrphans?: boolean;
  /** All services must become healthy, also those that fail no release. */
  wait?: boolean;
}

/** Checks the plan against the cluster, and changes nothing yet. */
export async function changeOf(
  api: Session,
  plan: Plan,
  options: ChangeOptions,
  waiting: Waiting,
  records: readonly ReleaseRecord[],
): Promise<Omit<Change, 'description'>> {
  const { found } = plan;
  const { project } = found;
  await refuseTakenPorts(api, project, found.objects);
  const before = await madeBefore(api, project);
  const podsBefore = await podsOf(api, project);
  warnOfOtherProjects(api, found, before);

  const wanted = new Set(found.objects.filter(templateOf).map(keyOf));
  const workloads = before.filter(({ object }) => wanted.has(keyOf(object)));
  const outdated = outdatedWorkloads(plan, workloads, podsBefore);
  const { stale, orphans } = leftOver(
    found,
    before.filter(({ object }) => !plan.shared.has(keyOf(object))),
  );
  refuseLostRoutes(stale, plan);

  // A Job's pods cannot be replaced in place.
  const jobs = [...outdated.keys()].filter(({ object }) => object.kind === 'Job');
  const removedFirst = [...stale, ...startedAgain(found, before, podsBefore), ...jobs];
  const force = options.forceConflicts === true;
  const present = before.map(({ object }) => object);
  const isOptional = (object: KubeObject) => isVip(object) || (isVersioned(object) && counterpart(present, object) !== undefined);
  const checked = await checkAll(api, found, { stale: removedFirst, force, known: present, isOptional });
  for (const vip of checked.forbidden.filter((one) => !counterpart(present, one))) warnOfMissingVip(api, vip);

  const retired = stale.filter(({ object }) => templateOf(object) && object.kind !== 'Job');
  const files = stale.filter(({ object }) => ['Secret', 'ConfigMap'].includes(object.kind));
  const writes = { ...checked, project, force, workloads, outdated, retired, before: present, continued: plan.continued };

  const dropped = options.removeOrphans ? orphans : [];
  const running = podsBefore.flatMap(containersIn).flatMap(({ service, status }) => (status?.state?.running ? service : []));
  const others = checked.changed.filter((one) => !templateOf(one));
  const cutover = planCutover(others, present, running);

  const replicasOf = (workload: KubeObject | undefined) => (workload as Deployment | undefined)?.spec?.replicas ?? 1;
  const touched = found.objects.filter(templateOf).filter((workload) => {
    const isRestarted = removedFirst.some(({ object }) => templateOf(object) && keyOf(object) === keyOf(workload));
    return (
      isRestarted ||
      !plan.unchanged.includes(keyOf(workload)) ||
      replicasOf(workload) !== replicasOf(counterpart(present, workload))
    );
  });
  const lastGood = records.findLast(isGood);
  const judging = judgingOf({ objects: present, pods: podsBefore }, touched, {
    accepted: lastGood && (lastGood.snapshot?.failing ?? {}),
    hasFailedSince: records.some(({ state, number }) => state === 'failed' && number > (lastGood?.number ?? 0)),
    left: leftByFailures(records),
  });

  async function perform(attempt: Attempt): Promise<void> {
    const { guarded, signal } = attempt;
    const removed = [...stale, ...dropped].filter(({ resource }) => resource.kind === 'Service' || routeKinds.includes(resource));
    const first = cutover.first.filter((one) => !sameJson(one, counterpart(checked.upToDate, one)));
    const traffic = trafficSteps(api, { ...cutover, first }, { project, force, removed, guarded, signal });
    const liftedPolicies = stale.filter(({ object }) => object.kind === 'NetworkPolicy');
    await removeAll(api, liftedPolicies);
    await traffic.begin();
    await stopExclusive(api, project, dropped, attempt);

    const write = (workload: KubeObject) => writeWorkload(api, workload, writes, attempt);
    const unwritten = checked.changed.filter(templateOf);
    // Where nothing runs yet, the pods' scheduling gates keep the order, also if this command is interrupted.
    if (!before.some(({ object }) => templateOf(object))) for (const workload of unwritten.splice(0)) await write(workload);

    const formerPods = podsBefore.filter((pod) => checked.removed.some(({ object }) => isPodOf(pod, object)));
    const objects = [...cutover.first, ...found.objects.filter(templateOf)];
    const staged = { unwritten, write, onHealthy: traffic.switchTo };
    await awaitRollout(api, { ...found, objects }, { podsBefore, formerPods, staged }, { ...waiting, ...judging, signal });
    await traffic.finish();
    const published = { project, objects: cutover.last, awaitedServices: [] };
    if (cutover.last.length > 0) await awaitRollout(api, published, { podsBefore: [], formerPods: [] }, { ...waiting, signal });

    if (!options.removeOrphans && orphans.length > 0)
      api.reporter.warn(`no longer in the file: ${keysOf(orphans)}; to remove them: up --remove-orphans`);
  }

  const endMs = api.clock.monotonicMs() + waiting.limitMs;
  const confirm = (signal: AbortSignal) => awaitHealth(api, found, endMs - api.clock.monotonicMs(), signal);

  const moved = [...outdated].flatMap(([{ object }, digests]) =>
    templateOf(object)!.spec!.containers.filter(({ image = '' }) => Object.hasOwn(digests, image)),
  );
  const obsolete = [...retired, ...files, ...dropped];
  return { objects: found.objects, obsolete, moved: moved.map(({ name }) => name), perform, ...(options.wait && { confirm }) };
}

/** A renamed service must not run beside its former self on the same volume, device or port. */
async function stopExclusive(
  api: Session,
  project: string,
  orphans: readonly Made[],
  { guarded, preserve }: Attempt,
): Promise<void> {
  const exclusive = orphans.filter(({ object }) => {
    const { hostNetwork, volumes = [] } = templateOf(object)?.spec ?? {};
    return hostNetwork || volumes.some((one) => one.persistentVolumeClaim ?? one.hostPath ?? one.nfs);
  });

  for (const one of exclusive) {
    await preserve(one.object);
    if (one.object.kind === 'Job') await removeAll(api, [one]);
    else await stopWorkload(api, one, (await guarded(one.object)).metadata.annotations);
  }

  const services = exclusive.map(({ object }) => serviceOf(object)!);
  await awaitPodsGone(api, project, services, terminationMsMax);
}

interface Writes extends Checked {
  project: string;
  force: boolean;
  /** As they were before the release. */
  workloads: readonly Made[];
  before: readonly KubeObject[];
  /** See Plan. */
  continued: readonly string[];
  /** Workloads that give way to one of another kind. They only stop at first, so that the cluster can start them again. */
  retired: readonly Made[];
  outdated: ReadonlyMap<Made, Record<string, string | undefined>>;
}

/** A pod that outlasts this is probably on a node that is down, so its successor starts anyway. */
const terminationMsMax = 120_000;

async function writeWorkload(api: Session, workload: KubeObject, writes: Writes, { guarded, preserve }: Attempt): Promise<void> {
  const isSame = ({ object }: Made) => keyOf(object) === keyOf(workload);
  const present = writes.workloads.find(isSame);
  const removed = writes.removed
    .filter(({ resource, object }) => resource.kind === 'Pod' || templateOf(object))
    .filter(({ object }) => servicesIn(workload).includes(serviceOf(object) ?? ''));
  const isContinued = writes.continued.includes(keyOf(workload));

  // What the release leaves as it is needs no fallback.
  const keepsPods = present && isContinued && removed.length === 0 && !isStopped(present.object) && !writes.outdated.has(present);
  if (keepsPods && writes.upToDate.includes(workload)) return;

  const wanted = await guarded(workload);
  if (present && wanted.kind !== 'Job') await preserve(present.object, wanted);

  for (const one of writes.toRecreate.filter(isSame))
    await patchUnowned(api, one, { spec: { strategy: { type: 'Recreate', rollingUpdate: null } } });

  if (!isContinued) await discardFiles(api, writes.before, wanted);
  else if (removed.length > 0 || isStopped(present!.object)) await keepFiles(api, writes.project, [wanted], true);

  for (const one of removed) {
    await preserve(one.object);
    if (writes.retired.includes(one)) await stopWorkload(api, one, (await guarded(one.object)).metadata.annotations);
    else await removeAll(api, [one]);
  }

  // Their successors need the same ports, or their files.
  const awaited = removed.filter(({ object }) => templateOf(object) && (isContinued || templateOf(object)!.spec!.hostNetwork));
  await awaitPodsGone(
    api,
    writes.project,
    awaited.map(({ object }) => serviceOf(object)!),
    terminationMsMax,
  );
  await apply(api, wanted, { force: writes.force });

  if (!present || removed.some(isSame)) return;
  await startWorkload(api, present, (wanted as Deployment).spec?.replicas);
  const digests = writes.outdated.get(present);
  if (digests) await replacePods(api, present, digests);
}

/** A route's port may come from the image, so an unreadable image must not remove the route. */
function refuseLostRoutes(stale: readonly Made[], { inspections }: Plan): void {
  const lost = stale.filter(
    ({ object }) => object.kind === 'IngressRoute' && 'failure' in (inspections.get(serviceOf(object)!) ?? {}),
  );
  if (lost.length === 0) return;
  const fix = 'set the port in a label, or delete the route with kubectl';
  throw failed(`nothing was changed: ${keysOf(lost)} would be removed while the image cannot be read; ${fix}`);
}

/** The workloads that need new pods although the files may be unchanged, with the digests of their new images. */
function outdatedWorkloads({ found, forced, inspections }: Plan, workloads: readonly Made[], pods: readonly Pod[]) {
  const outdated = new Map<Made, Record<string, string | undefined>>();
  for (const workload of workloads) {
    const wanted = found.objects.find((object) => keyOf(object) === keyOf(workload.object))!;
    const moved = movedImages(templateOf(wanted)!.spec!, pods, inspections);
    if (Object.keys(moved).length > 0 || servicesIn(wanted).some((name) => forced.includes(name))) outdated.set(workload, moved);
  }
  return outdated;
}

function warnOfOtherProjects({ reporter: { warn } }: Session, found: Converted, before: readonly Made[]): void {
  for (const directory of new Set(before.flatMap((made) => otherDirectory(made, found) ?? [])))
    warn(`${found.project} was also deployed from ${directory}; if that is another project, use -p or -n`);

  const prefixed = found.objects
    .filter((object) => templateOf(object) || object.kind === 'PersistentVolumeClaim')
    .map(keyOf)
    .filter((key) => key.includes('--') && !before.some(({ object }) => keyOf(object) === key));
  if (prefixed.length > 0) warn(`another project has the same names, so ${found.project} gets its own ${prefixed.join(', ')}`);
}
