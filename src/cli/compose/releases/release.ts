/** Makes one change of a project: it succeeds as a whole, or the project returns to the state before it. */

import { poll } from '../../../lib/async/poll.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { systemClock as clock } from '../../../lib/time/clock.ts';
import type { KubeObject, Pod } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { runningPodsOf } from '../../../machinery/workloads/compose-release.ts';
import type { Api } from '../../client/api-access.ts';
import { CliError, commandFailed } from '../../terminal/errors.ts';
import { say } from '../../terminal/output.ts';
import { stderr, type TextOutput } from '../../terminal/streams.ts';
import { freeQuota, ifAllowed, mayWriteSecrets } from '../allowance.ts';
import { podsOf } from '../containers.ts';
import { isRefusal } from '../outage.ts';
import { keyOf, labelled, type Made, removeAll, serviceOf, templateOf } from '../project-objects.ts';
import { isReady, progressOf } from '../readiness.ts';
import { awaitRollout } from '../rollout.ts';
import { createStandby, withFallback } from './fallback.ts';
import { dataEffects, dataNotice, isGood, isUnfinished, type Release } from './history.ts';
import { acquire, type ReleaseLock } from './lock.ts';
import { prune, removeExposedRevisions } from './prune.ts';
import { type ReleaseRecord, recordsOf } from './records.ts';
import { readProject, restore } from './restore.ts';
import { counterpart, isSameSnapshot, type Live, migrationsIn, planRestore, type Snapshot, snapshotOf } from './snapshot.ts';

