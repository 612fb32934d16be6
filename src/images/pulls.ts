/** Pulls images: resolves the name (image-search.ts), then admits the image with the missing layers (pulled-layers.ts). */

import { SharedWork } from '../lib/async/shared-work.ts';
import { releasedLogFields } from '../lib/logging/codecs.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Clock } from '../lib/time/clock.ts';
import { importedDomain } from '../machinery/pods/imported-images.ts';
import type { Admission, ImageSource } from './admission.ts';
import { anonymousMark, holdersOf, type ImageMarks } from './image-marks.ts';
import type { ImageRecords } from './image-records.ts';
import type { ImageRetention } from './image-retention.ts';
import { type FoundImage, ImageSearch } from './image-search.ts';
import type { ImageSpace } from './image-space.ts';
import type { LoopbackRegistry } from './imported/loopback-registry.ts';
import { layersOpenTo, repositoryGrant } from './layer-access.ts';
import type { LayerStore } from './layers/layer-store.ts';
import type { PullProgress } from './pull-progress.ts';
import { PulledLayers } from './pulled-layers.ts';
import type { Puller } from './puller/tasks.ts';
import { formatReference, parseReference, type Reference, repositoryName, tagOrDigestOf } from './reference.ts';
import { Endpoints, endpointsOf } from './registry/endpoints.ts';
import { RegistriesFile } from './registry/registries-file.ts';
import type { Downloads } from './sharing/downloads.ts';
import type { ImagePeerClient } from './sharing/image-peer-client.ts';
import { openTo } from './sharing/served-images.ts';
import type { Image, Keyring, PullCredentials, PulledImage, PullOptions, RegistrySettings } from './types.ts';

export interface PullsOptions extends RegistrySettings {
  records: ImageRecords;
  layers: LayerStore;
  marks: ImageMarks;
  keeping: ImageRetention;
  admission: Admission;
  downloads: Downloads;
  newPuller: () => Puller;
  space?: ImageSpace | undefined;
  /** Unset: images are not shared. */
  peerClient?: ImagePeerClient;
  loopback?: LoopbackRegistry;
  logger: Logger;
  clock: Clock;
}

export class Pulls {
  readonly #options: PullsOptions;
  readonly #search: ImageSearch;
  readonly #registries: RegistriesFile;
  /** The current pulls, with their references: those that still resolve their name, and those that get their layers. */
  readonly #resolving = new Map<Endpoints, string>();
  readonly #current = new Map<PulledLayers, string>();
  readonly #work = new SharedWork<PulledImage>();

