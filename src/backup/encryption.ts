/**
 * Encrypts backups for a recovery key in the age format (age-encryption.org/v1), so age's tools can decrypt them too. The library
 * handles the header with the keys. The payload, ChaCha20-Poly1305 in 64 KiB chunks, uses node:crypto, which needs a fifth of the
 * CPU time.
 */

import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { readUpTo, unshifted } from '../lib/streams/read-all.ts';
import { inChunks } from './chunks.ts';
import { TargetError } from './target.ts';

const firstLine = Buffer.from('age-encryption.org/v1\n');
const cipher = 'chacha20-poly1305';
const [nonceBytes, tagBytes, chunkBytes] = [16, 16, 64 << 10];
const chunksAtOnce = 16;
/** Far more than any number of recipients needs. */
const headerBytesMax = 64 << 10;
const recipientPattern = /^age1[ac-hj-np-z02-9]{58}$/;
const keyPattern = /AGE-SECRET-KEY-(?:PQ-)?1[AC-HJ-NP-Z02-9]{58}/g;

const library = () => import('age-encryption');

/** Returns the secret keys that may decrypt a backup. Called only for an encrypted one. */
export type Secrets = () => Promise<readonly string[]>;
export const noSecrets: Secrets = async () => [];

export interface RecoveryKey {
  /** The private key, which decrypts the backups. */
  secret: string;
  /** The public key. */
  recipient: string;
}

export async function newRecoveryKey(): Promise<RecoveryKey> {
  const { generateX25519Identity, identityToRecipient } = await library();
  const secret = await generateX25519Identity();
  return { secret, recipient: await identityToRecipient(secret) };
}

/** Whether the text is a valid age recipient. */
export async function isRecipient(text: string): Promise<boolean> {
  if (!recipientPattern.test(text)) return false;
  const { Encrypter } = await library();
  try {
    new Encrypter().addRecipient(text);
    return true;
  } catch {
    // Its checksum is wrong: a character was mistyped.
    return false;
  }
}

/** The classic and post-quantum secret keys in a text, such as a file of `age-keygen`. */
export const secretsIn = (text: string): string[] => text.toUpperCase().match(keyPattern) ?? [];

export const isEncrypted = (head: Uint8Array): boolean => firstLine.equals(head.subarray(0, firstLine.length));

export async function* encrypted(content: AsyncIterable<Uint8Array>, recipient: string): AsyncGenerator<Uint8Array> {
  const { Encrypter } = await library();
  const encrypter = new Encrypter();
  encrypter.addRecipient(recipient);
  let fileKey: Uint8Array = new Uint8Array();
  // A pseudo-recipient that captures the file key and adds no stanza.
  encrypter.addRecipient({
    wrapFileKey: (key) => {
      fileKey = key;
      return [];
    },
  });
  const empty = await encrypter.encrypt(new Uint8Array());
  const nonce = randomBytes(nonceBytes);
  yield Buffer.concat([empty.subarray(0, -nonceBytes - tagBytes), nonce]);
  const key = contentKey(fileKey, nonce);
  yield* transformChunks(content, chunkBytes, (chunk, number, isLast) => {
    const lock = createCipheriv(cipher, key, chunkNonce(number, isLast), { authTagLength: tagBytes });
    return [lock.update(chunk), lock.final(), lock.getAuthTag()];
  });
}

