/** A project's objects at one time, and how to return to them. Pure. */

import { isVersioned } from '../../compose/pod-content.ts';
import type { Job } from '../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { firstReadyAnnotation, healthGateAnnotation } from '../../machinery/network/compose-services.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import { keptFilesAnnotation } from '../../machinery/pods/compose-kept-files.ts';
import { type Awaited, awaitedText, startAfter } from '../../machinery/pods/start-after.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import {
  authorAnnotation,
  fallbackAnnotation,
  keptServices,
  runningPodsOf,
  servesMigration,
} from '../../machinery/workloads/compose-release.ts';
import { jobCopy } from '../../machinery/workloads/compose-standby.ts';
import { containersIn } from '../project/containers.ts';
import {
  counterpart,
  isVip,
  keyOf,
  type Live,
  serviceOf,
  servicesIn,
  templateOf,
  withImages,
} from '../project/project-objects.ts';
import { dependenciesOf } from '../project/start-order.ts';
import { hasFinished, stoppedCopy } from '../project/workload-state.ts';
import { type Excuses, failingServices } from '../rollout/excuses.ts';

export interface Snapshot {
  /** With their field managers. Without volumes, content, migrations and Jobs that have ended. */
  objects: KubeObject[];
  /** By service: the image that its tag stood for. */
  images: Record<string, string>;
  /** The services whose completion others wait for. */
  migrations: string[];
  /** The services whose containers had all exited with 0, such as a migration that nothing waits for. */
  completed?: string[];
  failing?: Excuses;
}

export interface RestorePlan {
  write: KubeObject[];
  remove: KubeObject[];
  /** The workloads that stay as they are until a running migration has ended. */
  held: KubeObject[];
  /** The services that keep their new version for good, if there are any: see `keptServices`. */
  kept?: string[] | undefined;
}

/** Controllers and `up` keep their state in these annotations, so a rollback leaves them as they are. */
export const stateAnnotations = [
  'deployment.kubernetes.io/revision',
  'deprecated.daemonset.template.generation',
  'kontiki.io/compose-started',
  'kontiki.io/configuration-seen',
  firstReadyAnnotation,
  healthGateAnnotation,
  keptFilesAnnotation,
];
const transientAnnotations = [fallbackAnnotation, authorAnnotation, ...stateAnnotations];

export function migrationsIn(objects: readonly KubeObject[]): string[] {
  const awaited = objects
    .filter(templateOf)
    .flatMap(dependenciesOf)
    .filter(({ state }) => state === 'completed');
  return objects.filter((object) => awaited.some(({ name }) => keyOf(object) === `Job/${name}`)).flatMap(servicesIn);
}

export function snapshotOf({ objects, pods }: Live): Snapshot {
  const migrations = migrationsIn(objects);
  const isTask = (object: KubeObject) =>
    object.kind === 'Job' && (hasFinished(object) || migrations.includes(serviceOf(object)!));
  const kept = objects.filter((object) => isRestorable(object) && !isTask(object));
  return {
    objects: kept.map(recorded),
    images: runningImages(kept, pods),
    migrations,
    completed: completedServices(pods),
    failing: failingServices({ objects, pods }),
  };
}

function completedServices(pods: readonly Pod[]): string[] {
  const isDone = (own: Pod[]) => own.flatMap(containersIn).every(({ exitCode }) => exitCode === 0);
  return [...Map.groupBy(pods, serviceOf)].flatMap(([service, own]) => (service && isDone(own) ? service : []));
}

/** Whether new replicas of this workload would repeat its work, on data that a later version may have changed. */
export const hadCompleted = (workload: KubeObject, { completed = [] }: Snapshot): boolean =>
  ['Deployment', 'StatefulSet'].includes(workload.kind) && completed.includes(serviceOf(workload) ?? '');

const isRestorable = (object: KubeObject) => object.kind !== 'PersistentVolumeClaim' && !isVersioned(object);

function recorded(object: KubeObject): KubeObject {
  const {
    status: _,
    metadata,
    ...rest
  } = (object.kind === 'Job' ? jobCopy(object) : object) as KubeObject & { status?: unknown };
  const { name, labels = {} } = metadata;
  const annotations = Object.entries(metadata.annotations ?? {}).filter(([key]) => !transientAnnotations.includes(key));
  const { managedFields = [] } = object.metadata;
  return { ...rest, metadata: { name, labels, annotations: Object.fromEntries(annotations), managedFields } };
}

/** Leaves out a service whose pods disagree, as they may on nodes of different architectures. */
function runningImages(objects: readonly KubeObject[], pods: readonly Pod[]): Record<string, string> {
  const images: Record<string, string> = {};
  for (const { name, image } of objects.flatMap((object) => templateOf(object)?.spec?.containers ?? [])) {
    const own = pods.filter(({ spec }) => spec?.containers.some((one) => one.name === name && one.image === image));
    const ids = new Set(own.flatMap(containersIn).flatMap(({ service, status }) => (service === name && status?.imageID) || []));
    if (ids.size === 1 && !image?.includes('@')) images[name] = [...ids][0]!;
  }
  return images;
}

