/** Mounts a single file through /dev/fuse and serves its reads and writes from this process. */

import { openSync } from 'node:fs';
import { constants } from 'node:os';
import type { Logger } from '../../../lib/logging/logger.ts';
import { type MountedFile, mirrorSource, type ServedFile } from '../process/served-file.ts';
import { returnBuffer, takeBuffer } from '../protocol/buffer-pool.ts';
import { runOn } from './file-commands.ts';
import { FuseDevice } from './fuse-device.ts';
import * as fuse from './fuse-protocol.ts';

export class FuseFile implements MountedFile {
  users = 0;
  onIdle: (() => void) | undefined;
  readonly #file: ServedFile;
  readonly #logger: Logger;
  readonly #fd: number;
  readonly #device: FuseDevice;
  readonly #path: string;

  /** `fd` is a /dev/fuse that is already mounted. */
  constructor(fd: number, path: string, file: ServedFile, logger: Logger) {
    this.#path = path;
    this.#file = file;
    this.#logger = logger;
    this.#fd = fd;
    this.#device = new FuseDevice(fd, (request) => this.#serve(request), logger);
  }

  /** Mounts over the file at `path` until `remove`. */
  static async mount(path: string, file: ServedFile, logger: Logger): Promise<FuseFile> {
    const fd = openSync('/dev/fuse', 'r+');
    const options = 'fd=3,rootmode=100000,user_id=0,group_id=0';
    await runOn(fd, 'mount', ['-i', '-t', 'fuse', '-o', options, mirrorSource], path);
    return new FuseFile(fd, path, file, logger);
  }

  remove(): Promise<void> {
    return runOn(this.#fd, 'umount', ['-i'], this.#path);
  }

  #serve(request: Buffer): void {
    const operation = fuse.operationOf(request);
    const id = fuse.idOf(request);

    switch (operation) {
      case fuse.operations.read:
        return void this.#read(id, fuse.positionOf(request), fuse.lengthOf(request));
      case fuse.operations.write:
        return void this.#write(id, request);
      case fuse.operations.fsync:
        return void this.#flush(id);
      // These take no reply. An interrupted request runs to completion.
      case fuse.operations.forget:
      case fuse.operations.batchForget:
      case fuse.operations.interrupt:
        return;
      default:
        this.#other(operation, fuse.bodyOf(request))
          .then((response) => this.#device.reply(id, response))
          .catch((error) => this.#fail(id, operation, error));
    }
  }

  async #read(id: fuse.RequestId, at: number, length: number): Promise<void> {
    try {
      const data = await this.#file.read(at, length);
      this.#device.reply(id, data);
      returnBuffer(data);
    } catch (error) {
      this.#fail(id, fuse.operations.read, error);
    }
  }

  async #write(id: fuse.RequestId, request: Buffer): Promise<void> {
    const data = takeBuffer(fuse.lengthOf(request));
    fuse.copyWrittenData(request, data);

    try {
      await this.#file.write(fuse.positionOf(request), data);
      this.#device.replyToWrite(id, data.length);
      returnBuffer(data);
    } catch (error) {
      this.#fail(id, fuse.operations.write, error);
    }
  }

  async #flush(id: fuse.RequestId): Promise<void> {
    try {
      await this.#file.flush();
      this.#device.reply(id);
    } catch (error) {
      this.#fail(id, fuse.operations.fsync, error);
    }
  }

  /** `body` is valid only until the first `await`. */
  async #other(operation: number, body: Buffer): Promise<Uint8Array | undefined> {
    const file = this.#file;
    switch (operation) {
      case fuse.operations.init:
        return fuse.initReply(body);
      case fuse.operations.getattr:
        return fuse.attributes(await file.attributes());
      case fuse.operations.setattr: {
        const size = fuse.newSize(body);
        if (size !== undefined) await file.resize(size);
        return fuse.attributes(await file.attributes());
      }
      case fuse.operations.open:
        this.users++;
        return fuse.openReply();
      case fuse.operations.release:
        if (--this.users === 0) this.onIdle?.();
        return undefined;
      case fuse.operations.flush:
        return undefined;
      case fuse.operations.statfs:
        return Buffer.alloc(80);
      case fuse.operations.fallocate: {
        const { at, length, isHole, grows } = fuse.allocation(body);
        await (isHole ? file.zero(at, length) : file.allocate(at, length));
        if (grows) await file.resize(at + length);
        return undefined;
      }
      default:
        throw Object.assign(new Error(`unknown FUSE operation ${operation}`), { code: 'ENOSYS' });
    }
  }

  #fail(id: fuse.RequestId, operation: number, error: unknown): void {
    const errno = fuse.errnoOf(error);
    if (errno !== constants.errno.ENOSYS)
      this.#logger.warn({ path: this.#path, operation, error }, 'a FUSE request to a replicated volume failed');
    this.#device.reply(id, undefined, errno);
  }
}
