/** Commands reach the API as kubectl does: every authentication method, proxies, multiple files and options. */
import { once } from 'node:events';
import { chmodSync, readFileSync } from 'node:fs';
import http from 'node:http';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import * as assert from 'uvu/assert';
import { type AccessOptions, withApi } from '../../../../../src/cli/client/api-access.ts';
import { errorMessage } from '../../../../../src/lib/errors.ts';
import { openSocket } from '../../../../../src/machinery/commands/exec-socket.ts';
import type { Cluster, User } from '../../../../../src/machinery/commands/kubeconfig/file.ts';
import { serverOf } from '../../../../../src/machinery/commands/kubeconfig/login.ts';
import { test } from '../../../../support/uvu.ts';
import { kubeconfigOf, type World, withMockApi } from './mock-api.ts';

const request = (options: AccessOptions) => withApi(options, (api) => api.request<object>('GET', `/of/${api.namespace}`));

/** Sends one request with this kubeconfig, and returns what the API saw. */
async function negotiatedRequest(world: World, cluster: Cluster, user: User) {
  await request({ kubeconfig: world.write('config', kubeconfigOf('a', cluster, user)) });
  return world.asked.at(-1)!;
}

test('certificates, tokens, passwords and whom they act for, from the kubeconfig or files beside it', () =>
  withMockApi({}, async (world) => {
    const { cluster } = world;
    const { cert, key } = await world.identity('ann');
    const data = (pem: string) => Buffer.from(pem).toString('base64');
    const inline = await negotiatedRequest(world, cluster, {
      'client-certificate-data': data(cert),
      'client-key-data': data(key),
    });
    assert.equal([inline.path, inline.name, inline.headers.authorization], ['/of/a-space', 'ann', undefined]);
    for (const [name, content] of Object.entries({ 'ca.pem': world.ca, 'ann.pem': cert, 'ann.key': key, token: 'secret\n' })) {
      world.write(name, content);
    }
    const byFiles = { server: cluster.server, 'certificate-authority': 'ca.pem' };
    const files = await negotiatedRequest(world, byFiles, { 'client-certificate': 'ann.pem', 'client-key': 'ann.key' });
    assert.is(files.name, 'ann');
    const authorization = async (user: User) => (await negotiatedRequest(world, cluster, user)).headers.authorization;
    assert.is(await authorization({ token: 'abc' }), 'Bearer abc');
    assert.is(await authorization({ token: 'old', tokenFile: 'token' }), 'Bearer secret');
    assert.is(await authorization({ username: 'ann', password: 'x' }), `Basic ${Buffer.from('ann:x').toString('base64')}`);
    const { headers } = await negotiatedRequest(world, cluster, {
      ...{ token: 'abc', as: 'viewer', 'as-groups': ['a', 'b'] },
      'as-user-extra': { 'example.com/Why': ['test'] },
    });
    assert.equal(
      [headers['impersonate-user'], headers['impersonate-group'], headers['impersonate-extra-example.com%2fwhy']],
      ['viewer', 'a, b', 'test'],
    );
  }));

test('a credential plugin gets the cluster information, runs once, and again when the credentials expire', () =>
  withMockApi({}, async (world) => {
    const plugin = world.write(
      'plugin',
      `#!/bin/sh
echo "$1 $KUBERNETES_EXEC_INFO" >>${world.dir}/runs
printf '{"status": {"token": "t%s", "expirationTimestamp": "%s"}}' "$(wc -l <${world.dir}/runs)" "$UNTIL"`,
    );
    chmodSync(plugin, 0o755);
    const user = (until: string) => ({
      exec: {
        ...{ apiVersion: 'client.authentication.k8s.io/v1', command: './plugin', args: ['login'] },
        ...{ env: [{ name: 'UNTIL', value: until }], provideClusterInfo: true },
      },
    });
    const tokensOf = async (until: string) => {
      const kubeconfig = world.write('config', kubeconfigOf('a', world.cluster, user(until)));
      await withApi({ kubeconfig }, async (api) => {
        await Promise.all([api.request('GET', '/'), api.request('GET', '/')]);
        await api.request('GET', '/');
      });
      return world.asked.splice(0).map(({ headers }) => headers.authorization);
    };
    assert.equal(await tokensOf('2999-01-01T00:00:00Z'), ['Bearer t1', 'Bearer t1', 'Bearer t1']);
    assert.equal(await tokensOf('2001-01-01T00:00:00Z'), ['Bearer t2', 'Bearer t2', 'Bearer t3']);
    const [first = ''] = readFileSync(`${world.dir}/runs`, 'utf8').split('\n');
    const { apiVersion, spec } = JSON.parse(first.replace(/^login /, ''));
    assert.equal([apiVersion, spec.cluster], ['client.authentication.k8s.io/v1', { ...world.cluster, config: null }]);
    const exec = { command: 'no-such-plugin', installHint: 'install it' };
    const failure = await negotiatedRequest(world, world.cluster, { exec }).then(String, errorMessage);
    assert.match(failure, /^the kubeconfig's credential plugin no-such-plugin is not installed\ninstall it$/);
  }));

/** Forwards all loopback connections to the API. Returns the target that each one requested. */
async function proxied(server: Server, use: (port: number) => Promise<void>): Promise<void> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  try {
    await use((server.address() as AddressInfo).port);
  } finally {
    server.close();
  }
}

