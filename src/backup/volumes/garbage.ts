/**
 * Removes the blobs of failed and expired backups. That no manifest names a blob is not enough, since a manifest may only be
 * missing, as during a copy of the target. So checkpoints and garbage lists name the candidates. They survive a crash.
 */

import { randomUUID } from 'node:crypto';
import { dirname } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { mapConcurrently } from '../../lib/async/promises.ts';
import * as shape from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import { type BackupTarget, readsAtOnce, TargetError } from '../target.ts';
import type { Audit } from './audit.ts';
import { blobName, readAll, writeChecked } from './blobs.ts';
import { checkpointName, readCheckpoint } from './checkpoints.ts';
import { ignoreDamage } from './manifest.ts';
import { markerName } from './markers.ts';

const listName = /^[0-9a-f-]{36}\.garbage$/;
const isOurs = (name: string) => [blobName, listName, checkpointName, markerName].some((pattern) => pattern.test(name));

/** Knows files by their paths: those that the scan found, and this backup's own. Others may be those of the volume's next node. */
export class Garbage {
  /** Their sizes. Invariant: a blob is removed only if it is here, and the audit of the kept backups lacks it. */
  readonly blobs = new Map<string, number>();
  readonly lists = new Set<string>();
  readonly checkpoints = new Set<string>();
  readonly markers = new Set<string>();
  /** New files go here. */
  readonly dir: string;
  readonly #target: BackupTarget;
  /** The directories of the blobs. */
  readonly #dirs: readonly string[];
  /** A removal that has failed may still have happened. Invariant: a path is here before its removal begins, and stays. */
  readonly #condemned = new Set<string>();

  constructor(target: BackupTarget, dirs: readonly string[]) {
    this.#target = target;
    this.#dirs = dirs;
    this.dir = dirs[0]!;
  }

  /** Call it first. */
  async scan(): Promise<void> {
    const listings = await mapConcurrently(this.#dirs, readsAtOnce, async (dir) => {
      await this.#target.tidy(dir, isOurs);
      return (await this.#target.list(dir)).map((file) => ({ ...file, path: `${dir}/${file.name}` }));
    });
    for (const { name, path, bytes } of listings.flat()) {
      if (listName.test(name)) this.lists.add(path);
      if (checkpointName.test(name)) this.checkpoints.add(path);
      if (markerName.test(name)) this.markers.add(path);
      if (blobName.test(name)) this.blobs.set(path, bytes);
    }
  }

  mayBeRemoved(path: string): boolean {
    return this.#condemned.has(path);
  }

  async addList(paths: readonly string[]): Promise<void> {
    const blobs = paths.filter((path) => this.blobs.has(path));
    if (blobs.length === 0) return;

    const list = `${this.dir}/${randomUUID()}.garbage`;
    await writeChecked(this.#target, list, Buffer.from(JSON.stringify(blobs)));
    this.lists.add(list);
  }

  /** Removes the garbage lists and these checkpoints, with the blobs that they name and the audited backups do not need. */
  async sweep(kept: Audit, checkpoints: readonly string[] = []): Promise<void> {
    assert(kept.isComplete, 'garbage is swept only when all data of the kept backups is known');
    for (const list of this.lists) {
      const content = await readAll(this.#target.read(list)).catch(ignoreDamage);
      const listed = parseDisposable<string[]>(content?.toString(), shape.list(shape.string));
      if (!listed) continue;
      await this.removeUnneeded(kept, listed);
      await this.remove(list);
    }
    await this.removeCheckpoints(kept, checkpoints);
  }

  async removeCheckpoints(kept: Audit, checkpoints: readonly string[]): Promise<void> {
    for (const checkpoint of checkpoints) {
      await this.removeUnneeded(kept, await this.uploadsOf(checkpoint));
      await this.remove(checkpoint);
    }
  }

  /** The paths of the blobs that a checkpoint's backup has added. */
  async uploadsOf(checkpoint: string): Promise<string[]> {
    const uploads = (await readCheckpoint(this.#target, checkpoint)).filter(({ isNew }) => isNew);
    return uploads.map(({ name }) => `${dirname(checkpoint)}/${name}`);
  }

  /** A file that cannot be removed does not stop the others. A failure of the whole target does. */
  async removeUnneeded(kept: Audit, paths: readonly string[]): Promise<void> {
    let failure: unknown;
    for (const path of paths) {
      if (kept.files.has(path) || !this.blobs.has(path)) continue;
      await this.remove(path).catch((error: unknown) => {
        if (error instanceof TargetError) throw error;
        failure ??= error;
      });
    }
    if (failure) throw failure;
  }

  async remove(path: string): Promise<void> {
    this.#condemned.add(path);
    await this.#target.remove(path);
    for (const known of [this.blobs, this.lists, this.checkpoints, this.markers]) known.delete(path);
  }
}
