/** Measures the CPU time of readers, and mutates their samples. */
import { inspect } from 'node:util';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import type { Growth, Reader } from './reader.ts';

export const seed = Number(process.env.GROWTH_SEED ?? 1);

/** Linear growth gives 10, and quadratic growth 100. Caches and garbage collection need the room between. */
const ratioMax = 30;
/** Smaller costs are noise. */
const noiseMs = 1;
const attemptsMax = 5;

function threadMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

export async function costMs(reader: Reader, growth: Growth<unknown>, size: number): Promise<number> {
  const input = growth.input(size, seededRandom(seed));
  const startMs = threadMs();
  try {
    await reader.read(input);
  } catch (error) {
    if (!growth.mayBeRefused || !reader.isRefusal(error)) throw error;
  }
  return threadMs() - startMs;
}

/** Throws if ten times the size costs far more than ten times the CPU time, in each of several attempts. */
export async function checkGrowth(reader: Reader, growth: Growth<unknown>): Promise<void> {
  // The first call also compiles the reader.
  await costMs(reader, growth, growth.size);

  const attempts: string[] = [];
  while (attempts.length < attemptsMax) {
    const smallMs = await costMs(reader, growth, growth.size);
    const largeMs = await costMs(reader, growth, 10 * growth.size);
    if (largeMs <= ratioMax * Math.max(smallMs, noiseMs)) return;
    attempts.push(`${smallMs.toFixed(1)} and ${largeMs.toFixed(1)} ms`);
  }
  throw new Error(`sizes ${growth.size} and ${10 * growth.size} cost ${attempts.join(', ')}`);
}

/** Throws if a mutated sample gets an error other than a refusal. */
export async function checkMutations(reader: Reader, batch: number, count: number): Promise<void> {
  const random = seededRandom((seed << 16) + batch);
  const samples = reader.samples as (string | Uint8Array)[];
  const pick = () => samples[random.int(samples.length)]!;
  for (let round = 0; round < count; round++) {
    const sample = pick();
    const bytes = mutated(Buffer.from(sample), Buffer.from(pick()), random);
    const input = typeof sample === 'string' ? bytes.toString() : bytes;
    try {
      await reader.read(input);
    } catch (error) {
      const shown = typeof input === 'string' ? JSON.stringify(input) : input.toString('hex');
      if (!reader.isRefusal(error)) throw new Error(`GROWTH_SEED=${seed}, input ${shown}: ${inspect(error)}`);
    }
  }
}

/** Replaces up to three short ranges: by nothing, a random byte, a piece of another sample, or many copies of themselves. */
function mutated(sample: Buffer, other: Buffer, random: Random): Buffer {
  let bytes = sample;
  for (let left = 1 + random.int(3); left > 0; left--) {
    const [start, from] = [random.int(bytes.length + 1), random.int(other.length + 1)];
    const end = start + random.int(8);
    const replacements = [
      () => [],
      () => [Buffer.of(random.int(256))],
      () => [other.subarray(from, from + 1 + random.int(16))],
      () => Array<Buffer>(2 ** random.int(13)).fill(bytes.subarray(start, end)),
    ];
    bytes = Buffer.concat([bytes.subarray(0, start), ...replacements[random.int(replacements.length)]!(), bytes.subarray(end)]);
  }
  return bytes;
}
