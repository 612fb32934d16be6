/**
 * Resolves an image name and gets its config. Only the registry knows what a tag points to now, so it is queried for the digest,
 * without the content. Other nodes supply the rest if they can. If the registry is unavailable, the image that the cluster knows
 * by this name is used.
 */

import { errorMessage } from '../lib/errors.ts';
import { type Clock, timeoutSignal } from '../lib/time/clock.ts';
import { ImageError, isImageError } from './errors.ts';
import { anonymousMark, holdersOf, secretsMarkOf } from './image-marks.ts';
import type { ImageRecord } from './image-records.ts';
import {
  chooseManifest,
  configBytesMax,
  type Descriptor,
  isIndex,
  type Manifest,
  type ParsedConfig,
  parseConfig,
  parseJson,
} from './manifest.ts';
import { hostPlatforms } from './platform.ts';
import { formatReference, type Reference, repositoryName, tagOrDigestOf } from './reference.ts';
import type { Endpoints } from './registry/endpoints.ts';
import { type ImagePeerClient, peerTimeoutMs } from './sharing/image-peer-client.ts';
import type { ImagePeer } from './sharing/messages.ts';
import { type Offer, trustedOffers } from './sharing/offer.ts';
import type { PullCredentials, PullOptions } from './types.ts';

export interface SearchedImage extends Pick<PullOptions, 'registryTimeoutMs'> {
  reference: Reference;
  registry: Endpoints;
  /** The credentials for its registry and mirrors. */
  credentials: readonly (PullCredentials | undefined)[];
  /** repository@sha256:… that the tag points to, according to the pod. If the registry cannot supply it, no older image will do. */
  pointsTo?: string | undefined;
}

export interface FoundImage {
  config: ParsedConfig;
  /** Only the pod says that the tag points to it, so the tag must not move for other pods. */
  isUnconfirmed?: true;
  /** The registry digest, and the documents that prove it. */
  known?: { digest: string; documents: readonly string[]; manifest: Manifest };
  /** The credential marks that may use it from now on. Unset: unchanged. */
  marks?: readonly string[];
  /** The node that supplied the config. */
  by?: ImagePeer;
}

/** `away`: why the registry could not resolve the name. */
export type Found = ({ present: ImageRecord; marks?: readonly string[] } | FoundImage) & { away?: string };

export interface ImageSearchOptions {
  /** Finds an image by a normalized name. */
  present: (name: string) => ImageRecord | undefined;
  /** Whether these credential marks may use a local image, and when it was added. */
  isOpenTo: (id: string, marks: readonly string[]) => boolean;
  addedAtMs: (id: string) => number;
  isImported: (id: string) => boolean;
  /** Unset: images are not shared. */
  peerClient?: ImagePeerClient;
  clock: Clock;
}

/** Timeout for other nodes when they are the only source. */
const lastResortMs = 3_000;

export class ImageSearch {
  readonly #options: ImageSearchOptions;

  constructor(options: ImageSearchOptions) {
    this.#options = options;
  }

