/** `kontiki logs` with a kubeconfig, on the real API and one node's real files. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { PodLogs } from '../../../../src/agent/layout/pod-logs.ts';
import { RetainedLogs } from '../../../../src/agent/layout/retained-logs.ts';
import { renameFullLog } from '../../../../src/agent/pod-facts/linux/log-rotation.ts';
import { type PodRecord, podPaths } from '../../../../src/agent/pod-facts/record.ts';
import { NodeLogSearch } from '../../../../src/agent/server/log-search/node-search.ts';
import { serveRetainedLogs } from '../../../../src/agent/server/retained-logs.ts';
import { restoreRecordPrefix } from '../../../../src/api/history/restore-records.ts';
import { kontikiProgram } from '../../../../src/cli/program.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { silentLogger as logger } from '../../../../src/lib/logging/logger.ts';
import { systemClock as clock } from '../../../../src/lib/time/clock.ts';
import type { LogSearchResult, NodeSearch } from '../../../../src/machinery/pods/log-search.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { failure } from '../../../../src/machinery/values/status.ts';
import { nodeNameRecords } from '../../../../src/records/cluster-records.ts';
import type { Operation } from '../../../../src/store/types.ts';
import { suite } from '../../../support/uvu.ts';
import { record } from '../../agent/server/log-search/records.ts';
import { bootstrappedCluster } from '../../api/bootstrapped-cluster.ts';
import { recordedHistory } from '../../api/history/recorded-history.ts';
import { type ListeningApi, listeningApi } from '../../api/listening.ts';

const test = suite('log search command');
const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-log-search-'));
const { signal } = new AbortController();
const retainedLogs = new RetainedLogs({ dataDir, nodeName: 'n1', trashThreshold: () => -Infinity, clock, logger });
const running: PodRecord[] = [];
let shopUid: string;
let it: ListeningApi;
/** The standard error of the last command. */
let notes = '';

const namespaceUids = { of: async () => shopUid };
const logSearch = new NodeLogSearch({ nodeName: 'n1', dataDir, pods: () => running, namespaceUids, retainedLogs, clock });
const agent = createServer(async (request, response) => {
  const { pathname, searchParams } = new URL(request.url!, 'http://agent');
  const body =
    pathname === '/log-search'
      ? await logSearch.search((await json(request)) as NodeSearch, signal)
      : await serveRetainedLogs(retainedLogs, pathname.slice(1).split('/'), searchParams, signal);
  response.end(JSON.stringify(body));
});
const oldAgent = createServer((_, response) => response.writeHead(404).end(JSON.stringify(failure(404, 'NotFound', '').status)));

/** `logs` has the files of each run, by CONTAINER.ATTEMPT. */
async function podWith(name: string, namespace: string, logs: Record<string, string[]>): Promise<PodRecord> {
  const pod = { metadata: { name, namespace, uid: name, ownerReferences: [{ kind: 'StatefulSet', name: name.split('-')[0] }] } };
  const found = { pod, containers: {} } as unknown as PodRecord;
  for (const [run, files] of Object.entries(logs)) {
    const [container = '', attempt] = run.split('.');
    const current = { attempt: Number(attempt), state: 'exited' };
    Object.assign(found.containers, { [container]: { last: found.containers[container]?.current, current } });
    new PodLogs({ dataDir, hostDir: undefined, onHostError: () => undefined, logger }).addContainer(found.pod, container);
    const file = podPaths(dataDir, name).log(container, current.attempt);
    for (const text of files) {
      await renameFullLog(file, 0);
      writeFileSync(file, text);
    }
  }
  return found;
}

/** Standard output, then the error. */
async function logs(user: string, ...words: string[]): Promise<string> {
  const [out, err] = [process.stdout.write, process.stderr.write];
  let printed = '';
  process.stdout.write = (text: string | Uint8Array) => {
    printed += text;
    return true;
  };
  notes = '';
  process.stderr.write = (text: string | Uint8Array) => {
    notes += text;
    return true;
  };
  try {
    await kontikiProgram().parseAsync(['node', 'kontiki', 'logs', '--kubeconfig', join(dataDir, user), ...words]);
    return printed;
  } catch (error) {
    return `${printed}error: ${errorMessage(error)}`;
  } finally {
    [process.stdout.write, process.stderr.write] = [out, err];
  }
}
const result = async (user: string, ...words: string[]): Promise<LogSearchResult> =>
  JSON.parse(await logs(user, ...words, '-o', 'json'));
const texts = async (user: string, ...words: string[]) => (await result(user, ...words)).lines.map(({ text }) => text).join();

