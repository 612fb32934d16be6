/**
 * What machines tell each other about images. A stream carries one question: a line of JSON. Before it, the asked machine's own peer thread
 * writes a line that says who asks, which the transport has proved. The answer is a line of JSON, for a layer followed by its content. Pure.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { everybody } from '../image-marks.ts';
import { layersMax } from '../manifest.ts';

/** The service of the transport. */
export const imagesService = 'images';
/**
 * The word at which this machine's own peer thread tells which machines there are. A second word names some, with commas in between, that it
 * should look for even without a link. With a third one, an image, it looks for machines that have it.
 */
export const machinesQuestion = '?';

export interface Machine {
  /** Its identity in the transport. */
  id: string;
  nodeName: string;
  /** It holds the cluster's state. Whoever has such a machine can do everything anyway, so its word counts. */
  speaksForCluster: boolean;
}

export interface Machines {
  own: string;
  /** The others to which there is a connection, or can be one. */
  others: Machine[];
}

export interface Asker {
  from: string;
  to: string;
  speaksForCluster: boolean;
}

export type Question =
  /** A normalized name, with tag or digest. `proof`: see accessProof. */
  | { image: string; proof?: string }
  /** Is there an image by this name? Answered by true or false, to those that speak for the cluster. */
  | { has: string }
  /** Which of these layers are there? By layerToken. */
  | { layers: string[] }
  /** The layer's tar from this byte on. */
  | { layer: string; from: number };

/**
 * Who may use an image: everybody who asks its registry; everybody, since it was imported; those with a pull secret, which the asker has shown to
 * have.
 */
export type Access = 'everybody' | 'imported' | 'proven';

export interface HeldImage {
  access: Access;
  /** The original config, in base64. */
  config: string;
  /** See ProvenDigest. */
  documents?: string[];
  /** When the machine got it (wall time). */
  addedAtMs: number;
}

export interface HeldLayers {
  /** Places in the question's list. */
  present: number[];
  /** How many layers are being sent, or wait for it. */
  busy: number;
}

export interface LayerHead {
  /** The size of the whole tar. What follows is compressed with zstd. */
  sizeBytes: number;
}

export const questionBytesMax = 64 * 1024;
const tokenPattern = /^[a-f0-9]{64}$/;
const nameLengthMax = 512;

/**
 * Shows one machine that another one has a pull secret, without telling the secret's mark: neither to that machine, if it does not know it, nor so
 * that it could show the same to a third one. A mark is the hash of something that nobody can guess.
 */
export function accessProof(secretsMark: string, { from, to }: Pick<Asker, 'from' | 'to'>, image: string): string {
  return createHmac('sha256', secretsMark)
    .update(JSON.stringify([from, to, image]))
    .digest('hex');
}

/**
 * Names a layer to a machine that has it, and tells others nothing. Whoever knows the digest of a layer's content gets it from every machine:
 * the digest is in the image's config, which only its registry gives, or a machine that has asked for proof. So it must not be told to all that
 * are asked.
 */
export function layerToken(diffId: string, { from, to }: Pick<Asker, 'from' | 'to'>): string {
  return createHmac('sha256', diffId)
    .update(JSON.stringify([from, to]))
    .digest('hex');
}

/** Which access the asker has to an image that is open to those with these marks, or was imported. Undefined: none. */
export function accessOf(
  marks: readonly string[] | 'imported' | undefined,
  asker: Asker,
  { image, proof }: { image: string; proof?: string },
): Access | undefined {
  // No registry would give it to the asker, who may be a thief.
  if (marks === 'imported') return asker.speaksForCluster ? 'imported' : undefined;
  if (!marks) return undefined;
  if (marks.includes(everybody)) return 'everybody';
  const isShown = (mark: string) => proof !== undefined && equal(accessProof(mark, asker, image), proof);
  return marks.some(isShown) ? 'proven' : undefined;
}

function equal(expected: string, given: string): boolean {
  const [one, other] = [Buffer.from(expected), Buffer.from(given)];
  return one.length === other.length && timingSafeEqual(one, other);
}

/** Undefined for anything malformed: whoever asks may be a thief. */
export function questionOf(text: string): Question | undefined {
  let value: Record<string, unknown> | null;
  try {
    value = JSON.parse(text) as Record<string, unknown> | null;
  } catch {
    return undefined;
  }
  const { image, proof, has, layers, layer, from } = value ?? {};
  if (typeof image === 'string' && image.length <= nameLengthMax) {
    return { image, ...(typeof proof === 'string' && { proof }) };
  }
  if (typeof has === 'string' && has.length <= nameLengthMax) return { has };
  if (Array.isArray(layers) && layers.length <= layersMax && layers.every(isToken)) return { layers };
  if (isToken(layer) && Number.isSafeInteger(from) && Number(from) >= 0) return { layer, from: Number(from) };
  return undefined;
}

const isToken = (value: unknown): value is string => typeof value === 'string' && tokenPattern.test(value);
