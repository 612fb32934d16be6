/** A real browser signs in to the dashboard through an OIDC provider. */
import { chromium } from 'playwright-core';
import * as assert from 'uvu/assert';
import { offlineFlags } from '../../support/browser.ts';
import { startProvider } from '../../support/open-id-provider.ts';
import { test } from '../../support/uvu.ts';
import { listeningApi } from '../../unit/api/listening.ts';

test("a user signs in with their organization's account, and out again", async () => {
  const provider = await startProvider();
  const { issuerUrl, ca } = provider;
  const settings = { clientId: 'kubernetes', usernameClaim: 'sub', groupsPrefix: '', requiredClaims: {} };
  const api = await listeningApi({ openId: { issuerUrl, ca: () => ca, ...settings } });
  // The browser is in the host's network, and can resolve only these two servers.
  const args = [...offlineFlags, '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1'];
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium-headless-shell', args });
  try {
    const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
    await page.goto(`https://127.0.0.1:${api.port}/`);
    await page.getByRole('link', { name: 'Sign in with OIDC (single sign-on)' }).click();
    await page.getByText(`${issuerUrl}#ann`).first().click();
    assert.is(new URL(page.url()).pathname, '/ui/');
    await page.getByRole('button', { name: 'Sign out', exact: true }).click();
    await page.getByRole('button', { name: 'Sign in', exact: true }).waitFor();

    await page.getByLabel('Or paste a token').fill(provider.token({ aud: '<b>other</b>' }));
    await page.getByRole('button', { name: 'Sign in', exact: true }).click();
    await page.getByRole('alert').getByText('aud is "<b>other</b>"').waitFor();
    api.api.signInWith({ issuerUrl, ca: () => ca, ...settings, usernameClaim: 'nickname' });
    await page.getByRole('link', { name: 'Sign in with OIDC (single sign-on)' }).click();
    await page.getByRole('alert').getByText('nickname').waitFor();
  } finally {
    await browser.close();
    await api.close();
    provider.close();
  }
});

test.run();