test.before(async () => {
  for (const server of [agent, oldAgent]) await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const connectTo = async (node: string) => {
    if (node === 'dead') throw new Error('no route');
    return connect(((node === 'old' ? oldAgent : agent).address() as AddressInfo).port, '127.0.0.1');
  };
  const store = await bootstrappedCluster(Date.now());
  it = await listeningApi({ store, history: await recordedHistory(store), agents: { connect: connectTo } });
  const client = it.api.client();
  await client.create(r.nodes, { metadata: { name: 'n1' } });
  shopUid = (await client.create(r.namespaces, { metadata: { name: 'shop' } })).metadata.uid!;

  for (const [name, resourceNames] of Object.entries({ jane: undefined, joe: ['db-0'] })) {
    const [metadata, options] = [{ name }, { namespace: 'shop' }];
    const rules = [{ apiGroups: [''], resources: ['pods/log'], verbs: ['get'], ...(resourceNames && { resourceNames }) }];
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name };
    await client.create(r.roles, { metadata, rules }, options);
    await client.create(r.roleBindings, { metadata, roleRef, subjects: [{ kind: 'User', name }] }, options);
  }
  for (const name of ['admin', 'jane', 'joe']) {
    const { cert, key } = name === 'admin' ? it.admin : await it.issuer.issue(`CN=${name}`);
    const cluster = { server: `https://127.0.0.1:${it.port}`, 'certificate-authority-data': btoa(it.issuer.ca) };
    const user = { 'client-certificate-data': btoa(cert), 'client-key-data': btoa(key) };
    const contexts = [{ name, context: { cluster: name, user: name, namespace: 'shop' } }];
    const kubeconfig = { clusters: [{ name, cluster }], users: [{ name, user }], contexts, 'current-context': name };
    writeFileSync(join(dataDir, name), JSON.stringify(kubeconfig));
  }

  const restarted = { 'init.0': [record(2, 'x init')], 'main.0': [record(4, 'x crash')], 'main.1': [record(6, 'x \x1b[2J')] };
  running.push(await podWith('web-1', 'shop', restarted), await podWith('db-0', 'shop', { 'main.0': [record(7, 'x db')] }));
  const rotated = [record(1, 'x compressed'), record(3, 'x rotated'), record(5, 'y') + record(5, 'x last')];
  await retainedLogs.keep(await podWith('web-0', 'shop', { 'main.0': rotated }), shopUid);
  await retainedLogs.keep(await podWith('web-9', 'shop', { 'main.0': [record(0, 'x earlier')] }), 'earlier');
  await retainedLogs.keep(await podWith('test', 'preview', { 'main.0': [record(0, 'x preview')] }), 'gone');
});

test.after(async () => {
  await it.close();
  for (const server of [agent, oldAgent]) server.close().closeAllConnections();
  rmSync(dataDir, { recursive: true });
});

test('a workload has the lines of all runs and files of its running and deleted pods, in time order and escaped', async () => {
  const lines = [
    '0/main x compressed',
    '1/init x init',
    '0/main x rotated',
    '1/main x crash',
    '0/main x last',
    '1/main x \\u001b[2J',
  ];
  const expected = lines.map((line, index) => `2020-01-01T00:00:00.00${index + 1}Z web-${line}\n`);
  assert.is(await logs('jane', 'sts/web', '--grep', 'x'), expected.join(''));
});

test('a namespace is searched by time, container and number of lines', async () => {
  assert.is(
    await texts('jane', '--since', '2020-01-01T00:00:00.004Z', '--until', '2020-01-01T00:00:00.005Z'),
    'x crash,y,x last',
  );
  assert.is(await texts('jane', '--until', '1h', '-c', 'init'), 'x init');
  const { lines, truncated, oldest } = await result('jane', '--grep', 'X', '-i', '--tail', '1');
  assert.equal([lines[0]?.text, truncated, oldest?.pod], ['x db', true, 'web-0']);
});

test('without a search it shows only deleted pods', async () => {
  assert.match(await logs('jane', 'sts/web'), /^==> web-0\/main .*\nx rotated\ny\nx last\n$/);
});

test('a typo is an error, and a search without a match is none', async () => {
  const typos = ['sts/wbe', '-n shpo', '-n shpo sts/web', '-c mian', '--since yesterdy', '--until 5', '--since 1h --until 2h'];
  for (const words of [...typos, '--grep (', '--grep [[:digit:]]', '--tail 10001', '--follow', '--list'])
    assert.match(await logs('admin', '--grep', 'x', ...words.split(' ')), /^error: /, words);
  assert.is(await logs('admin', '--grep', 'absent'), '');
});

test('a user gets only the logs that they may read', async () => {
  assert.is(await texts('joe', 'db-0', '--grep', 'x'), 'x db');
  const refused = [
    'joe --grep x',
    'joe sts/db --grep x',
    'joe web-1 --grep x',
    'jane -n preview test',
    'jane -n preview --grep x',
  ];
  for (const words of [...refused, 'jane --deleted-namespace --grep x', 'jane --deleted-namespace web-9'])
    assert.match(await logs(...(words.split(' ') as [string])), /^error: .*forbidden/, words);
});

