/** Writes one volume backup. It uploads only the chunks that neither its base, an earlier backup, nor a failed attempt has. */
import { measured } from '../read-back.ts';
import { type BackupTarget, type Stored, TargetError } from '../target.ts';
import { sizesIn } from './audit.ts';
import { encodeBlob, encrypt, release, sha256, writeChecked } from './blobs.ts';
import type { ResumablePack, Upload } from './checkpoints.ts';
import { chunkBytes, type Extent, type VolumeSink } from './extents.ts';
import { encodeManifest, type IndexPage, ignoreDamage, type Manifest, type Pack, readIndexPage } from './manifest.ts';
import { Packer } from './packer.ts';

export interface Encryption {
  recipient: string;
  /** Known only to the cluster, so that a fingerprint cannot confirm a guess of the content. */
  salt: string;
}

export interface BackupWriterOptions {
  target: BackupTarget;
  /** The directory of the blobs. */
  dir: string;
  encryption: Encryption | undefined;
  /** Whether a stored file may be reused. */
  isIntact: (path: string) => boolean;
  /** Whether an earlier backup may need the file, and no damage to it is known. */
  mayBeNeeded: (path: string) => boolean;
  onUploaded: (upload: Omit<Upload, 'isNew'>) => Promise<void>;
}

export type BackupDescription = Pick<Manifest, 'bytes' | 'about' | 'claim'>;

interface Location {
  pack: Pack;
  at: number;
  length: number;
  fingerprint: string;
}

/** An index page covers a fixed part of the volume, so that backups share the pages of unchanged parts. */
const chunksPerPage = 512;
const patchesPerPage = 8_192;
/** Nodes cannot repack encrypted data. So the chunks of a pack with less in use are uploaded again, and the pack expires. */
const packUseMin = 1 / 3;

export class BackupWriter implements VolumeSink {
  readonly fingerprintKey: string;
  storedBytes = 0;
  readonly #options: BackupWriterOptions;
  readonly #packer: Packer;
  readonly #byFingerprint = new Map<string, Location>();
  /** The chunks of each index page, as sparse arrays. */
  readonly #chunks = new Map<number, Location[]>();
  readonly #patches: [offset: number, Location][] = [];
  readonly #patchPages: Stored[] = [];
  readonly #needed = new Set<Stored>();

