/**
 * Which volumes this machine's disk has, and whose they are. The cluster knows that too, but `kontiki reset` cannot ask it, and it may have
 * forgotten some.
 */

import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { writeDurably } from '../../../host/linux/durable-file.ts';
import { rawSuffix } from '../../../machinery/volumes/local.ts';
import { ifThere, readTrash } from './trash-files.ts';

export interface StoredVolume {
  handle: string;
  /** The claim's namespace and name. Missing when an earlier release made the volume and this one has not seen it in the cluster. */
  claim?: string;
  bytes: number;
  file: string;
  /** Its PersistentVolume was deleted, and the file is in the trash. */
  isTrashed?: true;
}

/** All below the agent's folder. */
export const volumesFolder = 'volumes';
/** Copies of mirrored volumes. */
export const copiesFolder = 'volume-copies';
export const volumeClaims = 'volume-claims.json';

/** The complete copies of a volume that moves count, too: see disk-copies.ts. */
const volumeFile = /^([^.].*?)(\.ext4|\.raw)(\.resting|\.copied)?$/;

export function storedVolumes(agentDir: string): StoredVolume[] {
  const claims = readClaims(agentDir);
  const namesIn = (folder: string) => ifThere(() => readdirSync(join(agentDir, folder))) ?? [];
  const copies = new Set(namesIn(copiesFolder));
  // Where a mirrored volume is used there is only its place, which nobody may answer for.
  const names = [...copies, ...namesIn(volumesFolder).filter((name) => !copies.has(name))];
  const live = names.sort().flatMap((name) => {
    const [, start = '', ending = ''] = volumeFile.exec(name) ?? [];
    const file = join(agentDir, copies.has(name) ? copiesFolder : volumesFolder, name);
    const bytes = start === '' ? undefined : ifThere(() => statSync(file).size);
    // An empty file is the place of a mirrored volume that was used here.
    if (!bytes) return [];
    const handle = ending === rawSuffix ? start + ending : start;
    const claim = claims[handle] ?? claims[handle.replace(/-orphan-\w+/, '')];
    return { handle, ...(claim !== undefined && { claim }), bytes, file };
  });
  const trashed = readTrash(join(agentDir, volumesFolder)).map(({ handle, record, bytes, file }): StoredVolume => {
    return { handle, ...(record?.claim !== undefined && { claim: record.claim }), bytes, file, isTrashed: true };
  });
  return [...live, ...trashed];
}

/** Remembers the claims of volumes beside their files. */
export class VolumeClaims {
  readonly #agentDir: string;
  #claims: Record<string, string>;

  constructor(agentDir: string) {
    this.#agentDir = agentDir;
    // The claims of volumes that are gone or have moved away are forgotten.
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
    // Its orphans keep the name of the claim.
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

/** A damaged file costs only names, and is written anew. */
function readClaims(agentDir: string): Record<string, string> {
  const text = ifThere(() => readFileSync(join(agentDir, volumeClaims), 'utf8'));
  try {
    return Object.assign(Object.create(null), JSON.parse(text ?? '{}'));
  } catch (error) {
    if (error instanceof SyntaxError) return Object.create(null);
    throw error;
  }
}
