/**
 * Makes one change of a project: it succeeds as a whole, or the project returns to the state before it. The states of its record
 * are in `transitions` of src/machinery/workloads/compose-release.ts.
 */
import { abortable } from '../../lib/async/deferred.ts';
import { poll } from '../../lib/async/poll.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { isSince, runningPodsOf } from '../../machinery/workloads/compose-release.ts';
import { removeExposedRevisions } from '../planning/plain-values.ts';
import { freeQuota, ifAllowed, mayWriteSecrets } from '../project/allowance.ts';
import { podsOf } from '../project/containers.ts';
import { finishHandovers } from '../project/kept-files.ts';
import { isRefusal } from '../project/outage.ts';
import {
  counterpart,
  keyOf,
  type Live,
  labelled,
  type Made,
  removeAll,
  serviceOf,
  templateOf,
} from '../project/project-objects.ts';
import { awaitRollout } from '../rollout/rollout.ts';
import { EngineError, failed, isNotReady, type Session } from '../session.ts';
import { withRightsOfAuthor } from './authority.ts';
import { createStandby, withFallback } from './fallback.ts';
import { dataNotices, isGood, isUnfinished, leftByFailures, type Release } from './history.ts';
import { acquire, type ReleaseLock } from './lock.ts';
import { prune } from './prune.ts';
import { type ReleaseRecord, recordsOf } from './records.ts';
import { readProject, restore } from './restore.ts';
import { isSameSnapshot, migrationsIn, planRestore, type RestorePlan, type Snapshot, snapshotOf } from './snapshot.ts';

export interface ReleaseOptions {
  api: Session;
  project: string;
  limitMs: number;
  /** Fails the release. */
  signal: AbortSignal;
  /** The migrations that must not be running when the release starts. */
  awaited: readonly string[];
  /** The objects of the files, as far as they are known before the images. */
  planned?: readonly KubeObject[];
  /** False: a failed release stays as it is. */
  rollback?: boolean | undefined;
}

/** A change that is planned and checked, and not yet written. */
export interface Change {
  description: string;
  rollbackOf?: number;
  objects: readonly KubeObject[];
  /** The services whose tag no longer names the image that they run. */
  moved: readonly string[];
  /** Removed after the commit, since a rollback by the cluster needs them. */
  obsolete: readonly Made[];
  /** Resolves when the services are ready. */
  perform(attempt: Attempt): Promise<void>;
  /** Runs after a good release, without the lock. Its failure fails the command, and rolls nothing back. */
  confirm?(signal: AbortSignal): Promise<void>;
}

export interface Attempt {
  signal: AbortSignal;
  /** Adds what the cluster needs to roll a workload back by itself. Rejects if the release may not write any more. */
  guarded(object: KubeObject): Promise<KubeObject>;
  /** Call it before a workload is updated to `next`, or a Job is deleted. It keeps what revisions cannot restore. */
  preserve(present: KubeObject, next?: KubeObject): Promise<void>;
}

/** `recovered`: an interrupted release was just rolled back. */
type Prepare = (records: ReleaseRecord[], recovered: boolean) => Promise<Change>;
/** Its signal also aborts when the lock is lost. */
type Turn = ReleaseOptions & { lock: ReleaseLock };

/** A short --timeout must not make a rollback count as failed. */
const rollbackMsMin = 120_000;
const descriptionLengthMax = 200;
/** The current release, a failed one and the next one. */
const releasesMin = 3;

export async function release(options: ReleaseOptions, prepare: Prepare): Promise<void> {
  const change = await takeTurns(options, prepare);
  await finishHandovers(options.api, options.project);
  await change.confirm?.(options.signal);
}

