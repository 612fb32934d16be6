/** Stock kubectl with a service account's token, over TLS. */

import * as assert from 'uvu/assert';
import { nodes, podDisruptionBudgets, pods } from '../../../src/machinery/resources/resources.ts';
import { kubectlHome, type Ran } from '../../support/kubectl.ts';
import { kubectls } from '../../support/kubectl-versions.ts';
import { suite } from '../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../../unit/api/listening.ts';

type Home = Awaited<ReturnType<typeof kubectlHome>>;
const test = suite<{ it: ListeningApi; home: Home }>('kubectl on access');

test.before.each(async (context) => {
  context.it = await listeningApi();
  context.home = await kubectlHome(context.it);
});
test.after.each(async ({ it, home }) => {
  await home.close();
  await it.close();
});

function ok(ran: Ran, expected?: RegExp): string {
  assert.is(ran.code, 0, `${ran.out}${ran.err}`);
  if (expected) assert.match(ran.out, expected);
  return ran.out;
}

const kubectl = kubectls().at(-1) as string;

test('a token is good for what its account may do, as long as there is one', async ({ home }) => {
  const run = (args: string) => home.run(kubectl, args.split(' '));
  ok(await run('create serviceaccount robot'));
  const token = ok(await run('create token robot --duration=1h')).trim();
  const as = (args: string) => home.runAs(kubectl, token, args.split(' '));
  assert.match((await as('get configmaps')).err, /User "system:serviceaccount:default:robot" cannot list resource "configmaps"/);
  ok(await run('create rolebinding robots --clusterrole=edit --serviceaccount=default:robot'));
  ok(await as('create configmap made --from-literal=a=b'));
  ok(await as('get configmap made'));
  ok(await as('auth can-i create deployments'), /^yes\n$/);
  ok(await as('auth whoami'), /system:serviceaccount:default:robot/);
  ok(await as('auth whoami -o json'), /"system:serviceaccounts:default"/);
  assert.match(
    (await as('create clusterrolebinding mine --clusterrole=cluster-admin --user=robot')).err,
    /cannot create resource "clusterrolebindings"/,
  );
  assert.match((await as('get pods --as=alice')).err, /cannot impersonate resource "users"/);
  ok(await run('delete serviceaccount robot'));
  assert.match((await as('get configmaps')).err, /Unauthorized|must be logged in/);
  const short = await run('create token default --duration=1m');
  assert.match(short.err, /may not specify a duration less than 10 minutes/);
  assert.match((await run('create token nobody')).err, /serviceaccounts "nobody" not found/);
});

test('kubectl drains a node as far as budgets allow', async ({ it, home }) => {
  const newest = kubectls().at(-1) as string;
  const run = (args: string) => home.run(newest, args.split(' '));
  const client = it.api.client();
  const inDefault = { namespace: 'default' };
  const ofStatus = { ...inDefault, subresource: 'status' };
  const labels = { app: 'web' };
  await client.create(nodes, { metadata: { name: 'n' } });
  const spec = { nodeName: 'n', containers: [{ name: 'c', image: 'c' }] };
  await client.create(pods, { metadata: { name: 'a', labels }, spec }, inDefault);
  const ready = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
  await client.patch(pods, 'a', 'merge', { status: ready }, ofStatus);
  ok(await run('create poddisruptionbudget web --selector=app=web --min-available=1'));
  const allow = (disruptionsAllowed: number) =>
    client.patch(podDisruptionBudgets, 'web', 'merge', { status: { observedGeneration: 1, disruptionsAllowed } }, ofStatus);
  await allow(0);
  // A drain would retry forever.
  const eviction = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'a' } });
  const once = ['create', '--raw', '/api/v1/namespaces/default/pods/a/eviction', '-f', '-'];
  const refused = await home.run(newest, once, eviction);
  assert.match(refused.err, /Cannot evict pod as it would violate the pod's disruption budget/);
  await allow(1);
  ok(await run('drain n --force --grace-period=0'), /pod\/a evicted/);
});

test.run();
