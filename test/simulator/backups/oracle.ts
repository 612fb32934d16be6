/** Finds out what the target can restore by restoring it, and comparing the bytes with those that the cluster had. */
import assert from 'node:assert/strict';
import { readable, type Secrets } from '../../../src/backup/encryption.ts';
import { imagesAt } from '../../../src/backup/image-archive.ts';
import { type RecoveryPoint, unknownKey } from '../../../src/backup/points/point.ts';
import type { BackupTarget } from '../../../src/backup/target.ts';
import { readAll } from '../../../src/backup/volumes/blobs.ts';
import { openVolumeBackup } from '../../../src/backup/volumes/restore.ts';
import { ignoring } from '../../../src/lib/errors.ts';
import { archiveOf, type Cluster, clusterId, leader } from './cluster.ts';
import { type Disk, MemoryTarget } from './target.ts';

const ignoreUnreadable = ignoring('Damaged', 'NoSuchBackup', 'WrongKey', 'EIO');

interface Restored {
  content: string;
  recipient?: string;
}

interface Attempt {
  restored?: Restored;
  /** The result holds while these files are unchanged. */
  files: Map<string, Buffer | undefined>;
}

export class Oracle {
  readonly #cluster: Cluster;
  readonly #disk: Disk;
  readonly #attempts = new Map<string, Attempt>();

  constructor(cluster: Cluster, disk: Disk) {
    this.#cluster = cluster;
    this.#disk = disk;
  }

  /** Undefined if the restore fails. Wrong bytes are a violation. */
  async volume(path: string): Promise<Restored | undefined> {
    return this.#restore(path, async (target, secrets) => {
      const content = new Map<number, string>();
      for await (const { offset, data } of (await openVolumeBackup(target, path, secrets)).extents())
        content.set(offset, data.toString());
      assert.deepEqual(content, this.#cluster.savedVolumes.get(path)?.content, `${path} restores wrong bytes`);
      return '';
    });
  }

  /** The paths of all volume backups that restore. */
  async volumes(): Promise<string[]> {
    const paths: string[] = [];
    for (const path of this.#disk.files.keys()) if (path.endsWith('.volume') && (await this.volume(path))) paths.push(path);
    return paths;
  }

  /** Why the point, with the keys that it names, does not bring back the cluster. Undefined if it does. */
  async flaw(point: RecoveryPoint): Promise<string | undefined> {
    const { savedStates, savedVolumes } = this.#cluster;
    const saved = savedStates.get(point.name)!;
    const state = await this.#file(point.name);
    if (state?.content !== saved.text) return 'its state does not restore';
    const parts = [state];

    const moments = new Map<string, number>();
    for (const { claim, pod } of saved.volumes) {
      const volume = point.volumes.find((each) => each.claim === claim);
      // Only the state knows which PVCs there were, and nodes cannot decrypt it.
      if (!volume && point.rebuilt) continue;
      const restored = volume?.backup && (await this.volume(volume.backup));
      if (!restored) return `${claim} does not restore`;
      parts.push(restored);

      const { moment } = savedVolumes.get(volume.backup!)!;
      if ((moments.get(pod) ?? moment) !== moment) return `pod ${pod} has two moments`;
      moments.set(pod, moment);
    }

    const index = await imagesAt(new MemoryTarget(this.#disk), clusterId, leader, Date.parse(point.savedAt), point.images).catch(
      ignoreUnreadable,
    );
    const hasFiles = point.images.every((path) => this.#disk.files.has(path));
    if (point.images.length > 0 && !(index && hasFiles)) return 'its image files are not all there';

    const named = index?.filter(({ path }) => point.images.includes(path)) ?? [];
    for (const id of [...saved.images, ...named.map((image) => image.id)]) {
      const image = index?.find((each) => each.id === id);
      if (!image && point.rebuilt) continue;
      const restored = image && (await this.#file(image.path));
      if (restored?.content !== archiveOf(id).toString()) return `${id} does not restore`;
      parts.push(restored);
    }

    const needsOtherKey = parts.some(({ recipient }) => recipient && !point.keys.includes(recipient));
    return needsOtherKey && !point.keys.includes(unknownKey) ? 'it needs a key that it does not name' : undefined;
  }

  #file(path: string): Promise<Restored | undefined> {
    return this.#restore(path, async (target, secrets) => (await readAll(readable(target.read(path), secrets))).toString());
  }

  /** Tries each key by itself. */
  async #restore(path: string, read: (target: BackupTarget, secrets: Secrets) => Promise<string>): Promise<Restored | undefined> {
    const disk = this.#disk;
    const known = this.#attempts.get(path);
    if (known?.files.entries().every(([name, file]) => disk.files.get(name) === file)) return known.restored;

    const attempt: Attempt = { files: new Map() };
    const target = new MemoryTarget(disk, (_, name) => attempt.files.set(name, disk.files.get(name)));
    for (const key of [undefined, ...this.#cluster.keys.toReversed()]) {
      const content = await read(target, async () => (key ? [key.secret] : [])).catch(ignoreUnreadable);
      if (content === undefined) continue;

      attempt.restored = { content, recipient: key?.recipient };
      break;
    }
    this.#attempts.set(path, attempt);
    return attempt.restored;
  }
}
