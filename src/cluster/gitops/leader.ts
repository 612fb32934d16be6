/** The leader's reconciler: applies the files and repositories, and watches both. */

import type { CrashGuard } from '../../lib/process/crash-guard.ts';
import { Backoff } from '../../lib/time/backoff.ts';
import type { EventRecorder } from '../../machinery/client/events.ts';
import { apiVersionOf, clusterSettings } from '../../machinery/resources/resources.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import type { ManifestsConfig } from '../../machinery/settings/repositories.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { counted } from '../../machinery/values/words.ts';
import { Reconciler, records, type Source } from '../part.ts';
import {
  type AppliedSource,
  appliedSources,
  fileId,
  type Inventory,
  inventoryRecord,
  keyOf,
  sourceName,
} from './applied-sources.ts';
import { type ApplyOptions, SourceSync, type WantedSource } from './applying.ts';
import { fileSources, superseded } from './file-sources.ts';
import { afterRestore, dropping, Lineages } from './inventory.ts';
import type { Tools } from './manifests/source-tree.ts';
import { Pruner, type PrunerOptions } from './pruning/pruner.ts';
import { confirmationRecord } from './pruning/records.ts';
import { directoriesPrefix, filesPrefix, forgetting, savedFiles } from './saved-files.ts';
import { sourceInput, unlessSkipped } from './skipped-sources.ts';
import { clusterIdOf, controlPlane, Summaries, survey, wantedFile } from './survey.ts';

const roundMs = 10_000;
const urgentRoundMs = 2_000;
/** Exponential backoff after the cluster has rejected a source. A change is tried at once. */
const retryMsMin = 10_000;
const retryMsMax = 300_000;
/** The limit of one transaction. */
const forgottenAtOnceMax = 128;

export interface ManifestsReconcilerOptions extends Omit<PrunerOptions, 'record'> {
  tools: (signal: AbortSignal) => Tools;
  /** Fire when a repository or the settings have changed. */
  watch: readonly Source[];
  settings: () => Pick<ManifestsConfig, 'undoChanges' | 'directory'>;
  events: EventRecorder;
  crashGuard: CrashGuard;
}

/** What all sources share in one round. */
type Round = Omit<ApplyOptions, 'saveInventory' | 'read'>;

/** Runs on the leader. */
export class ManifestsReconciler extends Reconciler {
  readonly #options: ManifestsReconcilerOptions;
  readonly #summaries = new Summaries();
  readonly #pruner: Pruner;
  readonly #refused = new Map<string, { version: string; againMs: number; backoff: Backoff }>();
  readonly #compared = new Map<string, number>();

