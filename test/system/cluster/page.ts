/** The dashboard in a real browser. */
import { readFileSync } from 'node:fs';
import type { Browser, Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { upgradePath } from '../../../src/machinery/nodes/upgrade-report.ts';
import { rolledOut } from '../../support/api-objects.ts';
import { openBrowser, requireAccessible, signInLink } from '../../support/browser.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

/** Far more than an idle host needs. */
const timeoutMs = 240_000;

/** Other tests drain the other nodes meanwhile. */
const undrained = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['peer-3'] }] };
const workload = (name: string, script: string) => ({
  ...{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name } },
  spec: {
    ...{ replicas: 1, selector: { matchLabels: { app: name } } },
    template: {
      metadata: { labels: { app: name } },
      spec: {
        affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference: undrained }] } },
        terminationGracePeriodSeconds: 0,
        containers: [{ name: 'c', image: 'busybox:1', command: ['sh', '-c', script] }],
      },
    },
  },
});
const markup = `echo '<img src=x onerror="document.title=1">'; printf '\\033[31mred\\033[0m\\n'`;
const metadata = { name: 'page-talks' };
const backend = { service: { name: 'page-talks', port: { name: 'unknown' } } };
const objects = [
  workload('page-broken', `${markup}; exit 3`),
  workload('page-talks', `${markup}; busybox httpd -p 80; exec sleep 100000`),
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata,
    spec: { selector: { app: 'page-talks' }, ports: [{ name: 'web', port: 80 }] },
  },
  {
    ...{ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata },
    spec: { rules: [{ host: 'talks.example', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] },
  },
];

let browser: Browser;
let page: Page;

