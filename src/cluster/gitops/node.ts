/**
 * Copies this node's manifests directory into the store. A change is saved once it has settled: two scans in a row have seen it.
 * The leader prunes the objects of a file whose record is deleted, so a file that is only missing keeps its record.
 */

import { join } from 'node:path';
import { abortable } from '../../lib/async/deferred.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { pacerOf } from '../../machinery/manifests/pacer.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { contentBytesMax, fileBytesMax, type Pause } from '../../rpc/messages/gitops.ts';
import type { ClusterStore, Operation } from '../../store/types.ts';
import { Reconciler } from '../part.ts';
import { appliedSources, fileId } from './applied-sources.ts';
import {
  type DirectoryFs,
  type DirectoryScan,
  dirsTo,
  type FoundFile,
  isRemoved,
  isRenamed,
  scanDirectory,
  stampOf,
} from './directory.ts';
import { bundled, findKustomizations, hasLeftFiles, isKustomization, joinKustomizations } from './kustomizations.ts';
import {
  forgetting,
  hashOf,
  packed,
  type SavedDirectory,
  type SavedFile,
  savedDirectories,
  savedFiles,
  saving,
  savingDirectory,
} from './saved-files.ts';

const scanIntervalMs = 2_000;
/** Most nodes have no manifests, and each scan wakes another process. */
const emptyScanIntervalMs = 10_000;
const operationsMax = 128;
const problemsMax = 10;

export interface DirectorySyncOptions {
  fs: DirectoryFs;
  dir: string;
  nodeName: string;
  /** Encrypts these records. */
  store: ClusterStore;
  clock: Clock;
  logger: Logger;
}

export function directoryReconciler(options: DirectorySyncOptions): Reconciler {
  const { clock, logger, dir } = options;
  const directory = new DirectorySync(options);
  let problem: string | undefined;
  return new Reconciler({
    name: 'the manifests directory',
    logger,
    clock,
    intervalMs: () => (directory.isEmpty && !problem ? emptyScanIntervalMs : scanIntervalMs),
    async reconcile(signal) {
      await directory.sync(signal);
      problem = undefined;
    },
    failure(error) {
      const code = errorCode(error) ?? 'other';
      if (code !== problem) logger.warn({ error, dir }, 'failed to sync the manifests directory; retrying');
      problem = code;
    },
  });
}

/** Why a scan has not found a file that is in the store. */
type Absence =
  /** Its directory is the same as before, and no longer lists it. */
  | 'removed'
  /** It exists, but now belongs to a kustomization or chart. */
  | 'absorbed'
  /** Its directory is missing or was replaced, as with an unmounted disk. */
  | 'missing';

function absenceOf(file: SavedFile, dirScan: DirectoryScan | undefined): Absence {
  if (isRemoved(file, dirScan)) return 'removed';
  return dirScan?.ignored.has(file.name) ? 'absorbed' : 'missing';
}

interface NamedFile {
  name: string;
  found: FoundFile;
}

/** A file's content as it is saved, or why there is none. */
type Body = Pick<SavedFile, 'hash' | 'content'> | 'large' | 'unreadable';

function pauseOf({ isSkipped, isOpen }: FoundFile, body: Body): Pause | undefined {
  if (isSkipped) return 'skip';
  if (isOpen) return 'open';
  return typeof body === 'string' ? body : undefined;
}

/** The directory's record after a scan has failed. */
function unreadable({ isHung: _, ...before }: SavedDirectory, error: unknown): SavedDirectory {
  const problems = [`cannot read the directory: ${errorMessage(error)}`];
  return { ...before, problems, ...(errorCode(error) === 'MountUnresponsive' && { isHung: true }) };
}

/** What one scan has to save. */
interface Changes extends Pick<SavedDirectory, 'isChanging' | 'problems' | 'renamed'> {
  operations: Operation[];
  /** The fingerprints of the files that the store has once the operations are written. */
  saved: Map<string, string>;
}

