/** The dashboard in a real browser, and `why`, `history` and `restore`, for a user with one namespace. */
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { type AuditReport, auditorRole } from '../../../src/machinery/access/audit-report.ts';
import { alertsPath } from '../../../src/machinery/diagnosis/active-alerts.ts';
import { openBrowser, signInLink } from '../../support/browser.ts';
import { execute, Lab } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';
import { addObjectPageTests, objectsNamespace } from './object-pages.ts';

const test = suite("a namespace's user");
const lab = new Lab();
const image = 'team/app:1';
const kubeconfig = () => join(lab.dir, 'ann');
let browser: Browser;
let page: Page;

async function kontiki(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await execute('./kontiki', args);
  assert.is(code, 0, stderr);
  return stdout.trim();
}

async function addUser(name: string, role: string, namespace: string, file: string): Promise<void> {
  const server = await lab.ok(['config', 'view', '--minify', '-o', 'jsonpath={.clusters[0].cluster.server}']);
  const access = ['--role', role, '-n', namespace, '--server', server, '-o', file];
  await kontiki('access', 'add', name, ...access, '--kubeconfig', join(lab.dir, 'kubeconfig'));
}

async function open(link: string): Promise<Page> {
  const opened = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  opened.setDefaultTimeout(120_000);
  await opened.goto(link);
  return opened;
}

const visit = (view: string) => page.goto(`${new URL(page.url()).origin}/ui/${view}`);

test.before(async () => {
  await lab.up(1);
  const archive = join(lab.dir, 'app.tar');
  writeImageArchive(archive, busyboxImage(image));
  await lab.dev('image', 'import', archive);

  for (const namespace of ['team', 'other']) {
    const command = ['sh', '-c', `echo words of ${namespace}; exit 3`];
    await lab.ok(['create', 'namespace', namespace]);
    await lab.ok(['create', 'deployment', `${namespace}-app`, '-n', namespace, `--image=${image}`, '--', ...command]);
  }

  await addUser('ann', 'admin', 'team', kubeconfig());

  browser = await openBrowser(lab);
  page = await open(await signInLink(lab, 1, kubeconfig()));
});

test.after(async () => {
  await browser?.close();
  await lab.down();
});

test('the overview starts in their namespace, and shows its crash loop', async () => {
  await page.getByRole('heading', { name: 'team-app is unhealthy' }).waitFor();
  await page.getByText('words of team').first().waitFor();
  assert.equal(await page.getByLabel('Namespace').locator('option').allTextContents(), ['team']);
});

test("an administrator's overview counts only the selected namespace", async () => {
  const admin = await open(await signInLink(lab, 1));
  await admin.getByRole('heading', { name: /-app and .*-app are unhealthy/ }).waitFor();
  await admin.getByLabel('Namespace').selectOption('other');
  await admin.getByRole('heading', { name: 'other-app is unhealthy' }).waitFor();
  await admin.context().close();
});

test('a forbidden namespace is not shown as healthy or empty', async () => {
  await visit('?namespace=other');
  await page.getByRole('heading', { name: 'You may not list the pods here' }).waitFor();

  await visit('applications?namespace=other');
  await page.getByRole('alert').first().waitFor();
  assert.is(await page.getByText('No applications').count(), 0);

  await visit('nodes');
  await page.getByRole('alert').waitFor();
  assert.is(await page.getByLabel('Filter nodes').count(), 0);
});

test('the order of keys in pasted YAML is no change, and a narrowed window keeps the current tab in view', async () => {
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const spec = { rules: [{ host: 'a.example', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] };
  const input = JSON.stringify({ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name: 'web' }, spec });
  await lab.ok(['apply', '-n', 'team', '-f', '-'], { input });

  await visit('apply');
  await page.getByLabel('YAML to apply').fill(input);
  await page.getByRole('button', { name: 'Preview changes' }).click();
  await page.getByRole('region', { name: 'Ingress team/web' }).waitFor();
  assert.is(await page.getByRole('button', { name: /^Apply/ }).count(), 0);
  await lab.ok(['delete', 'ingress', 'web', '-n', 'team']);

  await page.setViewportSize({ width: 360, height: 740 });
  await page.waitForFunction(`document.querySelector('nav [aria-current]').getBoundingClientRect().right <= 360`);
  await page.setViewportSize({ width: 1280, height: 720 });
});

