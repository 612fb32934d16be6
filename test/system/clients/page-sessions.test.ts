/** The dashboard's session and connection state, in a real browser, on the in-memory API. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { pagePrefix } from '../../../src/api/access/tokens/page-sessions.ts';
import { KubeconfigIssuer } from '../../../src/cluster/pki/users/issuer.ts';
import { UserAdministration } from '../../../src/cluster/pki/users/users.ts';
import { type OwnPathsContext, ownPathsOf } from '../../../src/daemon/control/own-paths.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { volumesPath } from '../../../src/machinery/volumes/volume-report.ts';
import { createCa } from '../../../src/records/pki.ts';
import type { ClusterStore } from '../../../src/store/types.ts';
import { offlineFlags, requireAccessible } from '../../support/browser.ts';
import { until } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { recordedHistory } from '../../unit/api/history/recorded-history.ts';
import { type ListeningApi, listeningApi } from '../../unit/api/listening.ts';
import { MemoryCluster } from '../../unit/api/memory-cluster.ts';

const test = suite("the dashboard's session and connection");
const maps = '/api/v1/namespaces/shop/configmaps';
const ca = await createCa(linuxHost(), 'ca');

let browser: Browser;
let api: ListeningApi;
let node: Awaited<ReturnType<typeof forwarder>>;
let context: BrowserContext;
let page: Page;

/** The API's port, which can fail. A killed node resets connections, and a powered-off one ignores them. */
async function forwarder(port: number) {
  const sockets = new Set<Socket>();
  let isKilled = false;
  const server = createServer((client) => {
    if (isKilled) return void client.destroy();
    const upstream = connect(port, '127.0.0.1');
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(from);
      from.on('error', () => to.destroy()).pipe(to);
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');

  return {
    server,
    origin: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    powerOff() {
      for (const socket of sockets) socket.unpipe();
    },
    kill() {
      isKilled = true;
      for (const socket of sockets) socket.destroy();
    },
    start() {
      isKilled = false;
    },
  };
}

async function send<T>(method: string, path: string, body: object = {}): Promise<T> {
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const response = await api.request(path, { method, headers: { 'content-type': type }, body: JSON.stringify(body) });
  assert.ok(response.code < 300, response.text);
  return response.json<T>();
}

/** The token of a new user who has this role in `shop`, and is named after it. */
async function tokenFor(role: string): Promise<string> {
  const metadata = { name: role };
  await send('POST', '/api/v1/namespaces/shop/serviceaccounts', { metadata });
  await send('POST', '/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings', {
    metadata,
    // No controller aggregates the roles here.
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'system:aggregate-to-view' },
    subjects: [{ kind: 'ServiceAccount', name: role, namespace: 'shop' }],
  });
  const path = `/api/v1/namespaces/shop/serviceaccounts/${role}/token`;
  return (await send<{ status: { token: string } }>('POST', path, { spec: {} })).status.token;
}

const newCode = async () => (await send<{ code: string }>('POST', '/ui/codes')).code;
const button = (name: string) => page.getByRole('button', { name, exact: true });
const link = (name: string) => page.getByRole('link', { name, exact: true });
const notice = () => page.getByRole('region', { name: 'Connection' });
const storedCredentials = () => api.store.list(pagePrefix).records.length;
/** Skips the pause before the page's next heartbeat. */
const nextHeartbeat = () => page.clock.runFor(2_000);

async function openAsAdmin(view = '', tab = page): Promise<void> {
  await tab.goto(`${node.origin}/ui/${view}#code=${await newCode()}`);
  await tab.locator('.person').waitFor();
}

async function signIn(token: string): Promise<void> {
  await page.getByLabel('Or paste a token').fill(token);
  await button('Sign in').click();
  await page.locator('.person').waitFor();
}

async function signOut(): Promise<void> {
  await page.locator('.person summary').click();
  await button('Sign out').click();
  await button('Sign in').waitFor();
}

test.before(async () => {
  // The browser is in the host's network, and can resolve no name.
  const args = [...offlineFlags, '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium-headless-shell', args });
});
test.after(() => browser.close());

