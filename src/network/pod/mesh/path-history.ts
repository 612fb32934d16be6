/** Stores which paths to other nodes have been encrypted, so that neither a restart nor a reboot returns them to plain text. */
import { mkdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readUnsynced, writeAtomic } from '../../../host/linux/durable-file.ts';
import * as shape from '../../../lib/files/shape.ts';
import type { NodePeer } from '../types.ts';

/** Nodes that are missing from the API stay listed, since they may return. Beyond this number the oldest are forgotten. */
const nodesMax = 5_000;

interface Stored {
  encrypted: [nodeName: string, podCidr: string][];
  /** The public paths that were unencrypted when the node's files were migrated. Unset: the peers were not known yet. */
  inherited?: string[] | undefined;
}

const storedShape = shape.object({
  encrypted: shape.list(shape.list(shape.string)),
  inherited: shape.optional(shape.list(shape.string)),
});

/** A node that moves to another address has another path. */
const pathId = ({ nodeName, nodeIp }: NodePeer) => `${nodeName} ${nodeIp}`;

export class PathHistory {
  readonly #file: string;
  #encrypted = new Map<string, string>();
  #inherited: string[] | undefined = [];
  #saved: string | undefined;

  constructor(dataDir: string) {
    this.#file = join(dataDir, 'network', 'paths.json');
  }

  /** Must precede the first IP allocation file: the migration lets a node that has one without this file inherit its paths. */
  async open(): Promise<void> {
    if (this.#saved !== undefined) return;

    const stored = await readUnsynced<Stored>(this.#file, storedShape);
    if (stored) {
      this.#encrypted = new Map(stored.encrypted);
      this.#inherited = stored.inherited;
      this.#saved = JSON.stringify(stored);
      return;
    }

    // A corrupt file permits nothing.
    this.#encrypted.clear();
    this.#inherited = [];
    await mkdir(dirname(this.#file), { recursive: true });
    await this.save();
  }

  /** True after the migration, until `inherit` is called. */
  get isUpgrading(): boolean {
    return this.#inherited === undefined;
  }

  get encryptedCidrs(): string[] {
    return [...this.#encrypted.values()].flatMap((podCidr) => podCidr.split(','));
  }

  inherit(unencrypted: readonly NodePeer[]): void {
    this.#inherited = unencrypted.map(pathId);
  }

  isInherited(peer: NodePeer): boolean {
    return this.#inherited?.includes(pathId(peer)) === true;
  }

  addEncrypted({ nodeName, podCidr }: NodePeer): void {
    this.#encrypted.set(nodeName, podCidr);
    if (this.#encrypted.size > nodesMax) this.#encrypted = new Map([...this.#encrypted].slice(-nodesMax));
  }

  wasEncrypted({ nodeName }: NodePeer): boolean {
    return this.#encrypted.has(nodeName);
  }

  async save(): Promise<void> {
    const text = JSON.stringify({ encrypted: [...this.#encrypted], inherited: this.#inherited } satisfies Stored);
    if (text === this.#saved) return;

    await writeAtomic(this.#file, text);
    this.#saved = text;
  }

  async remove(): Promise<void> {
    await rm(this.#file, { force: true });
    this.#saved = undefined;
  }
}
