/** Pulls images: resolves the name (image-search.ts), then gets each missing layer from another node or the registry. */

import { createHash } from 'node:crypto';
import { appendFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { Semaphore } from '../lib/async/semaphore.ts';
import { releasedLogFields } from '../lib/logging/codecs.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Clock } from '../lib/time/clock.ts';
import { receivedImageBytes } from '../machinery/metrics/agent-metrics.ts';
import { importedDomain } from '../machinery/pods/imported-images.ts';
import type { Admission } from './admission.ts';
import { ImageError } from './errors.ts';
import { anonymousMark, holdersOf, type ImageMarks } from './image-marks.ts';
import type { ImageRecords } from './image-records.ts';
import type { ImageRetention } from './image-retention.ts';
import { type FoundImage, ImageSearch, tagOrDigestOf } from './image-search.ts';
import type { ImageSpace } from './image-space.ts';
import type { LoopbackRegistry } from './imported/loopback-registry.ts';
import { layersOpenTo, repositoryGrant } from './layer-access.ts';
import type { LayerStore, PackedLayer } from './layers/layer-store.ts';
import { formatReference, parseReference, type Reference, repositoryName } from './reference.ts';
import { type BlobSink, Endpoints, endpointsOf } from './registry/endpoints.ts';
import { RegistriesFile } from './registry/registries-file.ts';
import { SharedWork } from './shared-work.ts';
import { type ImagePeerClient, peerTimeoutMs } from './sharing/image-peer-client.ts';
import { openTo } from './sharing/served-images.ts';
import type { Image, Keyring, PullCredentials, PulledImage, PullOptions, RegistrySettings } from './types.ts';

export interface PullsOptions extends RegistrySettings {
  records: ImageRecords;
  layers: LayerStore;
  marks: ImageMarks;
  keeping: ImageRetention;
  admission: Admission;
  space?: ImageSpace | undefined;
  /** Unset: images are not shared. */
  peerClient?: ImagePeerClient;
  loopback?: LoopbackRegistry;
  logger: Logger;
  clock: Clock;
}

/** Concurrent layer downloads, over all pulls. */
const downloadsAtOnce = 4;
/** How long to wait in another node's upload queue, with and without a registry to fall back on. */
const queueTimeoutMs = { first: 2_000, last: 60_000 };

/** The sources of a pull in progress. */
interface Origin {
  nodes: Set<string>;
  fromRegistry: boolean;
}

type FetchLayer = (layer: number, signal: AbortSignal) => Promise<PackedLayer>;

function fileSink(file: string, progress: (bytes: number) => void): BlobSink {
  let hash = createHash('sha256');
  const sink = {
    sizeBytes: 0,
    write(part: Buffer) {
      appendFileSync(file, part);
      hash.update(part);
      sink.sizeBytes += part.length;
      progress(part.length);
    },
    digest: () => `sha256:${hash.digest('hex')}`,
    reset() {
      writeFileSync(file, '', { mode: 0o600 });
      hash = createHash('sha256');
      sink.sizeBytes = 0;
    },
  };
  sink.reset();
  return sink;
}

export class Pulls {
  readonly #options: PullsOptions;
  readonly #search: ImageSearch;
  readonly #registries: RegistriesFile;
  /** Bytes received by current pulls, by reference. */
  readonly #received = new Map<string, number>();
  readonly #work = new SharedWork<PulledImage>();
  readonly #downloads = new Semaphore(downloadsAtOnce);

  constructor(options: PullsOptions) {
    this.#options = options;
    this.#registries = new RegistriesFile(options.registriesFile);
    const { records, marks, peerClient, clock } = options;
    this.#search = new ImageSearch({
      present: (name) => {
        const id = records.resolve(name);
        return id === undefined ? undefined : records.get(id);
      },
      isOpenTo: (id, asking) => marks.isOpenTo(id, asking),
      addedAtMs: (id) => marks.times(id).addedAtMs,
      isImported: (id) => openTo(id, { records, marks }) === 'imported',
      peerClient,
      clock,
    });
  }

  async pull(reference: string, credentials: Keyring, signal: AbortSignal, options: PullOptions): Promise<PulledImage> {
    const { records, keeping } = this.#options;
    const parsed = parseReference(reference);
    const used = this.#credentialsFor(parsed, credentials);
    // Pulls with different credentials must not share their result.
    const key = JSON.stringify([formatReference(parsed), options, used.map((one) => one && [one.username, one.password])]);
    return this.#work.run(key, signal, async (workSignal) => {
      const present = records.resolve(formatReference(parsed));
      const release = present === undefined ? undefined : keeping.claim(present);
      try {
        return await this.#pull(parsed, credentials, options, workSignal);
      } finally {
        release?.();
      }
    });
  }

  async tagDigest(reference: string, credentials: Keyring, signal: AbortSignal): Promise<string> {
    const parsed = parseReference(reference);
    const registry = await this.#registryOf(parsed, credentials);
    const tag = tagOrDigestOf(parsed);
    const digest = (await registry.digest(tag, signal)) ?? (await registry.manifest(tag, signal)).digest;
    return `${repositoryName(parsed)}@${digest}`;
  }

  isOpenTo({ id }: Image, reference: string, credentials: Keyring): boolean {
    return this.#options.marks.isOpenTo(id, holdersOf(this.#credentialsFor(parseReference(reference), credentials)));
  }

  receivedBytes(reference: string): number {
    return this.#received.get(formatReference(parseReference(reference))) ?? 0;
  }

  async #registryOf(reference: Reference, credentials: Keyring): Promise<Endpoints> {
    const { clock, logger, loopback, insecureRegistries, registryMirrors: mirrors = {} } = this.#options;
    if (loopback && reference.domain === importedDomain)
      return new Endpoints({ reference, only: await loopback.endpointFor(reference), clock, logger });

    const registries = this.#registries.read();
    const { pendingDefaults } = this.#options;
    return new Endpoints({ reference, mirrors, insecureRegistries, credentials, registries, pendingDefaults, clock, logger });
  }

  #credentialsFor(reference: Reference, credentials: Keyring): (PullCredentials | undefined)[] {
    const { registryMirrors = {}, insecureRegistries, loopback } = this.#options;
    const { domain } = reference;
    if (loopback && domain === importedDomain) return [loopback.credentialsFor(reference)];

    const endpoints = endpointsOf(
      domain,
      registryMirrors,
      insecureRegistries,
      credentials,
      this.#registries.lastValid(),
      this.#options.pendingDefaults,
    );
    return endpoints.map((one) => one.credentials);
  }

  async #pull(reference: Reference, keyring: Keyring, { pointsTo }: PullOptions, signal: AbortSignal): Promise<PulledImage> {
    const { clock, logger, records, marks, admission, loopback } = this.#options;
    const startMs = clock.monotonicMs();
    const name = formatReference(reference);
    const registry = await this.#registryOf(reference, keyring);
    const credentials = this.#credentialsFor(reference, keyring);
    const found = await this.#search.find({ reference, registry, credentials, pointsTo }, signal);
    const { away } = found;
    if ('present' in found) {
      const { present } = found;
      if (found.marks) await marks.pulledBy(present.id, found.marks, false);
      return { ...admission.imageOf(present), ...(away !== undefined && { origin: { nodes: [], away } }) };
    }

    const { config, known } = found;
    const grants = [...(found.marks ?? []), repositoryGrant(repositoryName(reference))];
    // The offering node has checked the access to the layers, as the API has for a namespace's image.
    const isVouched = found.by !== undefined || (loopback !== undefined && reference.domain === importedDomain);
    const references = reference.tag === undefined || reference.digest !== undefined || found.isUnconfirmed ? [] : [name];
    const proven = known && { name: `${repositoryName(reference)}@${known.digest}`, documents: known.documents };
    const origin: Origin = { nodes: new Set(found.by && [found.by.nodeName]), fromRegistry: found.by === undefined };
    const progress = (from: 'machines' | 'registry', bytes: number) => {
      receivedImageBytes(from, bytes);
      this.#received.set(name, (this.#received.get(name) ?? 0) + bytes);
    };

    const admit = (signal: AbortSignal) => {
      const download = this.#layerSource(name, registry, { ...found, isVouched }, origin, progress, signal);
      const fetch: FetchLayer = async (at, fetchSignal) => ({ ...(await download(at, fetchSignal)), grants });
      const authorize = async () => {
        if (!isVouched) await this.#verifyAccess(config.diffIds, grants, fetch, signal);
        // Write the mark before the image: after a crash an unmarked image would count as imported.
        if (found.marks) await marks.pulledBy(config.id, found.marks, records.get(config.id) === undefined);
      };
      return admission.admit(config, { references, ...(proven && { proven }) }, signal, fetch, authorize);
    };

    try {
      const image = await this.#withinSpace(found, signal, admit);
      const tookMs = Math.round(clock.monotonicMs() - startMs);
      const nodes = [...origin.nodes].sort();
      const receivedBytes = this.#received.get(name) ?? 0;
      logger.info(releasedLogFields({ reference: name, image: image.id, receivedBytes, nodes, tookMs }), 'pulled an image');
      if (nodes.length === 0) return image;
      return { ...image, origin: { nodes, fromRegistry: origin.fromRegistry, ...(away !== undefined && { away }) } };
    } finally {
      this.#received.delete(name);
    }
  }

  /** An image whose layers are all here needs no space, so its pods start on a full disk too. */
  #withinSpace(
    { config, known }: FoundImage,
    signal: AbortSignal,
    admit: (signal: AbortSignal) => Promise<Image>,
  ): Promise<Image> {
    const { layers, space } = this.#options;
    const sizes = new Map(config.diffIds.map((diffId, at) => [diffId, known?.manifest.layers[at]?.sizeBytes ?? 0]));
    const missing = [...sizes].filter(([diffId]) => !layers.has(diffId));
    if (!space || missing.length === 0) return admit(signal);

    const compressedBytes = missing.reduce((sum, [, sizeBytes]) => sum + sizeBytes, 0);
    return space.guard(compressedBytes, signal, admit);
  }

  /** Downloads the layers again that this node has only from the private images of others. */
  async #verifyAccess(
    diffIds: readonly string[],
    grants: readonly string[],
    fetch: FetchLayer,
    signal: AbortSignal,
  ): Promise<void> {
    const { layers } = this.#options;
    const open = layersOpenTo(grants, this.#options);

    for (const [at, diffId] of diffIds.entries()) {
      if (!open.has(diffId)) await layers.verifyAccess(diffId, [anonymousMark, ...grants], signal, () => fetch(at, signal));
    }
  }

  /** Fetches each layer from a source that has it. */
  #layerSource(
    name: string,
    registry: Endpoints,
    { config: { diffIds }, known, by, away, isVouched }: FoundImage & { away?: string; isVouched: boolean },
    origin: Origin,
    progress: (from: 'machines' | 'registry', bytes: number) => void,
    signal: AbortSignal,
  ): FetchLayer {
    const { layers, peerClient, logger } = this.#options;
    const isLast = away !== undefined || !known;
    const missing = diffIds.filter((diffId) => !layers.has(diffId));
    const waitMs = isLast ? queueTimeoutMs.first : peerTimeoutMs;
    const scope = { offered: by ? [by] : [], onlyPublic: !isVouched };
    const sources = missing.length === 0 ? undefined : peerClient?.layers(missing, scope, waitMs, signal);
    // Callers that need a layer get the same error.
    sources?.catch(() => undefined);
    return (at, fetchSignal) =>
      this.#downloads.run(fetchSignal, async () => {
        const file = layers.temporaryPath();
        const release = () => rm(file, { force: true });
        try {
          const waiting = {
            queueTimeoutMs: isLast ? queueTimeoutMs.last : queueTimeoutMs.first,
            isLastResort: isLast,
            progress: progress.bind(undefined, 'machines'),
          };
          const sent = await (await sources)?.download(diffIds[at]!, file, waiting, fetchSignal);
          if (sent) {
            for (const node of sent.nodes) origin.nodes.add(node);
            return { file, offsetBytes: 0, lengthBytes: sent.sizeBytes, release };
          }
          const layer = known?.manifest.layers[at];
          if (!layer) throw new ImageError('ImagePull', `${name}: layer ${diffIds[at]} is not available from any other node`);
          await registry.download(layer, fileSink(file, progress.bind(undefined, 'registry')), fetchSignal);
          origin.fromRegistry = true;
          logger.debug({ layer: layer.digest, sizeBytes: layer.sizeBytes }, 'fetched a layer');
          return { file, offsetBytes: 0, lengthBytes: layer.sizeBytes, release };
        } catch (error) {
          await release();
          throw error;
        }
      });
  }
}