export function addPageTests(test: AddTest, lab: Lab): void {
  const see = async (text: string | RegExp) => {
    try {
      await page.getByText(text).first().waitFor();
    } catch (error) {
      throw new Error(`the page says: ${await page.locator('body').textContent()}`, { cause: error });
    }
  };
  const isAccessible = (what: string) => requireAccessible(page, what);

  test('kontiki ui signs a browser in, and the first page shows what is broken, why, and the tail of its log', async () => {
    // Uses kubectl, since the dashboard lists changes made by users.
    await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects }) });
    await lab.ok(['create', 'namespace', 'page-changes']);
    await lab.ok(['create', 'configmap', 'page-note', '--namespace=page-changes']);
    await rolledOut(lab, 'page-talks');
    browser = await openBrowser(lab);
    page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
    page.setDefaultTimeout(timeoutMs);
    await page.goto(await signInLink(lab, 1));
    // Only the latest changes are shown, and other tests make some as well: none in this namespace.
    const namespaces = page.getByLabel('Namespace');
    await namespaces.selectOption('page-changes');
    await page
      .getByRole('region', { name: 'Recent changes' })
      .getByText(/created.*page-note/)
      .waitFor();
    await namespaces.selectOption('');
    await see(/(is|are) unhealthy$/);
    const card = page.locator('article', { hasText: 'page-broken' });
    await card.getByText('exit code 3').first().waitFor();
    await card.getByText('<img src=x onerror=').waitFor();
    assert.is(await page.title(), 'Kontiki');
    assert.not.match(page.url(), 'code');
    await page
      .getByRole('region', { name: 'If a node failed now' })
      .getByText(/default\/page-talks.* would be down/)
      .waitFor();
    const upgrade = {
      version: '0.3.0',
      to: 'new',
      isPaused: false,
      now: 'peer-2',
      running: ['peer-1'],
      left: ['peer-2', 'peer-3'],
    };
    assert.equal(JSON.parse(await lab.ok(['get', '--raw', upgradePath])), { upgrade: null });
    await page.route(`**${upgradePath}`, (route) => route.fulfill({ json: { upgrade } }));
    const nodes = page.getByRole('region', { name: 'Nodes', exact: true });
    await nodes.getByText('upgrade to 0.3.0: 1 of 3 nodes upgraded; in progress on peer-2').waitFor();
    await page.unroute(`**${upgradePath}`);
    await isAccessible('the first page');
    // The dashboard updates without a reload.
    await page.evaluate('document.body.dataset.since = "start"');
    await lab.ok(['scale', 'deployment', 'page-broken', '--replicas=0']);
    await card.waitFor({ state: 'detached' });
    assert.is(await page.evaluate('document.body.dataset.since'), 'start');
    await page.setViewportSize({ width: 360, height: 740 });
    assert.is(await page.evaluate('document.documentElement.scrollWidth'), 360, 'a phone shows its whole width');
    await page.setViewportSize({ width: 1280, height: 720 });
  });

  test('a broken application comes first and looks broken, and the overview reaches every problem and unknown check', async () => {
    const namespace = 'page-many';
    const resized = (name: string, replicas: number) => {
      const deployment = workload(name, 'true');
      // No node matches, so no container has to start.
      Object.assign(deployment.spec.template.spec, { nodeSelector: { missing: 'label' } });
      return { ...deployment, spec: { ...deployment.spec, replicas } };
    };
    const items = [resized('idle', 0), ...Array.from({ length: 13 }, (_, at) => resized(`stuck-${at}`, 1))];
    await lab.ok(['create', 'namespace', namespace]);
    await lab.ok(['apply', '-n', namespace, '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });

    await page.getByLabel('Namespace').selectOption(namespace);
    await page.getByRole('button', { name: /^Show all/ }).click();
    await page.locator('article', { hasText: 'stuck-' }).nth(12).waitFor();

    await page.getByRole('link', { name: 'Applications' }).click();
    const cards = page.locator('.cards > section');
    await cards.nth(12).getByText('unhealthy', { exact: true }).waitFor();
    await cards.nth(13).getByRole('heading', { name: /^idle/ }).waitFor();
    const border = (at: number) =>
      page.evaluate(`getComputedStyle(document.querySelector('.cards').children[${at}]).borderColor`);
    assert.is.not(await border(0), await border(13));
    await page.emulateMedia({ colorScheme: 'dark' });
    await isAccessible('broken applications in the dark scheme');
    await page.emulateMedia({ colorScheme: 'light' });
    await lab.ok(['delete', 'namespace', namespace, '--wait=false']);

    const query = /of=cluster&failures=false/;
    const response = { troubles: [], more: 0, unknown: [{ check: 'routes', reason: 'timed out' }] };
    await page.route(query, (route) => route.fulfill({ body: `${JSON.stringify(response)}\n` }));
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByRole('region', { name: 'Checks that could not run' }).getByText('timed out').waitFor();
    assert.is(await page.locator('h1.good').count(), 0);
    await page.unroute(query);
    await page.getByLabel('Namespace').selectOption('');
  });

  test('a list, an object, its log and its YAML; a change that the server refuses is explained and not made', async () => {
    const watchRequest = page.waitForRequest(/\/api\/v1\/pods\?watch=true/);
    await page.getByRole('link', { name: 'Pods' }).click();
    await page.getByRole('link', { name: /^page-talks-/ }).waitFor();
    await isAccessible('a list');
    const watch = await watchRequest;
    const isClosed = page.waitForEvent('requestfailed', (request) => request === watch);
    await page.getByRole('link', { name: 'Applications' }).click();
    await isClosed;
    const card = page.locator('section', { hasText: 'page-talks' });
    await card.getByText('1 of 1 ready').waitFor();
    await card.getByText(/talks\.example.* to no ready pods/).waitFor();
    await card.getByText(/Service page-talks has no port/).waitFor();
    await isAccessible('the applications');
    await card.getByRole('link', { name: 'page-talks' }).first().click();
    await see('healthy, 1 of 1 available');
    await isAccessible('an object');
    await page.getByRole('tab', { name: 'Log' }).click();
    await page.getByRole('log').filter({ hasText: 'red' }).waitFor();
    assert.match((await page.getByRole('log').textContent()) ?? '', /onerror="document.title=1">\n.*red$/);
    await isAccessible('a log');
    await page.getByRole('tab', { name: 'YAML' }).click();
    await page.getByRole('button', { name: 'Edit' }).click();
    const text = page.getByRole('textbox', { name: /YAML/ });
    const before = await text.inputValue();
    await text.fill(before.replace('replicas: 1', 'replicas: -1'));
    await page.getByRole('button', { name: 'Preview changes' }).click();
    await see(/must be greater than or equal to 0/);
    await text.fill(before.replace('replicas: 1', 'replicas: 2'));
    await page.getByRole('button', { name: 'Preview changes' }).click();
    await see('+   replicas: 2');
    await isAccessible('an edited object');
    assert.is(await lab.ok(['get', 'deployment', 'page-talks', '-o', 'jsonpath={.spec.replicas}']), '1');
    // A concurrent change is kept.
    await lab.ok(['annotate', 'deployment', 'page-talks', 'note=theirs']);
    await page.getByRole('button', { name: 'Save' }).click();
    await see('Review the new diff');
    await see('+   replicas: 2');
    await page.getByRole('button', { name: 'Save' }).click();
    await lab.prints('2', ['get', 'deployment', 'page-talks', '-o', 'jsonpath={.spec.replicas}']);
    assert.is(await lab.ok(['get', 'deployment', 'page-talks', '-o', 'jsonpath={.metadata.annotations.note}']), 'theirs');
  });

  test('a change is taken back from the history, and a deleted object comes back', async () => {
    await page.getByRole('tab', { name: 'History' }).click();
    await page
      .locator('li', { hasText: 'spec.replicas' })
      .getByRole('button', { name: 'Revert to before this change' })
      .first()
      .click();
    const plan = page.getByRole('region', { name: 'Restore preview' });
    await plan.getByText('spec.replicas').waitFor();
    await isAccessible('a way back');
    await plan.getByRole('button', { name: 'Restore', exact: true }).click();
    await see(/\bRestored\./);
    await lab.prints('1', ['get', 'deployment', 'page-talks', '-o', 'jsonpath={.spec.replicas}']);
    const dialog = page.getByRole('dialog');
    await page.getByRole('button', { name: 'Restart', exact: true }).click();
    await dialog.getByRole('button', { name: 'Restart', exact: true }).click();
    await see('Done: 1 pod is ready.');
    await page.getByRole('button', { name: 'Delete' }).click();
    await dialog.getByText('its pods would be terminated').waitFor();
    // Escape cancels, whatever the response to the previous dialog was.
    await page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'hidden' });
    await lab.ok(['get', 'deployment', 'page-talks']);
    await page.getByRole('button', { name: 'Delete' }).click();
    await dialog.getByRole('button', { name: 'Delete' }).click();
    await see('Not found.');
    await page.getByRole('link', { name: 'Deleted' }).click();
    await page.locator('li', { hasText: 'page-talks' }).getByRole('button').click();
    await plan.getByText('deployments.apps/page-talks').waitFor();
    await isAccessible('what was deleted');
    await plan.getByRole('button', { name: 'Restore', exact: true }).click();
    await see(/\bRestored\./);
    await rolledOut(lab, 'page-talks');
  });

  test('pasted YAML is applied only as its dry run has shown it', async () => {
    const note = (value: string) => `apiVersion: v1
kind: ConfigMap
metadata: { name: pasted, namespace: page-pasted }
data: { color: ${value} }
---
{ apiVersion: v1, kind: Namespace, metadata: { name: page-pasted } }`;
    const color = ['get', 'configmap', 'pasted', '-n', 'page-pasted', '-o', 'jsonpath={.data.color}'];
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();

    await page.getByRole('link', { name: 'Apply YAML' }).click();
    await page.getByLabel('YAML to apply').fill(note('red'));
    await click('Preview changes');
    await click('Apply 1 change');
    await see('Preview again for the remaining 1 object');
    await click('Preview changes');
    await see('+   color: red');
    await isAccessible('a dry run');

    await lab.ok(['create', 'configmap', 'pasted', '-n', 'page-pasted', '--from-literal=color=blue']);
    await click('Apply 1 change');
    await see('It has changed since the preview');
    await click('Preview changes');
    await see('-   color: blue');
    assert.is(await lab.ok(color), 'blue');
    await click('Apply 1 change');
    await lab.prints('red', color);
  });

  test("the checklist, an Ingress's rules, and a pod's node, usage and status, also on a phone", async () => {
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByRole('button', { name: 'Dismiss heartbeat' }).click();
    await page.getByText(/^Done or dismissed/).click();
    await page.getByRole('button', { name: 'Reopen heartbeat' }).click();
    await page.getByRole('button', { name: 'Dismiss heartbeat' }).waitFor();

    await page.getByRole('link', { name: 'Ingresses' }).click();
    await page.getByRole('link', { name: 'page-talks' }).click();
    await page.getByRole('region', { name: 'Rules' }).getByText('talks.example').waitFor();

    await page.getByRole('link', { name: 'Pods' }).click();
    await page.getByLabel('Filter pods').fill('page-talks');
    const row = page.locator('tr', { hasText: /Running.*\dm.*iB.*peer-\d/ }).first();
    await row.waitFor();
    await page.setViewportSize({ width: 360, height: 740 });
    const status = await row.locator('td:nth-child(2)', { hasText: 'Running' }).boundingBox();
    assert.ok(status && status.x + status.width <= 360, JSON.stringify(status));
    await page.setViewportSize({ width: 1280, height: 720 });
  });

  test('the command that adds a node, and a complete snapshot', async () => {
    await page.getByRole('link', { name: 'Nodes', exact: true }).click();
    await page.getByRole('button', { name: 'Add node' }).click();
    await see(/^echo kontiki\.\S+ \| kontiki install --join \S+:\d+ --token-file -$/);
    await page.getByRole('button', { name: 'Download backup' }).click();
    const [file] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('dialog').getByRole('button', { name: 'Download backup' }).click(),
    ]);
    await file.saveAs(`${lab.dir}/page.snapshot`);
    const { code, stdout } = await execute('./kontiki', ['backup', 'verify', `${lab.dir}/page.snapshot`, '-o', 'json']);
    assert.is(code, 0, stdout);
  });

  test('a person gets a kubeconfig, and loses it again', async () => {
    await page.getByRole('link', { name: 'Users' }).click();
    await page.getByText('Add user').click();
    await page.getByLabel('Name', { exact: true }).fill('visitor');
    await page.getByLabel('Role').selectOption('view');
    const [file] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: /download kubeconfig/ }).click(),
    ]);
    const kubeconfig = `${lab.dir}/${file.suggestedFilename()}`;
    await file.saveAs(kubeconfig);
    assert.match(readFileSync(kubeconfig, 'utf8'), `server: ${new URL(page.url()).origin}\n`);
    // The browser is in the nodes' network, kubectl is not.
    const read = () => lab.kubectl([`--kubeconfig=${kubeconfig}`, 'get', 'configmaps'], { peer: 1 });
    assert.is((await read()).code, 0);
    const row = page.locator('li', { hasText: 'visitor' });
    await row.getByText('view').waitFor();
    await isAccessible('the people');
    await row.getByRole('button', { name: 'Revoke' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click();
    await see('Revoked all certificates of visitor.');
    assert.match((await read()).stderr, 'the certificate of visitor was revoked');
  });

  test('a shell in a container', async () => {
    const pod = (await lab.ok(['get', 'pods', '-l', 'app=page-talks', '-o', 'name'])).split('\n')[0]?.replace('pod/', '');
    await page.goto(`${new URL(page.url()).origin}/ui/pods/default/${pod}`);
    const [shell] = await Promise.all([page.context().waitForEvent('page'), page.getByRole('link', { name: 'Shell' }).click()]);
    await shell.locator('.xterm-screen').click();
    await shell.keyboard.type('echo $((6*7)) $HOSTNAME\n');
    await shell.locator('.xterm-accessibility').getByText(`42 ${pod}`).first().waitFor({ timeout: timeoutMs });
    await shell.close();
  });

  test('a user who signs in with a token sees no button that they may not use', async () => {
    await lab.ok(['create', 'serviceaccount', 'reader']);
    await lab.ok(['create', 'rolebinding', 'reader', '--clusterrole=view', '--serviceaccount=default:reader']);
    const token = (await lab.ok(['create', 'token', 'reader'])).trim();
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    const other = await context.newPage();
    other.setDefaultTimeout(timeoutMs);
    await other.goto(`${new URL(page.url()).origin}/ui/deployments.apps/default/page-talks`);
    await other.getByLabel(/paste a token/).fill('wrong');
    await other.getByRole('button', { name: 'Sign in' }).click();
    await other.getByText('This token is not valid').waitFor();
    await other.getByLabel(/paste a token/).fill(token);
    await other.getByRole('button', { name: 'Sign in' }).click();
    await other
      .getByText(/of \d available/)
      .first()
      .waitFor();
    assert.is(await other.getByRole('button', { name: 'Delete' }).count(), 0);
    await other.getByRole('link', { name: 'Nodes', exact: true }).click();
    await other.getByRole('heading', { name: 'Node' }).waitFor();
    assert.is(await other.getByRole('button', { name: /Add node|Download backup/ }).count(), 0);
    await other.goBack();
    // A user who was signed out elsewhere signs in again, and sees the same view.
    await other.evaluate(`fetch('/ui/session?all', { method: 'DELETE', headers: { 'kontiki-page': '1' } })`);
    await other.reload();
    await other.getByLabel(/paste a token/).fill(token);
    await other.getByRole('button', { name: 'Sign in' }).click();
    await other
      .getByText(/of \d available/)
      .first()
      .waitFor();
    await context.close();
  });
}

/** Kills the leader. */
export function addLaterPageTests(test: AddTest, lab: Lab): void {
  test('the dashboard fails over to another node when its own dies', async () => {
    // Uses the leader, so that later tests need not kill another node.
    const leader = await lab.leader();
    await page.goto(await signInLink(lab, leader));
    await page.getByRole('link', { name: 'Nodes', exact: true }).waitFor();
    const origin = new URL(page.url()).origin;
    await page.goto(`${origin}/ui/nodes`);
    await page.getByRole('link', { name: `peer-${leader}` }).waitFor();
    await lab.dev('kill', String(leader));
    await page.waitForURL((url) => url.origin !== origin && url.pathname === '/ui/nodes');
    await page
      .locator('tr', { hasText: `peer-${leader}` })
      .getByText('NotReady')
      .waitFor();
    await browser.close();
  });
}