export interface ReleaseOptions {
  api: Api;
  project: string;
  limitMs: number;
  output: TextOutput;
  /** The migrations that must not be running when the release starts. */
  awaited: readonly string[];
  /** The objects of the files, as far as they are known before the images. */
  planned?: readonly KubeObject[];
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

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
const interruptedExitCode = 130;
/** A short --timeout must not make a rollback count as failed. */
const rollbackMsMin = 120_000;
const descriptionLengthMax = 200;

const warn = (line: string) => say(line, stderr);

/** The first signal rolls the release back and exits, unless it has already succeeded. A second one leaves that to the cluster. */
export async function release(options: ReleaseOptions, prepare: Prepare): Promise<{ wasSignalled: boolean }> {
  const interrupted = new AbortController();
  const interrupt = () => {
    if (interrupted.signal.aborted) process.exit(interruptedExitCode);
    interrupted.abort(commandFailed('interrupted'));
  };

  for (const name of signals) process.on(name, interrupt);
  try {
    await releaseInTurn(options, prepare, interrupted.signal);
    return { wasSignalled: interrupted.signal.aborted };
  } catch (error) {
    if (!interrupted.signal.aborted) throw error;
    warn(errorMessage(error));
    // A build or an import may still be running.
    return process.exit(interruptedExitCode);
  } finally {
    for (const name of signals) process.off(name, interrupt);
  }
}

/** The release of an interrupted command, and a project without records, each take a turn of their own first. */
async function releaseInTurn(options: ReleaseOptions, prepare: Prepare, interrupted: AbortSignal): Promise<void> {
  const { api, project, limitMs } = options;
  let recovered = false;

  while (true) {
    const lock = (await canRecord(options)) && (await ifAllowed(acquire(api, project, limitMs, interrupted)));
    if (!lock) return performUnrecorded(options, prepare, interrupted);

    const signal = AbortSignal.any([interrupted, lock.lost]);
    try {
      if (lock.record.hasBegun) {
        await recover(options, lock, signal);
        recovered = true;
      } else if (!(await adopt(options, lock))) {
        const change = await prepared(options, lock, (records) => prepare(records, recovered), signal);
        return await perform(options, lock, change, signal);
      }
    } finally {
      await lock.stop();
    }
  }
}

/** The current release, a failed one and the next one. */
const releasesMin = 3;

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

/** As releases up to 1.0 have deployed. */
async function performUnrecorded(options: ReleaseOptions, prepare: Prepare, signal: AbortSignal): Promise<void> {
  const { api, project } = options;
  const cause = 'your role or a quota does not allow the Secrets that record releases';
  warn(`${project} is not rolled back if this fails, and is not locked against other commands: ${cause}`);

  const change = await prepared(options, undefined, (records) => prepare(records, false), signal);
  try {
    await change.perform({ signal, guarded: async (object) => object, preserve: async () => undefined });
    await removeAll(api, change.obsolete);
  } finally {
    await tidy(options, undefined, undefined, change.objects);
  }
}

async function recover(options: ReleaseOptions, lock: ReleaseLock, signal: AbortSignal): Promise<void> {
  const { number, snapshot, description, secret } = lock.record;
  const cause = `${description}: interrupted`;
  if (!snapshot) return lock.save('failed', { description: cause });

  warn(`release ${number} was interrupted; completing its rollback`);
  await lock.save('pending', { description, snapshot, hasBegun: true });
  try {
    const isNew = ({ metadata }: Pod) => metadata.creationTimestamp! >= secret.metadata.creationTimestamp!;
    const held = await undo(options, lock, snapshot, isNew);
    if (held.length > 0) {
      await awaitMigrations(options, signal);
      await undo(options, lock, { ...snapshot, migrations: [] }, () => false);
    }
  } catch (error) {
    // The cluster completes a rollback only while its release counts as interrupted.
    const isFinal = error instanceof CliError ? error.code === 'NotReady' : isRefusal(error);
    if (!isFinal) {
      await lock.save('interrupted', { description, snapshot, hasBegun: true });
      throw error;
    }
    // The release that follows may be the fix.
    warn(`the rollback has failed: ${errorMessage(error)}`);
  }
  await lock.save('failed', { description: cause });
}

/** The first good release is what an earlier Kontiki has deployed, or what has become ready after its command gave up. */
async function adopt({ api, project }: ReleaseOptions, lock: ReleaseLock): Promise<boolean> {
  if ((await recordsOf(api, project)).some(isGood)) return false;

  const live = await readProject(api, project);
  const workloads = live.objects.filter(templateOf);
  const areReady = workloads.every((one) => isReady(progressOf(one, live.pods, { health: true, awaited: [] })));
  if (workloads.length === 0 || (lock.record.number > 1 && !areReady)) return false;

  await lock.save('succeeded', { description: 'found running', snapshot: snapshotOf(live) });
  return true;
}

async function prepared(
  options: ReleaseOptions,
  lock: ReleaseLock | undefined,
  prepare: (records: ReleaseRecord[]) => Promise<Change>,
  signal: AbortSignal,
): Promise<Change> {
  let change: Change | undefined;
  try {
    await awaitMigrations(options, signal);
    const records = await recordsOf(options.api, options.project);
    signal.throwIfAborted();
    const aborted = new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    change = await Promise.race([prepare(records), aborted]);
    return change;
  } finally {
    if (!change) await lock?.discard();
  }
}

/** Replacing a migration, or its database, could leave the data half migrated. */
async function awaitMigrations({ api, project, awaited, limitMs }: ReleaseOptions, signal: AbortSignal): Promise<void> {
  const isOfJob = ({ metadata }: Pod) => metadata.ownerReferences?.[0]?.kind === 'Job';
  const running = async () => runningPodsOf(awaited, await podsOf(api, project)).find(isOfJob);
  const pod = await running();
  if (!pod) return;

  warn(`waiting for ${serviceOf(pod)}, which an earlier release has started`);
  if (await poll({ clock, intervalMs: 1_000, timeoutMs: limitMs, signal }, async () => !(await running()))) return;
  const fix = `kubectl delete job ${pod.metadata.ownerReferences![0]!.name} -n ${api.namespace}`;
  throw commandFailed(`nothing was changed: ${serviceOf(pod)} is still running; try again later, or stop it: ${fix}`);
}

async function perform(options: ReleaseOptions, lock: ReleaseLock, change: Change, signal: AbortSignal): Promise<void> {
  const { api, project } = options;
  const { description } = change;
  const { number } = lock.record;
  const lastGood = (await recordsOf(api, project)).findLast(isGood);
  const before = await readProject(api, project);
  const fallback = lastGood && fallbackSnapshot(before, change);
  await lock.save('pending', { description, snapshot: fallback, hasBegun: true });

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
    let outcome = 'there is no good release to return to, so its services stay as they are';
    if (fallback) outcome = await returnTo(options, lock, { failure, fallback, before, lastGood: lastGood.number });
    else await finishFailed(options, lock, failure);
    throw new CliError('NotReady', `${errorMessage(error)}\nrelease ${number} of ${project} has failed; ${outcome}`, {}, error);
  }

