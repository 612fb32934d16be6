/** Administrator commands on a remote computer whose kubeconfig has several clusters. */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { test } from '../../../support/uvu.ts';
import { kubeconfigOf, type World, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';
import { printed } from '../printed.ts';

const refusal = { kind: 'Status', apiVersion: 'v1', status: 'Failure', code: 403, reason: 'Forbidden', message: 'not for you' };

/** The current context is `test`. */
function twoContexts({ cluster, write }: World): string {
  const [one, other] = [kubeconfigOf('test', cluster, { token: 'of-test' }), kubeconfigOf('live', cluster, { token: 'of-live' })];
  const both = (part: 'contexts' | 'clusters' | 'users') => [...one[part], ...other[part]];
  return write('config', { ...one, contexts: both('contexts'), clusters: both('clusters'), users: both('users') });
}

const failureOf = (...words: string[]) => printed(...words).then(String, (error: Error) => error.message);

test('each asks the cluster of the context that is named, as its user', () =>
  withMockApi(refusal, async (world) => {
    const access = ['--kubeconfig', twoContexts(world), '--context', 'live'];
    const commands = [
      ...[
        'member list',
        'version',
        'alert list',
        'member add',
        'member remove a',
        'member remove a --stolen',
        'member promote a',
      ],
      ...['member demote a', 'member auto a', 'token create', 'token list', 'token revoke a', 'key rotate'],
      ...['key rotate --ca', 'upgrade status', 'upgrade rollback', `upgrade start ${world.write('program', 'x')}`],
      `backup create ${join(world.dir, 'saved')}`,
    ].map((command) => [...command.split(' '), ...access]);
    for (const words of commands) {
      assert.match(await failureOf(...words), /cluster-admin/, words.join(' '));
      const requested = world.asked.splice(0).map(({ path, headers }) => [path, headers.authorization]);
      assert.equal(requested, [['/kontiki/control', 'Bearer of-live']], words.join(' '));
    }
  }));

test("a backup to the cluster's target is not made by another cluster's daemon", () =>
  withMockApi(refusal, async (world) => {
    assert.match(await failureOf('backup', 'create', '--kubeconfig', twoContexts(world)), /cluster-admin/);
    assert.equal(
      world.asked.map(({ path }) => path),
      ['/kontiki/control'],
    );
  }));

test('a kubeconfig without a current context, and one of another Kubernetes, are named as that', () =>
  withMockApi({ ...refusal, code: 404, reason: 'NotFound', details: {} }, async ({ cluster, write, dir }) => {
    const config = kubeconfigOf('other', cluster, { token: 'a' });
    const undecided = write('undecided', { ...config, 'current-context': '' });
    assert.match(await failureOf('member', 'list', '--kubeconfig', undecided), /no current context: .* --context; it has other$/);
    for (const words of [
      ['member', 'list'],
      ['backup', 'create', join(dir, 'saved')],
    ])
      assert.match(await failureOf(...words, '--kubeconfig', write('config', config)), /is not Kontiki/);
  }));

test('upgrade chunks and the upgrade request share one connection, which a load balancer routes to one node', () => {
  let count = 0;
  const respond = () => (++count <= 3 ? { has: count * 2 ** 20 } : refusal);
  return withMockApi(respond, async (world) => {
    const file = world.write('program', 'x'.repeat(3 * 2 ** 20));
    assert.match(await failureOf('upgrade', 'start', file, '--kubeconfig', twoContexts(world)), /cluster-admin/);
    assert.equal([world.asked.length, new Set(world.asked.map(({ from }) => from)).size], [4, 1]);
  });
});

test('chunks that alternate between two nodes are not resent forever', () => {
  let count = 0;
  const respond = () => (++count > 100 ? refusal : { has: (count % 2) * 2 ** 20 });
  return withMockApi(respond, async (world) => {
    const file = world.write('program', 'x'.repeat(3 * 2 ** 20));
    assert.match(await failureOf('upgrade', 'start', file, '--kubeconfig', twoContexts(world)), /makes no progress.*--server/);
  });
});

test("a namespace's user is told what they can run instead", () =>
  withMockApi(refusal, async (world) => {
    const failure = (line: string) => failureOf(...line.split(' '), '--kubeconfig', twoContexts(world));
    for (const line of ['member list', 'access list', 'alert list'])
      assert.is(await failure(line), await failure('status'), line);
    assert.match(await failure('top'), 'kontiki top pods');
    assert.is(await failure('top pods'), refusal.message);
  }));

test.run();
