/** The bucket of `kontiki setup backups` and of `doctor`, as the nodes see it. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import type { S3Settings, TargetSettings } from '../../../../src/backup/target.ts';
import { openTarget } from '../../../../src/backup/targets/index.ts';
import type { Api } from '../../../../src/cli/client/api-access.ts';
import { examineBucket } from '../../../../src/cli/nodes/remote-doctor.ts';
import { setUpBackups } from '../../../../src/cli/setup/backups.ts';
import { askBucket, checkBucket } from '../../../../src/cli/setup/bucket.ts';
import { readSettings } from '../../../../src/cli/setup/changes.ts';
import { serveRequest } from '../../../../src/cluster/backup/linux/target-server.ts';
import { targetHandlers } from '../../../../src/cluster/backup/target-call.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { type Clock, systemClock } from '../../../../src/lib/time/clock.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { localDriver, onNode } from '../../../../src/machinery/volumes/local.ts';
import type { TargetCall } from '../../../../src/rpc/messages/backup.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { accessKey, type S3Server, startS3Server } from '../../../support/s3-server.ts';
import { test } from '../../../support/uvu.ts';
import { bareTestClient } from '../../api/test-client.ts';

const keys = { accessKeyId: accessKey.id, secretAccessKey: accessKey.secret };
const placeAt = (endpoint: string): TargetSettings => ({
  to: 's3://backups/k',
  onRootDisk: false,
  s3: { endpoint, addressing: 'auto', ...keys },
});

/** The pauses between attempts take no time. */
const hasty: Clock = new ManualClock();
hasty.setTimer = (_, run) => systemClock.setTimer(0, run);

/** `nodes` has what is different on each control-plane node. */
async function cluster(nodes: Record<string, Partial<S3Settings>>, stored?: TargetSettings) {
  const client = await bareTestClient({});
  await client.create(r.clusterSettings, { metadata: { name: 'cluster' }, spec: {} });
  const handlerOf = (nodeName: string) =>
    targetHandlers({
      ...{ nodeName, clusterId: 'c', clock: systemClock },
      ...{
        settings: () => stored && ({ place: stored } as never),
        isFromFile: () => false,
        last: () => undefined,
        peer: () => undefined,
      },
      backUp: () => Promise.reject(new Error('the target was accepted')),
      async *send(place, request) {
        yield* serveRequest(await openTarget({ ...place, s3: { ...place.s3, ...nodes[nodeName] } }, hasty), place.to, request);
      },
    })['POST /backup/target'];

  const stream = async (_method: string, _path: string, { body }: { body: TargetCall }, signal: AbortSignal) =>
    Readable.from(await handlerOf(body.node ?? 'a')(body, signal, undefined as never));
  const members = [...Object.keys(nodes).map((name) => ({ name, role: 'voter' })), { name: 'worker', role: 'client' }];
  const request = async (method: string) => (method === 'GET' ? { sinceMs: 1 } : members);
  return { client, api: { client, request, stream } as unknown as Api };
}

let server: S3Server;
const shell = { ...process.env };
const clearVariables = () => {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
};
test.before.each(async () => {
  clearVariables();
  server = await startS3Server();
});
test.after.each(async () => {
  clearVariables();
  Object.assign(process.env, shell);
  await server.close();
});

test('a bucket for which the nodes have no keys, or only keys to read, is not stored', async () => {
  const { api } = await cluster({ a: {} });
  const setUp = (...answers: string[]) =>
    setUpBackups(api, async () => answers.shift(), 's3://backups/k', { endpoint: server.url, context: 'a' }).then(
      String,
      errorMessage,
    );
  assert.match(await setUp(), 'printf');

  server.disturb = ({ method }, response) =>
    method === 'PUT' && !!response.writeHead(403).end('<Error><Code>AccessDenied</Code></Error>');
  assert.match(await setUp(accessKey.id, accessKey.secret), 'AccessDenied');
  assert.equal((await readSettings(api)).spec, {});
});

test("a new bucket gets the shell's endpoint and region, but not its keys", async () => {
  const env = { AWS_ENDPOINT_URL: server.url, AWS_REGION: 'garage', AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' };
  Object.assign(process.env, env);
  const changes = (present?: object, options = {}) => askBucket(async () => undefined, 's3://b', present, options);

  assert.equal(await changes(), { endpoint: server.url, region: 'garage' });
  assert.equal(await changes(undefined, { endpoint: 'https://s3.test' }), { endpoint: 'https://s3.test' });
  assert.is(await changes({ to: 's3://b' }), undefined);
  assert.is(await changes({ to: 's3://c', s3: { endpoint: 'https://s3.test' } }), undefined);
});

test('an endpoint with keys is refused by the command and by the API, without showing them', async () => {
  const { client } = await cluster({ a: {} });
  const endpoint = 'https://id:HIDDEN@s3.test';
  const spec = { backup: { to: 's3://b', s3: { endpoint } } };
  for (const attempt of [
    () => askBucket(async () => undefined, 's3://b', undefined, { endpoint }),
    () => client.patch(r.clusterSettings, 'cluster', 'merge', { spec }),
  ]) {
    const message = await attempt().then(() => '', errorMessage);
    assert.ok(message.includes('endpoint') && !message.includes('HIDDEN'), message);
  }
});

test("doctor on a workstation gets a node's advice on a versioned bucket", async () => {
  const { api } = await cluster({ a: {} }, placeAt(server.url));
  const versioned = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  server.disturb = ({ url }, response) =>
    (url!.includes('versioning') && !!response.end(versioned)) ||
    (url!.includes('lifecycle') && !!response.writeHead(404).end('<Error><Code>NoSuchLifecycleConfiguration</Code></Error>'));
  assert.equal(
    (await examineBucket(api)).map(({ state }) => state),
    ['warning'],
  );
  assert.equal(await examineBucket((await cluster({ a: {} })).api), []);
});

test('another node that cannot use the bucket is a warning, and an error if it has volumes', async () => {
  const { api, client } = await cluster({ a: {}, b: { caFile: '/nonexistent/ca.pem' }, c: {} });
  const check = () => checkBucket(api, placeAt(server.url), 'a');
  assert.match((await check()).join('\n'), /^b .*\/nonexistent\/ca.pem.*$/);

  await client.put(r.persistentVolumeClaims, { metadata: { name: 'data', namespace: 'default' }, spec: { volumeName: 'data' } });
  await client.put(r.persistentVolumes, {
    metadata: { name: 'data' },
    spec: { csi: { driver: localDriver, volumeHandle: 'data' }, nodeAffinity: onNode('b') },
  });
  assert.match(await check().then(String, (error) => `refused ${errorMessage(error)}`), /^refused on b: /);
});

test("an S3 server that is silent or has no TLS is named within 15 s, without OpenSSL's text", async () => {
  await using silent = createServer(() => undefined);
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const { api } = await cluster({ a: {} });
  const clock = new ManualClock();
  const check = (scheme: string) => checkBucket(api, placeAt(`${scheme}://${host}`), 'a', clock).then(String, errorMessage);

  const waiting = check('http');
  await once(silent, 'request');
  await clock.advance(15_000);
  assert.match(await waiting, host);

  const message = await check('https');
  assert.match(message, host);
  assert.not.match(message, 'SSL routines');
  silent.closeAllConnections();
});

test.run();
