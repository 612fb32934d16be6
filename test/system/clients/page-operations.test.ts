/** The dashboard's long operations, address, search and logs, in a real browser on the in-memory API. No controller runs. */
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { json } from 'node:stream/consumers';
import { type Browser, chromium, type Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { whatIfPath } from '../../../src/api/requests/authorization.ts';
import type { OwnPath } from '../../../src/api/requests/types.ts';
import { listed } from '../../../src/daemon/leader/run-controllers.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import type { PodSpec } from '../../../src/machinery/kinds/types.ts';
import { type Findings, type NodeSearch, noFindings } from '../../../src/machinery/pods/log-search.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { bindCompleted } from '../../../src/machinery/volumes/binding.ts';
import { moveTarget } from '../../../src/machinery/volumes/moving.ts';
import { replicaRecordAnnotation } from '../../../src/machinery/volumes/replica-record.ts';
import { whatIf } from '../../../src/what-if/what-if.ts';
import { offlineFlags, requireAccessible } from '../../support/browser.ts';
import { until } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../../unit/api/listening.ts';
import { nodeNamed } from '../../unit/controllers/cluster.ts';
import { replicatedVolume } from '../../unit/machinery/volumes/replicated-volume.ts';
import { whatIfOptions } from '../../unit/what-if/options.ts';

const test = suite("the dashboard's operations");
const namespace = 'shop';
const containers = [{ name: 'app', image: 'app:1' }];
/** Answers each request for a log with a line that names the pod. */
const agent = createServer(async (request, response) => {
  const time = '2027-01-01T00:00:00.000000000Z';
  if (request.url !== '/log-search') return void response.end(`${time} words of ${request.url?.split('/')[3]}\n`);

  const { of, filter } = (await json(request)) as NodeSearch;
  const lines = [{ time, pod: 'gone', container: 'app', text: `<b>${filter.grep}</b> in ${of}` }];
  response.end(JSON.stringify({ ...noFindings, lines, containers: ['app'] } satisfies Findings));
});
let api: ListeningApi;
let client: Client;
let browser: Browser;
let page: Page;

const visit = (view: string) => page.goto(`https://127.0.0.1:${api.port}/ui/${view}`);
const button = (name: string) => page.getByRole('button', { name, exact: true }).first();
const dialog = () => page.getByRole('dialog');
const confirm = (name: string) => dialog().getByRole('button', { name, exact: true }).click();
const see = (text: string | RegExp) => page.getByRole('main').filter({ hasText: text }).waitFor();
const cordon = (node: string, unschedulable: boolean) => client.patch(r.nodes, node, 'merge', { spec: { unschedulable } }, {});

async function addPod(name: string, spec: Partial<PodSpec>, labels: Record<string, string> = {}): Promise<void> {
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name, uid: name, controller: true }];
  const pod = { metadata: { name, labels, ownerReferences }, spec: { containers, terminationGracePeriodSeconds: 0, ...spec } };
  await client.create(r.pods, pod, { namespace });
  if (!spec.nodeName) return;
  const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
  await client.patch(r.pods, name, 'merge', { status }, { namespace, subresource: 'status' });
}

/** A bound PVC, replicated if it has several nodes. Returns the volumes of a pod that uses it. */
async function addClaim(name: string, ...current: string[]): Promise<NonNullable<PodSpec['volumes']>> {
  const volume = replicatedVolume(name, { current });
  if (current.length === 1) delete volume.metadata.annotations?.[replicaRecordAnnotation];
  await client.create(r.persistentVolumes, volume, {});
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } }, volumeName: volume.metadata.name };
  await client.create(
    r.persistentVolumeClaims,
    { metadata: { name, annotations: { [bindCompleted]: 'yes' } }, spec },
    { namespace },
  );
  return [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
}

const podsOn = async (node: string) =>
  (await client.list(r.pods, { fieldSelector: `spec.nodeName=${node}` })).items.map(({ metadata }) => metadata.name);

test.before(async () => {
  await new Promise<void>((resolve) => agent.listen(0, '127.0.0.1', resolve));
  const get: OwnPath['get'] = (user, query, signal) => {
    const options = { ...whatIfOptions(client, systemClock), resources: () => listed(api.api.kinds()), usedBy: api.api.usedBy };
    return whatIf(options)({ query, client: api.api.client(user), signal });
  };
  const agents = { connect: async () => connect((agent.address() as AddressInfo).port, '127.0.0.1') };
  api = await listeningApi({ agents, own: new Map([[whatIfPath, { get }]]) });
  client = api.api.client();
  for (const name of [namespace, 'other']) await client.create(r.namespaces, { metadata: { name } }, {});
  await client.create(r.serviceAccounts, { metadata: { name: 'default' } }, { namespace });
  for (const name of ['a', 'b', 'c', 'd']) {
    await client.create(r.nodes, nodeNamed(name), {});
    await client.patch(r.nodes, name, 'merge', { spec: { taints: null } }, {});
  }

  const args = [...offlineFlags, '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium-headless-shell', args });
  page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  page.setDefaultTimeout(20_000);
  const { code } = (await api.request('/ui/codes', { method: 'POST' })).json<{ code: string }>();
  await visit(`nodes#code=${code}`);
  await page.getByLabel('Filter nodes').waitFor();
});

