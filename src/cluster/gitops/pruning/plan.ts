/** Decides what happens to each object that a source has dropped. Nothing else decides to prune. Pure. */
import type { CustomResourceDefinition } from '../../../machinery/custom/definition.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import type { PendingReason } from '../../../rpc/messages/gitops.ts';
import { type DroppedObject, isRepository, keyOf, nameOf, type ObjectName, type PruneRisk } from '../applied-sources.ts';
import { hasOtherOwner, isBuiltIn, ownedBy, ownedSpec } from '../field-owners.ts';
import {
  crdType,
  deletesClaims,
  holdsData,
  isClaimOf,
  isDerived,
  isKept,
  isVolatile,
  needsConfirmation,
  objectName,
  settingsType,
  typeOf,
} from '../protection.ts';
import type { SourceFacts } from '../survey.ts';

export interface PruneFacts {
  sources: readonly SourceFacts[];
  /** Whether every source was read completely, is known to be current, and is applied without error. */
  isComplete: boolean;
  live(object: DroppedObject): KubeObject | undefined;
  /** All objects that the cluster would delete along with this one. */
  cascade(object: KubeObject): readonly KubeObject[];
}

/** Why an action waits for `kontiki manifests prune`. */
type Hold = Exclude<PendingReason, 'incomplete' | 'skipped' | 'needed' | 'refused'>;

type Verdict =
  /** The object leaves the inventory untouched. */
  | { action: 'forget'; why: 'moved' | 'gone' | 'kept' | 'not-ours' }
  /** The object stays in the cluster and in the inventory. `needed` is a kept or wanted object that would go with it. */
  | { action: 'stay'; why: 'incomplete' | 'skipped' | 'needed'; needed?: string }
  /** `release` removes only the source's fields. */
  | { action: 'delete' | 'release'; live: KubeObject; cascade: readonly KubeObject[]; hold?: Hold };

export type Decision = Verdict & { source: SourceFacts; object: DroppedObject };
export type Action = Extract<Decision, { action: 'delete' | 'release' }>;

export const isAction = (decision: Decision): decision is Action => decision.action === 'delete' || decision.action === 'release';

export const isEmpty = ({ state, objects }: SourceFacts): boolean => state === 'present' && objects.length === 0;

/** Returns one decision per dropped object. Its `object` has the risks that were found, to be stored. */
export function planPruning(facts: PruneFacts): Decision[] {
  const wanted = new Wanted(facts.sources);
  const verdicts = facts.sources.flatMap((source) =>
    source.dropped.map((object): Decision => ({ ...verdictOn(object, source, wanted, facts), source, object })),
  );

  const doubts = doubtsIn(verdicts, facts.sources);
  const decisions = verdicts.map((verdict): Decision => {
    const risk = doubts.get(verdict);
    const decision = risk ? { ...verdict, object: { ...verdict.object, doubt: risk } } : verdict;
    return isAction(decision) ? { ...decision, hold: holdOn(decision, verdicts, facts.sources) } : decision;
  });

  // Deleting a Namespace must not cascade to objects that await confirmation, or that no source created.
  const actions = decisions.filter(isAction);
  const isForeignData = foreignData(actions);
  const spared = new Set(actions.filter(({ hold, action }) => hold || action === 'release').map(({ live }) => live.metadata.uid));
  const isSpared = (object: KubeObject) => spared.has(object.metadata.uid) || isForeignData(object);
  return decisions.map((one) => (isAction(one) && !one.hold && one.cascade.some(isSpared) ? { ...one, hold: 'cascade' } : one));
}

/** Finds the PVCs and snapshots that would be deleted only with their Namespace or CRD, and come from no dropped object. */
function foreignData(actions: readonly Action[]): (object: KubeObject) => boolean {
  const deleted = actions.filter(({ action }) => action === 'delete');
  const isContainer = (live: KubeObject) => ['Namespace', crdType].includes(typeOf(live));
  const ownObjects = deleted.flatMap(({ live, cascade }) => [live, ...(isContainer(live) ? [] : cascade)]);
  const own = new Set(ownObjects.map(({ metadata }) => metadata.uid));
  return (object) =>
    holdsData(object) &&
    // A PV is deleted with its PVC.
    typeOf(object) !== 'PersistentVolume' &&
    !own.has(object.metadata.uid) &&
    !deleted.some(({ live }) => isClaimOf(object, live));
}