export class DirectorySync {
  readonly #options: DirectorySyncOptions;
  /** Each file's fingerprint in the latest scan, and in the one before. That of an absent file is `removed` or `missing`. */
  #scanned = new Map<string, string>();
  #scannedBefore = new Map<string, string>();
  /** Each file's fingerprint when it was last saved. */
  readonly #saved = new Map<string, string>();
  /** The kustomizations are parsed again only when a file has changed. */
  #kustomizations = { stamps: '', inputs: new Map<string, string[]>() };

  constructor(options: DirectorySyncOptions) {
    this.#options = options;
  }

  /** Whether the last scan neither found nor missed a file. */
  get isEmpty(): boolean {
    return this.#scanned.size === 0;
  }

  async sync(signal: AbortSignal): Promise<void> {
    const { store, nodeName } = this.#options;
    const idle: SavedDirectory = { nodeName, isChanging: false, problems: [], renamed: [] };
    const before = savedDirectories(store.local).find((one) => one.nodeName === nodeName) ?? idle;

    const changes = await abortable(this.#scan(before.renamed, signal), signal).catch(async (error: unknown) => {
      signal.throwIfAborted();
      await this.#save([], before, unreadable(before, error), signal);
      throw error;
    });

    const { operations, saved, isChanging, problems, renamed } = changes;
    await this.#save(operations, before, { nodeName, isChanging, problems, renamed }, signal);
    for (const [name, fingerprint] of saved) this.#saved.set(name, fingerprint);
  }

  async #save(operations: Operation[], before: SavedDirectory, after: SavedDirectory, signal: AbortSignal): Promise<void> {
    if (operations.length === 0 && sameJson(after, before)) return;

    const batches = batchesOf([...operations, savingDirectory(after)]);
    // The leader must not prune on half of a change.
    if (batches.length > 1) batches.unshift([savingDirectory({ ...before, isChanging: true })]);
    for (const batch of batches) await this.#options.store.write({ conditions: [], operations: batch }, signal);
  }

  async #scan(renamedBefore: readonly string[], signal: AbortSignal): Promise<Changes> {
    const { fs, dir, store, nodeName } = this.#options;
    const dirScan = await scanDirectory(fs, dir);
    if (dirScan?.files.keys().some(isKustomization)) await this.#joinKustomizations(dirScan, signal);

    this.#scannedBefore = this.#scanned;
    this.#scanned = new Map();
    const stored = new Map(savedFiles(store.local, nodeName).map((file) => [file.name, file]));
    const problems = [...(dirScan?.problems ?? [])].slice(0, problemsMax);
    const changes: Changes = { operations: [], saved: new Map(), isChanging: false, problems, renamed: [] };
    for (const [name, found] of dirScan?.files ?? []) await this.#addFound(changes, { name, found }, dirScan!, stored.get(name));

    // A rename matters as long as the old name has an inventory.
    const inventories = renamedBefore.length > 0 ? appliedSources(store.local).map(({ source }) => source.id) : [];
    changes.renamed = renamedBefore.filter((name) => inventories.includes(fileId(name)) && !dirScan?.files.has(name));
    for (const file of stored.values()) if (!dirScan?.files.has(file.name)) this.#addAbsent(changes, file, dirScan);
    return changes;
  }

  async #addFound(changes: Changes, { name, found }: NamedFile, dirScan: DirectoryScan, stored?: SavedFile): Promise<void> {
    const fingerprint = `${found.stamp}/${found.isSkipped}/${found.isOpen}/${dirsTo(name, dirScan)}`;
    this.#scanned.set(name, fingerprint);
    if (stored && this.#saved.get(name) === fingerprint) return;

    const hasSettled = this.#scannedBefore.get(name) === fingerprint;
    const file = hasSettled ? await this.#recordOf({ name, found }, dirScan, stored) : 'changed';
    if (file === 'changed') {
      changes.isChanging = true;
      return;
    }

    changes.saved.set(name, fingerprint);
    if (sameJson(file, stored)) return;
    this.#options.logger.info({ name, pause: file.pause }, 'manifest file added or changed');
    changes.operations.push(saving(file));
  }

  #addAbsent(changes: Changes, file: SavedFile, dirScan: DirectoryScan | undefined): void {
    const { dir, logger } = this.#options;
    const { name } = file;
    const absence = absenceOf(file, dirScan);
    this.#saved.delete(name);
    if (file.isAbsorbed && absence !== 'removed') return;

    const fingerprint = absence === 'removed' ? 'removed' : 'missing';
    this.#scanned.set(name, fingerprint);
    if (this.#scannedBefore.get(name) !== fingerprint) {
      changes.isChanging = true;
      return;
    }

    switch (absence) {
      case 'removed':
        logger.info({ name }, 'manifest file removed');
        changes.operations.push(forgetting(file));
        if (isRenamed(file, dirScan!) || hasLeftFiles(name, dirScan!)) changes.renamed.push(name);
        return;
      case 'absorbed':
        changes.operations.push(saving({ ...file, pause: 'skip', isAbsorbed: true }));
        changes.renamed.push(name);
        return;
      case 'missing':
        if (file.pause === 'missing') return;
        logger.warn(
          { name, dir },
          'a manifest file is missing, but its directory is missing or was replaced: keeping its objects',
        );
        changes.operations.push(saving({ ...file, pause: 'missing' }));
    }
  }

  async #joinKustomizations(dirScan: DirectoryScan, signal: AbortSignal): Promise<void> {
    const { fs, dir, clock } = this.#options;
    const stamps = JSON.stringify([...dirScan.files, ...dirScan.ignored]);
    if (stamps !== this.#kustomizations.stamps)
      this.#kustomizations = {
        stamps,
        inputs: await findKustomizations(fs, dir, dirScan, fileBytesMax, pacerOf(clock, signal)),
      };
    joinKustomizations(dirScan, this.#kustomizations.inputs);
  }

  /** `changed`: the file has changed since the scan. */
  async #recordOf({ name, found }: NamedFile, dirScan: DirectoryScan, stored?: SavedFile): Promise<SavedFile | 'changed'> {
    const body = await this.#bodyOf(name, found);
    if (body === 'changed') return body;

    // A file that cannot be used or trusted keeps its last good content.
    const lastGood = { hash: stored?.hash ?? '', content: stored?.content ?? (await packed(Buffer.alloc(0))) };
    const { hash, content } = typeof body === 'string' || found.isOpen ? lastGood : body;
    const { nodeName } = this.#options;
    return { nodeName, name, mtimeMs: found.mtimeMs, folders: dirsTo(name, dirScan), pause: pauseOf(found, body), hash, content };
  }

  async #bodyOf(name: string, found: FoundFile): Promise<Body | 'changed'> {
    if (found.bytes > fileBytesMax) return 'large';
    if (found.stamp === undefined) return 'unreadable';

    const source = await this.#read(name, found);
    if (!Buffer.isBuffer(source)) return source;
    const content = await packed(source);
    return content.length > contentBytesMax ? 'large' : { hash: hashOf(source), content };
  }

  async #read(name: string, { stamp, inputs }: FoundFile): Promise<Buffer | 'changed' | 'unreadable'> {
    if (inputs) {
      const contents = new Map<string, Buffer>();
      for (const [path, input] of inputs) {
        const content = await this.#read(path, input);
        if (!Buffer.isBuffer(content)) return content;
        contents.set(path, content);
      }
      return bundled(contents);
    }

    const path = join(this.#options.dir, name);
    try {
      const source = await this.#options.fs.readFile(path, fileBytesMax);
      return stampOf(await this.#options.fs.stat(path)) === stamp ? source : 'changed';
    } catch (error) {
      if (errorCode(error) === 'ENOENT' || errorCode(error) === 'EFBIG') return 'changed';
      if (errorCode(error) === 'EACCES' || errorCode(error) === 'EIO') return 'unreadable';
      throw error;
    }
  }
}

/** Splits operations into as few transactions as possible, so that the leader usually sees a rename as one change. */
function batchesOf(operations: readonly Operation[]): Operation[][] {
  const batches: Operation[][] = [];
  let bytes = 0;
  for (const operation of operations) {
    const size = operation.type === 'put' ? operation.value.length : 0;
    const last = batches.at(-1);
    const fits = last !== undefined && last.length < operationsMax && bytes + size <= contentBytesMax;
    if (fits) last.push(operation);
    else batches.push([operation]);
    bytes = fits ? bytes + size : size;
  }
  return batches;
}
