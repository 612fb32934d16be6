/** Checks the image archives that a full restore needs. */
import { dirname } from 'node:path';
import { ignoring } from '../../lib/errors.ts';
import { beginsEncrypted, readable } from '../encryption.ts';
import { type ArchivedImage, currentIndexes, imageDirOf, imagesAt, readIndex } from '../image-archive.ts';
import { imageChecksums } from '../image-checksums.ts';
import type { NodeImage, RecoveryPoint } from '../points/point.ts';
import { recordedChecksums } from '../points/record-file.ts';
import { type Measure, measured } from '../read-back.ts';
import type { BackupTarget } from '../target.ts';
import { corrupt } from '../volumes/blobs.ts';
import { type Unusable, whyLeftOut } from './left-out.ts';
import { asUnusable, type ChoiceOptions } from './volumes.ts';

/** Each archive is read once, however many nodes share it. */
export class ImageChoice {
  /** Why images cannot be restored. */
  readonly problems = new Set<string>();
  readonly #target: BackupTarget;
  readonly #options: ChoiceOptions;
  readonly #recorded: readonly string[];
  readonly #unsaved: readonly NodeImage[];
  readonly #verdicts = new Map<string, Unusable | undefined>();
  #recordedChecksums: Map<string, Measure[]> | undefined;

  constructor(target: BackupTarget, options: ChoiceOptions, record?: RecoveryPoint) {
    this.#target = target;
    this.#options = options;
    this.#recorded = record?.images ?? [];
    this.#unsaved = record?.unsavedImages ?? [];
  }

  /** As `imagesAt`. An unusable archive gives way to a later one of the same image, as a node uploads it for a new key. */
  async ofNode(clusterId: string, nodeName: string, atMs: number): Promise<ArchivedImage[] | undefined> {
    const images = await imagesAt(this.#target, clusterId, nodeName, atMs, this.#recorded);
    for (const path of this.#recorded.filter((file) => dirname(file) === `${imageDirOf(clusterId)}/${nodeName}`)) {
      const index = await readIndex(this.#target, path).catch(ignoring('NoSuchBackup'));
      if (!index) this.problems.add(`${nodeName} may lack images: ${whyLeftOut({ path, reason: 'Missing' })}`);
    }

    for (const { id } of this.#unsaved.filter(({ node }) => node === nodeName)) {
      if (!images?.some((image) => image.id === id)) this.problems.add(`image ${id} of ${nodeName} was not backed up`);
    }

    for (const image of images ?? []) {
      const unusable = await this.#check(image.path);
      if (!unusable) continue;

      const latest = await currentIndexes(this.#target, clusterId, nodeName, Number.POSITIVE_INFINITY);
      const newest = await imagesAt(this.#target, clusterId, nodeName, Number.POSITIVE_INFINITY, latest).catch(
        ignoring('Damaged'),
      );
      const copy = newest?.find(({ id }) => id === image.id);
      if (copy && !(await this.#check(copy.path))) Object.assign(image, { path: copy.path, recipient: copy.recipient });
      else this.problems.add(`image ${image.id} cannot be restored: ${whyLeftOut({ path: image.path, ...unusable })}`);
    }
    return images;
  }

  async #check(path: string): Promise<Unusable | undefined> {
    if (!this.#verdicts.has(path)) this.#verdicts.set(path, await this.#read(path).then(() => undefined, asUnusable));
    return this.#verdicts.get(path);
  }

  async #read(path: string): Promise<void> {
    const target = this.#target;
    const { secrets, isQuick } = this.#options;
    // Decryption authenticates every byte.
    if (isQuick || (await beginsEncrypted(target.read(path)))) {
      for await (const _ of readable(target.read(path), secrets)) if (isQuick) break;
      return;
    }

    this.#recordedChecksums ??= await recordedChecksums(target);
    const listed = await imageChecksums(target, dirname(path));
    const checksums = [...(listed.get(path) ?? []), ...(this.#recordedChecksums.get(path) ?? [])];
    const found = await measured(target.read(path));
    if (checksums.length > 0 && !checksums.some(({ sha256 }) => sha256 === found.sha256)) throw corrupt(path);
  }
}
