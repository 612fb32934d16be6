/**
 * `node_modules/.bin/node bench/log.ts [--seconds N]`: alternately writes sequential durable batches to the log, and the same
 * bytes in synced batches to LevelDB. Prints Markdown rows. CPU time is for the whole process, and bytes are for the whole disk.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Level } from 'level';
import { type Entry, FileLogStorage } from '../src/consensus/index.ts';
import { percentile } from './measure.ts';
import { writtenBytes } from './written-bytes.ts';

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '4' } } });
const durationMs = Number(values.seconds) * 1000;
const writesPerSlice = 20;
const dir = mkdtempSync(join(tmpdir(), 'ktk-log-'));
const data = new Uint8Array(1024).fill(120);
/** How many entries stay in the log. */
const keptEntries = 5_000;

const storage = await FileLogStorage.open(join(dir, 'log'));
await storage.load();
const level = new Level<Buffer, Buffer>(join(dir, 'level'), { keyEncoding: 'buffer', valueEncoding: 'buffer' });
await level.open();
const last = { log: 0, level: 0 };

async function toLog(count: number): Promise<void> {
  const entries = Array.from({ length: count }, (): Entry => ({ index: ++last.log, term: 1, kind: 'normal', data }));
  await storage.write({ hardState: { term: 1, vote: 'a', commit: last.log - count }, entries });
  if (last.log % (2 * keptEntries) > count) return;
  const membership = { voters: ['a'], votersOutgoing: [], learners: [] };
  await storage.write({ compactTo: { index: Math.max(0, last.log - keptEntries), term: 1, membership } });
}

const state = Buffer.alloc(150, 1);
function keyOf(index: number): Buffer {
  const key = Buffer.alloc(9, 'e');
  key.writeBigUInt64BE(BigInt(index), 1);
  return key;
}
async function toLevel(count: number): Promise<void> {
  const puts = Array.from({ length: count }, () => ({
    type: 'put' as const,
    key: keyOf(++last.level),
    value: Buffer.from(data),
  }));
  await level.batch([...puts, { type: 'put', key: Buffer.from('state'), value: state }], { sync: true });
  if (last.level % (2 * keptEntries) > count) return;
  await level.clear({ lt: keyOf(Math.max(0, last.level - keptEntries)), gt: keyOf(0) });
}

interface Tally {
  write(count: number): Promise<void>;
  samplesMs: number[];
  cpuMs: number;
  diskBytes: number;
}

/** Alternates in short slices, so that other load on the host affects both equally. */
async function measured(count: number): Promise<Tally[]> {
  const tallies = [toLog, toLevel].map((write): Tally => ({ write, samplesMs: [], cpuMs: 0, diskBytes: 0 }));
  const endMs = performance.now() + durationMs;
  while (performance.now() < endMs) {
    for (const tally of tallies) {
      const [writtenBefore, before] = [writtenBytes(dir), process.cpuUsage()];
      for (let writeNumber = 0; writeNumber < writesPerSlice; writeNumber++) {
        const beganMs = performance.now();
        await tally.write(count);
        tally.samplesMs.push(performance.now() - beganMs);
      }
      const { user, system } = process.cpuUsage(before);
      tally.cpuMs += (user + system) / 1000;
      tally.diskBytes += writtenBytes(dir) - writtenBefore;
    }
  }
  return tallies;
}

try {
  const columns = ['log', 'LevelDB'].map((name) => `${name} p50 / p99 / CPU, disk`);
  console.log(`| entries of 1 KiB in a batch | ${columns.join(' | ')} |\n|---|---|---|`);
  for (const count of [1, 100]) {
    const cells = (await measured(count)).map(({ samplesMs, cpuMs, diskBytes }) => {
      const sorted = samplesMs.sort((a, b) => a - b);
      const times = [percentile(sorted, 0.5), percentile(sorted, 0.99), cpuMs / sorted.length];
      return `${times.map((ms) => ms.toFixed(2)).join(' / ')} ms, ${(diskBytes / sorted.length / 1024).toFixed(1)} KiB`;
    });
    console.log(`| ${count} | ${cells.join(' | ')} |`);
  }
} finally {
  await storage.close();
  await level.close();
  rmSync(dir, { recursive: true });
}
