/** API priority and fairness as clients see it. */

import * as assert from 'uvu/assert';
import { FlowControl, type ReleaseSeats } from '../../../../src/api/flow-control/flow-control.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';
import { configuration, hook, validatingConfigurations, webhookServer } from '../webhook-servers.ts';
import { failureOf } from '../widgets.ts';

const test = suite('flow control');
const never = new AbortController().signal;
const json = { 'content-type': 'application/json' };
const flowControl = '/apis/flowcontrol.apiserver.k8s.io/v1';
const maps = '/api/v1/namespaces/default/configmaps';
const ann = { 'impersonate-user': 'ann', 'impersonate-group': 'team' };

/** An API where the group `team` and service accounts may do everything. */
async function withTeam(options: Parameters<typeof listeningApi>[0] = {}) {
  const it = await listeningApi(options);
  const post = async (path: string, object: object) => {
    const response = await it.request(path, { method: 'POST', headers: json, body: JSON.stringify(object) });
    assert.is(response.code, 201, response.text);
    return response.json<{ metadata: { uid: string } }>().metadata.uid;
  };
  await post('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'all' },
    subjects: ['team', 'system:serviceaccounts'].map((name) => ({ kind: 'Group', name, apiGroup: 'rbac.authorization.k8s.io' })),
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin', apiGroup: 'rbac.authorization.k8s.io' },
  });
  return { ...it, post };
}

const everythingOf = (group: string) => ({
  subjects: [{ kind: 'Group', group: { name: group } }],
  resourceRules: [{ verbs: ['create'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] }],
});

test('a FlowSchema decides from the moment it is stored: 429 with Retry-After, and nothing is written', async () => {
  const it = await withTeam();
  const create = (name: string) =>
    it.request(maps, { method: 'POST', headers: { ...json, ...ann }, body: JSON.stringify({ metadata: { name } }) });
  const before = await create('first');
  assert.equal([before.code, before.headers['x-kubernetes-pf-flowschema-uid']], [201, undefined]);
  const limited = { nominalConcurrencyShares: 0, borrowingLimitPercent: 0, limitResponse: { type: 'Reject' } };
  const level = await it.post(`${flowControl}/prioritylevelconfigurations`, {
    metadata: { name: 'none' },
    spec: { type: 'Limited', limited },
  });
  const schema = await it.post(`${flowControl}/flowschemas`, {
    metadata: { name: 'team' },
    spec: { priorityLevelConfiguration: { name: 'none' }, matchingPrecedence: 50, rules: [everythingOf('team')] },
  });
  const refused = await create('second');
  assert.is(refused.code, 429, refused.text);
  assert.is(refused.headers['retry-after'], '1');
  assert.is(refused.headers['x-kubernetes-pf-flowschema-uid'], schema);
  assert.is(refused.headers['x-kubernetes-pf-prioritylevel-uid'], level);
  assert.is(refused.json().message, 'Too many requests, please try again later.');
  const listed = await it.request(maps, { headers: ann });
  assert.equal(
    listed.json<{ items: { metadata: { name: string } }[] }>().items.map(({ metadata }) => metadata.name),
    ['first'],
  );
  const metrics = (await it.request('/metrics')).text;
  const labels = 'priority_level="none",flow_schema="team"';
  assert.ok(metrics.includes(`apiserver_flowcontrol_rejected_requests_total{${labels},reason="concurrency-limit"} 1\n`));
  assert.match(
    (await it.request('/debug/api_priority_and_fairness/dump_priority_levels')).text,
    /\nnone, +0, +true, +0, +0, +0, +1,/,
  );
  await it.request(`${flowControl}/flowschemas/team`, { method: 'DELETE' });
  assert.is((await create('third')).code, 201);
  await it.close();
});

