/** The leader's reconciler: applies the files and repositories, and watches both. */

import { isDeepStrictEqual } from 'node:util';
import { backoffMs } from '../../lib/backoff.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { EventRecorder } from '../../machinery/client/events.ts';
import { clusterSettings } from '../../machinery/resources.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import type { ManifestsConfig } from '../../machinery/settings/repositories.ts';
import { counted } from '../../machinery/words.ts';
import type { ClusterStore } from '../../store/types.ts';
import { Reconciler, records, type Source } from '../part.ts';
import {
  type AppliedSource,
  appliedSources,
  fileId,
  type Inventory,
  keyOf,
  saveInventory,
  sourceName,
} from './applied-sources.ts';
import { type ApplyOptions, type Cluster, SourceWork, type WantedSource } from './applying.ts';
import { fileSources, superseded } from './file-sources.ts';
import { afterRestore, dropping, Lineages } from './inventory.ts';
import type { Tools } from './manifests/source-tree.ts';
import { Pruner } from './pruning/pruner.ts';
import { confirmationRecord } from './pruning/records.ts';
import { directoriesPrefix, filesPrefix, forgetting, savedFiles } from './saved-files.ts';
import { clusterIdOf, controlPlane, type RepositoryState, Summaries, survey, wantedFile } from './survey.ts';

const roundMs = 10_000;
const urgentRoundMs = 2_000;
/** Exponential backoff after the cluster has rejected a source. A change is tried at once. */
const retryMsMin = 10_000;
const retryMsMax = 300_000;
/** The limit of one transaction. */
const forgottenAtOnceMax = 128;

export interface ManifestsReconcilerOptions {
  /** Decrypts the GitOps records. */
  store: ClusterStore;
  cluster: Cluster;
  tools: (signal: AbortSignal) => Tools;
  repositories: {
    states(): readonly RepositoryState[];
    /** Fetches all of them soon. */
    now(): void;
  };
  /** Fire when a repository or the settings have changed. */
  watch: readonly Source[];
  settings: () => Pick<ManifestsConfig, 'undoChanges' | 'directory'>;
  events: EventRecorder;
  clock: Clock;
  logger: Logger;
}

/** What all sources share in one round. */
type Round = Omit<ApplyOptions, 'note' | 'read'>;

/** Runs on the leader. */
export class ManifestsReconciler extends Reconciler {
  readonly #options: ManifestsReconcilerOptions;
  readonly #summaries: Summaries;
  readonly #pruner: Pruner;
  readonly #refused = new Map<string, { version: string; againMs: number; waitMs: number }>();
  readonly #compared = new Map<string, number>();

