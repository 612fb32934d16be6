/** The dashboard's files and sign-in, requested as a browser does. */

import * as assert from 'uvu/assert';
import { DashboardSessions, pagePrefix } from '../../../../src/api/access/tokens/page-sessions.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';

const page = { 'kontiki-page': '1' };
const cookieOf = (headers: Record<string, unknown>) => String((headers['set-cookie'] as string[])[0]).split(';')[0] as string;

async function signedIn({ request, agents: { nobody } }: ListeningApi) {
  const { code } = (await request('/ui/codes', { method: 'POST' })).json<{ code: string }>();
  const body = JSON.stringify({ code });
  const answer = await request('/ui/session', { method: 'POST', headers: page, body }, nobody);
  return { answer, body, cookie: cookieOf(answer.headers) };
}

test('a browser that opens / is redirected to the dashboard, and other clients get the list of paths', async () => {
  const api = await listeningApi();
  const redirected = await api.request('/', { headers: { accept: 'text/html,application/xhtml+xml' } }, api.agents.nobody);
  assert.equal([redirected.code, redirected.headers.location], [302, '/ui/']);
  assert.ok((await api.request('/')).json<{ paths: string[] }>().paths.includes('/version'));
  await api.close();
});

test("a namespace's service accounts cannot fill the state with sign-in links, and others keep theirs", async () => {
  const store = await MemoryCluster.open();
  const sessions = new DashboardSessions({ store, clock: systemClock });
  const { signal } = new AbortController();
  const issue = (name: string) => sessions.issueCode(name, { token: 'x'.repeat(100_000) }, signal);

  const other = await issue('system:serviceaccount:calm:a');
  const codes: string[] = [];
  for (let n = 0; n < 20; n++) codes.push(await issue(`system:serviceaccount:noisy:a${n}`));

  assert.is(store.list(pagePrefix).records.length, 7);
  assert.not(await sessions.redeem(codes[0]!, signal));
  for (const code of [other, codes.at(-1)!]) assert.ok(await sessions.redeem(code, signal));
});

test('everybody gets the page, under rules that keep foreign scripts and frames out', async () => {
  const api = await listeningApi();
  for (const path of ['/ui/', '/ui/pods/default/web.v1', '/ui/terminal']) {
    const { code, headers } = await api.request(path, {}, api.agents.nobody);
    assert.equal([code, headers['content-type']], [200, 'text/html; charset=utf-8'], path);
    const rules = String(headers['content-security-policy']);
    assert.match(rules, "default-src 'none'; script-src 'self';");
    assert.is(rules.includes('unsafe-inline'), path === '/ui/terminal');
  }
  const text = (await api.request('/ui/', {}, api.agents.nobody)).text;
  const script = /src="([^"]+)"/.exec(text)?.[1] ?? '';
  const file = await api.request(script, {}, api.agents.nobody);
  assert.match(String(file.headers['cache-control']), 'immutable');
  assert.is((await api.request('/ui/nothing.js', {}, api.agents.nobody)).code, 404);
  await api.close();
});

test('each list of the page has an address of its own, whatever its kind is called', async () => {
  const api = await listeningApi();
  const accept = 'text/html,application/xhtml+xml';
  for (const view of ['ingresses.networking.k8s.io', 'deployments.apps', 'boats.example.com', 'things.example.js']) {
    const { code, headers } = await api.request(`/ui/${view}`, { headers: { accept } }, api.agents.nobody);
    assert.equal([code, headers['content-type']], [200, 'text/html; charset=utf-8'], view);
  }
  await api.close();
});

test('the dashboard may call the other nodes, also those with IPv6 addresses, which no policy can name', async () => {
  const api = await listeningApi();
  const slice = {
    metadata: { name: 'more', labels: { 'kubernetes.io/service-name': 'kubernetes' } },
    addressType: 'IPv6',
    ports: [{ port: 6443 }],
    endpoints: [{ addresses: ['fd00::1'] }, { addresses: ['fd00::2'] }],
  };
  await api.api.client().create(r.endpointSlices, slice as never, { namespace: 'default' });
  const { headers } = await api.request('/ui/', {}, api.agents.nobody);
  assert.match(String(headers['content-security-policy']), /connect-src 'self' ([^;]* )?https:\/\/\*:6443;/);
  const { cookie } = await signedIn(api);
  const { machines } = (await api.request('/ui/session', { headers: { ...page, cookie } }, api.agents.nobody)).json<{
    machines: string[];
  }>();
  assert.ok(machines.includes('https://[fd00::2]:6443'), machines.join());
  await api.close();
});

