/** The messages that introduce workers to each other (introductions.ts). Pure. */

import { frameTypes, typedFrame } from '../../gossip/frame-types.ts';
import { tryParse } from '../../lib/collections/json.ts';
import type { PeerAddress } from '../../transport/types.ts';

const frameBytesMax = 16 * 1024;
/** The limit on names per request. */
export const namesMax = 16;
/** The limit on introduced nodes, enough to spread the load. */
export const introducedMax = 4;

export interface Introduced extends PeerAddress {
  nodeName: string;
}

export type Message =
  /** A worker requests introductions to the named nodes. */
  | { type: 'seek'; number: number; names: string[] }
  /** A worker requests introductions to nodes that have this image. */
  | { type: 'search'; number: number; image: string }
  /** The number of nodes that were told to admit it. */
  | { type: 'asked'; number: number; count: number }
  /** Queries whether a node has this image. */
  | { type: 'find'; image: string }
  | { type: 'found'; image: string }
  | { type: 'admit'; number: number; guest: Introduced }
  | { type: 'admitted'; number: number; guest: string }
  /** This host has admitted the worker. */
  | { type: 'meet'; number: number; host: Introduced }
  /** The worker cannot reach this host. */
  | { type: 'missed'; host: string }
  /** Tells a worker to connect to this guest, so that the guest may reach it. */
  | { type: 'call'; guest: string }
  /** The peer is no longer a member. */
  | { type: 'removed'; peer: string };

export function frameOf(message: Message): Uint8Array {
  return typedFrame(frameTypes.introduction, Buffer.from(JSON.stringify(message)));
}

const isText = (value: unknown): value is string => typeof value === 'string';
const isCount = (value: unknown): value is number => Number.isSafeInteger(value);
const areTexts = (value: unknown): value is string[] => Array.isArray(value) && value.every(isText);
const areNames = (value: unknown) => areTexts(value) && value.length <= namesMax;

function isIntroduced(value: unknown): boolean {
  const { id, nodeName, addresses } = (value ?? {}) as Partial<Introduced>;
  return isText(id) && isText(nodeName) && areTexts(addresses);
}

const fields: Record<string, Record<string, (value: unknown) => boolean>> = {
  seek: { number: isCount, names: areNames },
  search: { number: isCount, image: isText },
  asked: { number: isCount, count: isCount },
  find: { image: isText },
  found: { image: isText },
  admit: { number: isCount, guest: isIntroduced },
  admitted: { number: isCount, guest: isText },
  meet: { number: isCount, host: isIntroduced },
  missed: { host: isText },
  call: { guest: isText },
  removed: { peer: isText },
} satisfies Record<Message['type'], object>;

/** Undefined for anything malformed: the sender may be compromised. */
export function messageOf(frame: Uint8Array): Message | undefined {
  if (frame[0] !== frameTypes.introduction || frame.length > frameBytesMax) return undefined;
  const value = tryParse(Buffer.from(frame.subarray(1)).toString()) as Record<string, unknown> | null | undefined;
  const expected = isText(value?.type) && Object.hasOwn(fields, value.type) ? fields[value.type] : undefined;
  const isWhole = expected && Object.entries(expected).every(([name, isRight]) => isRight(value?.[name]));
  return isWhole ? (value as unknown as Message) : undefined;
}
