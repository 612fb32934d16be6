/** From requests to the response of /kontiki/audit. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import * as assert from 'uvu/assert';
import { auditRefusalsMax } from '../../../../src/api/audit/repeated-requests.ts';
import { namespaceKey } from '../../../../src/api/objects/stored-objects.ts';
import { auditText } from '../../../../src/cli/history/audit-command.ts';
import { ownPathsOf } from '../../../../src/daemon/control/own-paths.ts';
import type { ObjectHistory } from '../../../../src/history/client/responses.ts';
import {
  type AuditReport,
  actorText,
  auditorRole,
  auditPath,
  objectText,
} from '../../../../src/machinery/access/audit-report.ts';
import { certificatesPath } from '../../../../src/machinery/objects/data-reports.ts';
import { importedImagesResource, importPaths } from '../../../../src/machinery/pods/imported-images.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { type FakeAgents, fakeAgents } from '../fake-agent.ts';
import { type AuditedApi, auditedApi } from './audited-api.ts';

const test = suite('the audit record');
const shop = '/api/v1/namespaces/shop';
const json = { 'content-type': 'application/json' };
let api: AuditedApi;
let agents: FakeAgents;

test.before.each(async () => {
  agents = await fakeAgents();
  const routes = {
    'POST /reboot': async () => ({}),
    'POST /tokens': async () => ({ token: 'join-secret' }),
    'POST /access/add': async () => ({ kubeconfig: '' }),
  };
  api = await auditedApi({ agents: agents.connector, own: ownPathsOf({ routes: () => routes } as never) });
});

test.after.each(async () => {
  await api.close();
  agents.close();
});

async function audit(query: Record<string, string> = {}, agent?: https.Agent): Promise<AuditReport> {
  const response = await api.request(`${auditPath}?${new URLSearchParams(query)}`, {}, agent);
  assert.is(response.code, 200, response.text);
  return response.json();
}

/** Requests of one millisecond have no order, so the lines are sorted. */
const linesOf = ({ items }: AuditReport) =>
  items
    .map((item) => {
      const { action, verb, namespace, detail, code, count } = item;
      const words = [actorText(item), action, verb, namespace, objectText(item), detail, code, count > 1 && `x${count}`];
      return words.filter(Boolean).join(' ');
    })
    .sort();

const requestsOf = async (query: Record<string, string> = {}) =>
  linesOf(await audit(query)).filter((line) => !/ change /.test(line));

test('every way to read a Secret is recorded, without its value', async () => {
  const asAnn = (path: string) => api.request(path, {}, api.ann);
  const { revision } = api.store;
  for (let time = 0; time < 3; time++) await asAnn(`${shop}/secrets/db`);
  await asAnn(`${shop}/secrets`);
  (await api.open(`${shop}/secrets?watch=true`, {}, api.ann)).destroy();
  const patch = { method: 'PATCH', headers: { 'content-type': 'application/merge-patch+json' }, body: '{}' };
  await api.request(`${shop}/secrets/db?dryRun=All`, patch, api.ann);
  await asAnn(`/kontiki/past/${revision}${shop}/secrets/db`);
  await asAnn('/kontiki/history?of=secret/db&namespace=shop');
  await asAnn(`${certificatesPath}?resource=secrets&namespace=shop&name=db`);

  await asAnn(`${shop}/secrets/missing`);
  await asAnn('/apis/coordination.k8s.io/v1/namespaces/shop/leases');
  await asAnn('/kontiki/history/recent');
  await api.api.client().get(r.secrets, 'db', { namespace: 'shop' });

  const expected = [
    'get shop secrets/db x3',
    'list shop secrets',
    'watch shop secrets',
    'patch shop secrets/db',
    `get shop secrets/db at revision ${revision}`,
    'get shop secrets/db /kontiki/history',
    `get shop secrets/db ${certificatesPath}`,
  ];
  assert.equal(await requestsOf(), expected.map((line) => `ann secret-read ${line}`).sort());
  assert.not.match(JSON.stringify(await audit()), new RegExp(`hunter2|${btoa('hunter2')}`));
});

