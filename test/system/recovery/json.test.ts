/** The JSON output of `kontiki quorum recover` and `kontiki backup restore`: always exactly one document. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { test } from '../../support/uvu.ts';
import {
  clusterRecords,
  empty,
  snapshotPieces,
  withDir,
  write,
  writePeer,
} from '../../unit/cluster/backup/recovery/cluster-files.ts';

const members = ['one', 'two', 'three'];
const entries = [write(1, 1, clusterRecords('old', members)), empty(2, 2)];

/** Runs `kontiki` as the node `nodeName` with its data in `dir`. */
function kontiki(dir: string, nodeName: string, ...words: string[]) {
  const config = join(dir, 'config.json');
  writeFileSync(config, JSON.stringify({ nodeName, nodeIp: '127.0.0.1', dataDir: join(dir, 'data') }));
  const { status, stdout, stderr } = spawnSync('./kontiki', [...words, '--config', config, '-o', 'json'], { encoding: 'utf8' });
  return { status, output: JSON.parse(stdout), stderr };
}

test('recover reports directories and plan, changes nothing without --yes, and then reports what it did', async () => {
  await withDir(async (dir) => {
    const none = kontiki(dir, 'one', 'quorum', 'recover', '--yes');
    assert.equal([none.status, none.output.done, none.output.problem, none.output.folders], [1, false, 'NothingToRecover', []]);

    const dataDir = join(dir, 'data');
    await writePeer(dataDir, { nodeName: 'one', members: ['one'], term: 2, entries, committed: 1, applied: 1 });
    const request = kontiki(dir, 'one', 'quorum', 'recover');
    assert.equal([request.status, request.output.done, request.output.problem], [1, false, 'Usage']);
    assert.match(request.output.message, /nothing was changed/);
    assert.is(request.output.folders[0].last.index, 2);
    assert.equal([request.output.plan.log, request.output.plan.uncertain[0].index], [dataDir, 2]);

    const { status, output, stderr } = kontiki(dir, 'one', 'quorum', 'recover', '--yes');
    assert.equal([status, stderr, output.done, output.outcome.formerClusterId], [0, '', true, 'old']);
    assert.equal([output.plan, output.folders], [request.output.plan, request.output.folders]);
  });
});

test('restore reports the snapshot, then the new cluster', async () => {
  await withDir(async (dir) => {
    const file = join(dir, 'snapshot');
    writeFileSync(file, Buffer.concat(await snapshotPieces(entries)));
    const request = kontiki(dir, 'fresh', 'backup', 'restore', file);
    assert.equal([request.status, request.output.done, request.output.problem], [1, false, 'Usage']);
    assert.is(request.output.snapshot.objects.nodes, 3);
    const { status, output } = kontiki(dir, 'fresh', 'backup', 'restore', file, '--yes');
    assert.equal([status, output.done, output.snapshot], [0, true, request.output.snapshot]);
    assert.equal(output.outcome.nodes.sort(), [...members].sort());
  });
});

test.run();
