/** Images of the runtime at `agent.runtimeEndpoint`, which mounts container root file systems itself. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  clusterName,
  type DiskUsage,
  diskUsage,
  formatReference,
  holdersOf,
  type Image,
  ImageError,
  ImageMarks,
  type ImageRemoval,
  ImageRetention,
  type ImageStore,
  type ImageUse,
  type ImageUser,
  imageIdOf,
  type Keyring,
  type LoopbackRegistry,
  type PullCredentials,
  parseReference,
  type Reference,
  repositoryName,
  runConfigOf,
} from '../../images/index.ts';
import { abortable } from '../../lib/async/deferred.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { importedDomain } from '../../machinery/pods/imported-images.ts';
import { isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import { isAgentError } from '../errors.ts';
import type { CriImage } from './calls.ts';
import { type CriClient, infoOf } from './client.ts';
import { ImageList } from './image-list.ts';
import type { RuntimeWatch } from './runtime-watch.ts';
import type { WritableLayers } from './writable-layers.ts';

export interface CriImagesOptions {
  client: CriClient;
  watch: Pick<RuntimeWatch, 'ownImages'>;
  layers: WritableLayers;
  loopback: LoopbackRegistry;
  dataDir: string;
  clock: Clock;
  logger: Logger;
}

/** Generous, because the kubelet limits only pulls that make no progress. */
const pullMs = 24 * 3_600_000;

export class CriImages implements ImageStore {
  readonly #options: CriImagesOptions;
  readonly #images: ImageList;
  readonly #marks: ImageMarks;
  readonly #keeping: ImageRetention;
  /** Pulls for `tagDigest`. */
  readonly #digestPulls = new Map<string, Promise<Image>>();

