/**
 * The image sharing protocol between nodes. A stream carries one request, a line of JSON. The serving node's peer thread prepends
 * a line with the requester, as authenticated by the transport. The response is a line of JSON, for a layer followed by its
 * content. Pure.
 */

import { createHmac, timingSafeEqual } from 'node:crypto';
import { tryParse } from '../../lib/collections/json.ts';
import { anonymousMark } from '../image-marks.ts';
import { layersMax } from '../manifest.ts';

/** The transport service name. */
export const imagesService = 'images';
/**
 * Queries the local peer thread for the list of nodes. An optional second word lists nodes, comma-separated, to try even without a
 * connection. A third names an image, to find nodes that have it.
 */
export const peersQuery = '?';

export interface ImagePeer {
  /** The transport identity. */
  id: string;
  nodeName: string;
  /** A control-plane node. It is trusted, since controlling one already grants everything. */
  speaksForCluster: boolean;
}

export interface ImagePeers {
  own: string;
  /** The other nodes that are or can be connected. */
  others: ImagePeer[];
}

export interface Requester {
  from: string;
  to: string;
  speaksForCluster: boolean;
}

export type ImageQuery =
  /** A normalized name, with tag or digest. `proof`: see accessProof. */
  | { image: string; proof?: string }
  /** Whether an image of this name exists. Served only for control-plane nodes. */
  | { has: string }
  /** Which of these layers exist, by layerToken. */
  | { layers: string[]; onlyPublic?: boolean }
  /** The layer's tar from this byte on. */
  | { layer: string; from: number }
  /** Whether the requester can follow this node's download with this id: see downloads.ts. */
  | { download: string }
  /** That download's blob from this byte on, as it arrives. `token` is the layerToken of its secret. */
  | { relay: string; token: string; from: number };

/**
 * Who may use an image: anyone, as it is public; anyone, as it was imported; or holders of a pull secret that the requester has
 * proved to have.
 */
export type Access = 'everybody' | 'imported' | 'proven';

export interface HeldImage {
  access: Access;
  /** The original config, in base64. */
  config: string;
  /** See ProvenDigest. */
  documents?: string[];
  /** When the node got it (wall time). */
  addedAtMs: number;
}

export interface HeldLayers {
  /** Indexes into the request's list. */
  present: number[];
  /** Layer uploads in progress or queued. */
  busy: number;
}

export interface DownloadOffer {
  /** It has unpacked the layer, it uses the registry, or it follows a node or has not chosen its source. */
  state: 'stored' | 'downloading' | 'waiting';
}

export interface LayerHead {
  /** The size of the whole tar. What follows is compressed with zstd. */
  sizeBytes: number;
}

export const queryBytesMax = 64 * 1024;
const tokenPattern = /^[a-f0-9]{64}$/;
const nameLengthMax = 512;

/**
 * Proves possession of a pull secret to one node without revealing the secret's mark. The proof cannot be replayed to a third
 * node. A mark is the hash of an unguessable value.
 */
export function accessProof(secretsMark: string, { from, to }: Pick<Requester, 'from' | 'to'>, image: string): string {
  return createHmac('sha256', secretsMark)
    .update(JSON.stringify([from, to, image]))
    .digest('hex');
}

/**
 * Identifies a layer only to a node that has it. A diffID is enough to get the layer from any node, and comes only from the
 * image's config, which needs registry access or proof. So it must not be revealed to every queried node.
 */
export function layerToken(diffId: string, { from, to }: Pick<Requester, 'from' | 'to'>): string {
  return createHmac('sha256', diffId)
    .update(JSON.stringify([from, to]))
    .digest('hex');
}

/** The requester's access to an image that is imported or open to these marks. Undefined: none. */
export function accessOf(
  marks: readonly string[] | 'imported' | undefined,
  requester: Requester,
  { image, proof }: { image: string; proof?: string },
): Access | undefined {
  // No registry would serve it to the requester, which may be compromised.
  if (marks === 'imported') return requester.speaksForCluster ? 'imported' : undefined;
  if (!marks) return undefined;
  if (marks.includes(anonymousMark)) return 'everybody';
  const isShown = (mark: string) => proof !== undefined && equal(accessProof(mark, requester, image), proof);
  return marks.some(isShown) ? 'proven' : undefined;
}

function equal(expected: string, given: string): boolean {
  const [one, other] = [Buffer.from(expected), Buffer.from(given)];
  return one.length === other.length && timingSafeEqual(one, other);
}

/** Undefined for malformed input: the requester may be compromised. */
export function parseImageQuery(text: string): ImageQuery | undefined {
  const value = tryParse(text) as Record<string, unknown> | null | undefined;
  const { image, proof, has, layers, onlyPublic, layer, download, relay, token, from } = value ?? {};
  if (typeof image === 'string' && image.length <= nameLengthMax) {
    return { image, ...(typeof proof === 'string' && { proof }) };
  }
  if (typeof has === 'string' && has.length <= nameLengthMax) return { has };
  if (Array.isArray(layers) && layers.length <= layersMax && layers.every(isToken)) {
    return onlyPublic === true ? { layers, onlyPublic } : { layers };
  }
  if (isToken(download)) return { download };

  if (typeof from !== 'number' || !Number.isSafeInteger(from) || from < 0) return undefined;
  if (isToken(layer)) return { layer, from };
  if (isToken(relay) && isToken(token)) return { relay, token, from };
  return undefined;
}

const isToken = (value: unknown): value is string => typeof value === 'string' && tokenPattern.test(value);
