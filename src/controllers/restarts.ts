/**
 * Notices when a user deletes all pods of a StatefulSet or DaemonSet at once. That skips the trial of rollout-trial.ts: members
 * that must agree, as on a key, become ready only when all have the new template (docs/adr/0087-controller-rules.md).
 */
import type { Informer } from '../machinery/client/informer.ts';
import type { KubeObject, Pod } from '../machinery/kinds/types.ts';
import { isConditionTrue } from '../machinery/objects/conditions.ts';
import type { ControllerContext } from './context.ts';
import { controllerOf } from './ownership.ts';
import { isActive } from './pod-state.ts';
import { revisionOfPod } from './revisions.ts';

/** kubectl deletes one pod after the other. After a longer gap, a new burst of deletions begins. */
export const gapMsMax = 2_000;

/** No other member can cause these, unlike a crash or a failing probe. */
const cannotStartReasons = [
  'ErrImagePull',
  'ImagePullBackOff',
  'ErrImageNeverPull',
  'InvalidImageName',
  'CreateContainerConfigError',
];

interface Burst<Place> {
  endsMs: number;
  places: Set<Place>;
  /** The revisions of the deleted pods that could not start. */
  broken: Set<string | undefined>;
  /** Without one, it may be nodes that shut down, and delete their own pods. */
  hasReadyNode: boolean;
}

export interface Rollout<Place> {
  pods: readonly Pod[];
  target: string;
  /** The revision of each ordinal or node that should have a pod. */
  assigned: ReadonlyMap<Place, string>;
}

export class Restarts<Owner extends KubeObject, Place> {
  readonly #context: ControllerContext;
  readonly #placeOf: (owner: Owner, pod: Pod) => Place | undefined;
  /** Both are by the owner's uid. */
  readonly #bursts = new Map<string | undefined, Burst<Place>>();
  readonly #ownDeletions = new Map<string | undefined, Set<string | undefined>>();

  constructor(context: ControllerContext, owners: Informer<Owner>, placeOf: (owner: Owner, pod: Pod) => Place | undefined) {
    this.#context = context;
    this.#placeOf = placeOf;

    owners.onChange(({ type, object }) => {
      if (type !== 'deleted') return;
      this.#bursts.delete(object.metadata.uid);
      this.#ownDeletions.delete(object.metadata.uid);
    });
    context.pods.onChange(({ type, object, previous }) => {
      const isDeleted = type === 'deleted' || object.metadata.deletionTimestamp !== undefined;
      if (!previous || !isActive(previous) || (!isDeleted && isActive(object))) return;

      const reference = controllerOf(object);
      const owner = reference && owners.get(object.metadata.namespace, reference.name);
      if (!owner || owner.metadata.uid !== reference.uid) return;

      const place = placeOf(owner, object);
      if (place === undefined) return;
      const isOwn = this.#ownDeletions.get(reference.uid)?.has(object.metadata.uid);
      if (isDeleted && !isOwn && !isConditionTrue(object, 'DisruptionTarget')) this.#addDeletion(owner, place, object);
      else this.#bursts.get(reference.uid)?.places.delete(place);
    });
  }

  /** The controller is about to delete these pods itself. */
  ignore(owner: Owner, pods: readonly Pod[]): void {
    this.#ownDeletions.set(owner.metadata.uid, new Set(pods.map(({ metadata }) => metadata.uid)));
  }

  /** For this long, the other pods may still be deleted. A pod that would return with an old template waits for that. */
  undecidedMs(owner: Owner): number {
    const burst = this.#bursts.get(owner.metadata.uid);
    return burst?.hasReadyNode ? Math.max(0, burst.endsMs - this.#context.clock.monotonicMs()) : 0;
  }

  /** The places that a restart moves to the target revision: all or none. Each restart is reported once. */
  take(owner: Owner, { pods, target, assigned }: Rollout<Place>): Place[] {
    const burst = this.#bursts.get(owner.metadata.uid);
    if (!burst?.hasReadyNode || burst.broken.has(target)) return [];

    const isDeleted = (place: Place | undefined) => place !== undefined && burst.places.has(place);
    const hasReturned = (pod: Pod) => revisionOfPod(pod) === target && isDeleted(this.#placeOf(owner, pod));
    const outdated = [...assigned.keys()].filter((place) => assigned.get(place) !== target);
    if (!outdated.every(isDeleted) || !pods.filter(isActive).every(hasReturned)) return [];

    this.#bursts.delete(owner.metadata.uid);
    return outdated;
  }

  #addDeletion({ metadata: { uid } }: Owner, place: Place, pod: Pod): void {
    const { clock, nodes } = this.#context;
    const nowMs = clock.monotonicMs();
    let burst = this.#bursts.get(uid);
    if (!burst || burst.endsMs <= nowMs) burst = { endsMs: 0, places: new Set(), broken: new Set(), hasReadyNode: false };
    this.#bursts.set(uid, burst);

    const node = nodes.get(undefined, pod.spec?.nodeName ?? '');
    burst.endsMs = nowMs + gapMsMax;
    burst.places.add(place);
    if (cannotStart(pod)) burst.broken.add(revisionOfPod(pod));
    if (node && isConditionTrue(node, 'Ready')) burst.hasReadyNode = true;
  }
}

function cannotStart({ status }: Pod): boolean {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return containers.some(({ state }) => cannotStartReasons.includes(state?.waiting?.reason ?? ''));
}
