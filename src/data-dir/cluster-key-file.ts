/**
 * This node's cluster keys, one per line: the active key first, then former ones, and the next one during a rotation. So one copy
 * of the file also decrypts old backups.
 */

import type { Files } from '../host/host.ts';
import { type Random, randomBytes } from '../lib/random.ts';
import { namedBySecret } from '../store/index.ts';

export const clusterKeyBytes = 32;
/** Beyond this, the oldest former keys are dropped, and their backups can no longer be decrypted. */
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

  /** The active key first. */
  get all(): readonly Buffer[] {
    return this.#keys;
  }

  get inUse(): Buffer | undefined {
    return this.#keys[0];
  }

  readonly find = (name: string): Buffer | undefined => this.#keys.find((key) => namedBySecret(key).id === name);

  /** Adds inactive keys. They are on disk when this returns. */
  add(keys: readonly Buffer[]): void {
    const [inUse, ...others] = this.#keys;
    this.#write([...(inUse ? [inUse] : []), ...keys, ...others]);
  }

  /** False when this node does not have the key. */
  use(name: string): boolean {
    const key = this.find(name);
    if (key) this.#write([key, ...this.#keys]);
    return key !== undefined;
  }

  #write(wanted: readonly Buffer[]): void {
    const keys = wanted.filter((key, at) => wanted.findIndex((other) => other.equals(key)) === at).slice(0, clusterKeysMax);
    if (keys.length === this.#keys.length && keys.every((key, at) => this.#keys[at]?.equals(key))) return;

    // A damaged line may be all that is left of the key of an old backup.
    const unreadable = linesOf(this.#files, this.path).filter((line) => !keyIn(line));
    writeClusterKeys(this.#files, this.path, keys, unreadable);
    this.#keys = keys;
  }
}

/** Empty when the file does not exist or holds something else. */
export function readClusterKeys(files: Files, path: string): Buffer[] {
  return linesOf(files, path).flatMap((line) => keyIn(line) ?? []);
}

const linesOf = (files: Files, path: string): string[] => files.read(path)?.match(/[^\r\n]+/g) ?? [];

function keyIn(line: string): Buffer | undefined {
  const key = Buffer.from(line.trim(), 'base64');
  return key.length === clusterKeyBytes ? key : undefined;
}

export function writeClusterKeys(files: Files, path: string, keys: readonly Buffer[], otherLines: readonly string[] = []): void {
  const lines = [...keys.map((key) => key.toString('base64')), ...otherLines];
  files.write(path, lines.map((line) => `${line}\n`).join(''));
}
