/** The backup target from a workstation: the command's side, two nodes behind the real API, and their backup processes. */
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { defaultRoles, laterRoles } from '../../../../src/api/access/rbac/default-roles.ts';
import { ruleAllowsPath } from '../../../../src/api/access/rbac/rules.ts';
import { markDeleted } from '../../../../src/backup/points/deletions.ts';
import { type BackupTarget, claimsAtOnce, readsAtOnce, type TargetSettings } from '../../../../src/backup/target.ts';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import { asJson, decodeReply, encodeReply, keepaliveMs } from '../../../../src/backup/targets/relayed.ts';
import { writeChecked } from '../../../../src/backup/volumes/blobs.ts';
import type { Api } from '../../../../src/cli/client/api-access.ts';
import { controlPath } from '../../../../src/cli/client/cluster-call.ts';
import { TargetRelay } from '../../../../src/cli/recovery/target-relay.ts';
import { TargetProcesses } from '../../../../src/cluster/backup/linux/target-processes.ts';
import { targetHandlers } from '../../../../src/cluster/backup/target-call.ts';
import { ownPathsOf } from '../../../../src/daemon/control/own-paths.ts';
import { errorCode, errorMessage, KontikiError } from '../../../../src/lib/errors.ts';
import { encodeFrame } from '../../../../src/lib/streams/frames.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { createHttpClient } from '../../../../src/machinery/client/http-client.ts';
import type { LastBackup } from '../../../../src/rpc/messages/backup.ts';
import type { Handlers } from '../../../../src/rpc/table.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { accessKey, startS3Server } from '../../../support/s3-server.ts';
import { test } from '../../../support/uvu.ts';
import { backUpImage, restoredImage } from '../../../support/volume-backups.ts';
import { listeningApi } from '../../api/listening.ts';
import { kubeconfigOf, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';
import { printed } from '../printed.ts';

const root = mkdtempSync(join(tmpdir(), 'kontiki-relay-'));
const processes = new TargetProcesses(root);
const directory = (name: string): TargetSettings => ({ to: join(root, name), onRootDisk: true, s3: { addressing: 'auto' } });

const places: Record<string, TargetSettings> = {};
let last: LastBackup | undefined;
/** Only the nodes in it answer their peers. */
const running = new Set<string>();

function node(nodeName: string): Handlers<'POST /backup/target'> {
  return targetHandlers({
    nodeName,
    clusterId: 'c',
    settings: () => ({ place: places[nodeName]!, everyMs: 1, keep: 1 }),
    isFromFile: () => false,
    last: () => last,
    backUp: async () => ({ ...last!, nodeName }),
    send: (...request) => processes.send(...request),
    peer: (name) =>
      running.has(name)
        ? { stream: (_call, body, signal) => node(name)['POST /backup/target'](body as never, signal, { nodeName } as never) }
        : undefined,
    clock: systemClock,
  });
}

const pathsOf = (nodeName: string) => ownPathsOf({ routes: () => node(nodeName) } as never);

/** As behind a load balancer, `answering` is asked for each request. */
function open(answering: () => string = () => 'a'): Promise<TargetRelay> {
  const stream: Api['stream'] = async (_method, path, body, signal) =>
    Readable.from(
      (await pathsOf(answering()).get(path)!.post!(body, signal!, {
        user: { name: 'admin', groups: [] },
      } as never)) as AsyncIterable<Uint8Array>,
    );
  return TargetRelay.open({ stream } as Api);
}

const read = (target: BackupTarget, path: string) => buffer(target.read(path)).then(String, errorCode);

test.before.each(() => {
  for (const name of ['a', 'b']) {
    places[name] = directory(name);
    rmSync(join(root, name), { recursive: true, force: true });
    mkdirSync(join(root, name));
    running.add(name);
  }
  last = undefined;
});
test.after(() => {
  processes.close();
  rmSync(root, { recursive: true });
});

test('a volume is restored through a node, and errors keep their codes', async () => {
  const image = Buffer.from(crypto.getRandomValues(new Uint8Array(65_536)))
    .toString('hex')
    .repeat(24);
  const { path } = await backUpImage(new DirectoryTarget({ dir: places.a!.to, onRootDisk: true }), 0, Buffer.from(image));
  writeFileSync(join(root, 'a', 'large'), image);
  const { files } = (await open()).target;

  assert.ok(String(await restoredImage(files, path)) === image && (await read(files, 'large')) === image);
  assert.equal([await files.dirs(''), await files.list('')], [['volumes'], [{ name: 'large', bytes: image.length }]]);
  assert.equal([await read(files, 'none'), await read(files, 'volumes')], ['NoSuchBackup', 'EISDIR']);

  rmSync(places.a!.to, { recursive: true });
  assert.is(await files.list('volumes').catch(errorCode), 'NoPlace');
});

test('a reader that leaves a reply unread gets no error, and ends no other read', async () => {
  const dir = mkdtempSync(join(root, 'sockets-'));
  const own = new TargetProcesses(dir);
  const send = (path: string) => own.send(places.a!, { verb: 'read', path }, new AbortController().signal);
  const large = Buffer.alloc(4 << 20);
  writeFileSync(join(root, 'a', 'large'), large);
  writeFileSync(join(root, 'a', 'small'), 'x');

  try {
    const [other, left] = [send('large'), send('large')];
    const first = (await other.next()).value as Uint8Array;
    await left.next();
    await left.return(undefined);

    const unread = connect(join(dir, 'target0.sock')).pause();
    unread.write(encodeFrame(Buffer.from(JSON.stringify({ verb: 'read', path: 'small' }))));
    // Meanwhile the process sends that whole reply.
    await buffer(send('large'));
    await once(unread.destroy(), 'close');

    assert.is(first.length + (await buffer(other)).length, large.length);
  } finally {
    own.close();
  }
});

test('no path leaves the directory, and only markers are written', async () => {
  writeFileSync(join(root, 'b', 'secret'), 'hush');
  symlinkSync('../b', join(root, 'a', 'volumes'));
  symlinkSync('../b/secret', join(root, 'a', 'link'));
  const { files } = (await open()).target;

  for (const path of ['../b/secret', 'x/../../b/secret', join(root, 'b/secret'), 'link', 'volumes/secret', 'x\0', 5 as never])
    assert.is(await read(files, path), 'Unsupported', path);
  for (const path of ['..', 'volumes']) assert.is(await files.list(path).catch(errorCode), 'Unsupported');
  assert.is(await markDeleted(files, 'volumes/new/x.volume').catch(errorCode), 'Unsupported');
  assert.not.ok(existsSync(join(root, 'b', 'new')));

  rmSync(join(root, 'a', 'volumes'));
  for (const path of ['x.snapshot', 'volumes/x.volume'])
    assert.is(await writeChecked(files, path, Buffer.from('x')).catch(errorCode), 'Unsupported');
  await markDeleted(files, 'volumes/x.volume');
  assert.is(readFileSync(join(root, 'a/volumes/x.volume.deleted'), 'utf8'), '');
});

test('no path leaves the prefix of a bucket, and its keys stay on the node', async () => {
  const s3 = await startS3Server();
  try {
    const keys = { accessKeyId: accessKey.id, secretAccessKey: accessKey.secret };
    places.a = { to: 's3://backups/ours', onRootDisk: false, s3: { addressing: 'path', endpoint: s3.url, ...keys } };
    s3.objects.set('backups/ours/x', Buffer.from('ours')).set('backups/theirs/x', Buffer.from('theirs'));
    const relay = await open();

    const found = await Promise.all(
      ['x', '../theirs/x', '..\\theirs/x', '%2e%2e/theirs/x'].map((path) => read(relay.target.files, path)),
    );
    assert.equal(found, ['ours', 'Unsupported', 'Unsupported', 'NoSuchBackup']);
    for (const key of Object.values(keys)) assert.not.match(JSON.stringify(relay.description), key);
  } finally {
    await s3.close();
  }
});

test('all reads of a list are in flight at once, through the API and a backup process', async () => {
  const names = Array.from({ length: claimsAtOnce * readsAtOnce }, (_, index) => `file-${index}`);
  const allArrived = Promise.withResolvers<void>();
  const s3 = await startS3Server({
    delay() {
      if (s3.requests.length === names.length) allArrived.resolve();
      return allArrived.promise;
    },
  });
  const it = await listeningApi({ own: new Map([[controlPath, pathsOf('a').get(controlPath)!]]) });
  const client = createHttpClient({ url: `https://127.0.0.1:${it.port}`, ca: it.issuer.ca, ...it.admin });
  try {
    const keys = { accessKeyId: accessKey.id, secretAccessKey: accessKey.secret };
    places.a = { to: 's3://backups', onRootDisk: false, s3: { addressing: 'path', endpoint: s3.url, ...keys } };
    for (const name of names) s3.objects.set(`backups/${name}`, Buffer.from(name));

    const stream: Api['stream'] = (...request) => client.stream(...request);
    const { files } = (await TargetRelay.open({ stream } as Api)).target;
    assert.equal(await Promise.all(names.map((name) => read(files, name))), names);
    assert.is(s3.requests.length, names.length);
  } finally {
    client.close();
    await it.close();
    await s3.close();
  }
});

test('the node of the last backup serves the whole command, unless it is down', async () => {
  for (const name of ['a', 'b']) writeFileSync(join(root, name, 'file'), name);
  last = { name: 'x', to: places.b!.to, nodeName: 'b', savedMs: 0, bytes: 0 };
  let requests = 0;
  const relay = await open(() => 'ab'[requests++ % 2]!);
  const { files } = relay.target;
  assert.equal([await read(files, 'file'), await read(files, 'file'), (await relay.backUp()).nodeName], ['b', 'b', 'b']);

  places.b = places.a!;
  assert.is(await read(files, 'file'), 'Server', 'the target has changed');

  running.delete('b');
  assert.is((await open()).description.nodeName, 'a');
});

test('a reply that is cut off anywhere is an error that says nothing about the file', async () => {
  async function* failing(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('part');
    throw new KontikiError('EIO', 'bad sector');
  }
  const reply = await buffer(encodeReply(failing(), systemClock));
  const outcome = (bytes: number) => buffer(decodeReply(Readable.from([reply.subarray(0, bytes)]))).catch(errorCode);

  for (let bytes = 0; bytes < reply.length; bytes++) assert.is(await outcome(bytes), 'Server');
  assert.is(await outcome(reply.length), 'EIO');
});

test('a slow reply sends keepalives', async () => {
  const clock = new ManualClock();
  const { promise, resolve } = Promise.withResolvers<string>();
  const reply = encodeReply(
    asJson(() => promise),
    clock,
  );
  const first = reply.next();
  await clock.advance(keepaliveMs);
  const keepalive = (await first).value;

  resolve('done');
  assert.is(String(await buffer(decodeReply(Readable.from([keepalive, await buffer(reply)])))), '"done"');
});

test('of the built-in roles only cluster-admin may call, and neither a node nor a wildcard for resources', async () => {
  const request = { verb: 'post', path: controlPath };
  const allowed = [...defaultRoles, ...laterRoles].filter(({ rules }) => rules?.some((rule) => ruleAllowsPath(rule, request)));
  assert.equal(
    allowed.map(({ metadata }) => metadata.name),
    ['cluster-admin'],
  );

  const it = await listeningApi({ own: new Map([[controlPath, pathsOf('a').get(controlPath)!]]) });
  try {
    const post = (path: string, body: object, agent = it.agents.admin) =>
      it.request(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }, agent);
    const [apiGroup, metadata] = ['rbac.authorization.k8s.io', { name: 'resources' }];
    const rules = [
      { apiGroups: ['*'], resources: ['*'], verbs: ['*'] },
      { nonResourceURLs: ['*'], verbs: ['get'] },
    ];
    const binding = {
      roleRef: { apiGroup, kind: 'ClusterRole', ...metadata },
      subjects: [{ apiGroup, kind: 'User', name: 'ann' }],
    };
    assert.is((await post(`/apis/${apiGroup}/v1/clusterroles`, { metadata, rules })).code, 201);
    assert.is((await post(`/apis/${apiGroup}/v1/clusterrolebindings`, { metadata, ...binding })).code, 201);

    const call = { call: 'POST /backup/target', body: { verb: 'describe' } };
    assert.is((await post(controlPath, call)).code, 200);
    for (const subject of ['CN=ann', 'CN=system:node:a, O=system:nodes'])
      assert.is((await post(controlPath, call, it.as(await it.issuer.issue(subject)))).code, 403, subject);
  } finally {
    await it.close();
  }
});

