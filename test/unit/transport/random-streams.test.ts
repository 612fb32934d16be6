/**
 * Concurrent streams between two nodes over one connection, with random sizes, pauses, half-closes and resets. Each reader gets
 * all bytes in order, or an error.
 */

import type { Duplex } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import { test } from '../../support/uvu.ts';
import { never, withPeers } from './peers.ts';

const pattern = Buffer.from(Uint8Array.from({ length: 65_521 }, (_, i) => (i * 31 + (i >> 8)) % 251));

/** The bytes of every stream from `at` on. */
function bytesFrom(at: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  for (let done = 0; done < length;) {
    const start = (at + done) % pattern.length;
    done += pattern.copy(bytes, done, start, Math.min(pattern.length, start + length - done));
  }
  return bytes;
}

interface Plan {
  bytes: number;
  chunkBytesMax: number;
  /** Event loop turns that the reader waits after each chunk. */
  pauseTurns: number;
  /** The writer destroys the stream when it has written this much. */
  writerCuts?: number;
  /** The reader destroys the stream when it has read this much. */
  readerCuts?: number;
}

function planOf(random: Random): Plan {
  const bytes = random.int([100, 100_000, 9_000_000][random.int(3)]!);
  const plan: Plan = {
    bytes,
    chunkBytesMax: [500, 70_000, 3_000_000][random.int(3)]!,
    pauseTurns: random.int(3) * random.int(8),
  };
  if (bytes / plan.chunkBytesMax > 500) plan.chunkBytesMax = 70_000;
  const cut = random.int(8);
  if (cut === 0) plan.writerCuts = random.int(bytes + 1);
  if (cut === 1) plan.readerCuts = random.int(bytes + 1);
  return plan;
}

/** Resolves with the outcome on this side: 'whole' once everything is written and the end was sent. */
async function write(stream: Duplex, plan: Plan, random: Random): Promise<string> {
  for (let at = 0; at < plan.bytes;) {
    if (plan.writerCuts !== undefined && at >= plan.writerCuts) return stream.destroy() && 'cut';
    const length = Math.min(plan.bytes - at, 1 + random.int(plan.chunkBytesMax));
    const sent = await new Promise<boolean>((resolve) => stream.write(bytesFrom(at, length), (error) => resolve(!error)));
    if (!sent) return 'error';
    at += length;
  }
  return await new Promise<string>((resolve) => stream.end((error?: Error | null) => resolve(error ? 'error' : 'whole')));
}

async function read(stream: Duplex, plan: Plan): Promise<string> {
  let at = 0;
  try {
    for await (const chunk of stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      if (!chunk.equals(bytesFrom(at, chunk.length))) return `other bytes after ${at}`;
      at += chunk.length;
      if (plan.readerCuts !== undefined && at >= plan.readerCuts) return stream.destroy() && 'cut';
      for (let count = 0; count < plan.pauseTurns; count++) await turn();
    }
  } catch {
    return 'error';
  }
  return at === plan.bytes ? 'whole' : `an end after ${at} of ${plan.bytes}`;
}

for (const seed of [1, 2, 3]) {
  test(`each stream arrives whole or is an error at both sides, with seed ${seed}`, async () => {
    const random = seededRandom(seed);
    await withPeers(2, async ([a, b]) => {
      const waiting: ((stream: Duplex) => void)[] = [];
      b!.handleStream('random', (_from, stream) => waiting.shift()!(stream));
      const one = async (there: Plan, back: Plan) => {
        const accepted = new Promise<Duplex>((resolve) => waiting.push(resolve));
        const [near, far] = [await a!.openStream(b!.id, 'random', never), await accepted];
        const ends = await Promise.all([
          write(near, there, random),
          read(far, there),
          write(far, back, random),
          read(near, back),
        ]);
        const isCut = [there, back].some((plan) => plan.writerCuts !== undefined || plan.readerCuts !== undefined);
        const story = JSON.stringify({ there, back, ends });
        for (const end of ends) assert.match(end, isCut ? /^(whole|error|cut)$/ : /^whole$/, story);
        // The side that cut the stream knows it; the other must learn it, unless it had already finished.
        if (ends.includes('cut'))
          assert.ok(
            ends.filter((end) => end !== 'whole').length > 1 || ends.filter((end) => end === 'whole').length === 3,
            story,
          );
      };
      for (let round = 0; round < 3; round++) {
        await Promise.all(Array.from({ length: 6 }, () => one(planOf(random), planOf(random))));
      }
    });
  });
}

test.run();
