/** Authentication with OIDC tokens. */
import { constants, type KeyObject, sign } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import * as assert from 'uvu/assert';
import type { NodeConfig } from '../../../../../src/config/config.ts';
import { openIdSettings } from '../../../../../src/config/open-id.ts';
import { linuxFiles } from '../../../../../src/host/linux/index.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import type { OpenIdSettings } from '../../../../../src/machinery/settings/open-id.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { rsaKeys as rsa, startProvider } from '../../../../support/open-id-provider.ts';
import { suite } from '../../../../support/uvu.ts';
import { testCa } from '../../certificates.ts';
import { listeningApi } from '../../listening.ts';

const test = suite('OpenID Connect');

async function world(settings: Partial<OpenIdSettings> = {}) {
  const provider = await startProvider();
  const { issuerUrl, ca } = provider;
  const common = { clientId: 'kubernetes', usernameClaim: 'sub', groupsPrefix: '', requiredClaims: {} };
  const clock = new ManualClock(systemClock.wallMs());
  const it = await listeningApi({ clock, openId: { issuerUrl, ca: () => ca, ...common, ...settings } });
  /** Name and groups, or the code of a refusal. */
  const whoIs = async (token: string) => {
    const response = await it.request(
      '/apis/authentication.k8s.io/v1/selfsubjectreviews',
      { method: 'POST', headers: { 'content-type': 'application/json', authorization: `Bearer ${token}` }, body: '{}' },
      it.agents.nobody,
    );
    if (response.code !== 201) return response.code;
    const { username, groups } = response.json<{ status: { userInfo: { username: string; groups: string[] } } }>().status
      .userInfo;
    return [username, ...groups];
  };
  const close = async () => {
    await it.close();
    provider.close();
  };
  return { it, provider, clock, whoIs, close };
}

test('a signed token identifies the user, with the configured prefixes', async () => {
  const { it, provider, whoIs, close } = await world({ groupsClaim: 'groups', groupsPrefix: 'login:' });
  const ann = `${provider.issuerUrl}#ann`;
  const groups = ['login:dev', 'login:ops', 'system:authenticated'];
  assert.equal(await whoIs(provider.token()), [ann, ...groups]);
  assert.equal(await whoIs(provider.token({ groups: 'dev' })), [ann, 'login:dev', 'system:authenticated']);
  const review = await it.request('/apis/authentication.k8s.io/v1/tokenreviews', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ spec: { token: provider.token() } }),
  });
  assert.equal(review.json<{ status: { user: object } }>().status.user, { username: ann, groups });
  assert.is(provider.asked(), 2, 'keys are kept');
  await close();
});

test('a token that has another audience, is expired, unsigned or lacks a required claim is rejected', async () => {
  const { provider, whoIs, close } = await world({ usernameClaim: 'email', requiredClaims: { team: 'shop' } });
  const mine = { email: 'ann@example.com', team: 'shop' };
  assert.equal(await whoIs(provider.token(mine)), ['ann@example.com', 'system:authenticated']);
  const nobodys = [
    provider.token({ ...mine, aud: 'other' }),
    provider.token({ ...mine, exp: 1 }),
    provider.token({ ...mine, exp: undefined }),
    provider.token({ ...mine, nbf: systemClock.wallMs() }),
    provider.token({ ...mine, iss: 'https://other.example.com' }),
    provider.token({ ...mine, team: 'other' }),
    provider.token({ ...mine, email_verified: false }),
    provider.token({ ...mine, email: undefined }),
    provider.token(mine, 'first', { alg: 'none' }),
    provider.token(mine, 'first', { alg: 'HS256' }),
    provider.token(mine, 'unknown'),
    `${provider.token(mine).split('.').slice(0, 2).join('.')}.AAAA`,
  ];
  assert.equal(
    await Promise.all(nobodys.map(whoIs)),
    nobodys.map(() => 401),
  );
  await close();
});