test('the overview shows alerts', async () => {
  // A real alert fires only after minutes, so the node's response is then replaced.
  const alert = { id: 'a', name: 'WorkloadCrashes', cause: '<b>the cause</b>', fix: 'the fix', sinceMs: Date.now() };
  const real = page.waitForResponse((response) => response.url().includes(alertsPath));
  await visit('');
  assert.is((await real).status(), 200);

  await page.route(`**${alertsPath}*`, (route) => route.fulfill({ json: { items: [alert] } }));
  await visit('');
  await page.getByRole('region', { name: 'Alerts' }).getByText(alert.cause).waitFor();
});

test("search finds their workload, and its pages show the image and a deleted pod's log", async () => {
  await visit('applications');
  await page.getByText(image).waitFor();

  await visit('search?q=-app');
  await page.getByRole('link', { name: 'team-app', exact: true }).click();
  await page.getByRole('definition').getByText(image).waitFor();

  await lab.ok(['delete', 'pods', '--all', '-n', 'team']);
  await page.getByRole('tab', { name: 'Log' }).click();
  const deleted = page.getByRole('region', { name: 'Deleted pods' });
  await deleted.locator('summary').first().click();
  await deleted.getByText('words of team').waitFor();
});

test('the dashboard and the command search running and deleted pods, and only in their namespace', async () => {
  const podsIn = (text: string) => new Set(text.match(/team-app-\S+(?=\/app words of team)/g));
  const search = (...args: string[]) =>
    execute('./kontiki', ['logs', '--grep', 'words of', '--kubeconfig', kubeconfig(), ...args]);
  await lab.eventually('lines of two pods', async () => podsIn((await search('--since', '1h')).stdout).size === 2 || undefined);
  assert.equal([(await search('-n', 'other')).code, (await search('--deleted-namespace')).code], [1, 1]);

  await page.getByLabel('Search logs').fill('WORDS of');
  await page.getByRole('button', { name: 'Search again' }).waitFor();
  assert.is(podsIn(await page.getByRole('log').innerText()).size, 2);
});

test('history, restore and why work for the namespace itself', async () => {
  const revision = await lab.ok(['create', 'configmap', 'note', '-n', 'team', '-o', 'jsonpath={.metadata.resourceVersion}']);
  await lab.ok(['delete', 'configmap', 'note', '-n', 'team']);

  for (const command of [['history'], ['why'], ['restore', '--at', revision, '--yes']])
    await kontiki(...command, 'namespace/team', '--kubeconfig', kubeconfig());
  await lab.ok(['get', 'configmap', 'note', '-n', 'team']);
});

test('kontiki audit needs its own role, and then shows what a user did in the namespace', async () => {
  const audit = ['audit', '--user', 'ann', '--since', '1h', '-o', 'json', '--kubeconfig', kubeconfig()];
  assert.is((await execute('./kontiki', audit)).code, 1);

  await lab.ok(['create', 'rolebinding', 'audit', '-n', 'team', '--clusterrole', auditorRole, '--user', 'ann']);
  await lab.ok(['get', 'secrets', '-n', 'team', '--kubeconfig', kubeconfig()]);
  const { items } = JSON.parse(await kontiki(...audit)) as AuditReport;
  assert.ok(items.some(({ action, program }) => action === 'secret-read' && program?.startsWith('kubectl')));
  assert.ok(items.some(({ action, name }) => action === 'change' && name === 'note'));
  assert.equal([...new Set(items.map(({ namespace }) => namespace))], ['team']);
});

addObjectPageTests(test, {
  lab,
  image,
  async openAs(role) {
    const file = join(lab.dir, role);
    await addUser(role, role, objectsNamespace, file);
    return open(await signInLink(lab, 1, file));
  },
});

test.run();