  constructor(options: ManifestsReconcilerOptions) {
    super({
      ...options,
      name: 'manifests',
      intervalMs: () => (this.#pruner.isUrgent ? urgentRoundMs : roundMs),
      watch: [records(options.store.local, filesPrefix, directoriesPrefix, confirmationRecord.key), ...options.watch],
      reconcile: (signal) => this.#reconcile(signal),
      failure: 'failed to apply manifests; retrying',
    });
    this.#options = options;
    this.#pruner = new Pruner({ ...options, record: (type, reason, text) => this.#record(type, reason, text) });
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const { store, repositories, settings } = this.#options;
    await this.#applyAll(signal);
    // Applying can take long, so pruning reads all sources again.
    await store.barrier(signal);
    await this.#pruner.round(survey(store, repositories.states(), settings().directory.prune, this.#summaries), signal);
  }

  async #applyAll(signal: AbortSignal): Promise<void> {
    const { store, cluster, repositories, settings, tools, crashGuard, clock, logger } = this.#options;
    await store.barrier(signal);
    const [saved, present, revision] = [savedFiles(store), controlPlane(store), store.revision];
    const old = superseded(saved, present).slice(0, forgottenAtOnceMax);
    if (old.length > 0) await store.write({ conditions: [], operations: old.map(forgetting) }, signal);
    const files = fileSources(saved, present);
    const all = repositories.states();
    const known = new Map(appliedSources(store).map((inventory) => [inventory.source.id, inventory]));
    const wanted = [...files.filter(({ pause }) => !pause).map(wantedFile), ...all.flatMap((one) => one.wanted ?? [])];
    const unread = all.filter((one) => !one.wanted);
    const paused = [...files.filter(({ pause }) => pause).map(({ name }) => fileId(name)), ...unread.map(({ id }) => id)];
    for (const { id, fetchError } of unread) await this.#saveFetchError(id, fetchError, known.get(id), signal);
    const load = (source: WantedSource, retry: boolean) =>
      crashGuard.run(sourceInput(source), () =>
        this.#summaries.load(unlessSkipped(crashGuard, source), tools(signal), cluster.kinds, retry),
      );
    for (const source of wanted) await load(source, !this.#isWaiting(source));
    for (const file of files) if (file.pause === 'skip') await load(wantedFile(file), false);
    signal.throwIfAborted();
    const applied = [...known.values()].map(({ source }) => source);
    const owners = this.#owners(wanted, applied, paused);
    const facts = { owners, lineages: new Lineages(applied, revision), revision, clusterId: clusterIdOf(store) };
    const round: Round = {
      ...facts,
      revertsDrift: settings().undoChanges,
      compared: this.#compared,
      cluster,
      clock,
      logger,
      signal,
    };
    // One source's failure must not block the others. It is retried in the next round.
    const warnOf = (source: string) => (error: unknown) => {
      signal.throwIfAborted();
      logger.warn({ error, source }, 'failed to apply the manifests of a source; retrying');
    };
    for (const source of wanted) {
      const sync = () => this.#sync(source, known.get(source.id), round);
      await crashGuard.run(sourceInput(source), sync).catch(warnOf(source.id));
    }
    const ids = new Set([...paused, ...wanted.map(({ id }) => id)]);
    for (const [id, inventory] of known) if (!ids.has(id)) await this.#dropAll(inventory, round).catch(warnOf(id));
    this.#summaries.keepOnly(ids);
    for (const id of this.#refused.keys()) if (!ids.has(id)) this.#refused.delete(id);
    for (const key of this.#compared.keys()) if (!owners.has(key)) this.#compared.delete(key);
  }

  async #saveFetchError(
    id: string,
    problem: string | undefined,
    known: Inventory | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    // Its first read is in progress.
    if (problem === undefined || problem === known?.source.failure) return;
    const { store, clock } = this.#options;
    const source = known?.source ?? { id, version: '', sinceMs: clock.wallMs(), isDone: false, objects: [], dropped: [] };
    await inventoryRecord(id).write(store, { ...source, failure: problem }, signal, known?.revision ?? 0);
  }

  #isWaiting({ id, version }: WantedSource): boolean {
    const refused = this.#refused.get(id);
    return refused?.version === version && this.#options.clock.monotonicMs() < refused.againMs;
  }

  async #sync(wanted: WantedSource, before: Inventory | undefined, round: Round): Promise<void> {
    const { store, clock, tools } = this.#options;
    const { id, version } = wanted;
    if (this.#isWaiting(wanted) && before?.source.version === version && !before.source.isDone) return;
    let revision = before?.revision ?? 0;
    const saveInventory = async (source: AppliedSource) => {
      const written = await inventoryRecord(id).write(store, source, round.signal, revision);
      revision = written ?? revision;
      return written !== undefined;
    };
    const read = () => this.#summaries.contents(wanted, tools(round.signal));
    const sync = new SourceSync(wanted, { ...round, saveInventory, read });
    const after = await sync.run(this.#summaries.of(wanted), before && afterRestore(before.source, round.clusterId));
    if (!after) return;
    const refused = this.#refused.get(id);
    const backoff = refused?.version === version ? refused.backoff : new Backoff(retryMsMin, retryMsMax);
    if (after.isDone) this.#refused.delete(id);
    else this.#refused.set(id, { version, againMs: clock.monotonicMs() + backoff.nextMs(), backoff });
    if (!sameJson(before?.source, after) && (await saveInventory(after))) this.#announce(before?.source, after);
  }

  /** A removed source drops all its objects. The plan decides whether they are pruned. */
  async #dropAll({ source, revision }: Inventory, round: Round): Promise<void> {
    const { problems: _, failure: _failure, unread: _unread, ignored: _ignored, ...rest } = source;
    const gone = dropping({ ...rest, version: '', isDone: true }, new Set(), round.revision);
    const after = gone.dropped.length > 0 ? afterRestore(gone, round.clusterId) : undefined;
    if (!sameJson(source, after)) await inventoryRecord(source.id).write(this.#options.store, after, round.signal, revision);
  }

  #announce(before: AppliedSource | undefined, { id, version, title, isDone, objects, ignored, problems }: AppliedSource): void {
    if (problems && problems[0] !== before?.problems?.[0])
      this.#record('Warning', 'ManifestsRefused', `${problems[0]}; previously applied objects are kept`);
    if (!isDone || (ignored && objects.length === 0) || (before?.version === version && before.isDone)) return;
    const at = title ? ` at ${title}` : '';
    this.#record('Normal', 'ManifestsApplied', `applied ${sourceName(id)}${at}: ${counted(objects.length, 'object')}`);
  }

  #record(type: 'Normal' | 'Warning', reason: string, text: string): void {
    const { events, logger } = this.#options;
    const settings = { apiVersion: apiVersionOf(clusterSettings), kind: clusterSettings.kind, metadata: { name: settingsName } };
    events.record(settings, type, reason, text);
    logger[type === 'Normal' ? 'info' : 'warn']({ reason }, text);
  }

  /** An object belongs to the first source by name. A paused or invalid source keeps the objects that it has created. */
  #owners(wanted: readonly WantedSource[], known: readonly AppliedSource[], paused: readonly string[]): Map<string, string> {
    const owners = new Map<string, string>();
    const made = new Map(known.map(({ id, objects }) => [id, objects]));
    const own = (id: string, objects = made.get(id) ?? []) => {
      for (const key of objects.map(keyOf)) if (!owners.has(key)) owners.set(key, id);
    };
    for (const id of paused) own(id);
    for (const source of wanted.toSorted((a, b) => (a.id < b.id ? -1 : 1))) own(source.id, this.#summaries.of(source)?.objects);
    return owners;
  }
}