test('a link signs in once; its session has the permissions of the user who requested it', async () => {
  const api = await listeningApi();
  const { answer, body, cookie } = await signedIn(api);
  assert.is(answer.code, 201);
  assert.match(
    String(answer.headers['set-cookie']),
    /^__Host-kontiki-\w+=[\w-]{43}; Path=\/; Max-Age=604800; Secure; HttpOnly; SameSite=Strict$/,
  );
  const again = await api.request('/ui/session', { method: 'POST', headers: page, body }, api.agents.nobody);
  assert.is(again.code, 401);
  assert.match(again.text, 'kontiki ui');
  const who = await api.request('/ui/session', { headers: { ...page, cookie } }, api.agents.nobody);
  assert.is(who.json<{ user: { name: string } }>().user.name, 'admin');
  assert.is((await api.request('/api/v1/namespaces', { headers: { ...page, cookie } }, api.agents.nobody)).code, 200);
  await api.close();
});

test('the cookie is worth nothing to a foreign page, which cannot send the header', async () => {
  const api = await listeningApi();
  const { cookie } = await signedIn(api);
  assert.is((await api.request('/api/v1/namespaces', { headers: { cookie } }, api.agents.nobody)).code, 403);
  const body = JSON.stringify({ token: 'x' });
  assert.is((await api.request('/ui/session', { method: 'POST', body }, api.agents.nobody)).code, 400);
  await api.close();
});

test('a session by a token ends with the token', async () => {
  const api = await listeningApi();
  const client = api.api.client();
  await client.create(r.serviceAccounts, { metadata: { name: 'ann' } }, { namespace: 'default' });
  const path = '/api/v1/namespaces/default/serviceaccounts/ann/token';
  const tokenRequest = JSON.stringify({ apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: {} });
  const { status } = (
    await api.request(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: tokenRequest })
  ).json<{ status: { token: string } }>();
  const body = JSON.stringify({ token: ` ${status.token}\n` });
  const response = await api.request('/ui/session', { method: 'POST', headers: page, body }, api.agents.nobody);
  const headers = { ...page, cookie: cookieOf(response.headers) };
  const who = await api.request('/ui/session', { headers }, api.agents.nobody);
  assert.is(who.json<{ user: { name: string } }>().user.name, 'system:serviceaccount:default:ann');
  await client.delete(r.serviceAccounts, 'ann', { namespace: 'default' });
  assert.is((await api.request('/ui/session', { headers }, api.agents.nobody)).code, 401);
  await api.close();
});

test('signing out ends this session, or all of the person', async () => {
  const api = await listeningApi();
  const sessions = [await signedIn(api), await signedIn(api), await signedIn(api)];
  const request = (number: number, method: string, query = '') =>
    api.request(
      `/ui/session${query}`,
      { method, headers: { ...page, cookie: sessions[number]?.cookie ?? '' } },
      api.agents.nobody,
    );
  assert.is((await request(0, 'DELETE')).code, 200);
  assert.equal(await Promise.all([0, 1, 2].map(async (number) => (await request(number, 'GET')).code)), [401, 200, 200]);
  assert.equal((await request(1, 'DELETE', '?all')).json(), { ended: 2 });
  assert.is((await request(2, 'GET')).code, 401);
  const { code } = (await api.request('/ui/codes', { method: 'POST' })).json<{ code: string }>();
  const headers = { ...page, cookie: sessions[2]?.cookie ?? '' };
  const again = await api.request('/ui/session', { method: 'POST', headers, body: JSON.stringify({ code }) }, api.agents.nobody);
  assert.is(again.code, 201, 'the cookie of a session that has ended keeps nobody out');
  await api.close();
});

test.run();
