/** Plans and applies a project, for `up` and `run`. */

import type { Converted } from '../../compose/convert.ts';
import { hostName } from '../../compose/names.ts';
import { isVersioned } from '../../compose/pod-content.ts';
import { routeKinds } from '../../compose/traefik/routes.ts';
import type { Deployment, KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { dnsScopeAnnotation } from '../../machinery/pods/compose-options.ts';
import type { Api } from '../client/api-access.ts';
import { commandFailed } from '../terminal/errors.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr } from '../terminal/streams.ts';
import { isForbidden } from './allowance.ts';
import { type BuildOptions, provideImages } from './build.ts';
import { converted, type Request, timeoutMsOf } from './compose-files.ts';
import { notesText } from './compose-text.ts';
import { awaitPodsGone, containersIn, podsOf } from './containers.ts';
import { planCutover } from './cutover.ts';
import { inspectionMsMin, movedImages } from './image-inspection.ts';
import { openNotes } from './open-notes.ts';
import {
  apply,
  type Checked,
  checkAll,
  isPodOf,
  isVip,
  keyOf,
  keysOf,
  type Made,
  madeBefore,
  ofAllProjects,
  patchUnowned,
  removeAll,
  serviceOf,
  servicesIn,
  templateOf,
} from './project-objects.ts';
import { refuseTakenPorts } from './published-ports.ts';
import { pullImages } from './pull.ts';
import { releaseBuilds } from './release-images.ts';
import type { Attempt, Change } from './releases/release.ts';
import { leftOver, otherDirectory, startedAgain } from './removal-plan.ts';
import { awaitPorts, awaitRollout, type Waiting } from './rollout.ts';
import { trafficSteps, warnOfMissingVip } from './traffic.ts';
import { withVersions } from './versions.ts';
import { planVolumes, type VolumePlan } from './volume-plan.ts';
import { refuseEarlier, replacePods, startWorkload, stopWorkload } from './workload-state.ts';

export interface DeployOptions extends BuildOptions {
  forceConflicts?: boolean;
  forceRecreate?: boolean;
  removeOrphans?: boolean;
  isolate?: boolean;
  pull?: 'always' | 'missing';
  timeout: string;
}

export interface Plan extends VolumePlan {
  found: Converted;
  /** The services whose pods are replaced even if nothing has changed. */
  forced: string[];
}

const warn = (text: string) => stderr.write(`${text}\n`);

/** Provides the images, and converts with what the cluster knows. Changes no object of the project. */
export async function planDeployment(api: Api, offline: Converted, request: Request, options: DeployOptions): Promise<Plan> {
  const limitMs = Math.max(timeoutMsOf(options), inspectionMsMin);
  let pinnedImages = new Map<string, string>();
  try {
    pinnedImages = await provideImages(api, offline, options, limitMs);
    if (options.pull === 'always') await pullImages(api, offline, pinnedImages, limitMs);

    const known = { deployed: await ofAllProjects(api), pinnedImages, isolate: options.isolate };
    const inContainer = converted(request, { ...known, imageFactsOf: () => 'in-container', hasLegacyForm: true });
    const plan = await withProgress('pulling images', planVolumes(api, converted(request, known), inContainer, limitMs));
    const imageFactsOf = (name: string) => {
      const facts = plan.imageFacts.get(name);
      if (facts) return facts;
      throw commandFailed('nothing was changed: the files were edited in the meantime; run the command again');
    };
    const found = converted(request, { ...known, imageFactsOf });
    refuseEarlierNodes(found, plan);

    stderr.write(notesText({ notes: await openNotes(api, found.notes) }));
    for (const warning of plan.warnings) warn(warning);
    const named = request.services.length > 0 ? request.services.map(hostName) : found.objects.flatMap(servicesIn);
    const exposed = converted(request, { ...known, imageFactsOf, hasLegacyForm: true });
    return await versionedPlan(api, { ...plan, found, forced: options.forceRecreate ? named : [] }, exposed, known.deployed);
  } catch (error) {
    // An unset variable may be the cause. Notes on services would mislead, since they lack what the images say.
    stderr.write(notesText({ notes: offline.notes.filter(({ of }) => !of.startsWith('services.')) }));
    if (pinnedImages.size > 0) await releaseBuilds(api, offline.project, [...pinnedImages.values()]);
    throw error;
  }
}

async function versionedPlan(api: Api, plan: Plan, exposed: Converted, deployed: readonly KubeObject[]): Promise<Plan> {
  const pods = await podsOf(api, plan.found.project);
  const { found, warnings } = await withVersions(api, plan.found, {
    exposed,
    deployed,
    isEarlier: (workload) => plan.imageFacts.get(serviceOf(workload)!) === 'in-container',
    isOutdated: (workload) =>
      servicesIn(workload).some((name) => plan.forced.includes(name)) ||
      Object.keys(movedImages(templateOf(workload)!.spec!, pods, plan.inspections)).length > 0,
    hasExited: (workload) => {
      const containers = pods.filter((pod) => serviceOf(pod) === serviceOf(workload)).flatMap(containersIn);
      return containers.length > 0 && containers.every(({ exitCode }) => exitCode !== undefined);
    },
  });

  for (const warning of warnings) warn(warning);
  return { ...plan, found };
}

/** Such a node would resolve `db` to the other project's service. */
function refuseEarlierNodes({ objects }: Converted, { inspections }: VolumePlan): void {
  if (!objects.some((object) => templateOf(object)?.metadata?.annotations?.[dnsScopeAnnotation])) return;
  const earlier = [...inspections.values()].find((one) => ('paths' in one ? !one.ids : one.isEarlierNode));
  if (!earlier) return;
  const why = `another project has the same names, which the release on node ${earlier.node} cannot keep apart`;
  throw commandFailed(`nothing was changed: ${why}; finish the upgrade, or choose another namespace with -n`);
}

/** Checks the plan against the cluster, and changes nothing yet. */
export async function changeOf(
  api: Api,
  plan: Plan,
  options: DeployOptions,
  waiting: Waiting,
): Promise<Omit<Change, 'description'>> {
  const { found } = plan;
  const { project } = found;
  await refuseTakenPorts(api, project, found.objects);
  const before = await madeBefore(api, project);
  const podsBefore = await podsOf(api, project);
  warnOfOtherProjects(found, before);

  const wanted = new Set(found.objects.filter(templateOf).map(keyOf));
  const workloads = before.filter(({ object }) => wanted.has(keyOf(object)));
  const outdated = outdatedWorkloads(plan, workloads, podsBefore);
  const isEarlier = (name: string) => plan.imageFacts.get(name) === 'in-container';
  const { stale, orphans } = leftOver(found, before);
  refuseLostRoutes(stale, plan);

  // A Job's pods cannot be replaced in place.
  const jobs = [...outdated.keys()].filter(({ object }) => object.kind === 'Job');
  const removedFirst = [...stale, ...startedAgain(found, before, podsBefore, isEarlier), ...jobs];
  const force = options.forceConflicts === true;
  const checked = await checkAll(
    api,
    { ...found, objects: await writable(api, found.objects, before) },
    { stale: removedFirst, force, isEarlier },
  );
  const retired = stale.filter(({ object }) => templateOf(object) && object.kind !== 'Job');
  const files = stale.filter(({ object }) => ['Secret', 'ConfigMap'].includes(object.kind));
  const writes = { ...checked, project, force, workloads, outdated, retired };

  const dropped = options.removeOrphans ? orphans : [];
  const running = podsBefore.flatMap(containersIn).flatMap(({ service, status }) => (status?.state?.running ? service : []));
  const others = checked.changed.filter((one) => !templateOf(one));
  const present = before.map(({ object }) => object);
  const cutover = planCutover(others, present, running);

  async function perform(attempt: Attempt): Promise<void> {
    const { guarded, signal } = attempt;
    const removed = [...stale, ...dropped].filter(({ resource }) => resource.kind === 'Service' || routeKinds.includes(resource));
    const traffic = trafficSteps(api, cutover, { project, force, removed, guarded, signal });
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
    await awaitRollout(api, { ...found, objects }, { podsBefore, formerPods, staged }, { ...waiting, signal });
    await traffic.finish();
    await awaitPorts(api, project, cutover.last, { ...waiting, signal });

    if (!options.removeOrphans && orphans.length > 0)
      warn(`no longer in the file: ${keysOf(orphans)}; to remove them: up --remove-orphans`);
  }

  const moved = [...outdated].flatMap(([{ object }, digests]) =>
    templateOf(object)!.spec!.containers.filter(({ image = '' }) => Object.hasOwn(digests, image)),
  );
  const obsolete = [...retired, ...files, ...dropped];
  return { objects: found.objects, obsolete, moved: moved.map(({ name }) => name), perform };
}

/** Leaves out what the user may not write and can do without: a virtual IP, and immutable content that exists. */
async function writable(api: Api, objects: readonly KubeObject[], before: readonly Made[]): Promise<KubeObject[]> {
  const allowed: KubeObject[] = [];
  for (const object of objects) {
    const exists = before.some((one) => keyOf(one.object) === keyOf(object));
    const isOptional = isVip(object) || (isVersioned(object) && exists);
    if (!isOptional || !(await isForbidden(api, object))) allowed.push(object);
    else if (!exists) warnOfMissingVip(object);
  }
  return allowed;
}

/** A renamed service must not run beside its former self on the same volume, device or port. */
async function stopExclusive(api: Api, project: string, orphans: readonly Made[], { guarded, preserve }: Attempt): Promise<void> {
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
  /** Workloads that give way to one of another kind. They only stop at first, so that the cluster can start them again. */
  retired: readonly Made[];
  outdated: ReadonlyMap<Made, Record<string, string | undefined>>;
}

/** A pod that outlasts this is probably on a node that is down, so its successor starts anyway. */
const terminationMsMax = 120_000;

async function writeWorkload(api: Api, workload: KubeObject, writes: Writes, { guarded, preserve }: Attempt): Promise<void> {
  const wanted = await guarded(workload);
  const isSame = ({ object }: Made) => keyOf(object) === keyOf(wanted);
  const present = writes.workloads.find(isSame);
  if (present && wanted.kind !== 'Job') await preserve(present.object, wanted);

  for (const one of writes.toRecreate.filter(isSame))
    await patchUnowned(api, one, { spec: { strategy: { type: 'Recreate', rollingUpdate: null } } });

  const removed = writes.removed
    .filter(({ resource, object }) => resource.kind === 'Pod' || templateOf(object))
    .filter(({ object }) => servicesIn(wanted).includes(serviceOf(object) ?? ''));
  for (const one of removed) {
    await preserve(one.object);
    if (writes.retired.includes(one)) await stopWorkload(api, one, (await guarded(one.object)).metadata.annotations);
    else await removeAll(api, [one]);
  }

  // Their successors need the same ports.
  const onHost = removed.filter(({ object }) => templateOf(object)?.spec?.hostNetwork).map(({ object }) => serviceOf(object)!);
  await awaitPodsGone(api, writes.project, onHost, terminationMsMax);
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
  throw commandFailed(`nothing was changed: ${keysOf(lost)} would be removed while the image cannot be read; ${fix}`);
}

/** The workloads that need new pods although the files may be unchanged, with the digests of their new images. */
function outdatedWorkloads({ found, forced, inspections, imageFacts }: Plan, workloads: readonly Made[], pods: readonly Pod[]) {
  const outdated = new Map<Made, Record<string, string | undefined>>();
  for (const workload of workloads) {
    const wanted = found.objects.find((object) => keyOf(object) === keyOf(workload.object))!;
    const moved = movedImages(templateOf(wanted)!.spec!, pods, inspections);
    if (Object.keys(moved).length > 0 || servicesIn(wanted).some((name) => forced.includes(name))) outdated.set(workload, moved);
  }
  refuseEarlier([...outdated.keys()].filter(({ object }) => imageFacts.get(serviceOf(object)!) === 'in-container'));
  return outdated;
}

function warnOfOtherProjects(found: Converted, before: readonly Made[]): void {
  for (const directory of new Set(before.flatMap((made) => otherDirectory(made, found) ?? [])))
    warn(`${found.project} was also deployed from ${directory}; if that is another project, use -p or -n`);

  const prefixed = found.objects
    .filter((object) => templateOf(object) || object.kind === 'PersistentVolumeClaim')
    .map(keyOf)
    .filter((key) => key.includes('--') && !before.some(({ object }) => keyOf(object) === key));
  if (prefixed.length > 0) warn(`another project has the same names, so ${found.project} gets its own ${prefixed.join(', ')}`);
}