/** The release of an interrupted command, and a project without records, each take a turn of their own first. */
async function takeTurns(options: ReleaseOptions, prepare: Prepare): Promise<Change> {
  const { api, project, limitMs, signal } = options;
  let recovered = false;

  while (true) {
    const lock = (await canRecord(options)) && (await ifAllowed(acquire(api, project, limitMs, signal)));
    if (!lock) return performUnrecorded(options, prepare);

    const turn = { ...options, lock, signal: AbortSignal.any([signal, lock.lost]) };
    try {
      if (lock.record.hasBegun) {
        await recover(turn);
        recovered = true;
      } else if (!(await adopt(turn))) {
        const change = await prepared(turn, prepare, recovered).catch(async (error: unknown) => {
          await lock.discard();
          throw error;
        });
        await perform(turn, change);
        return change;
      }
    } finally {
      await lock.stop();
    }
  }
}

/** Under a quota, the Secrets of the services come before the records. */
async function canRecord({ api, project, planned = [] }: ReleaseOptions): Promise<boolean> {
  if (!(await mayWriteSecrets(api))) return false;
  const free = await freeQuota(api, r.secrets);
  if (!Number.isFinite(free)) return true;

  const records = await recordsOf(api, project);
  const held = records.length + (await labelled(api, project, [r.secrets])).length;
  const perRelease = 1 + planned.filter(({ kind }) => kind === 'Secret').length;
  return records.some(isUnfinished) || free + held >= releasesMin * perRelease;
}

async function performUnrecorded(options: ReleaseOptions, prepare: Prepare): Promise<Change> {
  const { api, project, signal } = options;
  const cause = 'your role or a quota does not allow the Secrets that record releases';
  api.reporter.warn(`${project} is not rolled back if this fails, and is not locked against other commands: ${cause}`);

  const change = await prepared(options, prepare, false);
  try {
    await change.perform({ signal, guarded: async (object) => object, preserve: async () => undefined });
    await removeAll(api, change.obsolete);
    return change;
  } finally {
    await tidy(options, undefined, change.objects);
  }
}

async function recover(turn: Turn): Promise<void> {
  const { api, lock } = turn;
  const { number, snapshot, description, secret } = lock.record;
  let { left } = lock.record;
  await lock.move('resume');

  try {
    if (snapshot) {
      api.reporter.warn(`release ${number} was interrupted; completing its rollback`);
      const isNew = (pod: Pod) => isSince(secret, pod);
      const plan = await undo(turn, snapshot, isNew, lock.record);
      left = plan.kept;
      if (plan.held.length > 0) {
        await awaitMigrations(turn);
        await undo(turn, { ...snapshot, migrations: [] }, isNew, lock.record);
      }
    }
  } catch (error) {
    // The cluster completes a rollback only while its release counts as interrupted.
    if (!isNotReady(error) && !isRefusal(error)) {
      await lock.move('interrupt');
      throw error;
    }
    // The release that follows may be the fix.
    api.reporter.warn(`the rollback has failed: ${errorMessage(error)}`);
  }
  await lock.move('fail', { description: `${description}: interrupted`, left });
}

/** The first good release is what was deployed without a record, or what has become ready after its command gave up. */
async function adopt({ api, project, lock }: Turn): Promise<boolean> {
  if ((await recordsOf(api, project)).some(isGood)) return false;

  const live = await readProject(api, project);
  const snapshot = snapshotOf(live);
  if (!live.objects.some(templateOf) || (lock.record.number > 1 && Object.keys(snapshot.failing!).length > 0)) return false;

  await lock.move('succeed', { description: 'found running', snapshot });
  return true;
}

async function prepared(options: ReleaseOptions, prepare: Prepare, recovered: boolean): Promise<Change> {
  await awaitMigrations(options);
  const records = await recordsOf(options.api, options.project);
  options.signal.throwIfAborted();
  return abortable(prepare(records, recovered), options.signal);
}

