/**
 * Lists the volumes on this node's disk and their PVCs. The cluster has this too, but `kontiki reset` cannot query it, and it may
 * have lost some.
 */

import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { writeDurably } from '../../host/linux/durable-file.ts';
import * as shape from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import { rawSuffix } from '../../machinery/volumes/local.ts';
import { ifThere, readTrash } from './trash-files.ts';

export interface StoredVolume {
  handle: string;
  /** The PVC's namespace and name. Missing when none is stored with the file, and the cluster does not know the volume. */
  claim?: string;
  bytes: number;
  file: string;
  /** For display only. Missing in the trash. */
  modifiedAt?: string;
  /** Its PersistentVolume was deleted, and the file is in the trash. */
  isTrashed?: true;
  /** The PVC for which a full restore waits for the choice between this file and a backup. */
  pendingFor?: string;
}

/** All relative to the agent's data directory. */
export const volumesDir = 'volumes';
/** Replicas of replicated volumes. */
export const replicasDir = 'volume-copies';
export const volumeClaims = 'volume-claims.json';

/** The complete copies of a moving volume count too: see disk-copies.ts. */
const volumeFile = /^([^.].*?)(\.ext4|\.raw)(\.resting|\.copied)?$/;

export function storedVolumes(agentDir: string): StoredVolume[] {
  const claims = readClaims(agentDir);
  const namesIn = (dir: string) => ifThere(() => readdirSync(join(agentDir, dir))) ?? [];
  const replicas = new Set(namesIn(replicasDir));
  // For a replicated volume, the volumes directory has only its mount point, which may not respond.
  const names = [...replicas, ...namesIn(volumesDir).filter((name) => !replicas.has(name))];
  const live = names.sort().flatMap((name) => {
    const [, start = '', ending = ''] = volumeFile.exec(name) ?? [];
    const file = join(agentDir, replicas.has(name) ? replicasDir : volumesDir, name);
    const stats = start === '' ? undefined : ifThere(() => statSync(file));
    // An empty file is the mount point of a replicated volume that was used here.
    if (!stats?.size) return [];
    const handle = ending === rawSuffix ? start + ending : start;
    const claim = claims[handle] ?? claims[handle.replace(/-orphan-\w+/, '')];
    return { handle, ...(claim !== undefined && { claim }), bytes: stats.size, file, modifiedAt: stats.mtime.toISOString() };
  });
  const trashed = readTrash(join(agentDir, volumesDir)).map(({ handle, record, bytes, file }): StoredVolume => {
    return { handle, ...(record?.claim !== undefined && { claim: record.claim }), bytes, file, isTrashed: true };
  });
  return [...live, ...trashed];
}

export const isReplica = ({ file }: StoredVolume): boolean => basename(dirname(file)) === replicasDir;

/** Stores the PVC names of volumes next to their files. */
export class VolumeClaims {
  readonly #agentDir: string;
  #claims: Record<string, string>;

  constructor(agentDir: string) {
    this.#agentDir = agentDir;
    // Drops the PVCs of volumes that are deleted or have moved away.
    this.#claims = Object.assign(
      Object.create(null),
      Object.fromEntries(storedVolumes(agentDir).flatMap(({ handle, claim }) => (claim === undefined ? [] : [[handle, claim]]))),
    );
  }

  note(handle: string, claim: string): void {
    if (this.#claims[handle] === claim) return;
    this.#claims[handle] = claim;
    this.#write();
  }

  forget(handle: string): void {
    if (this.#claims[handle] === undefined) return;
    // A volume's orphans keep the PVC's name.
    for (const stored of storedVolumes(this.#agentDir))
      if (stored.claim && !stored.isTrashed) this.#claims[stored.handle] = stored.claim;
    delete this.#claims[handle];
    this.#write();
  }

  #write(): void {
    mkdirSync(this.#agentDir, { recursive: true, mode: 0o700 });
    writeDurably(join(this.#agentDir, volumeClaims), JSON.stringify(this.#claims));
  }
}

/** A damaged file loses only names, and is rewritten. */
function readClaims(agentDir: string): Record<string, string> {
  const text = ifThere(() => readFileSync(join(agentDir, volumeClaims), 'utf8'));
  return Object.assign(Object.create(null), parseDisposable(text, shape.map(shape.string)));
}