  constructor(options: PullsOptions) {
    this.#options = options;
    this.#registries = new RegistriesFile(options.registriesFile);
    const { records, marks, peerClient } = options;
    this.#search = new ImageSearch({
      present: (name) => {
        const id = records.resolve(name);
        return id === undefined ? undefined : records.get(id);
      },
      isOpenTo: (id, requesters) => marks.isOpenTo(id, requesters),
      addedAtMs: (id) => marks.times(id).addedAtMs,
      isImported: (id) => openTo(id, { records, marks }) === 'imported',
      peerClient,
      clock: options.clock,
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

  progress(reference: string): PullProgress | undefined {
    const wanted = formatReference(parseReference(reference));
    const find = <T>(pulls: Map<T, string>) => [...pulls].find(([, name]) => name === wanted)?.[0];
    const source = find(this.#resolving)?.currentHost;
    return find(this.#current)?.progress() ?? (source ? { arrivedBytes: 0, totalBytes: 0, source } : undefined);
  }

  async #registryOf(reference: Reference, credentials: Keyring): Promise<Endpoints> {
    const { clock, logger, loopback, insecureRegistries, registryMirrors: mirrors = {} } = this.#options;
    if (loopback && reference.domain === importedDomain)
      return new Endpoints({ reference, only: await loopback.endpointFor(reference), clock, logger });

    const registries = this.#registries.read();
    return new Endpoints({ reference, mirrors, insecureRegistries, credentials, registries, clock, logger });
  }

  #credentialsFor(reference: Reference, credentials: Keyring): (PullCredentials | undefined)[] {
    const { registryMirrors = {}, insecureRegistries, loopback } = this.#options;
    const { domain } = reference;
    if (loopback && domain === importedDomain) return [loopback.credentialsFor(reference)];

    const endpoints = endpointsOf(domain, registryMirrors, insecureRegistries, credentials, this.#registries.lastValid());
    return endpoints.map((one) => one.credentials);
  }

  async #pull(reference: Reference, keyring: Keyring, options: PullOptions, signal: AbortSignal): Promise<PulledImage> {
    const { clock, logger, records, marks, admission, loopback, newPuller } = this.#options;
    const startMs = clock.monotonicMs();
    const name = formatReference(reference);
    const registry = await this.#registryOf(reference, keyring);
    const credentials = this.#credentialsFor(reference, keyring);
    this.#resolving.set(registry, name);
    const found = await this.#search
      .find({ reference, registry, credentials, ...options }, signal)
      .finally(() => this.#resolving.delete(registry));
    const outage = (id: string) =>
      found.away !== undefined && {
        away: found.away,
        ...(openTo(id, this.#options) === 'imported' && { isImported: true as const }),
      };
    if ('present' in found) {
      const { present } = found;
      if (found.marks) await marks.pulledBy(present.id, found.marks, false);
      const unchecked = outage(present.id);
      return { ...admission.imageOf(present), ...(unchecked && { origin: { nodes: [], ...unchecked } }) };
    }

    const { config, known } = found;
    const grants = [...(found.marks ?? []), repositoryGrant(repositoryName(reference))];
    // The offering node has checked the access to the layers, as the API has for a namespace's image.
    const isAuthorized = found.by !== undefined || (loopback !== undefined && reference.domain === importedDomain);
    const references = reference.tag === undefined || reference.digest !== undefined || found.isUnconfirmed ? [] : [name];
    const proven = known && { name: `${repositoryName(reference)}@${known.digest}`, documents: known.documents };
    const puller = newPuller();
    const pulled = new PulledLayers({ ...this.#options, reference, found, isAuthorized, registry, puller });
    const openLayer: ImageSource['openLayer'] = async (at, layerSignal) => ({
      ...(await pulled.openLayer(at, layerSignal)),
      grants,
    });

    const admit = (signal: AbortSignal) => {
      const authorize = async () => {
        if (!isAuthorized) await this.#verifyAccess(config.diffIds, grants, { puller, openLayer }, signal);
        // Write the mark before the image: after a crash an unmarked image would count as imported.
        if (found.marks) await marks.pulledBy(config.id, found.marks, records.get(config.id) === undefined);
      };
      return admission.admit(config, { references, ...(proven && { proven }) }, signal, { puller, openLayer, authorize });
    };

    this.#current.set(pulled, name);
    try {
      const image = await this.#withinSpace(found, signal, admit);
      const tookMs = Math.round(clock.monotonicMs() - startMs);
      const nodes = [...new Set([...pulled.nodes, ...(found.by ? [found.by.nodeName] : [])])].sort();
      const { receivedBytes } = pulled;
      logger.info(releasedLogFields({ reference: name, image: image.id, receivedBytes, nodes, tookMs }), 'pulled an image');
      if (nodes.length === 0) return image;

      const fromRegistry = found.by === undefined || pulled.usedRegistry;
      return { ...image, origin: { nodes, fromRegistry, ...outage(image.id) } };
    } finally {
      this.#current.delete(pulled);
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
    { puller, openLayer }: ImageSource,
    signal: AbortSignal,
  ): Promise<void> {
    const { layers } = this.#options;
    const open = layersOpenTo(grants, this.#options);

    for (const [at, diffId] of diffIds.entries()) {
      const source = { puller, open: () => openLayer(at, signal) };
      if (!open.has(diffId)) await layers.verifyAccess(diffId, [anonymousMark, ...grants], signal, source);
    }
  }
}
