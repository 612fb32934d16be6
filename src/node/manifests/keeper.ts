/** The leader's part: brings the cluster to what the files and repositories say, and follows both. */

import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { RepeatingTask } from '../../lib/repeating-task.ts';
import type { EventRecorder } from '../../machinery/client/events.ts';
import { ManifestMistake } from '../../machinery/errors.ts';
import { manifestsIn } from '../../machinery/manifests/reading.ts';
import { clusterSettings } from '../../machinery/resources.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import { counted } from '../../machinery/words.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';
import { holdsState } from '../records/cluster-records.ts';
import { followRecords } from '../records/followed-records.ts';
import { membersIn } from '../records/recorded-members.ts';
import { type AppliedSource, appliedSources, noteApplied } from './applied-sources.ts';
import { type Cluster, keyOf, madeOf, SourceWork, type WantedSource } from './applying.ts';
import { type FileSource, fileSources, superseded } from './file-sources.ts';
import { filesPrefix, forgetting, savedFiles, sourceOf } from './saved-files.ts';

const roundMs = 10_000;
/** What the cluster refuses is tried again after this time, doubled each time. A change is tried at once. */
const retryMsMin = 10_000;
const retryMsMax = 300_000;
/** What fits into a transaction. */
const forgottenAtOnceMax = 128;

export interface RepositoryState {
  id: string;
  /** Undefined until it was read once: then its objects stay as they are. */
  wanted?: WantedSource;
  /** Why it cannot be read now. */
  trouble?: string;
}

export interface RepositoryStates {
  all: readonly RepositoryState[];
  /** Whether somebody has taken away those that are missing. Else their objects stay. */
  isComplete: boolean;
}

export interface ManifestsKeeperOptions {
  /** Shows the records of this folder decrypted. */
  store: ClusterStore;
  cluster: Cluster;
  repositories: () => RepositoryStates;
  /** Calls `listener` when they say something else, or other ones are wanted. Returns the function that stops it. */
  onRepositories: (listener: () => void) => () => void;
  /** Whether to put back what somebody has changed by hand. */
  undo: () => boolean;
  events: EventRecorder;
  clock: Clock;
  logger: Logger;
}

/** The machines that hold the state. */
export function controlPlane(store: StoreReader): Set<string> {
  const members = membersIn(store);
  return new Set(members.filter(holdsState).map(({ nodeName }) => nodeName));
}

export const fileId = (name: string) => `file/${name}`;
export const gitPrefix = 'git/';

/** Runs on the leader. */
export class ManifestsKeeper {
  readonly #options: ManifestsKeeperOptions;
  readonly #task: RepeatingTask;
  /** The keys of the objects that each version of a source has. */
  readonly #keys = new Map<string, { version: string; keys: string[] }>();
  readonly #refused = new Map<string, { version: string; againMs: number; waitMs: number }>();
  readonly #compared = new Map<string, number>();
  #unfollow: (() => void)[] = [];