test('an administrator reads a deleted namespace, and its successor inherits nothing', async () => {
  assert.match(await logs('admin', '-n', 'preview', 'pod/test'), /^x preview$/m);
  assert.is(await texts('admin', '-n', 'preview', '--grep', 'x'), 'x preview');

  assert.is(await texts('admin', '--grep', 'earlier'), '');
  assert.match(await logs('admin', 'web-9'), /^error: /);
  assert.is(await texts('admin', '--grep', 'x', '--deleted-namespace'), 'x earlier');
  assert.match(await logs('admin', 'web-9', '--deleted-namespace'), /^x earlier$/m);
});

test('all namespaces are searched only with the cluster-wide permission, and the lines name theirs', async () => {
  const found = await logs('admin', '-A', '--grep', 'x (db|earlier|preview)');
  assert.equal(found.match(/\S+\/main/g)?.sort(), ['preview/test/main', 'shop/db-0/main', 'shop/web-9/main']);
  for (const words of ['jane -A --grep x', 'joe -A db-0 --grep x'])
    assert.match(await logs(...(words.split(' ') as [string])), /^error: .*forbidden/, words);
  for (const words of ['-A', '-A --list', '-A -n shop --grep x'])
    assert.match(await logs('admin', ...words.split(' ')), /^error: --all-namespaces/, words);

  await logs('admin', '--grep', 'preview');
  assert.match(notes, 'shop');
});

test('pages neither lose nor repeat a line', async () => {
  const all = Array.from({ length: 10_020 }, (_, index) => String(index));
  const log = all.map((text, index) => record(1_000 + Math.floor(index / 50), text)).join('');
  running.push(await podWith('busy-0', 'shop', { 'main.0': [log] }));
  const last = await logs('jane', 'busy-0', '--until', '1h');
  const first = await logs('jane', 'busy-0', '--until', /--until (\S+)/.exec(notes)![1]!);
  running.pop();
  assert.equal((first + last).match(/\d+$/gm), all);
});

test('the next page is earlier also if a whole page has one time', async () => {
  const log = ['a', 'b', 'c', 'd', 'e'].map((text, index) => record(index === 0 ? 1_000 : 1_001, text)).join('');
  running.push(await podWith('burst-0', 'shop', { 'main.0': [log] }));
  const last = await logs('jane', 'burst-0', '--tail', '2', '--until', '1h');
  const first = await logs('jane', 'burst-0', '--tail', '2', '--until', /--until (\S+)/.exec(notes)![1]!);
  running.pop();
  assert.equal((first + last).match(/\w$/gm), ['a', 'd', 'e']);
});

test('after a restore of the namespace, only an administrator gets its earlier logs', async () => {
  const value = Buffer.from(JSON.stringify({ createdUid: shopUid }));
  await it.store.write({ conditions: [], operations: [{ type: 'put', key: `${restoreRecordPrefix}1`, value }] }, signal);
  assert.equal([await texts('admin', '--grep', 'earlier'), await texts('jane', '--grep', 'earlier')], ['x earlier', '']);
  // As `why` asks for its callers.
  assert.equal((await it.api.retainedLogs(signal).list(new URLSearchParams('namespace=shop&of=pod/web-9'))).items, []);
});

test('a search names the nodes that were removed in its time range', async () => {
  const write = (operation: Operation) => it.store.write({ conditions: [], operations: [operation] }, signal);
  const removed = async (...words: string[]) => (await result('jane', '--grep', 'db', ...words)).removed.map(({ node }) => node);
  for (const name of ['first', 'second']) await write(nodeNameRecords.at(name).put('id'));
  assert.equal(await removed(), []);
  await write(nodeNameRecords.at('first').delete());
  assert.equal(await removed(), ['first']);
  await write(nodeNameRecords.at('second').delete());
  assert.equal(await removed('--since', '1h'), ['first', 'second']);
  assert.match(notes, 'second');
  assert.match(await logs('jane', 'sts/lost', '--grep', 'x'), /^error: .*second/);
});

test('nodes that cannot search fail the command after the lines of the others', async () => {
  for (const name of ['dead', 'old']) await it.api.client().create(r.nodes, { metadata: { name } });
  assert.match(await logs('jane', '--grep', 'db'), /x db\nerror: .*dead/);
  assert.not.match(await logs('jane', 'sts/lost', '--grep', 'x'), 'spelling');

  const [document = '', error] = (await logs('jane', '--grep', 'db', '-o', 'json')).split('error: ');
  assert.ok(error);
  const { lines, incomplete } = JSON.parse(document);
  assert.equal(
    [lines.length, ...incomplete],
    [1, { node: 'dead', reason: 'Unreachable' }, { node: 'old', reason: 'Unsupported' }],
  );
});

test.run();
