/**
 * The cluster keys that this machine has, one a line: the key in use first, then former ones, and a next one while the cluster gets it. So
 * one copy of the file opens old backups too. Earlier releases read only the first line.
 */

import { readIfExists, writeDurably } from '../host/linux/durable-file.ts';
import { namedBySecret } from '../store/index.ts';

const keyBytes = 32;
/** The oldest former keys are dropped beyond it; then nothing opens the backups of their time. */
export const clusterKeysMax = 16;

export class ClusterKeyFile {
  readonly path: string;
  #keys: readonly Buffer[];

  constructor(path: string) {
    this.path = path;
    this.#keys = readClusterKeys(path);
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
    writeClusterKeys(this.path, keys);
    this.#keys = keys;
  }
}

/** Empty when the file does not exist or holds something else. */
export function readClusterKeys(path: string): Buffer[] {
  const lines = readIfExists(path)?.split('\n') ?? [];
  return lines.map((line) => Buffer.from(line.trim(), 'base64')).filter(({ length }) => length === keyBytes);
}

export function writeClusterKeys(path: string, keys: readonly Buffer[]): void {
  writeDurably(path, keys.map((key) => `${key.toString('base64')}\n`).join(''));
}
