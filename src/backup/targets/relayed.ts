/**
 * A backup target that is reached through a node (docs/adr/0128-relayed-backup-targets.md). A reply is a stream of frames that ends
 * with its outcome, so that a lost connection is never taken for a short or missing file.
 */
import { json } from 'node:stream/consumers';
import { waitAtMost } from '../../lib/async/promises.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { encodeFrame, framesOf } from '../../lib/streams/frames.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { oneChunk } from '../chunks.ts';
import {
  type BackupTarget,
  type Examination,
  type Stored,
  type TargetAdvice,
  TargetError,
  type TargetErrorCode,
} from '../target.ts';
import { readAll } from '../volumes/blobs.ts';

export type TargetRequest =
  /** With `examine`, the reply has the advice. A node of 1.3.0 ignores it, and replies null. */
  | { verb: 'check'; examine?: Examination }
  | { verb: 'list' | 'dirs' | 'read'; path: string }
  /** `content` is base64. */
  | { verb: 'write'; path: string; content: string };

type Bytes = AsyncIterable<Uint8Array>;

const frameTypes = { data: 0, outcome: 1 };
/** Larger chunks are split. */
const dataBytesMax = 1 << 20;
/** A reply that has nothing to send for this long sends an empty frame, so that no load balancer ends it. */
export const keepaliveMs = 10_000;

const frameOf = (type: number, content: Uint8Array): Buffer => encodeFrame(Buffer.concat([Buffer.of(type), content]));
const jsonBytes = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

export async function* asJson(produce: () => Promise<unknown>): AsyncGenerator<Uint8Array> {
  yield jsonBytes((await produce()) ?? null);
}

/** Never throws: an error of `content` becomes the outcome. */
export async function* encodeReply(content: Bytes, clock: Clock): AsyncGenerator<Uint8Array> {
  const chunks = content[Symbol.asyncIterator]();
  let outcome = {};
  try {
    for (let next = chunks.next(); ;) {
      const chunk = await waitAtMost(clock, keepaliveMs, next);
      if (chunk?.done) break;
      if (!chunk) {
        yield encodeFrame(Buffer.alloc(0));
        continue;
      }
      for (let at = 0; at < chunk.value.length; at += dataBytesMax)
        yield frameOf(frameTypes.data, chunk.value.subarray(at, at + dataBytesMax));
      next = chunks.next();
    }
  } catch (error) {
    outcome = { error: errorMessage(error), code: errorCode(error) };
  } finally {
    // A reader that has left gets no error, and must not wait for a target that hangs.
    chunks.return?.().catch(() => undefined);
  }
  yield frameOf(frameTypes.outcome, jsonBytes(outcome));
}

/** Throws the error of the outcome with its code, which may be that of a system error. */
export async function* decodeReply(reply: Bytes): AsyncGenerator<Uint8Array> {
  let outcome: { error?: string; code?: TargetErrorCode } | undefined;
  // It reads to the end, so that the connection can be used again.
  for await (const frame of framesOf(reply, 1 + dataBytesMax)) {
    if (frame[0] === frameTypes.data) yield frame.subarray(1);
    else outcome = JSON.parse(frame.subarray(1).toString());
  }
  if (!outcome) throw new TargetError('Server', 'the connection to the backup target was lost: try again');
  if (outcome.error !== undefined) throw new TargetError(outcome.code ?? 'Server', outcome.error);
}

export class RelayedTarget implements BackupTarget {
  readonly #send: (request: TargetRequest) => Bytes;

  /** `send` returns the decoded reply. */
  constructor(send: (request: TargetRequest) => Bytes) {
    this.#send = send;
  }

  async checkWritable(): Promise<void> {
    await json(this.#send({ verb: 'check' }));
  }

  async examine(how: Examination): Promise<TargetAdvice[]> {
    return ((await json(this.#send({ verb: 'check', examine: how }))) as TargetAdvice[] | null) ?? [];
  }

  async list(path: string): Promise<Stored[]> {
    return (await json(this.#send({ verb: 'list', path }))) as Stored[];
  }

  async dirs(path: string): Promise<string[]> {
    return (await json(this.#send({ verb: 'dirs', path }))) as string[];
  }

  read(path: string): Bytes {
    return this.#send({ verb: 'read', path });
  }

  /** Only for markers. The node reads the file back. */
  async write<T>(path: string, bytes: Bytes, check: (written: Bytes) => Promise<T>): Promise<T> {
    const content = await readAll(bytes);
    const result = await check(oneChunk(content));
    await json(this.#send({ verb: 'write', path, content: content.toString('base64') }));
    return result;
  }

  async remove(): Promise<void> {
    throw new TargetError('Unsupported', 'only a node can remove files from the backup target');
  }

  tidy(): Promise<void> {
    return this.remove();
  }
}
