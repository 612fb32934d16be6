/** The kernel's FUSE protocol, version 7, as far as a file system of a single file needs it (linux/fuse.h). Pure. */
import { constants } from 'node:os';
import { errorCode } from '../../../lib/errors.ts';

export const operations = {
  forget: 2,
  getattr: 3,
  setattr: 4,
  open: 14,
  read: 15,
  write: 16,
  statfs: 17,
  release: 18,
  fsync: 20,
  flush: 25,
  init: 26,
  interrupt: 36,
  batchForget: 42,
  fallocate: 43,
} as const;

/** The largest request: the pages that the kernel may send at once, and their headers. */
export const dataBytesMax = 1 << 20;
export const requestBytesMax = dataBytesMax + 4_096;
/** The asynchronous requests in flight, such as a loop device's. The kernel holds back further ones. */
const backgroundRequestsMax = 64;
/** The kernel splits larger writes. It limits the memory of the requests in flight. */
const writeBytesMax = 256 << 10;
const pageBytes = 4_096;
const keepSize = 1;
export const punchHole = 2;
const zeroRange = 16;

/** The two halves of the number that a reply echoes. A bigint would cost more. */
export interface RequestId {
  low: number;
  high: number;
}

const headBytes = 40;

export const operationOf = (request: Buffer): number => request.readUInt32LE(4);

export const idOf = (request: Buffer): RequestId => ({ low: request.readInt32LE(8), high: request.readInt32LE(12) });

/** The operation-specific part. */
export const bodyOf = (request: Buffer): Buffer => request.subarray(headBytes);

/** This and the next two are for reads and writes. */
export const positionOf = (request: Buffer): number =>
  request.readUInt32LE(headBytes + 8) + request.readUInt32LE(headBytes + 12) * 2 ** 32;

export const lengthOf = (request: Buffer): number => request.readUInt32LE(headBytes + 16);

export function copyWrittenData(request: Buffer, target: Buffer): void {
  request.copy(target, 0, headBytes + 40);
}

export function putReplyHead(out: Buffer, { low, high }: RequestId, bodyBytes: number, errno: number): void {
  out.writeUInt32LE(16 + bodyBytes, 0);
  out.writeInt32LE(-errno, 4);
  out.writeInt32LE(low, 8);
  out.writeInt32LE(high, 12);
}

export function putWriteReply(out: Buffer, id: RequestId, length: number): void {
  putReplyHead(out, id, 8, 0);
  out.writeUInt32LE(length, 16);
}

/** The errno of an error; EIO for unknown ones. */
export function errnoOf(error: unknown): number {
  const code = errorCode(error) as keyof typeof constants.errno | undefined;
  return (code && constants.errno[code]) || constants.errno.EIO;
}

export function initReply(body: Buffer): Buffer {
  const [asyncRead, bigWrites, asyncDirect, maxPages] = [1 << 0, 1 << 5, 1 << 15, 1 << 22];
  const offered = body.readUInt32LE(12);
  const out = Buffer.alloc(64);
  out.writeUInt32LE(7, 0);
  out.writeUInt32LE(36, 4);
  out.writeUInt32LE(dataBytesMax, 8);
  out.writeUInt32LE((offered & (asyncRead | bigWrites | asyncDirect | maxPages)) >>> 0, 12);
  // max_background and congestion_threshold.
  out.writeUInt16LE(backgroundRequestsMax, 16);
  out.writeUInt16LE(48, 18);
  out.writeUInt32LE(writeBytesMax, 20);
  out.writeUInt32LE(1, 24);
  out.writeUInt16LE(dataBytesMax / pageBytes, 28);
  return out;
}

export interface Attributes {
  size: number;
  /** Bytes allocated on disk. */
  taken: number;
  modifiedMs: number;
}

/** The validity is zero, so the kernel never caches them. */
export function attributes({ size, taken, modifiedMs }: Attributes): Buffer {
  const out = Buffer.alloc(16 + 88);
  const fields = out.subarray(16);
  fields.writeBigUInt64LE(1n, 0);
  fields.writeBigUInt64LE(BigInt(size), 8);
  fields.writeBigUInt64LE(BigInt(Math.ceil(taken / 512)), 16);
  fields.writeBigUInt64LE(BigInt(Math.floor(modifiedMs / 1_000)), 32);
  fields.writeUInt32LE((modifiedMs % 1_000) * 1e6, 52);
  fields.writeUInt32LE(0o100600, 60);
  fields.writeUInt32LE(1, 64);
  fields.writeUInt32LE(pageBytes, 80);
  return out;
}

/** Bypasses the page cache: the file system inside the file has its own. */
export function openReply(): Buffer {
  const [direct, parallelWrites] = [1 << 0, 1 << 6];
  const out = Buffer.alloc(16);
  out.writeUInt32LE(direct | parallelWrites, 8);
  return out;
}

/** Undefined when only times or owners change. */
export function newSize(body: Buffer): number | undefined {
  const size = 1 << 3;
  return body.readUInt32LE(0) & size ? Number(body.readBigUInt64LE(16)) : undefined;
}

/** `grows`: extend the file to the end of the range if it is shorter. */
export function allocation(body: Buffer): { at: number; length: number; isHole: boolean; grows: boolean } {
  const mode = body.readUInt32LE(24);
  return {
    at: Number(body.readBigUInt64LE(8)),
    length: Number(body.readBigUInt64LE(16)),
    isHole: (mode & (punchHole | zeroRange)) !== 0,
    grows: (mode & keepSize) === 0,
  };
}
