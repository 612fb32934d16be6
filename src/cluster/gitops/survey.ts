/** Gathers what is known of all files and repositories, for applying and for pruning. */

import { ByteCache } from '../../lib/collections/byte-cache.ts';
import { errorMessage } from '../../lib/errors.ts';
import { ManifestError, ManifestLimitError } from '../../machinery/errors.ts';
import { bytesOf, ManifestReader, type ParsedDocuments } from '../../machinery/manifests/manifest-reader.ts';
import type { PruneMode } from '../../machinery/settings/repositories.ts';
import { holdsState, settingsRecord } from '../../records/cluster-records.ts';
import { membersIn } from '../../records/recorded-members.ts';
import { type Pause, tooLargeText } from '../../rpc/messages/gitops.ts';
import type { StoreReader } from '../../store/types.ts';
import { type AppliedSource, appliedSources, fileId, type Inventory, sourceName } from './applied-sources.ts';
import { type Cluster, inventoryObjectOf, type Summary, type WantedSource } from './applying.ts';
import { type FileSource, fileSources } from './file-sources.ts';
import { directoryOf, isKustomization, unbundled } from './kustomizations.ts';
import { filesOf } from './manifests/files.ts';
import { type Contents, contentsAt, objectsMax, type Tools } from './manifests/source-tree.ts';
import { savedDirectories, savedFiles, sourceOf } from './saved-files.ts';

export interface RepositoryState {
  id: string;
  mode: PruneMode;
  /** Undefined until the first read; its objects are unchanged until then. */
  wanted?: WantedSource;
  /** When the last successful fetch began. Monotonic time. */
  fetchedMs?: number;
  /** Why it cannot be read now. */
  fetchError?: string;
}

export function controlPlane(store: StoreReader): Set<string> {
  const members = membersIn(store);
  return new Set(members.filter(holdsState).map(({ nodeName }) => nodeName));
}

export const clusterIdOf = (store: StoreReader): string => settingsRecord.get(store)?.clusterId ?? '';

export const wantedFile = ({ name, file, on }: FileSource): WantedSource => ({
  id: fileId(name),
  version: file.hash,
  program: name,
  origins: on,
  mtimeMs: file.mtimeMs,
  open() {
    const content = sourceOf(file);
    if (!isKustomization(name)) return { files: filesOf(new Map([[name, content]])), path: name };
    const inputs = unbundled(content);
    if (!inputs) throw new ManifestError({ file: name }, `upgrade Kontiki on ${file.nodeName} to use a kustomization here`);
    return { files: filesOf(inputs), path: directoryOf(name) };
  },
});

/** For the parsed documents of all sources. Those of the source that was read longest ago are parsed again when it changes. */
const documentBytesMax = 64 << 20;

interface CachedDocuments {
  /** Those of the last version that was read to its end. They are needed again once a mistake is fixed. */
  complete: ParsedDocuments;
  /** Also those of a later version that has a mistake. */
  all: ParsedDocuments;
}

/** Reads each version of a source once, and parses only the documents that have changed. */
export class Summaries {
  readonly #known = new Map<string, { version: string; summary?: Summary; contents?: Contents; mistake?: ManifestError }>();
  readonly #documents = new ByteCache<string, CachedDocuments>(documentBytesMax);

  has = ({ id, version }: WantedSource): boolean => this.#known.get(id)?.version === version;

  /** Undefined: the source is not loaded, or cannot be read. */
  of = (source: WantedSource): Summary | undefined => (this.has(source) ? this.#known.get(source.id)?.summary : undefined);

  /** Why a source that may be valid was not read to its end. */
  limitOf(source: WantedSource): string | undefined {
    const mistake = this.has(source) ? this.#known.get(source.id)?.mistake : undefined;
    return mistake instanceof ManifestLimitError ? mistake.message : undefined;
  }

  /** `retry` rereads a version that has failed: a key, a binary or a chart may be available by now. */
  async load(source: WantedSource, tools: Tools, kinds: Cluster['kinds'], retry: boolean): Promise<void> {
    if (this.has(source) && (!retry || this.of(source))) return;
    const { id, version } = source;
    try {
      const contents = await this.#read(source, tools);
      const { manifests, skipped, secrets, ...rest } = contents;
      const entries = (all: typeof manifests) => all.map((one) => inventoryObjectOf(one, kinds()));
      const summary = { ...rest, objects: entries(manifests), skipped: entries(skipped) };
      // A second build or decryption may fail, or give another result. Plain files are read again from the cache.
      this.#known.set(id, { version, summary, ...((rest.isBuilt || secrets.size > 0) && { contents }) });
    } catch (error) {
      // This rejects if the read was cancelled. Otherwise, one source's failure must not block the others.
      await tools.pacer.pause();
      const mistake =
        error instanceof ManifestError ? error : new ManifestLimitError({ file: sourceName(id) }, errorMessage(error));
      this.#known.set(id, { version, mistake });
    }
  }

  /** The contents of a source that is loaded. Throws ManifestError. */
  async contents(source: WantedSource, tools: Tools): Promise<Contents> {
    const { contents, mistake } = this.#known.get(source.id) ?? {};
    if (mistake) throw mistake;
    return contents ?? this.#read(source, tools);
  }

  keepOnly(ids: ReadonlySet<string>): void {
    for (const id of this.#known.keys()) {
      if (ids.has(id)) continue;
      this.#known.delete(id);
      this.#documents.delete(id);
    }
  }

  async #read(source: WantedSource, tools: Tools): Promise<Contents> {
    const { files, path } = source.open();
    const earlier = this.#documents.get(source.id);
    const reader = new ManifestReader(tools.pacer, objectsMax, earlier?.all);
    let complete: ParsedDocuments = earlier?.complete ?? new Map();
    try {
      const contents = await contentsAt(files, path, tools, reader);
      complete = reader.documents;
      return contents;
    } finally {
      const all = complete === reader.documents ? complete : new Map([...complete, ...reader.documents]);
      this.#documents.set(source.id, { complete, all }, bytesOf(all));
    }
  }
}