/** Replacing a migration, or its database, could leave the data half migrated. */
async function awaitMigrations({ api, project, awaited, limitMs, signal }: ReleaseOptions): Promise<void> {
  const isOfJob = ({ metadata }: Pod) => metadata.ownerReferences?.[0]?.kind === 'Job';
  const running = async () => runningPodsOf(awaited, await podsOf(api, project)).find(isOfJob);
  const pod = await running();
  if (!pod) return;

  api.reporter.warn(`waiting for ${serviceOf(pod)}, which an earlier release has started`);
  if (await poll({ clock: api.clock, intervalMs: 1_000, timeoutMs: limitMs, signal }, async () => !(await running()))) return;
  const fix = `kubectl delete job ${pod.metadata.ownerReferences![0]!.name} -n ${api.namespace}`;
  throw failed(`nothing was changed: ${serviceOf(pod)} is still running; try again later, or stop it: ${fix}`);
}

async function perform(turn: Turn, change: Change): Promise<void> {
  const { api, project, lock, signal, rollback = true } = turn;
  const { description } = change;
  const records = await recordsOf(api, project);
  const lastGood = records.findLast(isGood);
  const before = await readProject(api, project);
  const fallback = lastGood && rollback ? fallbackSnapshot(before, change) : undefined;
  const left = lastGood && !rollback ? [] : undefined;
  await lock.move('begin', { description, snapshot: fallback, left, hasBegun: true });

  const guarded = async (object: KubeObject) => {
    signal.throwIfAborted();
    if (templateOf(object)) await lock.renew();
    return fallback ? withFallback(object, fallback, lock.record) : object;
  };
  const added = change.objects.filter((object) => !counterpart(before.objects, object));
  const preserve = async (present: KubeObject, next?: KubeObject) => {
    if (fallback) await createStandby(api, { snapshot: fallback, record: lock.record, added }, present, next);
  };

  try {
    await change.perform({ signal, guarded, preserve });
  } catch (error) {
    const failure = `${description}: ${errorMessage(error).split('\n')[0]}`.slice(0, descriptionLengthMax);
    let outcome = lastGood
      ? 'its services stay as they are; to go back: kontiki compose rollback'
      : 'there is no good release to return to, so its services stay as they are';
    if (fallback)
      outcome = await returnTo(turn, {
        failure,
        fallback,
        before,
        lastGood: lastGood!.number,
        wasLeft: leftByFailures(records) !== undefined,
      });
    else await finishFailed(turn, failure, left);
    throw new EngineError(
      'NotReady',
      `${errorMessage(error)}\nrelease ${lock.record.number} of ${project} has failed; ${outcome}`,
      {},
      error,
    );
  }

  await commit(turn, change, lastGood);
  await removeAll(api, change.obsolete);
}

async function commit(turn: Turn, change: Change, lastGood: ReleaseRecord | undefined): Promise<void> {
  const { api, project, lock } = turn;
  const { description, rollbackOf } = change;
  const { number } = lock.record;
  const live = await readProject(api, project);
  const { objects, pods } = live;
  const obsolete = change.obsolete.map(({ object }) => keyOf(object));
  const snapshot = snapshotOf({ objects: objects.filter((object) => !obsolete.includes(keyOf(object))), pods });

  const isUnchanged = lastGood?.snapshot !== undefined && isSameSnapshot(lastGood.snapshot, snapshot);
  // Without a record, what a failed release has left would still count as deployed.
  const isRecorded = !isUnchanged || leftByFailures(await recordsOf(api, project)) !== undefined;
  await tidy(turn, isRecorded ? { number, state: 'succeeded' } : undefined, change.objects, live);
  if (!isRecorded || !snapshot.objects.some(serviceOf)) await lock.discard();
  else {
    await lock.move('succeed', { description, rollbackOf, snapshot });
    api.reporter.info(`release ${number} of ${project} is deployed`);
  }

  await removeExposedRevisions(api, project, live).catch((error: unknown) => {
    api.reporter.warn(`old revisions were not removed: ${errorMessage(error)}`);
  });
}

/** Only moved tags are pinned, so that the old pods of a rolling update keep running. */
function fallbackSnapshot(before: Live, change: Change): Snapshot {
  const snapshot = snapshotOf(before);
  const images = Object.fromEntries(Object.entries(snapshot.images).filter(([service]) => change.moved.includes(service)));
  return { ...snapshot, images, migrations: [...new Set([...snapshot.migrations, ...migrationsIn(change.objects)])] };
}