  /** ImageError 'ImagePull'. */
  async find(wanted: SearchedImage, signal: AbortSignal): Promise<Found> {
    const { peerClient, present } = this.#options;
    const { reference, registry, credentials } = wanted;
    const name = formatReference(reference);
    const own = present(name);
    const offers = own ? [] : await this.#offers(wanted, name, peerTimeoutMs, signal);
    // A digest means the same everywhere, and the offering node has checked that the pod may use the image.
    if (reference.digest !== undefined && offers[0]) return taken(offers[0], wanted);
    const marks = holdersOf(credentials);
    const claimed = wanted.pointsTo?.startsWith(`${repositoryName(reference)}@`) ? wanted.pointsTo : undefined;
    let confirmed: string | undefined;
    try {
      const digest = own || offers.length > 0 ? await this.#digest(wanted, own, signal) : undefined;
      if (digest !== undefined) {
        confirmed = `${repositoryName(reference)}@${digest}`;
        if (own && present(confirmed)?.id === own.id) return { present: own, marks };
        const isThis = ({ known }: Offer) => known?.digest === digest;
        const offer = offers.find(isThis) ?? (await this.#offers(wanted, confirmed, peerTimeoutMs, signal))[0];
        // The registry has accepted the pod's secrets.
        if (offer) return { ...taken(offer, wanted), marks };
      }
      return { ...(await describe(registry, reference, signal)), marks };
    } catch (error) {
      signal.throwIfAborted();
      if (!peerClient) throw error;
      const pointsTo = confirmed ?? claimed;
      // Prefer what the registry last told other nodes. An older image is better than none, unless the pod needs the newer one.
      const knownDigest = isUnavailable(error) && pointsTo === undefined ? await peerClient.meaningOf(name, signal) : undefined;
      const found =
        (knownDigest && (await this.#withoutRegistry({ ...wanted, pointsTo: knownDigest }, true, signal))) ??
        (await this.#withoutRegistry({ ...wanted, pointsTo }, isUnavailable(error), signal));
      if (!found) throw error;
      const isUnconfirmed = pointsTo !== confirmed;
      const isUnchecked = isUnavailable(error) && confirmed === undefined;
      return { ...found, ...(isUnconfirmed && { isUnconfirmed }), ...(isUnchecked && { away: errorMessage(error) }) };
    }
  }

  async #digest(wanted: SearchedImage, own: ImageRecord | undefined, signal: AbortSignal): Promise<string | undefined> {
    const { peerClient, isOpenTo, clock } = this.#options;
    const { reference, registry, credentials, registryTimeoutMs } = wanted;
    const canStandIn = peerClient && own && isOpenTo(own.id, holdersOf(credentials));
    const limited = canStandIn && registryTimeoutMs !== undefined ? timeoutSignal(clock, registryTimeoutMs, signal) : signal;
    try {
      return await registry.digest(tagOrDigestOf(reference), limited);
    } catch (error) {
      if (signal.aborted || !limited.aborted) throw error;
      throw new ImageError('ImagePull', `${reference.domain} is slow to respond`, { isAway: true }, error);
    }
  }

  /** Resolves the name from this node and its peers. After a registry refusal only imported images count: any pod may use those. */
  async #withoutRegistry(wanted: SearchedImage, isRegistryUnavailable: boolean, signal: AbortSignal): Promise<Found | undefined> {
    const { present, isOpenTo, isImported, addedAtMs } = this.#options;
    const name = wanted.pointsTo ?? formatReference(wanted.reference);
    const isProven = name.includes('@');
    const found = present(name);
    const isUsable = found && (isRegistryUnavailable ? isOpenTo(found.id, holdersOf(wanted.credentials)) : isImported(found.id));
    const own = isUsable ? found : undefined;
    if (own && isProven) return { present: own };
    const waitMs = own || !isRegistryUnavailable ? peerTimeoutMs : lastResortMs;
    const offers = (await this.#offers(wanted, name, waitMs, signal)).filter(
      ({ access }) => isRegistryUnavailable || access === 'imported',
    );
    const [best] = isProven ? offers : trustedOffers(offers);
    if (!own) return best && taken(best, wanted);
    const isNewer = best?.peer.speaksForCluster && best.config.id !== own.id && best.addedAtMs > addedAtMs(own.id);
    return isNewer ? taken(best, wanted) : { present: own };
  }

  async #offers(wanted: SearchedImage, name: string, waitMs: number, signal: AbortSignal): Promise<Offer[]> {
    const [, digest] = name.split('@');
    const secrets = secretsMarkOf(wanted.credentials);
    const isLastResort = waitMs === lastResortMs;
    return (await this.#options.peerClient?.offers({ name, digest, secrets, isLastResort }, waitMs, signal)) ?? [];
  }
}

/** The registry did not refuse: it is unreachable or rate-limiting. */
const isUnavailable = (error: unknown): boolean => isImageError(error, 'ImagePull') && error.fields.isAway === true;

function taken({ config, known, access, peer }: Offer, { credentials }: SearchedImage): FoundImage {
  const secrets = secretsMarkOf(credentials);
  const marks = access === 'everybody' ? [anonymousMark] : access === 'proven' && secrets !== undefined ? [secrets] : undefined;
  return { config, by: peer, ...(known && { known }), ...(marks && { marks }) };
}

/** The manifest for this host with its config, and the digest that the reference resolves to (the index's, if any). */
async function describe(registry: Endpoints, reference: Reference, signal: AbortSignal): Promise<FoundImage> {
  const name = formatReference(reference);
  const refuse = (why: string, cause?: unknown) =>
    new ImageError('ImagePull', `${name}: ${why}`, { reference: name, refusal: 'image-invalid' }, cause);
  const documents: string[] = [];
  const read = async (tagOrDigest: string) => {
    const { bytes, digest } = await registry.manifest(tagOrDigest, signal);
    documents.push(bytes.toString());
    return { digest, document: parseJson(bytes, 'the manifest', refuse) };
  };
  const { digest, document } = await read(tagOrDigestOf(reference));
  const manifest = await chooseManifest(document, async (entry: Descriptor) => (await read(entry.digest)).document, refuse);
  if (manifest.config.sizeBytes > configBytesMax)
    throw refuse(`the image config exceeds ${configBytesMax} bytes: build the image with fewer labels and steps`);

  // Without an index there is no choice. Its config may be wrong about the platform, or the image may contain only data.
  const runnable = isIndex(document) ? hostPlatforms() : 'any';
  const config = parseConfig(await registry.blob(manifest.config, signal), manifest, refuse, runnable);
  return { config, known: { digest, documents, manifest } };
}