test('an exec is recorded with its program, but without arguments', async () => {
  const spec = { nodeName: 'one', containers: [{ name: 'web', image: 'web' }] };
  await api.post(`${shop}/serviceaccounts`, { metadata: { name: 'default' } });
  await api.post(`${shop}/pods`, { metadata: { name: 'web' }, spec });
  const headers = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': btoa('0123456789abcdef'),
    'sec-websocket-protocol': 'v4.channel.k8s.io',
  };
  const streams = [
    'exec?command=mysql&command=-phunter2&stdout=true',
    'exec?command=PASSWORD%3Dhunter2+mysql&stdout=true',
    'attach?stdout=true',
    'portforward?ports=80',
  ];
  for (const stream of streams) {
    const request = https.get({ host: '127.0.0.1', port: api.port, path: `${shop}/pods/web/${stream}`, headers, agent: api.ann });
    const [response, socket] = await Promise.race([once(request, 'upgrade'), once(request, 'response')]);
    (socket ?? response).destroy();
  }

  assert.equal(await requestsOf(), [
    'ann attach get shop pods/web/attach',
    'ann exec get shop pods/web/exec',
    'ann exec get shop pods/web/exec mysql',
    'ann port-forward get shop pods/web/portforward',
  ]);
});

test('new credentials and sign-ins are recorded, without the credentials', async () => {
  await api.post(`${shop}/serviceaccounts`, { metadata: { name: 'ci' } });
  await api.post(`${shop}/serviceaccounts/ci/token`, { spec: {} });
  await api.post('/kontiki/control', { call: 'POST /tokens' });
  await api.post('/kontiki/control', { call: 'POST /access/add', body: { name: 'bob' } });
  api.api.recorder?.calledByRoot('one', 'POST /snapshot', undefined);
  const { code } = await api.post<{ code: string }>('/ui/codes', {});
  const signIn = { method: 'POST', headers: { ...json, 'kontiki-page': '1' }, body: JSON.stringify({ code }) };
  for (const expected of [201, 401]) assert.is((await api.request('/ui/session', signIn, api.agents.nobody)).code, expected);

  assert.equal(await requestsOf(), [
    'admin certificate users/bob /access/add',
    'admin sign-in dashboard',
    'admin token /tokens',
    'admin token create shop serviceaccounts/ci/token',
    'admin token sign-in link',
    'root@one secret-read backup secrets /snapshot',
    'system:anonymous refused post /ui/session 401',
  ]);
});

test('refusals and impersonation name both users, and no token', async () => {
  await api.request('/api/v1/namespaces/other/secrets/db', {}, api.ann);
  await api.request(`${shop}/pods`, { headers: { 'impersonate-user': 'admin' } }, api.ann);
  await api.request(`${shop}/pods?token=guess`, { headers: { authorization: 'Bearer guess' } }, api.agents.nobody);
  await api.request('/metrics', {}, api.agents.nobody);
  await api.request('/kontiki/past/1/api', {}, api.agents.nobody);
  const asAnn = { 'impersonate-user': 'ann' };
  await api.request(`${shop}/secrets/db`, { headers: asAnn });
  const create = { method: 'POST', headers: { ...asAnn, ...json }, body: '{"metadata":{"name":"note"}}' };
  await api.request(`${shop}/configmaps`, create);

  assert.equal(await requestsOf({ user: 'system:anonymous' }), [
    'system:anonymous refused get /kontiki/past/1/api 401',
    'system:anonymous refused get /metrics 403',
    'system:anonymous refused list shop pods 401',
  ]);
  assert.equal(linesOf(await audit({ user: 'ann' })), [
    'admin as ann change created shop configmaps/note',
    'admin as ann secret-read get shop secrets/db',
    'ann as admin refused list shop pods 403',
    'ann refused get other secrets/db 403',
  ]);
});

test('an impersonated change names both users, once', async () => {
  const headers = { 'impersonate-user': 'ann', ...json };
  const body = '{"metadata":{"name":"note"}}';
  await api.request(`${shop}/configmaps?dryRun=All`, { method: 'POST', headers, body });
  await api.request(`${shop}/configmaps`, { method: 'POST', headers, body });
  await api.request(`${shop}/configmaps/note`, { method: 'DELETE', headers });

  const changes = ['created', 'deleted'].map((verb) => `admin as ann change ${verb} shop configmaps/note`);
  for (const user of ['admin', 'ann']) assert.equal(linesOf(await audit({ user, of: 'cm/note', namespace: 'shop' })), changes);
  assert.equal(linesOf(await audit({ user: 'ann' })), [...changes, 'admin as ann impersonation create shop configmaps']);
  assert.not.match(auditText(await audit()), 'unknown');

  const history = (await api.request('/kontiki/history?of=cm/note&namespace=shop')).json<ObjectHistory>();
  assert.equal(
    history.changes.map(({ user }) => user),
    ['admin as ann', 'admin as ann'],
  );
});

