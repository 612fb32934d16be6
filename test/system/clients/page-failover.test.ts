/** The dashboard at the nodes' real addresses, under its real content security policy, while nodes die. */
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { openBrowser, signInLink } from '../../support/browser.ts';
import { Lab } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';

const test = suite("the dashboard's failover");
const lab = new Lab();
const image = 'app:1';
const origins: string[] = [];
let browser: Browser;

/** Resolves once the page can fail over. */
async function open(peer: number, view: string): Promise<Page> {
  const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  page.setDefaultTimeout(60_000);
  const link = await signInLink(lab, peer);
  origins[peer] = new URL(link).origin;
  await Promise.all([page.waitForResponse('**/ui/codes'), page.goto(link.replace('#', `${view}#`))]);
  return page;
}

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
const notice = (page: Page) => page.getByRole('region', { name: 'Connection' });

async function signOut(page: Page): Promise<void> {
  await page.locator('.person summary').click();
  await button(page, 'Sign out').click();
  await button(page, 'Sign in').waitFor();
}

test.before(async () => {
  await lab.up(3);
  const archive = join(lab.dir, 'app.tar');
  writeImageArchive(archive, busyboxImage(image));
  await lab.dev('image', 'import', archive);

  for (const [name, script] of Object.entries({ talks: 'echo hello; exec sleep 100000', fails: 'printf FATAL; exit 1' })) {
    const overrides = `--overrides=${JSON.stringify({ spec: { nodeName: 'peer-3' } })}`;
    await lab.ok(['run', name, `--image=${image}`, '--restart=Never', overrides, '--', 'sh', '-c', script]);
  }
  await lab.ok(['create', 'configmap', 'note', '--from-literal=color=red']);
  await lab.ok(['wait', 'pod/talks', '--for=condition=Ready', '--timeout=120s']);
  await lab.prints(/^\S+ \S+ \S+$/, ['get', 'endpoints', 'kubernetes', '-o', 'jsonpath={.subsets[*].addresses[*].ip}']);
  browser = await openBrowser(lab);
});

test.after(async () => {
  await browser?.close();
  await lab.down();
});

test("logs and a shell reach another node's pod, and a last line needs no line break", async () => {
  const page = await open(1, 'pods/default/fails?view=Log');
  await page.getByRole('log').getByText('FATAL').waitFor();

  await page.goto(`${origins[1]}/ui/pods/default/talks`);
  const [shell] = await Promise.all([page.context().waitForEvent('page'), page.getByRole('link', { name: 'Shell' }).click()]);
  const screen = shell.locator('.xterm-accessibility');
  await screen.getByText('#').first().waitFor();
  await shell.keyboard.type('echo $((6*7)) $HOSTNAME\n');
  await screen.getByText('42 talks').first().waitFor();

  // As from another device, so only the node can close the shell.
  await page.evaluate("fetch('/ui/session', { method: 'DELETE', headers: { 'kontiki-page': '1' } })");
  await screen.getByText('The shell has exited').first().waitFor();
  await page.context().close();
});

test('an edit and a log move to another node, and a tab that has signed out does not', async () => {
  const signedOut = await open(1, '');
  await signOut(signedOut);
  const log = await open(1, 'pods/default/talks?view=Log');
  const page = await open(1, 'configmaps/default/note?view=YAML');
  await button(page, 'Edit').click();
  const editor = page.getByRole('textbox', { name: /YAML/ });
  await editor.fill((await editor.inputValue()).replace('color: red', 'color: blue'));

  await lab.dev('kill', '1');
  for (const moved of [page, log]) await moved.waitForURL((url) => url.origin !== origins[1] && url.hash === '');
  await log.getByRole('log').getByText('hello').waitFor();
  await button(page, 'Preview changes').click();
  await button(page, 'Save').click();
  await lab.prints('blue', ['get', 'configmap', 'note', '-o', 'jsonpath={.data.color}'], { peer: 2 });

  await signedOut.clock.install();
  await signedOut.clock.runFor(10_000);
  await button(signedOut, 'Sign in').waitFor();
  assert.is(new URL(signedOut.url()).origin, origins[1]);

  // The browser still has the cookie of the first node, whose session must end too.
  await button(page, 'Edit').waitFor();
  await signOut(page);
  await lab.startPeer('1');
  await page.goto(`${origins[1]}/ui/`);
  await button(page, 'Sign in').waitFor();
  for (const each of [page, log, signedOut]) await each.context().close();
});

test('without a quorum, and then without any node, nothing is shown as healthy', async () => {
  const overview = await open(3, '');
  const log = await open(3, 'pods/default/talks?view=Log');
  const leaving = await open(3, '');
  await overview.getByText('all 3 ready').waitFor();

  for (const peer of ['1', '2']) await lab.dev('kill', peer);
  await notice(overview).getByText('no quorum').waitFor();
  await overview.getByText('readiness unknown').waitFor();
  await overview.reload();
  await notice(overview).getByText('no quorum').waitFor();

  await signOut(leaving);
  await leaving.getByRole('alert').getByText('could not be told').waitFor();
  assert.equal(await leaving.context().cookies(), []);

  await lab.dev('kill', '3');
  for (const page of [overview, log]) await notice(page).getByText('not responding').waitFor();
  await overview.getByRole('heading', { name: 'Health is unknown' }).waitFor();
});

test.run();