export function isSame(a: KubeObject, b: KubeObject | undefined): boolean {
  const unmanaged = (object: KubeObject) => recorded({ ...object, metadata: { ...object.metadata, managedFields: [] } });
  return b !== undefined && sameJson(unmanaged(a), unmanaged(b));
}

export const isSameSnapshot = (a: Snapshot, b: Snapshot): boolean =>
  a.objects.length === b.objects.length &&
  a.objects.every((object) => isSame(object, counterpart(b.objects, object))) &&
  sameJson(a.images, b.images);

export const hasSameTemplate = (a: KubeObject, b: KubeObject | undefined): boolean =>
  b !== undefined && sameJson(templateOf(recorded(a)), templateOf(recorded(b)));

/**
 * Never removes a volume or starts a migration. Jobs stay for their logs, unless they would start or restart later. `newPods`: those
 * of a failed release, if the rollback is automatic.
 */
export function planRestore(target: Snapshot, live: Live, newPods: readonly Pod[] = []): RestorePlan {
  // The cluster pins a moved tag in its own way.
  const pinned = (object: KubeObject | undefined) => object && withImages(object, target.images);
  const changed = live.objects.filter(
    (one) => templateOf(one) && !hasSameTemplate(pinned(one)!, pinned(counterpart(target.objects, one))),
  );
  const isChanged = (service: string | undefined) => changed.some((one) => serviceOf(one) === service);
  const staying = keptServices(
    newPods.filter((pod) => isChanged(serviceOf(pod))),
    [...live.objects, ...target.objects].filter(templateOf),
  );

  const held = changed.filter((one) => servesMigration(one, target.migrations, live.pods) && !staying.includes(serviceOf(one)!));
  const isHeld = (object: KubeObject) => [...staying, ...held.map(serviceOf)].includes(serviceOf(object));

  const running = runningImages(live.objects, live.pods);
  const write = target.objects.flatMap((object) => {
    const present = counterpart(live.objects, object);
    const hasMoved = servicesIn(object).some(
      (name) => running[name] && target.images[name] && running[name] !== target.images[name],
    );
    const keepsPods = hasSameTemplate(object, present) && !hasMoved;
    const restored = keepsPods ? object : withImages(object, target.images);
    if (isHeld(object) || (object.kind === 'Job' && hasSameTemplate(restored, present))) return [];

    const startsPods = !keepsPods || (present as Deployment).spec?.replicas === 0;
    return startsPods && hadCompleted(object, target) ? stoppedCopy(restored) : restored;
  });

  const isLeft = (job: KubeObject) => {
    const hasSuccessor = target.objects.some((one) => templateOf(one) && serviceOf(one) === serviceOf(job));
    return !hasSuccessor && (hasFinished(job) || runningPodsOf(servicesIn(job), live.pods).length > 0);
  };
  // Clients may have resolved the address, and the earlier version works with it.
  const isAddress = (object: KubeObject) => isVip(object) && target.objects.some((one) => serviceOf(one) === serviceOf(object));
  const added = live.objects.filter(
    (object) => isRestorable(object) && !counterpart(target.objects, object) && !isAddress(object),
  );
  const remove = added.filter((object) => !isHeld(object) && !(object.kind === 'Job' && isLeft(object)));
  return { write, remove, held, kept: staying.length > 0 ? staying.filter(isChanged) : undefined };
}

/** An earlier release as `rollback` restores it: it neither repeats a Job that has ended since, nor waits for one. */
export function planRollback(target: Snapshot, live: Live): RestorePlan {
  const isOver = (job: KubeObject) => runningPodsOf(servicesIn(job), live.pods).length === 0;
  const objects = target.objects.filter((object) => object.kind !== 'Job' || !isOver(object));
  const plan = planRestore({ ...target, objects, migrations: migrationsIn(live.objects) }, live);

  const canBeMet = ({ name }: Awaited) =>
    objects.some((one) => templateOf(one) && one.metadata.name === name) ||
    live.objects.some((one) => keyOf(one) === `Job/${name}` && isConditionTrue(one as Job, 'Complete'));
  const write = plan.write.map((object) => {
    const awaited = templateOf(object) ? dependenciesOf(object) : [];
    if (awaited.every(canBeMet) || hasSameTemplate(object, counterpart(live.objects, object))) return object;

    const changed = structuredClone(object);
    templateOf(changed)!.metadata!.annotations![startAfter] = awaitedText(awaited.filter(canBeMet));
    return changed;
  });
  return { ...plan, write };
}
