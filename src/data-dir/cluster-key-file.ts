/**
 * The cluster keys that this machine has, one a line: the key in use first, then former ones, and a next one while the cluster gets it. So
 * one copy of the file opens old backups too. Earlier releases read only the first line.
 */

import type { Files } from '../host/host.ts';
import { type Random, randomBytes } from '../lib/random.ts';
import { namedBySecret } from '../store/index.ts';

export const clusterKeyBytes = 32;
/** The oldest former keys are dropped beyond it; then nothing opens the backups of their time. */
export const clusterKeysMax = 16;

export const newClusterKey = (random: Random): Buffer => randomBytes(random, clusterKeyBytes);

export class ClusterKeyFile {
  readonly path: string;
  readonly #files: Files;
  #keys: readonly Buffer[];

  constructor(files: Files, path: string) {
    this.#files = files;
    this.path = path;
    this.#keys = readClusterKeys(files, path);
  }

  /** The one in use first. */
  get all(): readonly Buffer[] {
    return this.#keys;
  }

  get inUse(): Buffer | undefined {
    return this.#keys[0];
  }

  readonly find = (name: string): Buffer | undefined => this.#keys.find((key) => namedBySecret(key).id === name);

  /** Keeps further keys beside the one in use. They are on the disk when this returns. */
  add(keys: readonly Buffer[]): void {
    const [inUse, ...others] = this.#keys;
    this.#write([...(inUse ? [inUse] : []), ...keys, ...others]);
  }

  /** False when this machine does not have the key. */
  use(name: string): boolean {
    const key = this.find(name);
    if (key) this.#write([key, ...this.#keys]);
    return key !== undefined;
  }

  #write(wanted: readonly Buffer[]): void {
    const keys = wanted.filter((key, at) => wanted.findIndex((other) => other.equals(key)) === at).slice(0, clusterKeysMax);
    if (keys.length === this.#keys.length && keys.every((key, at) => this.#keys[at]?.equals(key))) return;
    writeClusterKeys(this.#files, this.path, keys);
    this.#keys = keys;
  }
}

/** Empty when the file does not exist or holds something else. */
export function readClusterKeys(files: Files, path: string): Buffer[] {
  const lines = files.read(path)?.split('\n') ?? [];
  return lines.map((line) => Buffer.from(line.trim(), 'base64')).filter(({ length }) => length === clusterKeyBytes);
}

export function writeClusterKeys(files: Files, path: string, keys: readonly Buffer[]): void {
  files.write(path, keys.map((key) => `${key.toString('base64')}\n`).join(''));
}
