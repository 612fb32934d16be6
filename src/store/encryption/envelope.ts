/**
 * The format of an encrypted value: AES-256-GCM, with the id of the key that decrypts it. The record's key is authenticated too,
 * so a ciphertext that was moved to another record cannot be decrypted. Layout: `kontiki:sealed:1:` (17 bytes), key id (16,
 * hexadecimal), nonce (12), tag (16), ciphertext (as long as the value). JSON never starts like this. The cipher mode is
 * specified in NIST SP 800-38D.
 */

import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { ColdRecord } from '../cold-records.ts';
import { StoreError } from '../errors.ts';
import type { StoreRecord } from '../types.ts';

const magic = Buffer.from('kontiki:sealed:1:');
const idBytes = 16;
/**
 * Random nonces of this length are safe for 2^32 values under one key. Values are not counted; `kontiki key rotate --secrets` makes a
 * new key.
 */
const nonceBytes = 12;
const tagBytes = 16;
export const headBytes = magic.length + idBytes + nonceBytes + tagBytes;
const algorithm = 'aes-256-gcm';

/** A 256-bit key and its id of 16 hexadecimal digits. */
export interface EncryptionKey {
  id: string;
  secret: Buffer;
}

export function newEncryptionKey(): EncryptionKey {
  return { id: randomBytes(idBytes / 2).toString('hex'), secret: randomBytes(32) };
}

/** Derives the id from the key, so every holder of the key knows it. The id reveals nothing about the key. */
export function namedBySecret(secret: Buffer): EncryptionKey {
  return { id: Buffer.from(hkdfSync('sha256', secret, '', 'kontiki key name', idBytes / 2)).toString('hex'), secret };
}

/** Uses a new nonce each time, so encrypting the same value twice gives different bytes. */
export function encrypt({ id, secret }: EncryptionKey, recordKey: string, value: Uint8Array): Buffer {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv(algorithm, secret, nonce);
  cipher.setAAD(boundTo(id, recordKey));
  const content = [cipher.update(value), cipher.final()];
  return Buffer.concat([magic, Buffer.from(id, 'latin1'), nonce, cipher.getAuthTag(), ...content]);
}

/** The id of the key that encrypted the value; undefined when the value is not encrypted. */
export function encryptedBy(value: Uint8Array): string | undefined {
  if (value.length < headBytes || value[0] !== magic[0]) return undefined;
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  if (!bytes.subarray(0, magic.length).equals(magic)) return undefined;
  return bytes.toString('latin1', magic.length, magic.length + idBytes);
}

/** Like `encryptedBy`, without reading a cold value. */
export function encryptionKeyIdOf(record: StoreRecord): string | undefined {
  return encryptedBy(record instanceof ColdRecord ? record.start : record.value);
}

/** Throws StoreError 'DecryptionFailed' when the value belongs to another key or record, or was changed. */
export function decrypt({ id, secret }: EncryptionKey, recordKey: string, value: Uint8Array): Buffer {
  if (encryptedBy(value) !== id) throw broken(recordKey);
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  const nonceAt = magic.length + idBytes;
  const decipher = createDecipheriv(algorithm, secret, bytes.subarray(nonceAt, nonceAt + nonceBytes), {
    authTagLength: tagBytes,
  });
  decipher.setAAD(boundTo(id, recordKey));
  decipher.setAuthTag(bytes.subarray(nonceAt + nonceBytes, headBytes));
  try {
    const plain = decipher.update(bytes.subarray(headBytes));
    // In this mode it only checks the tag, and returns no bytes.
    decipher.final();
    return plain;
  } catch (error) {
    throw broken(recordKey, error);
  }
}

const boundTo = (id: string, recordKey: string) => Buffer.from(`${magic}${id}\0${recordKey}`);

const broken = (key: string, cause?: unknown) =>
  new StoreError(
    'DecryptionFailed',
    `cannot decrypt the value of ${key}: it was modified, or moved from another record`,
    { key },
    cause,
  );