test('an object that was deleted with its namespace shows who asked', async () => {
  await api.request('/api/v1/namespaces/other', { method: 'DELETE' });
  await api.api.client().delete(r.secrets, 'db', { namespace: 'other' });
  const query = { of: 'secret/db', namespace: 'other' };
  assert.equal(linesOf(await audit({ ...query, user: 'admin' })), [
    'admin change created other secrets/db',
    'admin change deleted other secrets/db along with namespaces/other',
  ]);
  assert.equal((await audit({ ...query, user: 'ann' })).items, []);
});

test('a command that the leader carries out is recorded with its nodes', async () => {
  await api.request('/kontiki/control', {
    method: 'POST',
    headers: json,
    body: '{"call":"POST /reboot","body":{"names":["a","b"]}}',
  });
  api.api.recorder?.calledByRoot('one', 'POST /members/remove', { name: 'a' });
  assert.equal(await requestsOf({ of: 'node/a' }), [
    'admin operation nodes/a /reboot',
    'root@one operation nodes/a /members/remove',
  ]);
});

test('a purge names its volume, an import its image, and a refused query its namespace', async () => {
  await api.post('/api/v1/nodes', { metadata: { name: 'one' } });
  for (const path of ['/volumes', '/volumes/pvc-1/purge']) agents.answers.set(path, '{}');
  await api.request('/api/v1/nodes/one/proxy/volumes');
  await api.post('/api/v1/nodes/one/proxy/volumes/pvc-1/purge', {});
  await api.request(`${auditPath}?namespace=other`, {}, api.ann);
  const commit = { method: 'POST', path: importPaths.commit, query: new URLSearchParams('namespace=shop') };
  const request = { headers: {}, socket: {} } as IncomingMessage;
  api.api.recorder?.posted({ ...commit, caller: { name: 'fay', groups: [] } }, request, { repository: 'site', tag: 'v1' });

  assert.equal(await requestsOf(), [
    'admin operation persistentvolumes/pvc-1 purge on one',
    'admin proxy get nodes/one/proxy /volumes',
    `ann refused get other ${auditPath} 403`,
    `fay operation shop ${importedImagesResource.resource}.kontiki.io/site:v1 ${importPaths.commit}`,
  ]);
});

test('a diagnosis is not shown as a read of the Secret', async () => {
  await api.api.client(api.api.recorder?.userOfRoot('one', '/why')).get(r.secrets, 'db', { namespace: 'shop' });
  assert.equal(await requestsOf(), ['root@one secret-read check shop secrets/db /why']);
});

test('paging back gives every item once', async () => {
  for (let index = 0; index < 9; index++) await api.request(`/api/v1/namespaces/other/secrets/${index}`, {}, api.ann);
  const paged: AuditReport['items'] = [];
  for (let page: AuditReport | undefined; !page || page.more;) {
    page = await audit({ limit: '2', ...(paged[0] && { until: String(Date.parse(paged[0].at)) }) });
    paged.unshift(...page.items);
    assert.ok(paged.length < 100);
  }
  assert.equal(paged, (await audit()).items);
});

test("an object's entries include its changes and the lists that had it, in time order and up to the limit", async () => {
  await api.request(`${shop}/secrets/db`, {}, api.ann);
  await api.request('/api/v1/secrets');
  await api.request('/api/v1/namespaces/other/secrets');

  const report = await audit({ of: 'secret/db', namespace: 'shop' });
  const expected = [
    'admin change created shop secrets/db',
    'admin secret-read list secrets',
    'ann secret-read get shop secrets/db',
  ];
  assert.equal(linesOf(report), expected);
  assert.is(report.items[0]?.action, 'change');
  assert.equal(
    report.missing.map(({ reason }) => reason),
    ['record-horizon', 'history-horizon'],
  );

  const limited = await audit({ of: 'secret/db', namespace: 'shop', limit: '2' });
  assert.equal([limited.items, limited.more], [report.items.slice(1), true]);
  assert.equal(await audit({ since: String(Date.now() + 1) }), { items: [], more: false, missing: [] });
});

