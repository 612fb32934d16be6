/** Bytes as Node's buffers and as JSON. */

/** Shares the memory. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const encoder = new TextEncoder();

/** For bytes that are kept for long. A small result of `Buffer.from` is part of a pool, and keeps all 64 KiB of that alive. */
export function lastingBytes(text: string): Buffer {
  return asBuffer(encoder.encode(text));
}

export function decodeJson<T>(bytes: Uint8Array): T {
  return JSON.parse(asBuffer(bytes).toString()) as T;
}