  constructor(options: ManifestsReconcilerOptions) {
    const { store, cluster, repositories, clock, logger } = options;
    super({
      clock,
      logger,
      intervalMs: () => (this.#pruner.isUrgent ? urgentRoundMs : roundMs),
      watch: [records(store.local, filesPrefix, directoriesPrefix, confirmationRecord.key), ...options.watch],
      reconcile: async (signal) => {
        await this.#applyAll(signal);
        await this.#prune(signal);
      },
      failure: 'failed to apply manifests; retrying',
    });
    this.#options = options;
    this.#summaries = new Summaries(cluster.kinds);
    this.#pruner = new Pruner({
      store,
      cluster,
      clock,
      logger,
      refetch: () => repositories.now(),
      record: (type, reason, text) => this.#record(type, reason, text),
    });
  }

  async #applyAll(signal: AbortSignal): Promise<void> {
    const { store, repositories, settings, tools } = this.#options;
    await store.barrier(signal);
    const [saved, present, revision] = [savedFiles(store), controlPlane(store), store.revision];
    const old = superseded(saved, present).slice(0, forgottenAtOnceMax);
    if (old.length > 0) await store.write({ conditions: [], operations: old.map(forgetting) }, signal);
    const files = fileSources(saved, present);
    const all = repositories.states();
    const known = new Map(appliedSources(store).map((inventory) => [inventory.source.id, inventory]));
    const wanted = [...files.filter(({ pause }) => !pause).map(wantedFile), ...all.flatMap((one) => one.wanted ?? [])];
    const unread = all.filter((one) => !one.wanted);
    const resting = [...files.filter(({ pause }) => pause).map(({ name }) => fileId(name)), ...unread.map(({ id }) => id)];
    for (const { id, fetchError } of unread) await this.#noteProblem(id, fetchError, known.get(id), signal);
    for (const source of wanted) await this.#summaries.load(source, tools(signal), !this.#isWaiting(source));
    for (const file of files) if (file.pause === 'skip') await this.#summaries.load(wantedFile(file), tools(signal), false);
    signal.throwIfAborted();
    const applied = [...known.values()].map(({ source }) => source);
    const round: Round = {
      owners: this.#owners(wanted, applied, resting),
      lineages: new Lineages(applied, revision),
      revision,
      clusterId: clusterIdOf(store),
      undo: settings().undoChanges,
      compared: this.#compared,
      logger: this.#options.logger,
    };
    for (const source of wanted) {
      await this.#isolated(source.id, signal, () => this.#bringUp(source, known.get(source.id), round, signal));
    }
    const ids = new Set([...resting, ...wanted.map(({ id }) => id)]);
    for (const [id, inventory] of known)
      if (!ids.has(id)) await this.#isolated(id, signal, () => this.#dropAll(inventory, round, signal));
    this.#summaries.keepOnly(ids);
    for (const id of this.#refused.keys()) if (!ids.has(id)) this.#refused.delete(id);
    for (const key of this.#compared.keys()) if (!round.owners.has(key)) this.#compared.delete(key);
  }

  /** Applying can take long, so pruning reads all sources again. */
  async #prune(signal: AbortSignal): Promise<void> {
    const { store, repositories, settings } = this.#options;
    await store.barrier(signal);
    const directoryMode = settings().directory.prune;
    await this.#pruner.round(
      survey({ store, repositories: repositories.states(), directoryMode, summaries: this.#summaries }),
      signal,
    );
  }

  /** One source's failure must not block the others. It is retried in the next round. */
  async #isolated(source: string, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      signal.throwIfAborted();
      this.#options.logger.warn({ error, source }, 'failed to apply the manifests of a source; retrying');
    }
  }

  async #noteProblem(id: string, problem: string | undefined, known: Inventory | undefined, signal: AbortSignal): Promise<void> {
    // Its first read is in progress.
    if (problem === undefined || problem === known?.source.trouble) return;
    const nothing = { id, version: '', sinceMs: this.#options.clock.wallMs(), isDone: false, objects: [], dropped: [] };
    await saveInventory(
      this.#options.store,
      id,
      { ...(known?.source ?? nothing), trouble: problem },
      known?.revision ?? 0,
      signal,
    );
  }

  #isWaiting({ id, version }: WantedSource): boolean {
    const refused = this.#refused.get(id);
    return refused?.version === version && this.#options.clock.monotonicMs() < refused.againMs;
  }

  async #bringUp(wanted: WantedSource, before: Inventory | undefined, round: Round, signal: AbortSignal): Promise<void> {
    const { cluster, store, clock, tools } = this.#options;
    const { id, version } = wanted;
    const refused = this.#refused.get(id);
    if (this.#isWaiting(wanted) && before?.source.version === version && !before.source.isDone) return;
    let revision = before?.revision ?? 0;
    const note = async (source: AppliedSource) => {
      const written = await saveInventory(store, id, source, revision, signal);
      revision = written ?? revision;
      return written !== undefined;
    };
    const read = () => this.#summaries.contents(wanted, tools(signal));
    const work = new SourceWork(cluster, { ...round, note, read }, signal);
    const after = await work.bringUp(wanted, this.#summaries.of(wanted), before && afterRestore(before.source, round.clusterId));
    if (!after) return;
    if (after.isDone) this.#refused.delete(id);
    else {
      const waitMs = refused?.version === version ? backoffMs(1, refused.waitMs, retryMsMax) : retryMsMin;
      this.#refused.set(id, { version, againMs: clock.monotonicMs() + waitMs, waitMs });
    }
    if (!isDeepStrictEqual(before?.source, after) && (await note(after))) this.#announce(before?.source, after);
  }

  /** A removed source drops all its objects. The plan decides whether they are pruned. */
  async #dropAll({ source, revision }: Inventory, round: Round, signal: AbortSignal): Promise<void> {
    const { problems: _, trouble: _problem, unread: _unread, ignored: _ignored, ...rest } = source;
    const gone = afterRestore(
      dropping({ ...rest, version: '', isDone: true }, new Set(), round.revision, undefined),
      round.clusterId,
    );
    const after = gone.dropped.length > 0 ? gone : undefined;
    if (!isDeepStrictEqual(source, after)) await saveInventory(this.#options.store, source.id, after, revision, signal);
  }

  #announce(before: AppliedSource | undefined, after: AppliedSource): void {
    const [problem] = after.problems ?? [];
    if (problem !== undefined) {
      if (problem !== before?.problems?.[0])
        this.#record('Warning', 'ManifestsRefused', `${problem}; previously applied objects are kept`);
    } else if (
      after.isDone &&
      !(after.ignored && after.objects.length === 0) &&
      (before?.version !== after.version || !before.isDone)
    ) {
      const title = after.title ? ` at ${after.title}` : '';
      this.#record(
        'Normal',
        'ManifestsApplied',
        `applied ${sourceName(after.id)}${title}: ${counted(after.objects.length, 'object')}`,
      );
    }
  }

  #record(type: 'Normal' | 'Warning', reason: string, text: string): void {
    const { events, logger } = this.#options;
    const { group, version, kind } = clusterSettings;
    events.record({ apiVersion: `${group}/${version}`, kind, metadata: { name: settingsName } }, type, reason, text);
    logger[type === 'Normal' ? 'info' : 'warn']({ reason }, text);
  }

  /** An object belongs to the first source by name. A paused or invalid source keeps the objects that it has created. */
  #owners(wanted: readonly WantedSource[], known: readonly AppliedSource[], resting: readonly string[]): Map<string, string> {
    const owners = new Map<string, string>();
    const made = new Map(known.map(({ id, objects }) => [id, objects]));
    const own = (id: string, objects = made.get(id) ?? []) => {
      for (const key of objects.map(keyOf)) if (!owners.has(key)) owners.set(key, id);
    };
    for (const id of resting) own(id);
    for (const source of wanted.toSorted((a, b) => (a.id < b.id ? -1 : 1))) own(source.id, this.#summaries.of(source)?.objects);
    return owners;
  }
}