test('it takes a permission of its own, and one in a namespace shows only that, since its creation', async () => {
  const codeOf = async (query: string) => (await api.request(`${auditPath}?${query}`, {}, api.ann)).code;
  assert.equal([await codeOf(''), await codeOf('namespace=shop')], [403, 403]);

  await api.bind('ann', auditorRole, 'shop');
  for (const path of [`${shop}/secrets/db`, '/api/v1/namespaces/other/secrets/db', '/api/v1/secrets']) await api.request(path);
  const own = await audit({}, api.ann);
  assert.equal(own.namespaces, ['shop']);
  assert.ok(linesOf(own).includes('admin secret-read get shop secrets/db'));
  assert.equal(
    own.items.filter(({ namespace, name }) => namespace !== 'shop' && name !== 'shop'),
    [],
  );
  assert.equal([await codeOf('namespace=other'), await codeOf('namespace=typo'), await codeOf('of=node/one')], [403, 403, 403]);

  await api.store.write({ conditions: [], operations: [{ type: 'delete', key: namespaceKey('shop') }] });
  await api.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
  assert.equal(linesOf(await audit({}, api.ann)), ['admin change created namespaces/shop']);
});

test('typos get an error or a suggestion', async () => {
  const codeOf = async (query: string) => (await api.request(`${auditPath}?${query}`)).code;
  const queries = ['of=secrt/db', 'of=db', 'namespace=shpo', 'limit=0', 'limit=x', 'since=x'];
  assert.equal(await Promise.all(queries.map(codeOf)), [404, 400, 404, 400, 400, 400]);
  assert.is((await audit({ user: 'admn' })).similarUser, 'admin');
  const unknownOf = async (of: string) => (await audit({ of, namespace: 'shop', user: 'ann' })).unknownObject;
  await api.request(`${shop}/secrets/db`, { method: 'DELETE' });
  assert.equal([await unknownOf('pvc/dta'), await unknownOf('secret/db')], ['persistentvolumeclaims/dta', undefined]);
});

test('the changes of a busy object are cut off, and the response says so', async () => {
  await api.post(`${shop}/configmaps`, { metadata: { name: 'busy' } });
  const client = api.api.client({ name: 'robot', groups: ['system:masters'] });
  for (let count = 0; count < 110; count++)
    await client.patch(r.configMaps, 'busy', 'merge', { data: { count: String(count) } }, { namespace: 'shop' });

  const { items, missing } = await audit({ user: 'robot' });
  assert.is(items.length, 100);
  assert.ok(missing.some(({ reason }) => reason === 'busy-object'));
});

test('requests of one connection are counted for their own user, also across a flush', async () => {
  const read = (user: string) => api.request(`${shop}/secrets/db`, { headers: { 'impersonate-user': user } });
  for (const user of ['ann', 'ann', 'bob', 'ann']) await read(user);
  await audit();
  await read('ann');
  assert.equal(await requestsOf(), [
    'admin as ann secret-read get shop secrets/db x4',
    'admin as bob refused get shop secrets/db 403',
  ]);
});

test('a flood of refusals is counted in full, and reported as dropped', async () => {
  const request = { url: '', headers: {}, socket: { remoteAddress: '192.0.2.1' } } as IncomingMessage;
  const line = { method: 'GET', query: new URLSearchParams(), caller: { name: 'noisy', groups: [] } };
  const requests = 2 * auditRefusalsMax;
  for (let index = 0; index < requests; index++) {
    request.url = `/${index}`;
    api.api.recorder?.failed({ ...line, path: request.url }, request, 403);
  }

  const { items, missing } = await audit({ user: 'noisy', limit: '5000' });
  const dropped = missing.flatMap((gap) => (gap.reason === 'dropped' ? gap : []));
  assert.equal([dropped.map(({ user }) => user), items.length + dropped[0]!.count], [['noisy'], requests]);

  await api.bind('ann', auditorRole, 'shop');
  assert.not.match(JSON.stringify(await audit({}, api.ann)), 'noisy');
});

test("a user's text stays text in the terminal", async () => {
  await api.request(`/api/v1/namespaces/other/secrets/${encodeURIComponent('a\u001b[2J\nforged')}`, {}, api.ann);
  const text = auditText(await audit({ user: 'ann' }));
  assert.ok(text.includes('forged'));
  assert.not.ok(text.includes('\u001b') || text.includes('\nforged'));
});

test.run();
