/**
 * Files that say which volumes of storage drivers pods use on this machine. Each is written before its driver is called and removed after
 * the driver has let the volume go, so the next agent finishes what this one has begun.
 */
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readUnsynced, writeReplacing } from '../../../host/linux/durable-file.ts';
import { ignoring } from '../../../lib/errors.ts';
import type { KubeletFolder } from './kubelet-folder.ts';

export interface VolumeRecord {
  podUid: string;
  /** The name of the volume's folder. */
  name: string;
  driver: string;
  handle: string;
  /** The driver may have done something for it. */
  begun: boolean;
  /** It is mounted, unless the machine has started anew since, and its files have their group. */
  ready?: true;
  /** Other machines can have the volume attached once this one is fenced. */
  attached?: true;
  /** The driver wants to be called again and again. */
  republish?: true;
}

const fileName = 'volume.json';

export class VolumeRecords {
  readonly #folder: KubeletFolder;

  constructor(folder: KubeletFolder) {
    this.#folder = folder;
  }

  folderOf({ podUid, name }: Pick<VolumeRecord, 'podUid' | 'name'>): string {
    return join(this.#folder.volumesOf(podUid), name);
  }

  async write(record: VolumeRecord): Promise<void> {
    const folder = this.folderOf(record);
    await mkdir(folder, { recursive: true, mode: 0o750 });
    await writeReplacing(join(folder, fileName), JSON.stringify(record));
  }

  /** Undefined when there is none, or a damaged one after a power failure, which has ended all mounts. */
  at(folder: string): Promise<VolumeRecord | undefined> {
    return readUnsynced(join(folder, fileName));
  }

  async ofPod(podUid: string): Promise<VolumeRecord[]> {
    const folder = this.#folder.volumesOf(podUid);
    const found = await Promise.all((await namesIn(folder)).map((name) => this.at(join(folder, name))));
    // One without a record was interrupted before its driver was called.
    return found.filter((record) => record !== undefined);
  }

  async all(): Promise<VolumeRecord[]> {
    const pods = await namesIn(join(this.#folder.root, 'pods'));
    return (await Promise.all(pods.map((uid) => this.ofPod(uid)))).flat();
  }
}

async function namesIn(folder: string): Promise<string[]> {
  return (await readdir(folder).catch(ignoring('ENOENT'))) ?? [];
}