/** TargetError 'WrongKey' when none of the secret keys matches, 'Damaged' for changed or missing bytes. */
export async function* decrypted(content: AsyncIterable<Uint8Array>, secrets: readonly string[]): AsyncGenerator<Uint8Array> {
  const { head, whole } = await peek(content, (read) => headerEnd(read) > 0 || read.length > headerBytesMax);
  const end = headerEnd(head);
  if (end === 0) throw new TargetError('Damaged', 'the header of the encrypted backup is corrupt');
  const { Decrypter } = await library();
  const decrypter = new Decrypter();
  for (const secret of secrets) {
    try {
      decrypter.addIdentity(secret);
    } catch {
      // The library's message repeats the key.
      throw new TargetError('WrongKey', 'invalid recovery key: checksum mismatch, check it for typos');
    }
  }
  const fileKey = await decrypter.decryptHeader(head.subarray(0, end)).catch((error: unknown) => {
    const problem = 'this recovery key cannot decrypt the backup: it was encrypted for another key, or its header is corrupt';
    throw new TargetError('WrongKey', problem, {}, error);
  });
  const rest = await peek(without(whole, end), (read) => read.length >= nonceBytes);
  const key = contentKey(fileKey, rest.head.subarray(0, nonceBytes));
  yield* transformChunks(without(rest.whole, nonceBytes), chunkBytes + tagBytes, (chunk, number, isLast) => {
    if (chunk.length < tagBytes) throw new TargetError('Damaged', 'the encrypted backup is truncated');
    const open = (flag: boolean) => {
      const lock = createDecipheriv(cipher, key, chunkNonce(number, flag), { authTagLength: tagBytes });
      lock.setAuthTag(chunk.subarray(-tagBytes));
      return [lock.update(chunk.subarray(0, -tagBytes)), lock.final()];
    };
    try {
      return open(isLast);
    } catch (error) {
      const near = number * (chunkBytes + tagBytes) + end + nonceBytes;
      const problem = `the encrypted backup is corrupt near byte ${near}, or truncated`;
      throw new TargetError('Damaged', problem, {}, error);
    }
  });
}

/** Passes unencrypted content through. */
export async function* readable(content: AsyncIterable<Uint8Array>, secrets: Secrets): AsyncGenerator<Uint8Array> {
  const { head, whole } = await peek(content);
  yield* isEncrypted(head) ? decrypted(whole, await secrets()) : whole;
}

/** Reads only as much as it needs. */
export async function beginsEncrypted(content: AsyncIterable<Uint8Array>): Promise<boolean> {
  return isEncrypted(await readUpTo(content, firstLine.length - 1));
}

/** Reads until `suffices`, or to the end; `whole` yields everything from the start. */
export async function peek(
  content: AsyncIterable<Uint8Array>,
  suffices: (head: Buffer) => boolean = (head) => head.length >= firstLine.length,
): Promise<{ head: Buffer; whole: AsyncGenerator<Uint8Array> }> {
  const input = content[Symbol.asyncIterator]();
  let head: Buffer = Buffer.alloc(0);
  let isOver = false;
  while (!isOver && !suffices(head)) {
    const { value, done } = await input.next();
    if (done) isOver = true;
    else head = Buffer.concat([head, value]);
  }
  return { head, whole: unshifted(head, input) };
}

/** Skips the first `count` bytes. */
export async function* without(content: AsyncIterable<Uint8Array>, count: number): AsyncGenerator<Uint8Array> {
  let left = count;
  for await (const piece of content) {
    if (piece.length > left) yield piece.subarray(left);
    left = Math.max(0, left - piece.length);
  }
}

/** The last chunk is marked, so one more is always read ahead. There is at least one. */
async function* transformChunks(
  content: AsyncIterable<Uint8Array>,
  size: number,
  work: (chunk: Uint8Array, number: number, isLast: boolean) => Uint8Array[],
): AsyncGenerator<Uint8Array> {
  let number = 0;
  const all = (group: Uint8Array, isLastGroup: boolean) => {
    const done: Uint8Array[] = [];
    for (let at = 0; at === 0 || at < group.length; at += size)
      done.push(...work(group.subarray(at, at + size), number++, isLastGroup && at + size >= group.length));
    return Buffer.concat(done);
  };
  let held: Uint8Array = new Uint8Array();
  for await (const group of inChunks(content, size * chunksAtOnce)) {
    if (held.length > 0) yield all(held, false);
    held = group;
  }
  yield all(held, true);
}

/** The offset after the line that starts with `---`; 0 until that has been read. */
function headerEnd(head: Buffer): number {
  const last = head.indexOf('\n--- ');
  return last < 0 ? 0 : head.indexOf('\n', last + 1) + 1;
}

const contentKey = (fileKey: Uint8Array, nonce: Uint8Array) => Buffer.from(hkdfSync('sha256', fileKey, nonce, 'payload', 32));

function chunkNonce(number: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(number, 5, 6);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}