test('the sign-in page and a TokenReview name the claim of a refusal, and other clients learn nothing', async () => {
  const { it, provider, close } = await world({ usernameClaim: 'email' });
  const token = provider.token({ email: 'ann@example.com', email_verified: false });
  const headers = { 'content-type': 'application/json', 'kontiki-page': '1' };
  const post = (body: object) => ({ method: 'POST', headers, body: JSON.stringify(body) });
  const page = await it.request('/ui/session', post({ token }), it.agents.nobody);
  const review = await it.request('/apis/authentication.k8s.io/v1/tokenreviews', post({ spec: { token } }));
  const api = await it.request('/api', { headers: { authorization: `Bearer ${token}` } }, it.agents.nobody);
  assert.equal(
    [page, review, api].map(({ code, text }) => `${code} ${text.includes('email_verified')}`),
    ['401 true', '201 true', '401 false'],
  );
  assert.not.match(review.text, '"authenticated"');
  await close();
});

test('a provider with an unknown CA is reported with the reason of TLS', async () => {
  const other = await testCa();
  const { it, close } = await world({ ca: () => other.ca });
  const { headers } = await it.request('/ui/openid', {}, it.agents.nobody);
  assert.match(decodeURIComponent(String(headers.location)), /openid-configuration: .*certificate.*openId\.caFile/);
  await close();
});

test('a new key of the provider is found, but not asked for again and again', async () => {
  const { provider, clock, whoIs, close } = await world({ usernamePrefix: '' });
  assert.equal(await whoIs(provider.token()), ['ann', 'system:authenticated']);
  provider.keys.set('second', rsa());
  assert.is(await whoIs(provider.token({}, 'second')), 401);
  await clock.advance(10_000);
  assert.equal(await whoIs(provider.token({}, 'second')), ['ann', 'system:authenticated']);
  assert.is(provider.asked(), 4);
  await close();
});

test('a renewed CA file for the provider is reloaded', async () => {
  const dir = mkdtempSync(`${tmpdir()}/kontiki-open-id-`);
  const caFile = `${dir}/ca.pem`;
  const openId = { issuerUrl: 'https://localhost', clientId: 'kubernetes', caFile };
  writeFileSync(caFile, 'text');
  const settings = () => openIdSettings(linuxFiles, { openId } as NodeConfig)!;
  assert.throws(settings, /cannot read openId\.caFile .*: no PEM certificate found/);
  writeFileSync(caFile, `\ufeff${(await testCa()).ca}`);
  const { ca } = settings();
  const { provider, clock, whoIs, close } = await world({ ca: ca!, usernamePrefix: '' });
  assert.is(await whoIs(provider.token()), 401);
  writeFileSync(caFile, `\ufeff${provider.ca}`);
  await clock.advance(10_000);
  assert.equal(await whoIs(provider.token()), ['ann', 'system:authenticated']);
  await close();
  rmSync(dir, { recursive: true });
});

test('the provider can be replaced at any time; then only the new one’s tokens are valid', async () => {
  const [first, second] = [await world({ usernamePrefix: '' }), await startProvider()];
  const { it, provider, whoIs, close } = first;
  const ann = ['ann', 'system:authenticated'];
  const hasProvider = async () => (await it.request('/ui/ways')).json<{ hasProvider: boolean }>().hasProvider;
  assert.equal([await whoIs(provider.token()), await whoIs(second.token()), await hasProvider()], [ann, 401, true]);
  const settings = { clientId: 'kubernetes', usernameClaim: 'sub', usernamePrefix: '', groupsPrefix: '', requiredClaims: {} };
  it.api.signInWith({ ...settings, issuerUrl: second.issuerUrl, ca: () => second.ca });
  assert.equal([await whoIs(provider.token()), await whoIs(second.token())], [401, ann]);
  it.api.signInWith(undefined);
  assert.equal([await whoIs(second.token()), await hasProvider()], [401, false]);
  second.close();
  await close();
});

test('a token need not name its key, and a renewed key may keep its name', async () => {
  const { provider, clock, whoIs, close } = await world({ usernamePrefix: '' });
  const ann = ['ann', 'system:authenticated'];
  provider.keys.set('second', rsa());
  assert.equal(await whoIs(provider.token({}, 'second', { kid: undefined })), ann);
  provider.keys.set('second', rsa());
  await clock.advance(10_000);
  assert.equal(await whoIs(provider.token({}, 'second')), ann);
  assert.equal(await whoIs(provider.token({}, 'first')), ann);
  await close();
});