  await commit(options, lock, change, lastGood);
  await removeAll(api, change.obsolete);
}

async function commit(
  options: ReleaseOptions,
  lock: ReleaseLock,
  change: Change,
  lastGood: ReleaseRecord | undefined,
): Promise<void> {
  const { api, project, output } = options;
  const { description, rollbackOf } = change;
  const { number } = lock.record;
  const { objects, pods } = await readProject(api, project);
  const obsolete = change.obsolete.map(({ object }) => keyOf(object));
  const snapshot = snapshotOf({ objects: objects.filter((object) => !obsolete.includes(keyOf(object))), pods });

  const isUnchanged = lastGood?.snapshot !== undefined && isSameSnapshot(lastGood.snapshot, snapshot);
  await tidy(options, lock, isUnchanged ? undefined : { number, state: 'succeeded' }, change.objects);
  if (isUnchanged || !snapshot.objects.some(serviceOf)) await lock.discard();
  else {
    await lock.save('succeeded', { description, rollbackOf, snapshot });
    say(`release ${number} of ${project} is deployed`, output);
  }

  await removeExposedRevisions(api, project, { objects, pods }).catch((error: unknown) => {
    warn(`old revisions were not removed: ${errorMessage(error)}`);
  });
}

/** Only moved tags are pinned, so that the old pods of a rolling update keep running. */
function fallbackSnapshot(before: Live, change: Change): Snapshot {
  const { images, migrations, ...rest } = snapshotOf(before);
  const moved = Object.entries(images).filter(([service]) => change.moved.includes(service));
  return {
    ...rest,
    images: Object.fromEntries(moved),
    migrations: [...new Set([...migrations, ...migrationsIn(change.objects)])],
  };
}

interface Failed {
  failure: string;
  fallback: Snapshot;
  before: Live;
  lastGood: number;
}

/** Returns the outcome, for the user. */
async function returnTo(
  options: ReleaseOptions,
  lock: ReleaseLock,
  { failure, fallback, before, lastGood }: Failed,
): Promise<string> {
  const isNew = (pod: Pod) => !before.pods.some(({ metadata }) => metadata.uid === pod.metadata.uid);
  warn(`rolling back to release ${lastGood}`);
  try {
    const held = await undo(options, lock, fallback, isNew);
    if (held.length === 0) {
      await finishFailed(options, lock, failure);
      return `rolled back to release ${lastGood}`;
    }

    await lock.save('interrupted', { description: failure, snapshot: fallback, hasBegun: true });
    return `rolled back to release ${lastGood}; ${held.map(serviceOf).join(', ')} will follow when the migration has ended`;
  } catch (error) {
    if (error instanceof CliError && error.code === 'NotReady') {
      await finishFailed(options, lock, failure);
      return `rolled back to release ${lastGood}, which is NOT READY either: ${error.message}`;
    }
    return `the cluster rolls its workloads back, and kontiki compose rollback the rest (${errorMessage(error)})`;
  }
}

/** Returns the workloads that a running migration still needs. */
async function undo(
  options: ReleaseOptions,
  lock: ReleaseLock,
  target: Snapshot,
  isNew: (pod: Pod) => boolean,
): Promise<KubeObject[]> {
  const { api, project, limitMs, output } = options;
  await lock.renew();
  const live = await readProject(api, project);
  const plan = planRestore(target, live);
  const restored = await restore(api, plan, live);
  for (const effect of dataEffects(live.pods.filter(isNew))) warn(dataNotice(effect));

  const waiting = { health: true, limitMs: Math.max(limitMs, rollbackMsMin), output, signal: lock.lost };
  await awaitRollout(api, { project, objects: restored.objects, awaitedServices: [] }, restored, waiting);
  return plan.held;
}

async function finishFailed(options: ReleaseOptions, lock: ReleaseLock, description: string): Promise<void> {
  await tidy(options, lock, { number: lock.record.number, state: 'failed' }, []);
  await lock.save('failed', { description });
}

/** A failure does not change the release's result: the next release prunes again. */
async function tidy(
  { api, project }: ReleaseOptions,
  lock: ReleaseLock | undefined,
  ending: Release | undefined,
  wanted: readonly KubeObject[],
) {
  try {
    await lock?.renew();
    await prune(api, project, ending, await readProject(api, project), wanted);
  } catch (error) {
    warn(`old releases were not removed: ${errorMessage(error)}`);
  }
}