const pauses: Record<Exclude<Pause, 'skip'>, string> = {
  unreadable: 'cannot be read',
  large: tooLargeText,
  open: 'is world-writable',
  missing: 'is missing, and its directory is missing or was replaced',
};

/** The state of one file of the directory, or of one repository. */
export interface SourceFacts
  extends Pick<AppliedSource, 'id' | 'objects' | 'dropped'>,
    Pick<Summary, 'skipped' | 'hasUnknownSkipped'> {
  mode: PruneMode;
  /**
   * `renamed`: the file is gone, and an ignored file seems to be the same. `skipped`: it has a `NAME.skip`. `ignored`: it is not
   * a manifest.
   */
  state: 'present' | 'skipped' | 'ignored' | 'removed' | 'renamed';
  /** Whether nodes have different copies of the file. */
  differs: boolean;
}

/** All sources at one moment. */
export interface Survey {
  inventories: readonly Inventory[];
  sources: readonly SourceFacts[];
  /** The errors that block all pruning. */
  blockers: readonly string[];
  /** The work in progress that must finish before pruning. */
  busy: readonly string[];
  /** When the least recent successful fetch of a repository began. Monotonic time; Infinity without repositories. */
  fetchedMs: number;
  clusterId: string;
}

/** `mode` is that of the manifests directory. */
export function survey(store: StoreReader, repositories: RepositoryState[], mode: PruneMode, summaries: Summaries): Survey {
  const present = controlPlane(store);
  const files = new Map(fileSources(savedFiles(store), present).map((file) => [fileId(file.name), file]));
  const directories = savedDirectories(store).filter(({ nodeName }) => present.has(nodeName));
  const inventories = new Map<string, Inventory>(appliedSources(store).map((one) => [one.source.id, one]));
  const blockers = directories.flatMap(({ nodeName, problems }) => problems.map((problem) => `on ${nodeName}, ${problem}`));
  const busy = directories.flatMap((one) => (one.isChanging ? [`on ${one.nodeName}, the manifests directory is changing`] : []));

  const factsOf = (id: string): SourceFacts => {
    const [name, file, applied] = [sourceName(id), files.get(id), inventories.get(id)?.source];
    const repository = repositories.find((one) => one.id === id);
    const wanted = file ? wantedFile(file) : repository?.wanted;
    const summary = wanted && summaries.of(wanted);
    const { objects = [], dropped = [] } = applied ?? {};
    const differs = (file?.differing.length ?? 0) > 0;
    const facts = { id, mode: repository?.mode ?? mode, differs, objects, dropped, skipped: [], hasUnknownSkipped: false };

    if (!file && !repository) {
      if (objects.length > 0) busy.push(`the removal of ${name} is not recorded yet`);
      const isRenamed = directories.some(({ renamed }) => renamed.some((one) => fileId(one) === id));
      return { ...facts, state: isRenamed ? 'renamed' : 'removed' };
    }

    if (file?.pause === 'skip') {
      if (!summaries.has(wanted!)) busy.push(`${name} is not read yet`);
      const limit = summaries.limitOf(wanted!);
      if (limit !== undefined) blockers.push(`the objects of a skipped file are unknown: ${limit}`);
      return { ...facts, state: 'skipped', skipped: summary?.objects ?? [] };
    }

    if (file?.pause) blockers.push(`${name} ${pauses[file.pause]}`);
    else if (repository?.fetchError !== undefined) blockers.push(`failed to fetch ${name}: ${repository.fetchError}`);
    else if (!wanted || applied?.version !== wanted.version) busy.push(`${name} is not applied yet`);
    else if (!applied.isDone) blockers.push(`${name} is not applied${applied.problems ? `: ${applied.problems[0]}` : ''}`);
    else if (!summary) busy.push(`${name} is not read yet`);
    else blockers.push(...summary.unread.map((entry) => `in ${name}, ${entry}`));

    const { skipped = [], hasUnknownSkipped = false } = summary ?? {};
    const isIgnored = file && summary?.ignored.includes(name) && dropped.length === 0;
    return { ...facts, skipped, hasUnknownSkipped, state: isIgnored ? 'ignored' : 'present' };
  };

  const sources = [...new Set([...files.keys(), ...repositories.map(({ id }) => id), ...inventories.keys()])].map(factsOf);
  const fetchedMs = Math.min(...repositories.map((one) => one.fetchedMs ?? -Infinity));
  return { inventories: [...inventories.values()], sources, blockers, busy, fetchedMs, clusterId: clusterIdOf(store) };
}
