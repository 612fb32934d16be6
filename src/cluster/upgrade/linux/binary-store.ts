/** Stores the uploaded binaries of an upgrade under their checksums, and streams them to other nodes. */

import { createReadStream } from 'node:fs';
import { appendFile, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { errorMessage } from '../../../lib/errors.ts';
import { digestOf } from '../../../lib/files/file-digest.ts';
import { sync } from '../../../lib/files/sync.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { type Clock, delay } from '../../../lib/time/clock.ts';
import type { Architecture } from '../../../records/cluster-records.ts';
import type { ProgramFile, UploadChunk } from '../../../rpc/messages/upgrade.ts';
import type { SpaceProblem } from './node-space.ts';

const bytesMax = 400 * 2 ** 20;
/** At most 20 MB/s: pods need the network too. */
const pace = { bytes: 2 ** 20, pauseMs: 50 };
export const headBytes = 8_192;
const partial = '.part';

const refusal = (message: string) => new NodeError('UpgradeRefused', message);

export interface StoredBinary extends ProgramFile {
  version: string;
  architecture: Architecture;
}

export type Binaries = Pick<BinaryStore, keyof BinaryStore>;

export class BinaryStore {
  readonly #dir: string;
  readonly #clock: Clock;
  readonly #spaceProblem: SpaceProblem | undefined;

  constructor(dir: string, clock: Clock, spaceProblem?: SpaceProblem) {
    this.#spaceProblem = spaceProblem;
    this.#dir = dir;
    this.#clock = clock;
  }

  /** Returns the bytes stored so far, which is the offset of the next chunk. Throws NodeError 'UpgradeRefused'. */
  async add({ sha256, from, data, bytes }: UploadChunk): Promise<number> {
    const path = this.#path(sha256);
    const whole = await sizeOf(path);
    if (whole > 0) return whole;
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    const content = Buffer.from(data, 'base64');
    const has = await sizeOf(`${path}${partial}`);
    if (has !== from) return has;
    if (has + content.length > bytesMax) throw refusal(`the binary exceeds ${bytesMax} bytes`);

    const problem = this.#spaceProblem?.(path, Math.max(content.length, (bytes ?? 0) - has));
    if (problem) throw refusal(problem);

    await appendFile(`${path}${partial}`, content, { mode: 0o600 }).catch(async (error: unknown) => {
      // Otherwise the disk of the cluster's state would stay full.
      await rm(`${path}${partial}`, { force: true });
      throw refusal(`cannot store the binary in ${this.#dir}: ${errorMessage(error)}`);
    });
    return has + content.length;
  }

  /** Verifies a completely uploaded file. Throws NodeError 'UpgradeRefused'. */
  async finish(sha256: string): Promise<StoredBinary> {
    const path = this.#path(sha256);
    if ((await sizeOf(path)) === 0) {
      if ((await sizeOf(`${path}${partial}`)) === 0) throw refusal('the binary was not uploaded; try again');
      if ((await digestOf(`${path}${partial}`)) !== sha256) {
        await rm(`${path}${partial}`);
        throw refusal('checksum mismatch for the uploaded binary; try again');
      }
      // Under its final name the file is trusted without another check.
      await sync(`${path}${partial}`);
      await rename(`${path}${partial}`, path);
      await sync(this.#dir);
    }
    await using file = await open(path);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(headBytes), 0, headBytes, 0);
    const head = headOf(buffer.toString('latin1', 0, bytesRead));
    if (!head) throw refusal('not a Kontiki release binary (packages/ARCH/kontiki)');
    return { ...head, sha256, bytes: (await file.stat()).size };
  }

  async *read(sha256: string, from: number, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    let sent = 0;
    for await (const chunk of createReadStream(this.#path(sha256), { start: from, highWaterMark: 2 ** 18, signal })) {
      yield chunk as Buffer;
      sent += (chunk as Buffer).length;
      if (sent < pace.bytes) continue;
      sent = 0;
      await delay(this.#clock, pace.pauseMs, signal);
    }
  }

  /** Deletes all others. */
  async keepOnly(names: readonly string[]): Promise<void> {
    const found = await readdir(this.#dir).catch(() => []);
    for (const name of found) if (!names.includes(name.replace(partial, ''))) await rm(join(this.#dir, name), { force: true });
  }

  #path(sha256: string): string {
    if (!/^[0-9a-f]{64}$/.test(sha256)) throw refusal('a binary must be identified by its hexadecimal SHA-256');
    return join(this.#dir, sha256);
  }
}

const sizeOf = (path: string) =>
  stat(path).then(
    ({ size }) => size,
    () => 0,
  );

/** Parses the header of a release binary (scripts/package/unpack.sh). Undefined for another file. */
export function headOf(text: string): Pick<StoredBinary, 'version' | 'architecture' | 'build'> | undefined {
  const [, version, architecture] = /^#!\/bin\/sh\n# Kontiki (\S+) for (amd64|arm64):/.exec(text) ?? [];
  const [, build] = /\sKONTIKI_BUILD=(\S+) exec\s/.exec(text) ?? [];
  return version && architecture && build ? { version, architecture: architecture as Architecture, build } : undefined;
}

/** How much the binary with this header unpacks. */
export function unpackedBytesOf(text: string): number {
  const [, kib = 0] = /^unpacked_kib=(\d+)$/m.exec(text) ?? [];
  return Number(kib) * 1_024;
}