interface Failed {
  failure: string;
  fallback: Snapshot;
  before: Live;
  lastGood: number;
  /** The state before this release was that of a failed one. */
  wasLeft: boolean;
}

/** Returns the outcome, for the user. */
async function returnTo(turn: Turn, { failure, fallback, before, lastGood, wasLeft }: Failed): Promise<string> {
  const isNew = (pod: Pod) => !before.pods.some(({ metadata }) => metadata.uid === pod.metadata.uid);
  const target = wasLeft ? 'what an earlier failed release has left' : `release ${lastGood}`;
  turn.api.reporter.warn(`rolling back to ${target}`);
  try {
    const { held, kept } = await undo(turn, fallback, isNew);
    if (held.length === 0) await finishFailed(turn, failure, kept);
    else await turn.lock.move('interrupt', { description: failure, snapshot: fallback, hasBegun: true });

    const later = held.length > 0 ? `; ${held.map(serviceOf).join(', ')} will follow when the migration has ended` : '';
    const outcome = kept
      ? `${kept.join(', ')} not rolled back, since a new version is running on its volume and may be converting its data`
      : `rolled back to ${target}`;
    if (!kept && !wasLeft) return outcome + later;
    return [
      outcome + later,
      'to wait for it and complete the release: kontiki compose up',
      `to stop it and go back to release ${lastGood}: kontiki compose rollback`,
    ].join('\n');
  } catch (error) {
    if (!isNotReady(error))
      return `the cluster rolls its workloads back, and kontiki compose rollback the rest (${errorMessage(error)})`;
    await finishFailed(turn, failure, error.fields.left as string[] | undefined);
    return `rolled back to ${target}, which is NOT READY either: ${error.message}`;
  }
}

/** `stored`: the record that has `target`, unless this command has taken that snapshot. */
async function undo(turn: Turn, target: Snapshot, isNew: (pod: Pod) => boolean, stored?: ReleaseRecord): Promise<RestorePlan> {
  const { api, project, limitMs, lock } = turn;
  await lock.renew();
  const live = await readProject(api, project);
  const plan = planRestore(target, live, live.pods.filter(isNew));
  const restored = await restore(stored ? await withRightsOfAuthor(api, stored, live) : api, plan, live);
  for (const notice of dataNotices(live.pods.filter((pod) => isNew(pod) && !plan.kept?.includes(serviceOf(pod)!))))
    api.reporter.warn(notice);

  // Their readiness cannot tell the versions of an unhealthy service apart.
  restored.formerPods = [...restored.formerPods, ...live.pods.filter((pod) => isNew(pod) && target.failing?.[serviceOf(pod)!])];
  const waiting = { health: true, limitMs: Math.max(limitMs, rollbackMsMin), signal: lock.lost, excuses: target.failing };
  await awaitRollout(api, { project, objects: restored.objects, awaitedServices: [] }, restored, waiting).catch(
    (error: unknown) => {
      throw isNotReady(error) ? new EngineError('NotReady', error.message, { left: plan.kept }) : error;
    },
  );
  return plan;
}

async function finishFailed(turn: Turn, description: string, left: string[] | undefined): Promise<void> {
  await tidy(turn, { number: turn.lock.record.number, state: 'failed' }, []);
  await turn.lock.move('fail', { description, left });
}

/** A failure does not change the release's result: the next release prunes again. */
async function tidy(
  { api, project, lock }: ReleaseOptions & Partial<Turn>,
  finished: Release | undefined,
  wanted: readonly KubeObject[],
  live?: Live,
) {
  try {
    await lock?.renew();
    await prune(api, project, finished, live ?? (await readProject(api, project)), wanted);
  } catch (error) {
    api.reporter.warn(`old releases were not removed: ${errorMessage(error)}`);
  }
}