/** What the sources still have. */
class Wanted {
  readonly #all: readonly ObjectName[];
  readonly #applied: ReadonlySet<string>;
  readonly #skipped: ReadonlySet<string>;
  readonly #lastDrops: ReadonlyMap<string, DroppedObject>;

  constructor(sources: readonly SourceFacts[]) {
    const objects = sources.flatMap((source) => source.objects);
    const skipped = sources.flatMap((source) => source.skipped);
    this.#all = [...objects, ...skipped];
    // An object has several keys if its kind is served in several groups, so its UID counts too.
    this.#applied = new Set(objects.flatMap((object) => [keyOf(object), ...(object.uid ? [object.uid] : [])]));
    this.#skipped = new Set(skipped.map(keyOf));
    const drops = sources.flatMap(({ dropped }) => dropped).sort((a, b) => a.droppedAt - b.droppedAt);
    this.#lastDrops = new Map(drops.map((object) => [keyOf(object), object]));
  }

  /** Whether another source has the object now, or had it later. */
  hasMoved(object: DroppedObject, uid: string | undefined): boolean {
    return this.isApplied(object, uid) || this.#lastDrops.get(keyOf(object)) !== object;
  }

  isApplied(object: ObjectName, uid: string | undefined): boolean {
    return this.#applied.has(keyOf(object)) || (uid !== undefined && this.#applied.has(uid));
  }

  isSkipped(object: ObjectName): boolean {
    return this.#skipped.has(keyOf(object));
  }

  /** A wanted object in this Namespace or of this CRD, even if it does not exist at the moment. */
  inside(live: KubeObject): ObjectName | undefined {
    if (typeOf(live) === 'Namespace') return this.#all.find(({ namespace }) => namespace === live.metadata.name);
    if (typeOf(live) !== crdType) return undefined;
    const { group, names } = (live as CustomResourceDefinition).spec;
    return this.#all.find(({ resource }) => resource.group === group && resource.kind === names.kind);
  }
}

function verdictOn(object: DroppedObject, source: SourceFacts, wanted: Wanted, facts: PruneFacts): Verdict {
  const live = facts.live(object);
  if (wanted.hasMoved(object, live?.metadata.uid)) {
    // The new source may not have stored the object's lineage yet.
    return facts.isComplete ? { action: 'forget', why: 'moved' } : { action: 'stay', why: 'incomplete' };
  }
  if (!live || live.metadata.deletionTimestamp) return { action: 'forget', why: 'gone' };
  if (!facts.isComplete) return { action: 'stay', why: 'incomplete' };
  if (source.state === 'skipped' || wanted.isSkipped(object)) return { action: 'stay', why: 'skipped' };

  if (object.uid !== undefined && object.uid !== live.metadata.uid) return { action: 'forget', why: 'not-ours' };
  if (isKept(live)) return { action: 'forget', why: 'kept' };

  const ownership = ownershipOf(object, live);
  if (ownership === 'none') return { action: 'forget', why: 'not-ours' };
  if (ownership === 'fields' || typeOf(live) === settingsType) return { action: 'release', live, cascade: [] };

  const cascade = facts.cascade(live);
  const isNeeded = (one: KubeObject) =>
    (isKept(one) && !isDerived(one)) || wanted.isApplied(objectName(one), one.metadata.uid) || wanted.isSkipped(objectName(one));
  const needed = wanted.inside(live) ?? cascade.filter(isNeeded).map(objectName)[0];
  if (needed) return { action: 'stay', why: 'needed', needed: nameOf(needed) };
  return { action: 'delete', live, cascade: cascade.filter((one) => !isVolatile(one)) };
}