test.before.each(async () => {
  const store = await MemoryCluster.open();
  const own = ownPathsOf({ store: store as ClusterStore, people: () => users } as OwnPathsContext);
  const explain = async () => ({ troubles: [], more: 0, why: [], fixes: [], decisions: [] });
  api = await listeningApi({ store, history: await recordedHistory(store), explain, own });
  const issuer = new KubeconfigIssuer({ ca, registry: api.api.certificates, nodeName: 'one', host: linuxHost() });
  const users: UserAdministration = new UserAdministration({ api: api.api, store: api.store, issuer, clock: systemClock });
  await send('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });

  node = await forwarder(api.port);
  context = await browser.newContext({ ignoreHTTPSErrors: true });
  context.setDefaultTimeout(120_000);
  await context.clock.install();
  page = await context.newPage();
});

test.after.each(async () => {
  await context.close();
  node.kill();
  node.server.close();
  api.store.heal();
  await api.close();
});

test("after a sign-out, the next user sees nothing of the administrator's", async () => {
  const token = await tokenFor('view');
  for (const name of ['old', 'kept']) await send('POST', maps, { metadata: { name } });
  await openAsAdmin('configmaps/shop/old');
  await button('Delete').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await page.getByText('Not found.').waitFor();

  await signOut();
  assert.is(page.url(), `${node.origin}/ui/`);
  await signIn(token);

  assert.equal(await page.getByLabel('Namespace').locator('option').allTextContents(), ['shop']);
  assert.is(await page.getByRole('region', { name: 'Tasks' }).textContent(), '');
  await link('All resources').click();
  await page.getByRole('link', { name: /^ConfigMap/ }).click();
  await link('kept').click();
  await page.getByRole('tab', { name: 'YAML' }).waitFor();
  assert.is(await button('Delete').or(link('Users')).count(), 0);
});

test('a sign-out without a quorum says so, drops the cookie, and ends the session when the quorum is back', async () => {
  await openAsAdmin();
  api.store.cutOff();
  await signOut();

  await page.getByRole('alert').getByText('could not be told').waitFor();
  assert.equal(await context.cookies(), []);
  assert.is(storedCredentials(), 1);

  api.store.heal();
  await page.getByRole('alert').waitFor({ state: 'detached' });
  assert.is(storedCredentials(), 0);
});

test('a sign-out while the node is down also holds for a tab that is opened later', async () => {
  await openAsAdmin();
  node.kill();
  await signOut();
  await page.getByRole('alert').getByText('could not be told').waitFor();
  await page.close();

  node.start();
  page = await context.newPage();
  await page.goto(`${node.origin}/ui/`);
  await button('Sign in').waitFor();
  assert.equal([await context.cookies(), storedCredentials()], [[], 0]);
});

test('a user who may only view is offered no Restore, Revert or Apply', async () => {
  const token = await tokenFor('view');
  for (const name of ['old', 'kept']) await send('POST', maps, { metadata: { name } });
  await send('PATCH', `${maps}/kept`, { data: { color: 'red' } });
  await send('DELETE', `${maps}/old`);
  const views = [
    { view: 'deleted', shows: link('old'), offer: button('Restore …') },
    {
      view: 'configmaps/shop/kept?view=History',
      shows: page.getByText('red'),
      offer: page.getByRole('button', { name: /^Revert|restore$/ }),
    },
  ];

  await openAsAdmin();
  await link('Apply YAML').waitFor();
  for (const { view, offer } of views) {
    await page.goto(`${node.origin}/ui/${view}`);
    await offer.first().waitFor();
  }

  await signOut();
  await signIn(token);
  for (const { view, shows, offer } of views) {
    const permissions = page.waitForResponse((response) => response.request().postData()?.includes('"shop"') ?? false);
    await page.goto(`${node.origin}/ui/${view}`);
    await Promise.all([permissions, shows.first().waitFor()]);
    assert.is(await offer.or(link('Apply YAML')).count(), 0, view);
  }
  await page.goto(`${node.origin}/ui/apply`);
  await page.getByRole('alert').getByText('You may not change anything in shop').waitFor();
});

test('adding a user again warns that the earlier role stays', async () => {
  await openAsAdmin('access');
  await page.getByText('Add user').click();
  const name = page.getByLabel('Name', { exact: true });
  await name.fill('ann');
  await page.getByLabel('Role').selectOption('edit');
  await button('Add and download kubeconfig').click();

  await page.getByRole('status').getByText('ann already has edit').waitFor();
  await page.getByLabel('Role').selectOption('view');
  await button('Add and download kubeconfig').click();
  await page.getByRole('region', { name: 'Tasks' }).getByText('ann also keeps edit').waitFor();
});

test("a used sign-in link shows the server's reason, whether or not somebody is signed in", async () => {
  const used = `${node.origin}/ui/#code=${await newCode()}`;
  await page.goto(used);
  await page.locator('.person').waitFor();
  await page.goto(used);
  await page.getByText(/already used.*still signed in as admin/).waitFor();

  await signOut();
  await page.goto(used);
  await page.getByRole('alert').getByText('already used').waitFor();
});

test('an edit outlives its session for the same user, but not for another one or a sign-out', async () => {
  const token = await tokenFor('view');
  const text = page.getByLabel('YAML to apply');
  const expire = async () => {
    await send('DELETE', '/ui/session?all');
    await nextHeartbeat();
    await page.getByRole('status').getByText('unsaved text').waitFor();
  };
  const signInElsewhere = async () => {
    const other = await context.newPage();
    await openAsAdmin('', other);
    await other.close();
    await nextHeartbeat();
  };

  await send('POST', maps, { metadata: { name: 'note' }, data: { color: 'red' } });
  await openAsAdmin('configmaps/shop/note?view=YAML');
  await button('Edit').click();
  const editor = page.getByRole('textbox', { name: /YAML/ });
  await editor.fill((await editor.inputValue()).replace('color: red', 'color: blue'));
  await expire();
  await signInElsewhere();
  assert.match(await editor.inputValue(), 'color: blue');

  page.once('dialog', (dialog) => void dialog.accept());
  await signOut();
  await signInElsewhere();
  await link('Apply YAML').click();
  await text.fill('password: mine');
  await expire();
  await signIn(token);
  await signOut();
  await signInElsewhere();
  await link('Apply YAML').click();
  assert.is(await text.inputValue(), '');
});

async function openHealthyOverview(): Promise<void> {
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  await send('POST', '/api/v1/nodes', { metadata: { name: 'one' }, status });
  await openAsAdmin();
  await page.getByRole('heading', { name: 'No problems found' }).waitFor();
  await page.getByText('all 1 ready').waitFor();
}

async function requireNoHealth(): Promise<void> {
  await page.getByRole('heading', { name: 'Health is unknown' }).waitFor();
  assert.is(await page.getByText(/all 1 ready|No events/).count(), 0);
  const colorOf = (selector: string) => page.evaluate(`getComputedStyle(document.querySelector('${selector}')).color`);
  assert.is(await colorOf('.state.good'), await colorOf('small'));
}

test('a node that falls silent is reported within ten seconds, with the age of the data, and nothing stays green', async () => {
  await openHealthyOverview();
  await page.clock.pauseAt(Number(await page.evaluate('Date.now()')) + 60_000);
  await until('a healthy page', async () => {
    await page.clock.runFor(100);
    return page.getByText('all 1 ready').isVisible();
  });

  node.powerOff();
  let hasAsked = false;
  page.on('request', (request) => {
    hasAsked ||= request.url().endsWith('/ui/session');
  });
  await until('the next heartbeat', () => page.clock.runFor(500).then(() => hasAsked));
  // The pause before it has taken two of the ten seconds.
  await page.clock.runFor(7_500);

  await notice().getByText('not responding').waitFor();
  await notice().locator('time').waitFor();
  await requireNoHealth();
  await page.clock.resume();
  await requireAccessible(page, 'an outage');
});

test('without its node no view is empty, and all recover with it', async () => {
  await openHealthyOverview();
  await link('Applications').click();
  await page.getByText('No applications').waitFor();

  node.kill();
  await nextHeartbeat();
  await notice().waitFor();
  assert.is(await page.getByText('No applications').count(), 0);
  await link('Services').click();
  await page.getByRole('status').getByText('Loading').waitFor();
  await link('Applications').click();

  node.start();
  await nextHeartbeat();
  await page.getByText('No applications').waitFor();
  assert.is(await notice().count(), 0);
});

test('a watch that keeps failing on a healthy node makes its view stale, until it resumes', async () => {
  const watchOfNodes = /\/api\/v1\/nodes\?.*watch=true/;
  await openHealthyOverview();
  await page.route(watchOfNodes, (route) => route.fulfill({ status: 500, body: 'the cache is broken' }));
  await page.reload();

  await until('a notice', () => nextHeartbeat().then(() => notice().getByText('the cache is broken').isVisible()));
  await notice().locator('time').waitFor();
  await page.getByRole('heading', { name: 'Health is unknown' }).waitFor();
  assert.is(await page.getByText('all 1 ready').count(), 0);

  await page.unroute(watchOfNodes);
  await until('a healthy page', () => nextHeartbeat().then(() => page.getByText('all 1 ready').isVisible()));
  assert.is(await notice().count(), 0);
});

test('a lost quorum comes first, also after a reload, and no volume is healthy', async () => {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const claims = '/api/v1/namespaces/shop/persistentvolumeclaims';
  const { metadata } = await send<{ metadata: object }>('POST', claims, { metadata: { name: 'data' }, spec });
  await send('PATCH', `${claims}/data/status`, { status: { phase: 'Bound' } });
  const volume = { ...metadata, health: 'Healthy', replicas: [], sizeBytes: 1, backup: {} };
  await openHealthyOverview();
  const volumes = await context.newPage();
  await volumes.route(`**${volumesPath}?*`, (route) => route.fulfill({ json: { items: [volume] } }));
  await volumes.goto(`${node.origin}/ui/persistentvolumeclaims`);
  await volumes.getByText('Healthy').waitFor();

  api.store.cutOff();
  await nextHeartbeat();
  await notice().getByText('no quorum').waitFor();
  await requireNoHealth();
  await volumes.getByText('Healthy').waitFor({ state: 'detached' });

  await page.reload();
  await page.locator('main > :first-child').getByText('no quorum').waitFor();
  api.store.heal();
  await page.getByRole('heading', { name: 'No problems found' }).waitFor();
});

test('without a quorum, no tab waits for the heartbeat of another, and so blames its node', async () => {
  await openAsAdmin();
  api.store.cutOff();
  // Each takes the 3 s for which the node waits for a quorum, and times out after 6 s.
  const tabs = await Promise.all(Array.from({ length: 5 }, () => context.newPage()));
  await Promise.all(tabs.map((tab) => tab.goto(`${node.origin}/ui/`)));

  const firstNotices = tabs.map((tab) => tab.getByRole('region', { name: 'Connection' }).innerText());
  for (const text of await Promise.all(firstNotices)) assert.match(text, 'no quorum');
  api.store.heal();
});

test.run();