test('clocks may be a minute apart', async () => {
  const { provider, whoIs, close } = await world({ usernamePrefix: '' });
  const now = systemClock.wallMs() / 1_000;
  const ann = ['ann', 'system:authenticated'];
  assert.equal(await whoIs(provider.token({ nbf: now + 50 })), ann);
  assert.equal(await whoIs(provider.token({ exp: now - 50 })), ann);
  assert.is(await whoIs(provider.token({ nbf: now + 70 })), 401);
  assert.is(await whoIs(provider.token({ exp: now - 70 })), 401);
  await close();
});

for (const bits of [256, 384, 512]) {
  test(`PS${bits} is a signature like RS${bits}`, async () => {
    const { provider, whoIs, close } = await world({ usernamePrefix: '' });
    const signed = provider
      .token({}, 'first', { alg: `PS${bits}` })
      .split('.')
      .slice(0, 2)
      .join('.');
    const key = provider.keys.get('first')?.privateKey as KeyObject;
    const padding = constants.RSA_PKCS1_PSS_PADDING;
    const signature = sign(`sha${bits}`, Buffer.from(signed), { key, padding, saltLength: constants.RSA_PSS_SALTLEN_DIGEST });
    assert.equal(await whoIs(`${signed}.${signature.toString('base64url')}`), ['ann', 'system:authenticated']);
    assert.is(await whoIs(provider.token({}, 'first', { alg: `PS${bits}` })), 401);
    await close();
  });
}

test('the web page signs in at the provider, which hands the tokens to the daemon only, and renews them there', async () => {
  const { it, provider, clock, close } = await world({ clientSecret: () => 'sesame' });
  const { nobody } = it.agents;
  const request = (path: string, cookies = '') => it.request(path, { headers: { cookie: cookies, 'kontiki-page': '1' } }, nobody);
  const cookiesOf = (headers: Record<string, unknown>) =>
    (headers['set-cookie'] as string[]).map((cookie) => cookie.split(';')[0]).join('; ');
  const begun = await request('/ui/openid');
  const redirectUrl = new URL(String(begun.headers.location));
  const sent = Object.fromEntries(redirectUrl.searchParams);
  assert.equal(
    [redirectUrl.pathname, sent.redirect_uri, sent.code_challenge_method],
    ['/login', `https://127.0.0.1:${it.port}/ui/openid/callback`, 'S256'],
  );
  const seconds = clock.wallMs() / 1_000;
  provider.give({ id_token: provider.token({ nonce: sent.nonce, exp: seconds + 60 }), refresh_token: 'again' });
  const foreign = await request(`/ui/openid/callback?code=x&state=${sent.state}`);
  assert.match(String(foreign.headers.location), /^\/ui\/#refused=/);
  const back = await request(`/ui/openid/callback?code=x&state=${sent.state}`, cookiesOf(begun.headers));
  assert.is(back.headers.location, '/ui/');
  const form = Object.fromEntries(provider.exchanges.at(-1) ?? []);
  assert.equal([form.code, form.client_secret, form.code_verifier?.length], ['x', undefined, 43]);
  const session = cookiesOf(back.headers);
  const nameOf = async () => (await request('/ui/session', session)).json<{ user?: { name: string } }>().user?.name;
  assert.is(await nameOf(), `${provider.issuerUrl}#ann`);
  await clock.advance(600_000);
  provider.give({ id_token: provider.token({ exp: seconds + 1_200 }) });
  const requested = provider.exchanges.length;
  assert.equal(await Promise.all([nameOf(), nameOf()]), [`${provider.issuerUrl}#ann`, `${provider.issuerUrl}#ann`]);
  assert.is(provider.exchanges.length, requested + 1);
  assert.is(provider.exchanges.at(-1)?.get('refresh_token'), 'again');
  await clock.advance(1_200_000);
  provider.give({ error: 'invalid_grant', error_description: 'ann has left' });
  const ended = await request('/ui/session', session);
  assert.is(ended.code, 401);
  assert.match(ended.text, 'ann has left');
  await close();
});

test.run();
