/** What a host's kernel knows of volumes: the FUSE files of replicated ones, and the files that loop devices hold open. */
import { fdatasync, readSync, writeSync } from 'node:fs';
import { mkdir, open, rm, stat, unlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { StorageError } from '../../../../src/storage/errors.ts';
import { linuxReplicaFiles } from '../../../../src/storage/replication/linux/replica-files.ts';
import type { ReplicaFiles } from '../../../../src/storage/replication/process/replica-host.ts';
import type { MountedFile, MountPoint, ServedFile } from '../../../../src/storage/replication/process/served-file.ts';
import type { SimHost, SimProcess } from '../kernel/index.ts';
import { systemError } from '../kernel/socket.ts';

export type BlockDevice = Pick<ServedFile, 'read' | 'write' | 'zero' | 'flush'>;

export interface LoopDevice {
  openIn(process: SimProcess): BlockDevice;
  detach(): void;
}

class FuseFile implements MountedFile {
  users = 0;
  onIdle: (() => void) | undefined;
  readonly #server: SimProcess;
  readonly #served: ServedFile;
  readonly #unmount: () => void;

  constructor(server: SimProcess, served: ServedFile, unmount: () => void) {
    this.#server = server;
    this.#served = served;
    this.#unmount = unmount;
  }

  async remove(): Promise<void> {
    if (this.users > 0) throw systemError('EBUSY', 'target is busy');
    this.#unmount();
  }

  /** Returns the function that closes it. */
  hold(): () => void {
    this.users++;
    return () => void this.#server.post(() => --this.users === 0 && this.onIdle?.());
  }

  /** A request waits while the server is paused, and fails when it has died. */
  request<T>(caller: SimProcess, work: (served: ServedFile) => Promise<T>): Promise<T> {
    const server = this.#server;
    return new Promise((resolve, reject) => {
      const respond = (settle: () => void) => {
        server.onEnd.delete(onEnd);
        caller.post(settle);
      };
      const onEnd = () => respond(() => reject(systemError('ENOTCONN', 'transport endpoint is not connected')));
      if (!server.isAlive) return onEnd();
      server.onEnd.add(onEnd);
      server.post(() =>
        work(this.#served).then(
          (value) => respond(() => resolve(value)),
          (error) => respond(() => reject(error)),
        ),
      );
    });
  }
}

const tables = new WeakMap<SimHost, VolumeMounts>();

export class VolumeMounts {
  readonly #served = new Map<string, FuseFile>();
  readonly #loops = new Set<{ path: string }>();

  static of(host: SimHost): VolumeMounts {
    const known = tables.get(host);
    if (known) return known;
    const mounts = new VolumeMounts();
    tables.set(host, mounts);
    host.onPowerLoss.add(() => mounts.clear());
    return mounts;
  }

  clear(): void {
    this.#served.clear();
    this.#loops.clear();
  }

  /** `fuseMountPoint`, for the replication process `server`. */
  mountPoint(server: SimProcess, path: string): MountPoint {
    return {
      mount: async (served) => {
        await mkdir(dirname(path), { recursive: true });
        await writeFile(path, '', { flag: 'a' });
        if ((await stat(path)).size > 0) throw new StorageError('Volume', `another volume exists at ${path}`);
        const file = new FuseFile(server, served, () => this.#served.delete(path));
        this.#served.set(path, file);
        return file;
      },
      remove: () => unlink(path),
    };
  }

  /** Unmounts the files of a replication process that has died. Loop devices keep them, and get errors. */
  async unmountStale(): Promise<void> {
    for (const path of this.#served.keys()) {
      this.#served.delete(path);
      await rm(path, { force: true });
    }
  }

  filesFor(agent: SimProcess): ReplicaFiles {
    return {
      ...linuxReplicaFiles,
      sizeOf: (path) =>
        this.#served.get(path)?.request(agent, async (served) => (await served.attributes()).size) ??
        linuxReplicaFiles.sizeOf(path),
      openMounted: async (path) => {
        const file = this.#served.get(path);
        if (!file) return undefined;
        const close = file.hold();
        agent.onEnd.add(close);
        return { [Symbol.asyncDispose]: async () => void (agent.onEnd.delete(close) && close()) };
      },
    };
  }

  isAttached(path: string): boolean {
    return [...this.#loops].some((loop) => loop.path === path);
  }

  async attach(path: string): Promise<LoopDevice> {
    const served = this.#served.get(path);
    // Like the kernel's, the descriptor outlives the agent that has opened it.
    const { fd } = served ? { fd: -1 } : await open(path, 'r+');
    const close = served?.hold();
    const loop = { path: served ? '' : path };
    this.#loops.add(loop);
    return {
      openIn: (process) => (served ? servedDevice(served, process) : plainDevice(fd)),
      detach: () => void (this.#loops.delete(loop) && close?.()),
    };
  }
}

const servedDevice = (file: FuseFile, process: SimProcess): BlockDevice => ({
  read: (at, length) => file.request(process, (served) => served.read(at, length)),
  write: (at, data) => file.request(process, (served) => served.write(at, data)),
  zero: (at, length) => file.request(process, (served) => served.zero(at, length)),
  flush: () => file.request(process, (served) => served.flush()),
});

const plainDevice = (fd: number): BlockDevice => ({
  async read(at, length) {
    const data = Buffer.alloc(length);
    return data.subarray(0, readSync(fd, data, 0, length, at));
  },
  write: async (at, data) => void writeSync(fd, data, 0, data.length, at),
  zero: async (at, length) => void writeSync(fd, Buffer.alloc(length), 0, length, at),
  flush: () => new Promise((resolve, reject) => fdatasync(fd, (error) => (error ? reject(error) : resolve()))),
});
