/** `kontiki kubeconfig --at`: its output reads a point in time, however the kubeconfig is written. */

import * as assert from 'uvu/assert';
import { readYaml } from '../../../../../src/machinery/bodies/yaml-text.ts';
import type { Kubeconfig } from '../../../../../src/machinery/commands/kubeconfig/file.ts';
import { test } from '../../../../support/uvu.ts';
import { printed } from '../../../cli/printed.ts';
import { kubeconfigOf, withMockApi } from './mock-api.ts';

test('in YAML with and without quotes, and in JSON', () =>
  withMockApi({ revision: 5, at: '2026-12-22T14:00:00Z' }, async ({ cluster, write, asked }) => {
    const { server, 'certificate-authority-data': ca } = cluster;
    const yaml = (address: string) => `current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters:
- name: c
  cluster:
    certificate-authority-data: ${ca}
    server: ${address}
users: [{name: u, user: {token: abc}}]
`;
    for (const text of [yaml(`${server}`), yaml(`"${server}/"  # home`), JSON.stringify(readYaml(yaml(`${server}`)).value)]) {
      const pointInTime = await printed('kubeconfig', '--at', '5', '--kubeconfig', write('config', text));
      assert.is((readYaml(pointInTime).value as Kubeconfig).clusters[0]?.cluster.server, `${server}/kontiki/past/5`);
      // A point-in-time kubeconfig can be set to another time.
      assert.is(await printed('kubeconfig', '--at', '5', '--kubeconfig', write('past', pointInTime)), pointInTime);
    }
    assert.is(new Set(asked.map(({ path }) => path)).size, 1);
  }));

test('it reaches no other cluster, has no address for the current state, and finds its files from any directory', () =>
  withMockApi({ revision: 5 }, async ({ dir, cluster, write }) => {
    const config = kubeconfigOf('home', cluster, { tokenFile: 'token' });
    write('token', 'abc');
    const other = kubeconfigOf('other', { server: 'https://127.0.0.1:1' }, { token: 'of another cluster' });
    const again = kubeconfigOf('again', { ...cluster, server: 'https://127.0.0.1:2' }, { token: 'abc' });
    for (const key of ['contexts', 'clusters', 'users'] as const) config[key].push(...(other[key] as []), ...(again[key] as []));
    const text = await printed('kubeconfig', '--at', '5', '--kubeconfig', write('config', config), '-o', 'json');
    const { contexts, clusters, users } = JSON.parse(text) as Kubeconfig;
    const pointInTime = [`${cluster.server}/kontiki/past/5`, 'https://127.0.0.1:2/kontiki/past/5'];
    assert.equal(
      clusters.map((one) => one.cluster.server),
      pointInTime,
    );
    assert.equal([contexts.length, users.length, users[0]?.user.tokenFile], [2, 2, `${dir}/token`]);
  }));

test('history and why ask for the namespace of the context, with a token, also by options', () =>
  withMockApi({ object: 'deployments.apps/web', changes: [], more: false, text: '' }, async ({ cluster, write, asked }) => {
    process.env.KUBECONFIG = write('config', kubeconfigOf('shop', cluster, { token: 'abc' }));
    const words = [['history'], ['why'], ['why', '-n', 'other'], ['history', '--context', 'shop', '--token', 'x']];
    for (const [command = '', ...options] of words) await printed(command, 'deploy/web', ...options);
    assert.equal(
      asked.map(({ path, headers }) => {
        const { pathname, searchParams } = new URL(path, cluster.server);
        return [pathname, searchParams.get('namespace'), headers.authorization];
      }),
      [
        ['/kontiki/history', 'shop-space', 'Bearer abc'],
        ['/kontiki/why', 'shop-space', 'Bearer abc'],
        ['/kontiki/why', 'other', 'Bearer abc'],
        ['/kontiki/history', 'shop-space', 'Bearer x'],
      ],
    );
  }));

test('people are given access from a computer without a daemon', () =>
  withMockApi([], async ({ cluster, write, asked }) => {
    const kubeconfig = write('config', kubeconfigOf('shop', cluster, { token: 'abc' }));
    await printed('access', 'list', '--kubeconfig', kubeconfig, '-o', 'json');
    assert.is(asked[0]?.path, '/kontiki/control');
  }));

test.run();