test.after(async () => {
  await browser?.close();
  await api?.close();
  agent.close();
});

test('a drain ends when its node is uncordoned, and spares pods that arrive during it', async () => {
  await addPod('held', { nodeName: 'd' }, { app: 'held' });
  const spec = { minAvailable: 1, selector: { matchLabels: { app: 'held' } } };
  await client.create(r.podDisruptionBudgets, { metadata: { name: 'held' }, spec }, { namespace });
  const status = { observedGeneration: 1, disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy: 1, expectedPods: 1 };
  await client.patch(r.podDisruptionBudgets, 'held', 'merge', { status }, { namespace, subresource: 'status' });
  const drain = async () => {
    await button('Drain').click();
    await dialog().getByText('PodDisruptionBudget shop/held').waitFor();
    await confirm('Drain');
    await see('1 pod left to evict');
  };

  await visit('nodes/d');
  await drain();
  await button('Uncordon').click();
  await see('Stopped: the node was uncordoned.');
  assert.equal(await podsOn('d'), ['held']);

  await drain();
  await addPod('tolerant', { nodeName: 'd', tolerations: [{ operator: 'Exists' }] });
  await client.delete(r.podDisruptionBudgets, 'held', { namespace });
  await see('Drained, except for 1 new pod.');
  assert.equal(await podsOn('d'), ['tolerant']);
});

test("a drain's dialog says that a pod with a replicated volume moves, and one with a local volume waits", async () => {
  await addPod('mirrored', { nodeName: 'a', volumes: await addClaim('mirrored', 'a', 'b') });
  await addPod('local', { nodeName: 'a', volumes: [...(await addClaim('local', 'a')), { name: 'cache', emptyDir: {} }] });
  await visit('nodes/a');
  await button('Drain').click();
  await dialog().getByText('shop/mirrored would move to b').waitFor();
  const text = await dialog().innerText();
  assert.match(text, /^shop\/local would be down until the node is uncordoned/m);
  assert.match(text, /^shop\/local would lose the data in emptyDir/m);
  await requireAccessible(page, "a drain's dialog");
});

test('a move offers only nodes where the pods can run, and checks that again when it starts', async () => {
  const select = page.getByLabel('Move to node');
  const offers = (...nodes: string[]) =>
    until(`the targets ${nodes}`, async () => (await select.locator('option').allTextContents()).join() === nodes.join());
  const target = async () => (await client.get(r.persistentVolumes, 'pv-local', {})).metadata.annotations?.[moveTarget];
  await cordon('d', false);
  await visit('persistentvolumeclaims/shop/local');
  await offers('b', 'c', 'd');
  await cordon('b', true);
  await client.patch(r.nodes, 'd', 'merge', { spec: { taints: [{ key: 'gpu', effect: 'NoSchedule' }] } }, {});
  await offers('c');
  await see(/b: cordoned.*d: pod local would stay Pending.*taint/);

  await button('Move').click();
  await cordon('b', false);
  await cordon('c', true);
  await offers('b');
  await confirm('Move');
  await see('can no longer move to c');
  assert.is(await target(), undefined);

  await button('Move').click();
  await confirm('Move');
  await until('the move', async () => (await target()) === 'b');
  await button('Cancel move').click();
  await until('the end of the move', async () => (await target()) === undefined);

  await button('Move').click();
  await confirm('Move');
  await until('the next move', async () => (await target()) === 'b');
  await cordon('b', true);
  await see('cancelled, since b was cordoned');
  assert.is(await target(), undefined);
  await cordon('b', false);
});

test('a move also considers a pod that is Pending', async () => {
  await cordon('c', false);
  await addPod('waiting', { nodeSelector: { 'kubernetes.io/hostname': 'c' }, volumes: await addClaim('waiting', 'a') });
  await visit('persistentvolumeclaims/shop/waiting');
  await see('pod waiting would stay Pending');
  assert.equal(await page.getByLabel('Move to node').locator('option').allTextContents(), ['c']);
});

test('the dialogs that delete a Node or a mounted ConfigMap name the consequences', async () => {
  await visit('nodes/a');
  await button('Delete').click();
  await dialog().getByText('the data of shop/local and shop/waiting would be lost').waitFor();
  assert.match(await dialog().innerText(), /shop\/local and shop\/mirrored could be deleted.*kontiki member remove a/s);

  await client.create(r.configMaps, { metadata: { name: 'settings' } }, { namespace });
  await addPod('reader', { nodeName: 'b', volumes: [{ name: 'settings', configMap: { name: 'settings' } }] });
  await visit('configmaps/shop/settings');
  await button('Delete').click();
  await dialog().getByText('Pod reader would lack it: volume').waitFor();

  await visit('namespaces/shop');
  await button('Delete').click();
  await dialog().getByText('Delete Namespace').waitFor();
  assert.match(await dialog().innerText(), '3 persistentvolumeclaims');
});

