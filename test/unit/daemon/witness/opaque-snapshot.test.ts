/** What a witness stores instead of the state, and how it catches a node up with it. */

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Entry } from '../../../../src/consensus/types.ts';
import { snapshotFiles } from '../../../../src/daemon/witness/linux/snapshot-files.ts';
import { OpaqueSnapshot, type OpaqueSnapshotOptions } from '../../../../src/daemon/witness/opaque-snapshot.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { watchedLoops } from '../../../support/failing-loops.ts';
import { test } from '../../../support/uvu.ts';
import { Cluster, statusOf, text, until } from '../../consensus/cluster.ts';

const dir = mkdtempSync(join(tmpdir(), 'witness-'));
const file = join(dir, 'snapshot');
const limits = { bytesMin: 1 << 20, bytesMax: 1 << 20, entriesMax: 10 };

/** A download runs in the background, and can outlast its test. */
const writes: Promise<number>[] = [];
const trackedFiles: typeof snapshotFiles = {
  ...snapshotFiles,
  write(path, snapshot) {
    const written = snapshotFiles.write(path, snapshot);
    writes.push(written);
    return written;
  },
};
test.after.each(async () => {
  await Promise.allSettled(writes.splice(0));
});
test.after(() => rmSync(dir, { recursive: true }));

async function* chunks(...parts: string[]): AsyncGenerator<Uint8Array> {
  for (const part of parts) yield text(part);
}

const entries = (from: number, to: number): Entry[] =>
  Array.from({ length: to - from + 1 }, (_, at) => ({ index: from + at, term: 2, kind: 'normal', data: text('x') }));

const kept = (download: OpaqueSnapshotOptions['download'], logger = silentLogger) => {
  rmSync(file, { force: true });
  return new OpaqueSnapshot({ file, download, snapshotFiles: trackedFiles, host: linuxHost(), logger, limits });
};

async function contentOf(snapshot: OpaqueSnapshot): Promise<string> {
  const { chunks: parts } = await snapshot.snapshot(new AbortController().signal);
  let all = '';
  for await (const part of parts) all += Buffer.from(part);
  return all;
}

const never = () => Promise.reject(new Error('nobody is there'));

test('what a leader has sent is there after a restart, byte for byte', async () => {
  const snapshot = kept(never);
  assert.equal(snapshot.durable(), { index: 0, term: 0 });
  await snapshot.restore({ index: 7, term: 2 }, chunks('one ', 'two'));
  const again = new OpaqueSnapshot({ file, download: never, snapshotFiles, host: linuxHost(), logger: silentLogger });
  assert.equal(again.durable(), { index: 7, term: 2 });
  assert.is(await contentOf(again), 'one two');
});

test('a snapshot that breaks off changes nothing', async () => {
  const snapshot = kept(never);
  await snapshot.restore({ index: 7, term: 2 }, chunks('good'));
  const broken = (async function* () {
    yield text('ba');
    throw new Error('the leader has gone');
  })();
  await snapshot.restore({ index: 9, term: 2 }, broken).then(
    () => assert.unreachable(),
    (error: Error) => assert.match(error.message, 'the leader has gone'),
  );
  assert.equal([snapshot.durable(), await contentOf(snapshot)], [{ index: 7, term: 2 }, 'good']);
});

test('a newer snapshot is fetched when the log has grown, and counts once the log has reached it', async () => {
  const snapshot = kept(async () => ({ from: 'a', index: 20, term: 2, chunks: chunks('newer') }));
  await snapshot.apply(entries(1, 10));
  await snapshot.apply(entries(11, 12));
  await until(() => existsSync(`${file}.new`));
  assert.is(snapshot.durable().index, 0, 'a restart must find the entry in the log');
  await snapshot.apply(entries(13, 20));
  await until(() => snapshot.durable().index > 0);
  assert.equal([snapshot.durable(), await contentOf(snapshot)], [{ index: 20, term: 2 }, 'newer']);
});

test('a witness that joins late starts with a snapshot from the leader', async () => {
  const cluster = new Cluster({ logEntriesMax: 20 });
  try {
    const a = await cluster.start('a', true);
    for (let n = 0; n < 60; n++) await a.node.propose(text(String(n)));
    await until(() => statusOf(a).firstIndex > 10);
    const snapshot = kept(never);
    const w = await cluster.start('w', false, { isWitness: true, stateMachine: snapshot });
    await a.node.changeMembership({ type: 'addLearner', peer: 'w' });
    await until(() => statusOf(w).lastIndex === statusOf(a).lastIndex);
    assert.ok(snapshot.durable().index > 10);
    assert.equal(w.fatal, []);
    await a.node.changeMembership({ type: 'promote', peer: 'w' });
    await a.node.propose(text('with both'));
  } finally {
    await cluster.stop();
  }
});

test('a node that is behind the compacted log gets the snapshot from the witness, and then becomes leader', async () => {
  const cluster = new Cluster({ electionTicks: 20, logEntriesMax: 20 });
  try {
    const a = await cluster.start('a', true);
    const snapshot = kept(async () => ({ from: 'a', ...(await a.stateMachine.snapshot()) }));
    const b = await cluster.start('b');
    const w = await cluster.start('w', false, { isWitness: true, stateMachine: snapshot });
    for (const peer of ['b', 'w']) {
      await a.node.changeMembership({ type: 'addLearner', peer });
      await a.node.changeMembership({ type: 'promote', peer });
    }
    cluster.cut.add('b');
    // The witness checks for a newer snapshot when something is written.
    let writes = 0;
    while (writes < 80 || statusOf(w).firstIndex <= 40) await a.node.propose(text(String(writes++)));
    assert.ok(statusOf(b).lastIndex < 20);
    await cluster.kill('a');
    cluster.cut.delete('b');
    assert.is((await cluster.leader('w')).id, 'b');
    await b.node.propose(text('more'));
    await until(() => b.stateMachine.items.length > writes);
    const { items, restores } = b.stateMachine;
    assert.equal([items.length, items.at(-2), restores], [writes + 1, String(writes - 1), 1]);
  } finally {
    await cluster.stop();
  }
});

test('a download that fails is a failing loop, until the witness has a newer snapshot', async () => {
  const { logger, failing } = watchedLoops(linuxHost().clock);
  const snapshot = kept(() => Promise.reject(new Error('no space')), logger);
  await snapshot.apply(entries(1, 12));
  await until(() => failing().length > 0);

  await snapshot.restore({ index: 20, term: 2 }, chunks('newer'));
  assert.equal(failing(), []);
});

test.run();