test('an operator whose requests hang blocks only operators', async () => {
  const it = await withTeam({ requestSeats: 30 });
  const hang = Promise.withResolvers<void>();
  const server = await webhookServer(async ({ userInfo }) => {
    if (userInfo?.username !== 'ann') await hang.promise;
    return {};
  });
  await it.api.client().create(validatingConfigurations, configuration('slow', hook(server, 'slow.example.com')));
  const create = (name: string, headers: Record<string, string>) =>
    it.request(maps, { method: 'POST', headers: { ...json, ...headers }, body: JSON.stringify({ metadata: { name } }) });
  const operator = { 'impersonate-user': 'system:serviceaccount:default:wild', 'impersonate-group': 'system:serviceaccounts' };
  const hanging = Array.from({ length: 30 }, (_, n) => create(`map-${n}`, operator));
  // Once a request is queued, the operator holds every seat it can get.
  const waits = /current_inqueue_requests\{[^}]*"service-accounts"\} [1-9]/;
  while (!waits.test((await it.request('/metrics')).text));
  assert.is((await create('of-ann', ann)).code, 201);
  hang.resolve();
  await Promise.all(hanging);
  server.close();
  await it.close();
});

test('a watch holds its seats only until its first objects are sent', async () => {
  const it = await withTeam();
  const watch = await it.open(`${maps}?watch=1`, { headers: ann });
  const seats = async () => {
    const { text } = await it.request('/metrics');
    return /current_executing_seats{priority_level="global-default"[^}]*} (\d+)/.exec(text)?.[1];
  };
  assert.is(await seats(), '0');
  watch.destroy();
  await it.close();
});

/** The default levels with a seat each. */
async function fewSeats() {
  const clock = new ManualClock();
  const control = new FlowControl({ store: await MemoryCluster.open(), clock, seats: 1 });
  const enter = (name: string, group = 'system:authenticated', signal = never, width = 1) => {
    const resource = { group: '', resource: 'pods', namespace: 'default' };
    const request = { user: { name, groups: [group] }, verb: 'update', path: '', resource };
    return control.enter({ rule: control.ruleOf(request), request, width }, signal);
  };
  return { clock, control, enter };
}

test('a request that waits too long is refused, and a cancelled one yields to the next', async () => {
  const { clock, control, enter } = await fewSeats();
  const gone = new AbortController();
  const held: ReleaseSeats[] = [];
  let waiting = enter('gone', undefined, gone.signal);
  for (; !(waiting instanceof Promise); waiting = enter('gone', undefined, gone.signal)) held.push(waiting);
  const given = waiting.then(
    () => 'seated',
    (error: Error) => error.message,
  );
  gone.abort(new Error('the client disconnected'));
  assert.is(await given, 'the client disconnected');
  const late = failureOf(Promise.resolve(enter('late')));
  await clock.advance(15_000);
  assert.is((await late).code, 429);
  const next = enter('next');
  for (const leave of held) leave();
  held[0]?.();
  (await next)();
  const text = control.metricsText();
  const rejected = (reason: string) => text.includes(`flow_schema="global-default",reason="${reason}"} 1\n`);
  assert.equal([rejected('cancelled'), rejected('time-out')], [true, true]);
  assert.ok(text.includes('current_executing_requests{priority_level="global-default",flow_schema="global-default"} 0\n'));
  control.close();
});

test('a list that its client reads slowly keeps one seat', async () => {
  const { clock, control, enter } = await fewSeats();
  const list = await enter('reader', undefined, never, 4);
  const waiting = enter('other');
  assert.ok(waiting instanceof Promise);
  await clock.advance(1_000);
  (await waiting)();
  list();
  assert.ok(control.metricsText().includes('seats{priority_level="global-default",flow_schema="global-default"} 0\n'));
  control.close();
});

test('agents find a seat however busy their level is, also for long lists', async () => {
  const { control, enter } = await fewSeats();
  let seated = 0;
  for (let n = 0; n < 100; n++) void Promise.resolve(enter(`system:node:${n}`, 'system:nodes', never, 50)).then(() => seated++);
  await settle();
  assert.is(seated, 100);
  control.close();
});

test.run();