test("a list's filter, order, namespace and scroll position survive Back and a reload", async () => {
  for (let n = 0; n < 150; n++)
    await client.create(r.configMaps, { metadata: { name: `${n < 120 ? 'kept' : 'hidden'}-${n}` } }, { namespace: 'other' });
  const isAsLeft = async () => {
    await until('the scroll position', () => page.evaluate<boolean>('scrollY === 2000'));
    await page.getByText('120 of 150').waitFor();
    await page.getByRole('link', { name: 'kept-55', exact: true }).waitFor();
    assert.is(await page.getByLabel('Filter configmaps').inputValue(), 'kept');
    assert.is(await page.locator('th[aria-sort=descending]').textContent(), 'Name');
    assert.is(await page.getByLabel('Namespace').inputValue(), 'other');
  };

  await visit('configmaps');
  await page.getByLabel('Namespace').selectOption('other');
  await page.getByLabel('Filter configmaps').pressSequentially('kept');
  await page.getByRole('button', { name: /^Name/ }).click();
  await page.getByText('120 of 150').waitFor();
  await page.evaluate('scrollTo(0, 2000)');
  await until('the end of the scroll', () => page.evaluate<boolean>('history.state.top === 2000'));
  await page.reload();
  await isAsLeft();

  await page.getByRole('link', { name: 'kept-55', exact: true }).click();
  await page.getByRole('tab', { name: 'YAML' }).click();
  assert.is(await page.getByLabel('Namespace').inputValue(), 'other');
  await page.goBack();
  await isAsLeft();
});

test('search finds the images of workloads without pods, and matches labels as kubectl does', async () => {
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'app', image: 'reporter:7' }] } };
  const cron = { schedule: '@yearly', jobTemplate: { spec: { template } } };
  await client.create(r.cronJobs, { metadata: { name: 'nightly', labels: { team: 't1' } }, spec: cron }, { namespace });
  await client.create(r.jobs, { metadata: { name: 'once', labels: { team: 't10' } }, spec: { template } }, { namespace });
  await client.create(r.secrets, { metadata: { name: 'login', labels: { team: 't1' } } }, { namespace: 'other' });
  const finds = async (...names: string[]) => {
    await page.getByText(`${names.length} found`).waitFor();
    assert.equal(await page.locator('.hits a').allTextContents(), names);
  };
  const search = (q: string) => visit(`search?${new URLSearchParams({ q })}`);

  await search('reporter:7');
  await finds('nightly', 'once');
  await search('team in (t1, t10)');
  await finds('login', 'nightly', 'once');
  await search('team=t1');
  await finds('login', 'nightly');
  await page.getByLabel('Namespace').selectOption(namespace);
  await finds('nightly');
  await page.getByRole('link', { name: 'Search all namespaces' }).click();
  await finds('login', 'nightly');
  await search('team in (t1');
  await page.getByRole('alert').waitFor();
});

test("a CronJob's Log tab shows the logs of its Jobs' pods, and keeps its search", async () => {
  await visit('cronjobs.batch/shop/nightly?view=Log');
  await see('It has no Jobs now.');
  await button('Run now').click();
  await see('was created');
  const job = (await client.list(r.jobs, { namespace })).items.find(({ metadata }) => metadata.ownerReferences);
  await addPod('nightly-1', { nodeName: 'b' }, job?.spec?.template.metadata?.labels);
  await page.getByRole('log').getByText('words of nightly-1').waitFor();

  await page.getByLabel('Search logs').fill('a.b');
  await page.reload();
  await page.getByRole('log').getByText('gone/app <b>a\\.b</b> in cronjob/nightly').waitFor();
  assert.is(await page.getByLabel('Search logs').inputValue(), 'a.b');
});

test('an address with a stray percent sign is not found', async () => {
  await visit('pods/shop/100%');
  await see('Not found.');
});

test('keys that are typed before a shell connects arrive', async () => {
  const mayConnect = Promise.withResolvers<void>();
  let received = '';
  await page.routeWebSocket(/\/exec\?/, (socket) => {
    socket.onMessage((frame) => {
      if (frame[0] === 0) received += frame.slice(1).toString();
    });
    return mayConnect.promise;
  });
  await visit('terminal?namespace=shop&pod=reader&container=app');
  await page.getByRole('textbox').pressSequentially('early');
  assert.is(received, '');
  mayConnect.resolve();
  await page.getByRole('textbox').pressSequentially(' late');
  await until('the keys', () => received === 'early late');
});

test.run();
