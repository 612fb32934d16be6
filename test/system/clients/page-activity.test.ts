/** A user's activity on the dashboard, in a real browser, on the in-memory API. */
import { type Browser, chromium, type Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { auditorRole } from '../../../src/machinery/access/audit-report.ts';
import { offlineFlags, requireAccessible } from '../../support/browser.ts';
import { suite } from '../../support/uvu.ts';
import { type AuditedApi, auditedApi } from '../../unit/api/audit/audited-api.ts';

const test = suite("a user's activity on the dashboard");
const markup = '<img src=x>';
let browser: Browser;
let api: AuditedApi;

async function openAs(agent: AuditedApi['ann'], view: string): Promise<Page> {
  const { code } = (await api.request('/ui/codes', { method: 'POST' }, agent)).json<{ code: string }>();
  const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  page.setDefaultTimeout(120_000);
  await page.goto(`https://127.0.0.1:${api.port}/ui/${view}#code=${code}`);
  return page;
}

const items = (page: Page) => page.getByRole('list', { name: 'Activity' }).getByRole('listitem');

test.before(async () => {
  // The browser is in the host's network, and can resolve no name.
  const args = [...offlineFlags, '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium-headless-shell', args });
  api = await auditedApi();
  for (const path of ['shop/secrets/db', 'shop/secrets/db', `other/secrets/${encodeURIComponent(markup)}`])
    await api.request(`/api/v1/namespaces/${path}`, {}, api.ann);
});

test.after(async () => {
  await browser.close();
  await api.close();
});

test("an administrator selects a user, and sees that user's requests as text", async () => {
  const page = await openAs(api.agents.admin, 'deleted');
  await page.getByRole('link', { name: 'Activity', exact: true }).click();
  await items(page).filter({ hasText: 'namespaces/other' }).waitFor();

  await page.getByLabel('User', { exact: true }).fill('anm');
  await page.getByRole('button', { name: 'Show' }).click();
  await page.getByText('No entries.').waitFor();
  await page.getByRole('link', { name: 'ann', exact: true }).click();
  await items(page).filter({ hasText: 'secrets/db' }).getByText('2 times').waitFor();
  await items(page).getByText(markup).waitFor();
  assert.is(await items(page).count(), 2);
  await requireAccessible(page, 'activity');
});

test('a user with one namespace needs the permission, and then sees only that namespace', async () => {
  const page = await openAs(api.ann, 'activity');
  await page.getByRole('alert').waitFor();
  assert.is(await page.getByRole('link', { name: 'Activity', exact: true }).count(), 0);

  await api.bind('ann', auditorRole, 'shop');
  await page.reload();
  await page.getByRole('link', { name: 'Activity', exact: true }).waitFor();
  await items(page).getByText('2 times').waitFor();
  assert.is(await items(page).filter({ hasText: 'other' }).count(), 0);
});

test.run();
