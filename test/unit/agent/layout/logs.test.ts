/** Log files from their rotation to their expiry. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import { NamespaceUids } from '../../../../src/agent/layout/namespace-uids.ts';
import { PodLogs } from '../../../../src/agent/layout/pod-logs.ts';
import { purgeRetainedLogs, RetainedLogs } from '../../../../src/agent/layout/retained-logs.ts';
import { expired } from '../../../../src/agent/layout/retention.ts';
import { purgeOldLogs, renameFullLog, rotatedFiles } from '../../../../src/agent/pod-facts/linux/log-rotation.ts';
import { type PodRecord, podPaths } from '../../../../src/agent/pod-facts/record.ts';
import { serveRetainedLogs } from '../../../../src/agent/server/retained-logs.ts';
import { silentLogger as logger } from '../../../../src/lib/logging/logger.ts';
import { systemClock as clock } from '../../../../src/lib/time/clock.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import type { RetainedText } from '../../../../src/machinery/pods/retained-logs.ts';
import { namespaces, pods } from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { testRegistry } from '../../api/widgets.ts';

const test = suite('log files');
const { signal } = new AbortController();
const pod = { metadata: { name: 'long'.repeat(63), namespace: 'shop', uid: 'u' } } as Pod;
const record = { pod, containers: { main: { current: { attempt: 0, state: 'exited' } } } } as unknown as PodRecord;
const line = (text: string) => `2026-01-01T00:00:00Z stdout F ${text}\n`;
let dataDir: string;
let file: string;

test.before.each(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'kontiki-logs-'));
  new PodLogs({ dataDir, hostDir: undefined, onHostError: () => undefined, logger }).addContainer(pod, 'main');
  file = podPaths(dataDir, 'u').log('main', 0);
});
test.after.each(() => rmSync(dataDir, { recursive: true }));

const open = (threshold = Number.NEGATIVE_INFINITY) =>
  new RetainedLogs({ dataDir, nodeName: 'n', trashThreshold: () => threshold, clock, logger });
const read = (namespaceUid: string, query = '') =>
  serveRetainedLogs(
    open(),
    ['retained-logs', namespaceUid, 'u', 'main', '0'],
    new URLSearchParams(query),
    signal,
  ) as Promise<RetainedText>;

test("rotation keeps four files under the kubelet's names, all but the newest compressed", async () => {
  for (const text of 'abcdef') {
    writeFileSync(file, text);
    assert.ok(await renameFullLog(file, 0));
  }

  const files = await rotatedFiles(file);
  for (const name of files) assert.match(name, /\/0\.log\.\d{8}-\d{6}(\.gz)?$/);
  const contents = files.map((name, index) => (index < 3 ? gunzipSync(readFileSync(name)) : readFileSync(name)));
  assert.is(contents.join(''), 'cdef');

  purgeOldLogs(dataDir);
  assert.equal(await rotatedFiles(file), []);
});

test("the next agent serves a deleted pod's log across its last rotation, and only for its namespace", async () => {
  writeFileSync(file, line('one') + line('two'));
  await renameFullLog(file, 0);
  writeFileSync(file, line('three'));
  for (let repeat = 0; repeat < 2; repeat++) await open().keep(record, 'first');

  assert.equal(await read('first'), { text: 'one\ntwo\nthree\n', truncated: false });
  assert.is((await read('first', 'tailLines=2')).text, 'two\nthree\n');
  assert.is(await read('second').catch(({ code }) => code), 404);
  assert.equal(await open().list({ name: 'shop', uid: 'second' }), []);
});

test('a long log is cut at the start of a line', async () => {
  writeFileSync(file, line('x'.repeat(9_999)).repeat(300));
  await open().keep(record, 'first');
  const { text, truncated } = await read('first');
  assert.equal([truncated, text.length], [true, 209 * 10_000]);
});

test('retained logs are given up on a full disk', async () => {
  writeFileSync(file, line('one'));
  await open().keep(record, 'first');
  assert.not.ok(await open().expire());
  assert.ok(await open(Number.POSITIVE_INFINITY).expire());
  assert.equal(readdirSync(join(dataDir, 'logs/retained')), []);

  await open().keep(record, 'first');
  assert.ok(purgeRetainedLogs(dataDir, logger) > 0);
  assert.equal(await open().list({ name: 'shop', uid: 'first' }), []);
});

test('logs expire by age; above the other limits, the largest namespace loses its oldest', () => {
  const all = ['quiet', 'loud', 'loud', 'loud'].map((namespaceUid, deletedAtMs) => ({ namespaceUid, deletedAtMs, bytes: 10 }));
  const due = (limits: object) => expired(all, 10, { ageMs: 11, bytes: 40, pods: 4, ...limits }).map((one) => one.deletedAtMs);
  assert.equal([{}, { ageMs: 10 }, { bytes: 25 }, { pods: 3 }].map(due), [[], [0], [1, 2], [1]]);
});

test('a pod that has outlived its namespace is not assigned to the next one of that name', async () => {
  const { client } = await testRegistry({ namespaces: ['shop'] });
  const namespace = await client.get(namespaces, 'shop');
  const spec = { containers: [{ name: 'main', image: 'app' }] };
  const successor = await client.create(pods, { metadata: { name: pod.metadata.name }, spec }, { namespace: 'shop' });
  mkdirSync(podPaths(dataDir, successor.metadata.uid!).dir);

  const uids = new NamespaceUids({ dataDir, client, clock, logger, signal });
  for (const each of [pod, successor]) await uids.add({ pod: each });
  assert.equal([uids.take('u'), uids.take(successor.metadata.uid!)], [undefined, namespace.metadata.uid]);
});

test("removing a pod's logs leaves those of its successor with the same name", async () => {
  const logs = new PodLogs({ dataDir, hostDir: undefined, onHostError: () => undefined, logger });
  logs.addContainer({ ...pod, metadata: { ...pod.metadata, uid: 'v' } }, 'main');
  await logs.remove('u');
  assert.equal(logs.podUids(), ['v']);
});

test.run();