  constructor(options: BackupWriterOptions) {
    const { encryption } = options;
    this.#options = options;
    // No chunk matches after a change of the recovery key, so the new key decrypts all of the next backup.
    this.fingerprintKey = encryption ? `${encryption.salt} ${encryption.recipient}` : '';
    this.#packer = new Packer(async (content, chunks) =>
      this.#upload(await encodeBlob(content, encryption?.recipient), { bytes: content.length, chunks }),
    );
  }

  /** Reuses what is intact of an earlier backup. */
  async useBase(manifest: Manifest): Promise<void> {
    const { target, dir, isIntact } = this.#options;

    const uses = new Map<string, { pack: Pack; bytes: number }>();
    for (const { name } of manifest.chunks) {
      const { packs = [], extents = [] } = (await readIndexPage(target, dir, name).catch(ignoreDamage)) ?? {};
      for (const pack of packs) {
        if (!uses.has(pack.name) && isIntact(`${dir}/${pack.name}`)) uses.set(pack.name, { pack, bytes: 0 });
      }
      for (const [, length, index, at, fingerprint] of extents) {
        const use = uses.get(packs[index]!.name);
        if (!use) continue;
        use.bytes += length;
        this.#byFingerprint.set(fingerprint, { pack: use.pack, at, length, fingerprint });
      }
    }

    for (const { pack, fingerprint } of this.#byFingerprint.values()) {
      if (uses.get(pack.name)!.bytes < pack.contentBytes * packUseMin) this.#byFingerprint.delete(fingerprint);
    }
  }

  resume({ pack, chunks }: ResumablePack): void {
    for (const [, length, at, fingerprint] of chunks) this.#byFingerprint.set(fingerprint, { pack, at, length, fingerprint });
  }

  async chunk(extent: Extent, fingerprint: string): Promise<void> {
    const location = this.#byFingerprint.get(fingerprint) ?? (await this.#pack(extent, fingerprint));
    this.#byFingerprint.set(fingerprint, location);

    const index = extent.offset / chunkBytes;
    const pageNumber = Math.floor(index / chunksPerPage);
    const page = this.#chunks.get(pageNumber) ?? [];
    page[index % chunksPerPage] = location;
    this.#chunks.set(pageNumber, page);
  }

  async patch(extent: Extent): Promise<void> {
    this.#patches.push([extent.offset, await this.#pack(extent, '')]);
    if (this.#patches.length === patchesPerPage) await this.flush();
  }

  /** Uploads the rest, then calls `others`, and returns the content of the manifest. */
  async finish(
    { bytes, about, claim }: BackupDescription,
    others: () => Pick<Manifest, 'retained' | 'missing' | 'supersedes' | 'audited' | 'follows' | 'attempt'>,
  ): Promise<Buffer> {
    const { encryption } = this.#options;
    await this.flush();

    const chunks: Stored[] = [];
    for (const [pageNumber, page] of this.#chunks) {
      const first = pageNumber * chunksPerPage;
      chunks.push(await this.#storePage(page.flatMap((location, index) => [[(first + index) * chunkBytes, location] as const])));
    }
    // Pruning needs the memory.
    this.#chunks.clear();
    this.#byFingerprint.clear();
    await this.#checkNeeded();

    const manifest: Manifest = {
      format: 2,
      bytes,
      about,
      chunks,
      patches: this.#patchPages,
      ...others(),
      recipient: encryption?.recipient,
      claim,
    };
    const encrypted = encryption && (await encrypt(Buffer.from(JSON.stringify(manifest)), encryption.recipient));
    const stored = encodeManifest(
      encrypted ? { ...manifest, claim: undefined, encrypted: encrypted.toString('base64') } : manifest,
    );
    this.storedBytes += stored.length;
    return stored;
  }

  /** After `finish`: the paths of the backup's blobs. */
  neededPaths(): string[] {
    return [...this.#needed].map(({ name }) => `${this.#options.dir}/${name}`);
  }

  /** Waits until no upload is running. */
  settle(): Promise<void> {
    return this.#packer.settle();
  }

  async #pack(extent: Extent, fingerprint: string): Promise<Location> {
    const { pack, at } = await this.#packer.add(extent, fingerprint);
    return { pack, at, length: extent.data.length, fingerprint };
  }

  async flush(): Promise<void> {
    await this.#packer.flush();
    if (this.#patches.length > 0) this.#patchPages.push(await this.#storePage(this.#patches.splice(0)));
  }

  async #storePage(located: (readonly [offset: number, Location])[]): Promise<Stored> {
    const packs = [...new Set(located.map(([, { pack }]) => pack))];
    const page: IndexPage = {
      packs,
      extents: located.map(([offset, { length, pack, at, fingerprint }]) => [
        offset,
        length,
        packs.indexOf(pack),
        at,
        fingerprint,
      ]),
    };

    const { dir, isIntact } = this.#options;
    const blob = await encodeBlob(Buffer.from(JSON.stringify(page)));
    const name = sha256(blob);
    const stored = isIntact(`${dir}/${name}`) ? { name, bytes: blob.length } : await this.#upload(blob);
    for (const file of [stored, ...packs]) this.#needed.add(file);
    return stored;
  }

  async #upload(blob: Buffer, content?: Upload['content']): Promise<Stored> {
    const { target, dir, mayBeNeeded, onUploaded } = this.#options;
    const name = sha256(blob);
    const path = `${dir}/${name}`;
    const bytes = blob.length;

    // A failed write to a bucket removes the file, which earlier backups may need.
    const found = mayBeNeeded(path) ? await measured(target.read(path)).catch(ignoreDamage) : undefined;
    if (found?.sha256 !== name) {
      await writeChecked(target, path, blob).catch(async (error: unknown) => {
        // The file may exist, unverified. The original error matters more than a failure to record it.
        await onUploaded({ name, bytes }).catch(() => undefined);
        throw error;
      });
      this.storedBytes += bytes;
      await onUploaded({ name, bytes, content });
    }

    release(blob);
    // Buffers hardly fill the heap, so V8 would let the small ones pile up.
    globalThis.gc?.({ type: 'minor' });
    return { name, bytes };
  }

  /** A backup can take hours, in which the target may be remounted, or pruned by the volume's next node. */
  async #checkNeeded(): Promise<void> {
    const { target, dir } = this.#options;
    const sizes = await sizesIn(target, dir);
    for (const { name, bytes } of this.#needed) {
      if (sizes.get(name) !== bytes) throw new TargetError('Damaged', `${dir}/${name} was removed or changed during the backup`);
    }
  }
}
