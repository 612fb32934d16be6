/** What the history reports as missing to `kontiki audit`. */
import * as assert from 'uvu/assert';
import { Archive } from '../../../src/history/archive.ts';
import { HistoryReader } from '../../../src/history/reader.ts';
import { Recorder } from '../../../src/history/recorder.ts';
import { test } from '../../support/uvu.ts';
import { MemoryCluster } from '../api/memory-cluster.ts';
import { MemoryDirectory } from './memory-directory.ts';

async function setUp() {
  const store = await MemoryCluster.open();
  const archive = await Archive.open(new MemoryDirectory());
  const recorder = new Recorder({ store: store.inner, archive, wallMs: () => 1_000 * (store.revision + 1) }, []);
  await recorder.flush();
  const put = (key: string) => store.write({ conditions: [], operations: [{ type: 'put', key, value: Buffer.from(key) }] });
  return { recorder, put, reader: new HistoryReader(archive, () => recorder.recent) };
}

test('changes that were never recorded are a gap, and flushed or buffered ones are not', async () => {
  const { recorder, put, reader } = await setUp();
  await put('/a');
  await recorder.flush();
  await put('/b');
  assert.equal(reader.extent(), { sinceMs: 1_000, gaps: [] });

  await recorder.flush();
  recorder.pause(true);
  await put('/c');
  recorder.pause(false);
  await put('/d');
  await recorder.flush();
  await put('/e');
  assert.equal(reader.extent(), { sinceMs: 1_000, gaps: [{ fromMs: 3_000, toMs: 5_000 }] });
});

test('a search reports where its limit ended it', async () => {
  const { put, reader } = await setUp();
  for (const key of ['/a', '/b', '/c']) await put(key);
  const limitsAt = async (most: number) => {
    const limits: number[] = [];
    await reader.latest({ afterRevision: 0, isWanted: () => true, most, onLimit: (atMs) => limits.push(atMs) });
    return limits;
  };
  assert.equal([await limitsAt(2), await limitsAt(3)], [[2_000], []]);
});

test.run();
