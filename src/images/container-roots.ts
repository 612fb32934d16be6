/**
 * Root file systems of containers: an overlay of the image's layers and a writable layer, in `containers/<id>/{upper,work,root}`.
 * `container.json` records the layers, so that they are kept while the container exists, across restarts.
 */

import { chown, lstat, mkdir, readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import type { Executor } from '../host/executor.ts';
import { readUnsynced, writeReplacing } from '../host/linux/durable-file.ts';
import { mountFileSystem } from '../host/linux/executor/system-calls.ts';
import { deleteAll } from '../host/linux/file-systems/deletion.ts';
import { unmountBelow } from '../host/linux/file-systems/mounts.ts';
import { type IdMapping, mountMapped } from '../host/linux/file-systems/user-namespaces.ts';
import { KeyedMutex } from '../lib/async/keyed-mutex.ts';
import { ignoring } from '../lib/errors.ts';
import * as shape from '../lib/files/shape.ts';
import { ImageError } from './errors.ts';
import type { MovableRoots, RootOptions } from './types.ts';

export interface RootRecord {
  imageId: string;
  diffIds: string[];
}

const recordShape = shape.object({ imageId: shape.string, diffIds: shape.list(shape.string) });

const optionsBytesMax = 4_095;

export class ContainerRoots implements MovableRoots {
  readonly #dir: string;
  readonly #executor: Executor;
  readonly #records = new Map<string, RootRecord>();
  /** Mounting and removal of a container must not overlap. */
  readonly #serializer = new KeyedMutex();

  /** `dir` is the image store's; short layer names are relative to it. */
  constructor(dir: string, executor: Executor) {
    this.#dir = dir;
    this.#executor = executor;
  }

  async open(): Promise<void> {
    await mkdir(join(this.#dir, 'containers'), { recursive: true });
    await mkdir(join(this.#dir, 'empty'), { recursive: true });
    for (const id of await readdir(join(this.#dir, 'containers'))) {
      const record = await readUnsynced<RootRecord>(join(this.#dir, 'containers', id, 'container.json'), recordShape);
      // Without a record nothing was mounted, or the host has rebooted since; removeRoot deletes the directory.
      if (record) this.#records.set(id, record);
    }
  }

  get records(): ReadonlyMap<string, RootRecord> {
    return this.#records;
  }

  /** `layers` are short names, lowest first. Returns the mount point. */
  async mount(
    containerId: string,
    record: RootRecord,
    layers: readonly string[],
    { readOnly = false, mapping }: RootOptions = {},
  ): Promise<string> {
    return this.#serializer.run(containerId, async () => {
      const dir = this.#containerDir(containerId);
      const root = join(dir, 'root');
      const name = `containers/${containerId}`;
      if (await isMountPoint(root)) {
        if (this.#records.get(containerId)?.imageId === record.imageId) return root;
        // The image's name refers to other layers by now.
        await this.#removeNow(containerId);
      }
      for (const part of readOnly ? ['root'] : ['upper', 'work', 'root']) await mkdir(join(dir, part), { recursive: true });
      await writeReplacing(join(dir, 'container.json'), JSON.stringify(record));
      this.#records.set(containerId, record);
      if (mapping && !readOnly) await chown(join(dir, 'upper'), mapping.firstId, mapping.firstId);
      const shown = mapping ? await this.#mapLayers(dir, layers, mapping) : layers;
      try {
        // A read-only overlay needs at least two layers.
        const filler = readOnly || shown.length === 0 ? [mapping ? '../../empty' : 'empty'] : [];
        const lower = [...shown.toReversed(), ...filler].join(':');
        const own = mapping ? '' : `${name}/`;
        // With an index, the kernel refuses a kept layer while another mount namespace still holds its last mount.
        const options = readOnly
          ? [`lowerdir=${lower}`, 'ro', 'noexec']
          : [`lowerdir=${lower}`, `upperdir=${own}upper`, `workdir=${own}work`, 'index=off'];
        if (options.join().length > optionsBytesMax) {
          throw new ImageError('ImagePull', `the image has too many layers to be mounted (${layers.length})`, { containerId });
        }
        // Relative names keep the mount options short wherever the data directory is.
        const cwd = mapping ? dir : this.#dir;
        await mountFileSystem(this.#executor, { type: 'overlay', source: 'overlay', target: `${own}root`, options, cwd });
      } finally {
        // The overlay itself keeps its layers in use.
        if (mapping) await this.#unmountLayers(dir);
      }
      return root;
    });
  }

  async mounted(containerId: string): Promise<string | undefined> {
    const root = join(this.#containerDir(containerId), 'root');
    return (await isMountPoint(root)) ? root : undefined;
  }

  /** Mounts the layers with mapped owners below `dir`. Returns their names there, lowest first. */
  async #mapLayers(dir: string, layers: readonly string[], mapping: IdMapping): Promise<string[]> {
    await this.#unmountLayers(dir);
    const names = layers.map((_, at) => `lower/${at}`);
    for (const name of names) await mkdir(join(dir, name), { recursive: true });
    const mounts = layers.map((layer, at) => ({ source: join(this.#dir, layer), target: join(dir, names[at]!) }));
    await mountMapped(this.#executor, mapping, mounts);
    return names;
  }

  /** These mounts are on the layers' disk, so a deletion could not distinguish them from the container's own files. */
  async #unmountLayers(dir: string): Promise<void> {
    const lower = join(dir, 'lower');
    if (await exists(lower)) await unmountBelow(lower, this.#executor, { isPrivate: true });
  }

  writableLayer(containerId: string): string {
    return join(this.#containerDir(containerId), 'upper');
  }

  volumesDir(containerId: string): string {
    return join(this.#containerDir(containerId), 'volumes');
  }

  list(): Promise<string[]> {
    return readdir(join(this.#dir, 'containers'));
  }

  move(from: string, to: string): Promise<boolean> {
    return this.#serializer.run(from, async () => {
      const dir = this.#containerDir(from);
      if (!(await exists(dir))) return false;

      await this.#unmount(dir);
      if (await exists(this.#containerDir(to))) await this.#removeNow(to);
      await rename(dir, this.#containerDir(to));
      const record = this.#records.get(from);
      if (record) this.#records.set(to, record);
      this.#records.delete(from);
      return true;
    });
  }

  async remove(containerId: string): Promise<void> {
    await this.#serializer.run(containerId, () => this.#removeNow(containerId));
  }

  async #unmount(dir: string): Promise<void> {
    const root = join(dir, 'root');
    // An outside process (a shell, a backup) that uses the mount keeps its view, and the path becomes free.
    await unmountBelow(root, this.#executor, { isPrivate: true });
    await this.#unmountLayers(dir);
  }

  async #removeNow(containerId: string): Promise<void> {
    const dir = this.#containerDir(containerId);
    await this.#unmount(dir);
    const toDelete = join(this.#dir, 'tmp', `container-${containerId}`);
    // An earlier removal was interrupted.
    await deleteAll(this.#executor, toDelete);
    if (await exists(dir)) {
      // From now on the directory counts as garbage, also after a crash.
      await rename(dir, toDelete);
      await deleteAll(this.#executor, toDelete);
    }
    this.#records.delete(containerId);
  }

  #containerDir(containerId: string): string {
    if (!/^[\w][\w.-]{0,127}$/.test(containerId)) {
      throw new ImageError('ContainerConfig', `invalid container ID: ${JSON.stringify(containerId)}`, { containerId });
    }
    return join(this.#dir, 'containers', containerId);
  }
}

async function exists(path: string): Promise<boolean> {
  return (await device(path)) !== undefined;
}

/** An overlay has its own device number. */
async function isMountPoint(path: string): Promise<boolean> {
  const own = await device(path);
  return own !== undefined && own !== (await device(join(path, '..')));
}

async function device(path: string): Promise<number | undefined> {
  return (await lstat(path).catch(ignoring('ENOENT')))?.dev;
}