  constructor(options: ManifestsKeeperOptions) {
    this.#options = options;
    const { clock, logger } = options;
    this.#task = new RepeatingTask({
      clock,
      intervalMs: roundMs,
      run: (signal) => this.#round(signal),
      onError: (error) => logger.warn({ error }, 'manifests could not be applied now; trying again'),
    });
  }

  start(): void {
    const { store, onRepositories } = this.#options;
    const again = () => this.#task.now();
    this.#unfollow = [followRecords(store.local, [filesPrefix], again), onRepositories(again)];
    this.#task.start();
  }

  async stop(): Promise<void> {
    for (const end of this.#unfollow) end();
    await this.#task.stop();
  }

  async #round(signal: AbortSignal): Promise<void> {
    const { store, repositories } = this.#options;
    await store.barrier(signal);
    const [saved, present] = [savedFiles(store), controlPlane(store)];
    const old = superseded(saved, present).slice(0, forgottenAtOnceMax);
    if (old.length > 0) await store.write({ conditions: [], operations: old.map(forgetting) }, signal);
    const files = fileSources(saved, present);
    const { all, isComplete } = repositories();
    const known = appliedSources(store);
    if (files.length + all.length + known.length === 0) return;
    const wanted = [...files.filter(({ pause }) => !pause).map(wantedFile), ...all.flatMap((one) => one.wanted ?? [])];
    const unread = all.filter((one) => !one.wanted);
    const resting = new Set([
      ...files.filter(({ pause }) => pause).map(({ name }) => fileId(name)),
      ...unread.map(({ id }) => id),
    ]);
    for (const { source } of known) if (!isComplete && source.id.startsWith(gitPrefix)) resting.add(source.id);
    const knownOf = (id: string) => known.find(({ source }) => source.id === id);
    for (const { id, trouble } of unread) await this.#noteTrouble(id, trouble, knownOf(id), signal);
    const applied = known.map(({ source }) => source);
    const owners = this.#owners(wanted, applied, resting);
    for (const source of wanted) {
      await this.#apart(source.id, signal, () => this.#bringUp(source, knownOf(source.id), owners, signal));
    }
    const ids = new Set([...resting, ...wanted.map(({ id }) => id)]);
    for (const { source, revision } of known) {
      if (ids.has(source.id)) continue;
      await this.#apart(source.id, signal, async () => {
        const left = await this.#work(owners, source.id, revision, signal).work.takeDown(source);
        await this.#note(source, left, revision, signal);
      });
    }
    for (const id of this.#keys.keys()) if (!ids.has(id)) this.#keys.delete(id);
  }

  /** What goes wrong with one source must not keep the others back. It is tried again in the next round. */
  async #apart(source: string, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      signal.throwIfAborted();
      this.#options.logger.warn({ error, source }, 'these manifests could not be applied now; trying again');
    }
  }

  async #noteTrouble(
    id: string,
    trouble: string | undefined,
    known: { source: AppliedSource; revision: number } | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    // It is read for the first time now.
    if (trouble === undefined || trouble === known?.source.trouble) return;
    const nothing = { id, version: '', sinceMs: this.#options.clock.wallMs(), isDone: false, objects: [] };
    await noteApplied(this.#options.store, id, { ...(known?.source ?? nothing), trouble }, known?.revision ?? 0, signal);
  }

  async #bringUp(
    wanted: WantedSource,
    before: { source: AppliedSource; revision: number } | undefined,
    owners: ReadonlyMap<string, string>,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#options;
    const { id, version } = wanted;
    const refused = this.#refused.get(id);
    const isWaiting = refused?.version === version && clock.monotonicMs() < refused.againMs;
    if (isWaiting && before?.source.version === version && !before.source.isDone) return;
    const { work, revision } = this.#work(owners, id, before?.revision ?? 0, signal);
    const after = await work.bringUp(wanted, before?.source);
    if (!after) return;
    if (after.isDone) this.#refused.delete(id);
    else {
      const waitMs = refused?.version === version ? Math.min(retryMsMax, refused.waitMs * 2) : retryMsMin;
      this.#refused.set(id, { version, againMs: clock.monotonicMs() + waitMs, waitMs });
    }
    await this.#note(before?.source, after, revision(), signal);
  }

  #work(owners: ReadonlyMap<string, string>, id: string, first: number, signal: AbortSignal) {
    const { cluster, store, undo } = this.#options;
    let revision = first;
    const note = async (source: AppliedSource) => {
      const written = await noteApplied(store, id, source, revision, signal);
      revision = written ?? revision;
      return written !== undefined;
    };
    return {
      work: new SourceWork(cluster, { owners, undo: undo(), compared: this.#compared, note }, signal),
      revision: () => revision,
    };
  }

  async #note(
    before: AppliedSource | undefined,
    after: AppliedSource | undefined,
    revision: number,
    signal: AbortSignal,
  ): Promise<void> {
    if (isDeepStrictEqual(before, after)) return;
    const id = (after ?? before)!.id;
    if ((await noteApplied(this.#options.store, id, after, revision, signal)) === undefined) return;
    this.#tell(id, before, after);
  }

  #tell(id: string, before: AppliedSource | undefined, after: AppliedSource | undefined): void {
    const { events, logger } = this.#options;
    const name = id.slice(id.indexOf('/') + 1);
    const { apiVersion, kind } = {
      apiVersion: `${clusterSettings.group}/${clusterSettings.version}`,
      kind: clusterSettings.kind,
    };
    const about = { apiVersion, kind, metadata: { name: settingsName } };
    const say = (type: 'Normal' | 'Warning', reason: string, text: string) => {
      events.record(about, type, reason, text);
      logger[type === 'Normal' ? 'info' : 'warn']({ source: id }, text);
    };
    const [problem] = after?.problems ?? [];
    const isNew = before?.version !== after?.version || !before?.isDone;
    if (!after) say('Normal', 'ManifestsRemoved', `${name} is gone, and what it had made was removed`);
    else if (problem !== undefined) {
      if (problem !== before?.problems?.[0]) say('Warning', 'ManifestsRefused', `${problem}; what was there before stays`);
    } else if (isNew && after.isDone && after.version !== '') {
      const title = after.title ? ` at ${after.title}` : '';
      say('Normal', 'ManifestsApplied', `${name}${title} is applied: ${counted(after.objects.length, 'object')}`);
    }
  }

  /** The first source by name has an object. What rests, or has a mistake, keeps what it has made. */
  #owners(wanted: readonly WantedSource[], known: readonly AppliedSource[], resting: ReadonlySet<string>): Map<string, string> {
    const owners = new Map<string, string>();
    const own = (id: string, keys: readonly string[]) => {
      for (const key of keys) if (!owners.has(key)) owners.set(key, id);
    };
    const made = new Map(known.map((source) => [source.id, source.objects.filter(({ leaving }) => !leaving).map(keyOf)]));
    for (const id of resting) own(id, made.get(id) ?? []);
    for (const source of wanted.toSorted((a, b) => (a.id < b.id ? -1 : 1)))
      own(source.id, this.#keysOf(source) ?? made.get(source.id) ?? []);
    return owners;
  }

  /** Undefined: it has a mistake. */
  #keysOf(source: WantedSource): readonly string[] | undefined {
    const known = this.#keys.get(source.id);
    if (known?.version === source.version) return known.keys;
    try {
      const kinds = this.#options.cluster.kinds();
      const keys = source.manifests().map((manifest) => keyOf(madeOf(manifest, kinds)));
      this.#keys.set(source.id, { version: source.version, keys });
      return keys;
    } catch (error) {
      if (error instanceof ManifestMistake) return undefined;
      throw error;
    }
  }
}

const wantedFile = ({ name, file }: FileSource): WantedSource => ({
  id: fileId(name),
  version: file.hash,
  program: name,
  manifests: () => manifestsIn(sourceOf(file), name),
});