  constructor(options: CriImagesOptions) {
    this.#options = options;
    const { client, dataDir, clock, logger } = options;
    this.#images = new ImageList(client);
    this.#marks = new ImageMarks(join(dataDir, 'runtime-images'), logger);
    const [records, layers] = [this.#images, this.#images];
    this.#keeping = new ImageRetention({ records, layers, roots: { records: new Map() }, marks: this.#marks, clock });
  }

  /** Reads which images are pinned. */
  async open(): Promise<void> {
    await mkdir(join(this.#options.dataDir, 'runtime-images'), { recursive: true, mode: 0o700 });
    await this.#marks.open();
  }

  /** The runtime's image disk. */
  async disk(): Promise<DiskUsage> {
    const { client, dataDir } = this.#options;
    const { imageFilesystems = [] } = await client.call('ImageFsInfo', {});
    return diskUsage(imageFilesystems[0]?.fsId?.mountpoint ?? dataDir);
  }

  /** Returns the last known images if the runtime is unreachable, since the Node status reports both. */
  async list(): Promise<Image[]> {
    await this.#refresh().catch((error: unknown) => {
      if (!isAgentError(error, 'RuntimeAway')) throw error;
    });
    return this.#images.all().map(({ id, config }) => ({
      id,
      config,
      references: this.#images.referencesOf(id),
      digests: this.#images.digestsOf(id),
      sizeBytes: this.#images.sizeBytes(id),
      layers: [],
    }));
  }

  async find(reference: string): Promise<Image | undefined> {
    if (this.#marks.areLost) await this.#refresh();

    const name = imageIdOf(reference) ?? (await this.#runtimeName(parseReference(reference)));
    const { image, info } = await this.#options.client.call('ImageStatus', { image: { image: name }, verbose: true });
    if (!image?.id) return undefined;
    this.#keeping.touch(image.id);
    return imageOf(image, info);
  }

  /** The runtime has its own mirrors, and knows which registries use plain HTTP. */
  async pull(reference: string, credentials: Keyring | undefined, signal: AbortSignal): Promise<Image> {
    const parsed = parseReference(reference);
    const name = formatReference(parsed);
    const runtimeName = await this.#runtimeName(parsed);
    const serverAddress = serverAddressOf(parseReference(runtimeName));
    const known = this.#credentialsFor(parsed, credentials);
    let refusal: unknown;
    for (const each of known.length > 0 ? known : [undefined]) {
      const auth = each && { username: each.username, password: each.password, serverAddress };
      const request = { image: { image: runtimeName }, ...(auth ? { auth } : {}) };
      try {
        await this.#options.client.call('PullImage', request, { timeoutMs: pullMs, signal });
        await this.#refresh();
        const image = await this.find(name);
        const unlisted = 'the container runtime reported a successful pull, but does not list the image';
        if (!image) throw new ImageError('ImagePull', `${name}: ${unlisted}`);
        await this.#marks.pulledBy(image.id, holdersOf(known), this.#marks.times(image.id).addedAtMs === 0);
        this.#marks.added(image.id, this.#options.clock.wallMs());
        return image;
      } catch (error) {
        signal.throwIfAborted();
        refusal = error;
      }
    }
    if (!isGrpcError(refusal)) throw refusal;
    throw new ImageError('ImagePull', String(refusal.fields.description), { reference: name }, refusal);
  }

  /** CRI resolves a tag only by pulling. The pull may outlast the caller's wait, so it continues for the next caller. */
  async tagDigest(reference: string, credentials: Keyring | undefined, signal: AbortSignal): Promise<string> {
    const parsed = parseReference(reference);
    const key = JSON.stringify([formatReference(parsed), credentials?.get(parsed.domain)]);
    const pending = this.#digestPulls.getOrInsertComputed(key, () =>
      this.pull(reference, credentials, new AbortController().signal).finally(() => this.#digestPulls.delete(key)),
    );
    const { digests, id } = await abortable(pending, signal);
    return digests.find((digest) => digest.startsWith(`${repositoryName(parsed)}@`)) ?? id;
  }

  isOpenTo({ id }: Image, reference: string, credentials: Keyring | undefined): boolean {
    return this.#marks.isOpenTo(id, holdersOf(this.#credentialsFor(parseReference(reference), credentials)));
  }

  /** CRI does not report this. */
  progress(): undefined {
    return undefined;
  }

  importArchive(): Promise<Image[]> {
    return Promise.reject(new ImageError('ImageImport', this.#elsewhere('import')));
  }

  exportArchive(): Promise<void> {
    return Promise.reject(new ImageError('ImageExport', this.#elsewhere('export')));
  }

  async remove(reference: string, { force = false } = {}): Promise<ImageRemoval> {
    await this.#refresh();
    return this.#keeping.remove(reference, force);
  }

  async prune({ all }: { all: boolean }): Promise<ImageRemoval> {
    await this.#refresh();
    return this.#keeping.prune(all);
  }

  async setPinned(reference: string, pinned: boolean): Promise<void> {
    await this.#refresh();
    await this.#keeping.setPinned(reference, pinned);
  }

  uses(): ImageUse[] {
    return this.#keeping.uses();
  }

  saveUses(): Promise<void> {
    return this.#marks.save();
  }

  missing(reference: string): ImageError {
    return this.#keeping.notFound(reference);
  }

  /** The runtime itself counts as a user of the image of its sandboxes. */
  setUsers(users: () => readonly ImageUser[]): void {
    const images = () => [...this.#options.watch.ownImages, ...this.#images.pinned()];
    const runtime = () => ({ name: 'the container runtime', containers: [], images: images() });
    this.#keeping.setUsers(() => [...users(), runtime()]);
  }

  async mountRoot(): Promise<undefined> {}

  async mountedRoot(): Promise<undefined> {}

  writableLayer(containerId: string): string {
    return this.#options.layers.dirOf(containerId);
  }

  async removeRoot(containerId: string): Promise<void> {
    this.#options.layers.forget(containerId);
  }

  async removeRootsOf(): Promise<void> {}

  async #refresh(): Promise<void> {
    await this.#images.refresh();

    // CRI does not tell pulled images from imported ones.
    const ids = this.#images.all().map(({ id }) => id);
    this.#marks.replaceIfLost(ids, ids);
  }

  async #runtimeName(reference: Reference): Promise<string> {
    const name = formatReference(reference);
    return reference.domain === importedDomain ? `${await this.#options.loopback.host()}/${name}` : name;
  }

  #credentialsFor(reference: Reference, keyring: Keyring | undefined): readonly PullCredentials[] {
    if (reference.domain === importedDomain) return [this.#options.loopback.credentialsFor(reference)];
    return keyring?.get(reference.domain) ?? [];
  }

  #elsewhere(what: string): string {
    const { endpoint } = this.#options.client;
    return `images on this node are managed by the container runtime at ${endpoint}: ${what} them there (for containerd: \`ctr -n k8s.io images ${what}\`)`;
  }
}

/** containerd parses this as a URL, and sends the credentials only to its host. */
function serverAddressOf({ domain }: Reference): string {
  return `https://${domain === 'docker.io' ? 'registry-1.docker.io' : domain}`;
}

function imageOf({ id = '', repoTags = [], repoDigests = [], size = 0 }: CriImage, info?: Record<string, string>): Image {
  const { imageSpec } = infoOf(info) as { imageSpec?: { config?: unknown } };
  // CRI runtimes report only the fields of the OCI specification, which has no HEALTHCHECK.
  const { volumes, healthcheck: _unknown, ...others } = runConfigOf(imageSpec?.config);
  const config = { ...others, ...(imageSpec && volumes && { volumes }) };
  return {
    id,
    references: repoTags.map(clusterName),
    digests: repoDigests.map(clusterName),
    sizeBytes: size,
    config,
    layers: [],
  };
}
