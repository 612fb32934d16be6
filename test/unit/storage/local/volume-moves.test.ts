/** One node's side of volume moves, with real files. The volume `db` belongs to the node `other`, which is a fake. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { abortable } from '../../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { Informer } from '../../../../src/machinery/client/informer.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import { persistentVolumes } from '../../../../src/machinery/resources/resources.ts';
import { localSize, localSource } from '../../../../src/machinery/volumes/local.ts';
import { moveOf, moveStep, moveTarget, noMove } from '../../../../src/machinery/volumes/moving.ts';
import { DiskCopies } from '../../../../src/storage/local/disk-copies.ts';
import { VolumeMoves } from '../../../../src/storage/local/volume-moves.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import { volumeSpec } from '../../machinery/volumes/volume-spec.ts';

interface Setup {
  /** By their suffixes. */
  files?: Record<string, string>;
  annotations?: Record<string, string>;
  /** The other node's answers, by the last word of the path. It never answers other requests. */
  answers?: Record<string, string>;
}

async function started({ files = {}, annotations = {}, answers = {} }: Setup) {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-moves-'));
  const file = join(dir, 'db.ext4');
  for (const [suffix, content] of Object.entries(files)) writeFileSync(file + suffix, content);

  const clock = new ManualClock();
  const parts = { clock, random: seededRandom(1), logger: silentLogger };
  const client = await testClient();
  await client.create<PersistentVolume>(persistentVolumes, {
    metadata: { name: 'db', annotations: { [localSize]: '4', ...annotations } },
    spec: { ...volumeSpec, csi: localSource('db', 'other') },
  });
  const annotate = async (annotations: Record<string, string | null>) =>
    void (await client.patch(persistentVolumes, 'db', 'merge', { metadata: { annotations } }));

  const requested: string[] = [];
  const unanswered: AbortSignal[] = [];
  const volumes = new Informer<PersistentVolume>({ ...parts, client, resource: persistentVolumes });
  const copies = new DiskCopies({
    ...parts,
    executor: undefined as never,
    fileOf: () => file,
    extend: (path, bytes) => writeFile(path, Buffer.alloc(bytes)),
    checkFreeSpace: async () => {},
  });
  const moves = new VolumeMoves({
    ...parts,
    copies,
    client,
    volumes,
    nodeName: 'own',
    has: async () => false,
    warn: () => undefined,
    annotate: (_volume, annotations) => annotate(annotations),
    async read(_node, path, signal) {
      const word = path.split(/[/?]/)[3]!;
      requested.push(word);
      const response = answers[word];
      if (response !== undefined) return Readable.from([Buffer.from(response)]);
      unanswered.push(signal);
      return abortable(new Promise<never>(() => {}), signal);
    },
  });

  const stop = new AbortController();
  const running = Promise.all([volumes.start(stop.signal), moves.run(stop.signal)]);
  return {
    /** File operations take real time. */
    async until(condition: () => boolean) {
      while (!condition()) await clock.advance(100);
    },
    has: (suffix: string) => existsSync(file + suffix),
    hasRetried: (word: string) => requested.indexOf(word) !== requested.lastIndexOf(word),
    clock,
    copies,
    annotate,
    unanswered,
    step: () => moveOf(client.find(persistentVolumes, 'db') as PersistentVolume)?.step,
    fileWith: (content: string) =>
      readdirSync(dir).find((name) => !name.endsWith('.lineage') && readFileSync(join(dir, name), 'utf8') === content),
    async [Symbol.asyncDispose]() {
      stop.abort(new Error('end of test'));
      await running;
      rmSync(dir, { recursive: true });
    },
  };
}

const leftCopy = { '.resting': 'data', '.lineage': 'a/b' };
const lineage = (path?: string) => JSON.stringify({ lineage: path });

test('a cancelled move stops waiting for its source', async () => {
  await using node = await started({ annotations: { [moveTarget]: 'own' }, answers: { lineage: lineage('a') } });
  await node.until(() => node.unanswered.length > 0);
  assert.is(node.unanswered[0]?.aborted, false);

  await node.annotate(noMove);
  await node.clock.advance(1_000);
  assert.is(node.unanswered[0]?.aborted, true);
});

test('a copy is deleted when the other node has a volume that descends from it', async () => {
  await using node = await started({ files: leftCopy, answers: { stored: 'true', lineage: lineage('a/b/c') } });
  await node.until(() => !node.has('.resting'));
  assert.is(node.fileWith('data'), undefined);
});

test('a copy stays while the other node lacks the volume', async () => {
  await using node = await started({ files: leftCopy, answers: { stored: 'false', lineage: lineage('a/b/c') } });
  await node.until(() => node.hasRetried('stored') || !node.has('.resting'));
  assert.is(node.fileWith('data'), 'db.ext4.resting');
});

test('a copy becomes an orphan when the volume does not descend from it', async () => {
  for (const path of ['a', 'a/bc', undefined]) {
    await using node = await started({ files: leftCopy, answers: { stored: 'true', lineage: lineage(path) } });
    await node.until(() => !node.has('.resting'));
    assert.match(node.fileWith('data') ?? '', 'orphan');
  }
});

test('an incoming volume of another lineage does not overwrite a complete copy', async () => {
  const files = { '.copied': 'data', '.lineage': 'a/b' };
  await using node = await started({
    files,
    annotations: { [moveTarget]: 'own' },
    answers: { blocks: '', lineage: lineage('a') },
  });
  await node.until(() => node.unanswered.length > 0);
  assert.match(node.fileWith('data') ?? '', 'orphan');
});

test('an adopted copy does not overwrite a volume file', async () => {
  await using node = await started({ files: { '': 'data', '.copied': 'copy' } });
  await node.until(() => node.unanswered.length > 0);
  await node.copies.adopt('db');
  assert.is(node.fileWith('copy'), 'db.ext4');
  assert.match(node.fileWith('data') ?? '', 'orphan');
});

test('a copy with a wrong checksum is not verified', async () => {
  const answers = { lineage: lineage('a'), digests: 'x'.repeat(32), blocks: 'data' };
  await using node = await started({ annotations: { [moveTarget]: 'own', [moveStep]: 'resting' }, answers });
  await node.until(() => node.hasRetried('blocks') || node.step() !== 'resting');
  assert.equal([node.step(), node.fileWith('data')], ['resting', 'db.ext4.copying']);
});

test.run();