/** How much of a dropped object belongs to its source. */
function ownershipOf({ isCreated }: DroppedObject, live: KubeObject): 'object' | 'fields' | 'none' {
  // A bare Namespace has no fields to own, so only another owner shows that a created object was taken over.
  if (ownedBy(live) === undefined) return isCreated && !hasOtherOwner(live) ? 'object' : 'none';
  if (isCreated !== undefined) return isCreated ? 'object' : 'fields';

  // Its creator is unknown, so `holdOn` asks for confirmation either way.
  return hasOtherOwner(live) || isBuiltIn(live) ? 'fields' : 'object';
}

/** The risks that show only across all drops. */
function doubtsIn(decisions: readonly Decision[], sources: readonly SourceFacts[]): Map<Decision, PruneRisk> {
  const doubts = new Map<Decision, PruneRisk>();
  // The directory counts as a whole. A file that is still there also counts alone, since it may be truncated.
  const alone = sources.filter(({ id, state }) => isRepository(id) || state === 'present').map((source) => [source]);
  for (const scope of [sources.filter(({ id }) => !isRepository(id)), ...alone]) {
    const lost = decisions.filter((one) => scope.includes(one.source) && one.action !== 'stay' && !isMoved(one));
    if (!lost.some(({ action }) => action === 'delete')) continue;
    const remaining = scope.flatMap(({ objects }) => objects);
    for (const [droppedAt, together] of Map.groupBy(lost, ({ object }) => object.droppedAt)) {
      // Objects added in the same change do not make up for the loss.
      if (lost.length <= remaining.filter(({ addedAt = 0 }) => addedAt < droppedAt).length) continue;
      for (const one of together) if (!one.object.doubt) doubts.set(one, 'bulk');
    }
  }

  const lostToOthers = new Set(decisions.filter(isMoved).map(({ source }) => source));
  for (const one of decisions) {
    const { state } = one.source;
    if (state === 'renamed' || (state === 'removed' && lostToOthers.has(one.source))) doubts.set(one, 'renamed');
  }
  return doubts;
}

const isMoved = (decision: Decision) => decision.action === 'forget' && decision.why === 'moved';

/** The sections of ClusterSettings whose defaults destroy nothing. The others set how long history, backups or volumes are kept. */
const harmlessSections = ['alerts', 'api', 'ingress', 'loadBalancer', 'manifests', 'openId', 'scheduler'];

function holdOn(action: Action, all: readonly Decision[], sources: readonly SourceFacts[]): Hold | undefined {
  const { source, object, live, cascade } = action;
  if (isRepository(source.id) && source.state === 'removed') return 'source-removed';
  // A generator that failed may have been meant to write the dropped objects of any source.
  if (sources.some(isEmpty)) return 'empty';
  if (object.doubt && object.doubt !== 'bulk') return object.doubt;
  if (source.differs) return 'differs';
  if (source.hasUnknownSkipped) return 'unknown-skipped';
  if (object.isCreated === undefined) return 'unknown';
  if (needsConfirmation(live)) return 'annotation';

  const isDirectoryEmpty =
    !isRepository(source.id) && sources.every(({ id, objects }) => isRepository(id) || objects.length === 0);
  if (isDirectoryEmpty && all.some((one) => one.action === 'delete' && !isRepository(one.source.id))) return 'empty';

  if (source.mode === 'auto') return undefined;
  if (action.action === 'release') return mayDestroyByDefaults(live) ? 'data' : object.doubt;
  if (holdsData(live)) return 'data';
  return cascade.some(holdsData) || deletesClaims(live, 'whenDeleted') ? 'cascade' : object.doubt;
}

/** Whether data may be lost when the source's fields fall back to their defaults. */
function mayDestroyByDefaults(live: KubeObject): boolean {
  const owned = ownedSpec(live);
  if (typeOf(live) === settingsType) return owned.some((section) => !harmlessSections.includes(section));
  return owned.length > 0 && (holdsData(live) || deletesClaims(live, 'whenScaled'));
}