test('a proxy of the kubeconfig or the environment, the name in the certificate, and none that is checked', () =>
  withMockApi({}, async (world) => {
    const { port, cluster } = world;
    const requestedTargets: string[] = [];
    const forwardToApi = (socket: Socket) => void socket.pipe(connect(port, '127.0.0.1')).pipe(socket);
    const web = http.createServer().on('connect', ({ url, headers }, socket: Socket) => {
      requestedTargets.push(`${headers['proxy-authorization'] ? 'known ' : ''}${url}`);
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      forwardToApi(socket);
    });
    const remoteCluster = { ...cluster, server: 'https://api.example:6443' };
    await proxied(web, async (at) => {
      await negotiatedRequest(world, { ...remoteCluster, 'proxy-url': `http://ann:x@127.0.0.1:${at}` }, { token: 'abc' });
      process.env.HTTPS_PROXY = `http://127.0.0.1:${at}`;
      await negotiatedRequest(world, remoteCluster, { token: 'abc' });
      await negotiatedRequest(world, cluster, { token: 'abc' });
      delete process.env.HTTPS_PROXY;
    });
    const socks = createServer(async (socket) => {
      const next = async () => ((await once(socket, 'data')) as [Buffer])[0];
      await next();
      socket.write(Buffer.from([5, 2]));
      requestedTargets.push((await next()).toString().slice(2));
      socket.write(Buffer.from([1, 0]));
      const wanted = await next();
      requestedTargets.push(`${wanted.subarray(5, -2)}:${wanted.readUInt16BE(wanted.length - 2)}`);
      socket.write(Buffer.from([5, 0, 0, 1, 127, 0, 0, 1, 0, 0]));
      forwardToApi(socket);
    });
    await proxied(socks, async (at) => {
      await negotiatedRequest(world, { ...remoteCluster, 'proxy-url': `socks5://ann:x@127.0.0.1:${at}` }, { token: 'abc' });
    });
    assert.equal(requestedTargets, ['known api.example:6443', 'api.example:6443', 'ann\u0001x', 'api.example:6443']);
    assert.is(world.asked.length, 4);
    await negotiatedRequest(world, { ...cluster, 'tls-server-name': 'api.example' }, {});
    const wrong = await negotiatedRequest(world, { ...cluster, 'tls-server-name': 'other.example' }, {}).then(
      String,
      errorMessage,
    );
    assert.match(wrong, 'other.example');
    await negotiatedRequest(
      world,
      { server: cluster.server, 'insecure-skip-tls-verify': true, 'tls-server-name': 'other.example' },
      {},
    );
    const unknown = await negotiatedRequest(world, { server: cluster.server }, {}).then(String, errorMessage);
    assert.match(unknown, /belongs to a different cluster.*self-signed certificate/);
    assert.is(world.asked.length, 6);
  }));

test('an IP address as tls-server-name is checked against the certificate', () =>
  withMockApi({}, async (world) => {
    const named = (name: string) => ({ ...world.cluster, server: `https://localhost:${world.port}`, 'tls-server-name': name });
    await withApi({ kubeconfig: world.write('config', kubeconfigOf('a', named('127.0.0.1'), {})) }, async (api) => {
      await api.request('GET', '/');
      await api.request('GET', '/');
    });
    assert.is(new Set(world.asked.map(({ from }) => from)).size, 1, 'the connection is reused');
    for (const other of ['127.0.0.2', '::1', '[::1]'])
      assert.match(
        await negotiatedRequest(world, named(other), {}).then(String, errorMessage),
        /IP: \S+ is not in the cert's list/,
      );
    assert.is(world.asked.length, 2);

    // The mock answers the WebSocket's handshake with 200, once TLS has succeeded.
    for (const [name, expected] of [
      ['127.0.0.1', /200/],
      ['127.0.0.2', /cert's list/],
    ] as const) {
      const [error] = await once(await openSocket(serverOf(named(name), {}), '/', []), 'error');
      assert.match(errorMessage(error), expected);
    }
  }));

test('of several files the first decides, and options name other parts', () =>
  withMockApi({}, async (world) => {
    const { cluster, asked } = world;
    const nowhere = { ...cluster, server: 'https://127.0.0.1:1' };
    const [a, b] = [kubeconfigOf('a', cluster, { token: 'a' }), kubeconfigOf('b', cluster, { token: 'b' })];
    b.users.push({ name: 'a', user: { token: 'later' } });
    b.clusters.push({ name: 'a', cluster: nowhere });
    process.env.KUBECONFIG = [`${world.dir}/none`, world.write('a', a), world.write('b', b)].join(':');
    const seen = async (options: AccessOptions) => {
      await request(options);
      return `${asked.at(-1)?.path} ${asked.at(-1)?.headers.authorization}`;
    };
    assert.is(await seen({}), '/of/a-space Bearer a');
    assert.is(await seen({ context: 'b' }), '/of/b-space Bearer b');
    assert.is(await seen({ context: 'b', user: 'a', namespace: 'x' }), '/of/x Bearer a');
    assert.is(await seen({ token: 'own', cluster: 'b' }), '/of/a-space Bearer own');
    const missing = await seen({ context: 'c' }).catch(errorMessage);
    assert.is(missing, 'the kubeconfig has no context c: it has a, b');
    process.env.KUBECONFIG = `${world.dir}/none`;
    assert.match(await seen({}).catch(errorMessage), /^KUBECONFIG names \S+\/none, /);
    assert.match(await seen({ kubeconfig: `${world.dir}/none` }).catch(errorMessage), /^cannot read the kubeconfig \S+: /);
  }));

test.run();