test('a refusal or another kind of server stops each command at its first request', async () => {
  const commands = [
    'status',
    'backup create',
    'backup create --volumes',
    'backup list',
    'backup verify',
    'backup init',
    'volume backup list',
  ];
  const refusals = [
    [{ code: 403, reason: 'Forbidden' }, 'cluster-admin'],
    [{ code: 400, reason: 'BadRequest' }, '--context'],
  ] as const;

  for (const [status, named] of refusals) {
    await withMockApi({ kind: 'Status', status: 'Failure', message: 'no', ...status }, async ({ cluster, write, asked }) => {
      process.env.KUBECONFIG = write('config', kubeconfigOf('shop', cluster, { token: 'abc' }));
      for (const command of commands) {
        assert.match(await printed(...command.split(' ')).catch(errorMessage), named);
        assert.equal(
          asked.splice(0).map(({ path }) => path),
          [controlPath],
          command,
        );
      }
    });
  }
});

test('no volume is backed up if the file for the state cannot be written', () =>
  withMockApi({}, async ({ cluster, write, asked, dir }) => {
    process.env.KUBECONFIG = write('config', kubeconfigOf('shop', cluster, { token: 'abc' }));
    symlinkSync(join(dir, 'absent/state'), join(dir, 'link'));
    for (const file of ['absent/state', 'link'])
      assert.is(await printed('backup', 'create', '--volumes', join(dir, file)).catch(errorCode), 'ENOENT');
    assert.equal(new Set(asked.map(({ path }) => path)), new Set([controlPath]));
  }));

test.run();
