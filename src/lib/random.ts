/** Randomness is injected as a Random, so that a simulation can be replayed from its seed. */
import { randomFillSync } from 'node:crypto';

export interface Random {
  /** A uniform number in [0, 1). */
  float(): number;
  /** A uniform integer in [0, bound). `bound` is 1 to 2^32. */
  int(bound: number): number;
}

/** xoshiro128** (Blackman and Vigna 2018), seeded by splitmix32. Fast and repeatable, but not for secrets. */
export function seededRandom(seed: number): Random {
  // Signed 32-bit integers throughout: V8 would heap-allocate larger numbers.
  let mix = seed | 0;
  const next32 = () => {
    mix = (mix + 0x9e3779b9) | 0;
    let z = mix;
    z = Math.imul(z ^ (z >>> 16), 0x21f0aaad);
    z = Math.imul(z ^ (z >>> 15), 0x735a2d97);
    return z ^ (z >>> 15);
  };
  let [a, b, c, d] = [next32(), next32(), next32(), next32()];
  const rotate = (x: number, k: number) => (x << k) | (x >>> (32 - k));
  const int32 = () => {
    const result = Math.imul(rotate(Math.imul(b, 5), 7), 9);
    const t = b << 9;
    c ^= a;
    d ^= b;
    b ^= c;
    a ^= d;
    c ^= t;
    d = rotate(d, 11);
    return result;
  };
  return {
    float: () => (int32() >>> 0) / 0x1_0000_0000,
    int: (bound) => Math.floor(((int32() >>> 0) / 0x1_0000_0000) * bound),
  };
}

/** Random bytes of the operating system, fetched in bulk. Each byte is wiped after use. */
const reserve = Buffer.alloc(4096);
let used = reserve.length;

function systemUint32(): number {
  if (used === reserve.length) {
    randomFillSync(reserve);
    used = 0;
  }
  const value = reserve.readUInt32BE(used);
  reserve.writeUInt32BE(0, used);
  used += 4;
  return value;
}

/** The operating system's CSPRNG, suitable for secrets. */
export const systemRandom: Random = {
  float: () => systemUint32() / 0x1_0000_0000,
  int: (bound) => Math.floor((systemUint32() / 0x1_0000_0000) * bound),
};

export function randomBytes(random: Random, length: number): Buffer {
  return Buffer.from(Uint8Array.from({ length }, () => random.int(256)).buffer);
}

export function randomUuid(random: Random): string {
  const bytes = randomBytes(random, 16);
  bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | 0x40, 6);
  bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8);
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
