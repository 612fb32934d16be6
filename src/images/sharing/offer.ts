/**
 * Validates an image that another node offers. A digest is proved by the documents with that digest. A tag is known only to its
 * registry and to the nodes that have resolved it there. Pure.
 */

import { ImageError, isImageError } from '../errors.ts';
import { chooseManifest, digestOf, layersMax, type Manifest, type ParsedConfig, parseConfig, parseJson } from '../manifest.ts';
import type { Access, HeldImage, ImagePeer } from './messages.ts';

export interface Offer {
  peer: ImagePeer;
  access: Access;
  config: ParsedConfig;
  /** The registry digest, and the documents that prove it. */
  known?: { digest: string; documents: readonly string[]; manifest: Manifest };
  addedAtMs: number;
}

const refuse = (why: string) => new ImageError('ImagePull', why);

/** Undefined if the image cannot run on this host, or is not proved to have the wanted digest. */
export async function offerOf(node: ImagePeer, held: HeldImage, wantedDigest: string | undefined): Promise<Offer | undefined> {
  const { access, documents, addedAtMs } = held;
  const config = Buffer.from(held.config, 'base64');
  try {
    const known = documents?.[0] === undefined ? undefined : await knownOf(documents);
    if (wantedDigest !== undefined && known?.digest !== wantedDigest) return undefined;
    if (known && known.manifest.config.digest !== digestOf(config)) return undefined;
    const parsed = parseConfig(config, known?.manifest, refuse);
    if (parsed.diffIds.length > layersMax) return undefined;
    return { peer: node, access, config: parsed, ...(known && { known }), addedAtMs: Number(addedAtMs) || 0 };
  } catch (error) {
    if (isImageError(error, 'ImagePull')) return undefined;
    throw error;
  }
}

/** An index references manifests for several platforms, but the other node has only its own. */
async function knownOf(documents: readonly string[]): Promise<NonNullable<Offer['known']>> {
  const byDigest = new Map(documents.map((text) => [digestOf(Buffer.from(text)), text]));
  const [digest = ''] = byDigest.keys();
  const read = (wanted: string) => {
    const text = byDigest.get(wanted);
    if (text === undefined) throw refuse(`document ${wanted} is missing`);
    return parseJson(Buffer.from(text), 'a document', refuse);
  };
  const manifest = await chooseManifest(read(digest), async (entry) => read(entry.digest), refuse);
  return { digest, documents, manifest };
}

/**
 * The trusted offers for a tag while its registry is unavailable, best first. One control-plane node is enough. Two other nodes
 * must agree, so that one compromised node cannot decide what runs elsewhere.
 */
export function trustedOffers(offers: readonly Offer[]): Offer[] {
  const isShared = (offer: Offer) => offers.some((other) => other !== offer && other.config.id === offer.config.id);
  return offers
    .filter((offer) => offer.peer.speaksForCluster || isShared(offer))
    .toSorted((a, b) => Number(b.peer.speaksForCluster) - Number(a.peer.speaksForCluster) || b.addedAtMs - a.addedAtMs);
}
