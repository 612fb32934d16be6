/** The guide's settings against mocks of Keycloak, Authentik and Google, which follow their documentation. No socket is opened. */
import { sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { OpenIdProvider } from '../../../../../src/api/access/tokens/open-id-provider.ts';
import type { Upstreams } from '../../../../../src/api/upstream/upstream.ts';
import { errorMessage } from '../../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import type { OpenIdSettings } from '../../../../../src/machinery/settings/open-id.ts';
import { isReason } from '../../../../../src/machinery/values/status.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { rsaKeys } from '../../../../support/open-id-provider.ts';
import { test } from '../../../../support/uvu.ts';

const guide = readFileSync(new URL('../../../../../docs/user/oidc-rbac.md', import.meta.url), 'utf8');
const guideSettings = parse(/```yaml\n([^`]*)/.exec(guide)![1]!).spec.openId as Partial<OpenIdSettings>;
const kubeloginScopes = ['openid', ...[...guide.matchAll(/--oidc-extra-scope=(\w+)/g)].map(([, scope]) => scope!)];
const keys = rsaKeys();
const email = 'ann@example.com';

interface Mock {
  issuer: string;
  /** The claims that each scope adds. */
  scopes: Record<string, object>;
  ignoresOtherScopes?: boolean;
  refreshes(query: URLSearchParams): boolean;
  /** Replaces the response for a path. */
  answer?(path: string, scopes: string[]): [code: number, body: unknown] | undefined;
  alg?: string;
}

const keycloak: Mock = {
  issuer: 'https://id.example.com/realms/home',
  scopes: { openid: {}, profile: { preferred_username: 'ann' }, email: { email, email_verified: false }, offline_access: {} },
  refreshes: () => true,
};
const authentik: Mock = {
  issuer: 'https://id.example.com/application/o/kontiki/',
  scopes: { openid: {}, profile: { preferred_username: 'ann', groups: ['ops'] }, email: { email, email_verified: false } },
  ignoresOtherScopes: true,
  refreshes: () => false,
};
const google: Mock = {
  issuer: 'https://accounts.google.com',
  scopes: { openid: { iss: 'accounts.google.com' }, profile: { name: 'Ann' }, email: { email, email_verified: true } },
  refreshes: (query) => query.get('access_type') === 'offline' && query.get('prompt') === 'consent',
};

function world(mock: Mock, overrides: Partial<OpenIdSettings> = {}) {
  const clock = new ManualClock(1_800_000_000_000);
  const logged: Record<string, unknown>[] = [];
  let requested = new URLSearchParams();
  const requestedScopes = () => requested.get('scope')?.split(' ') ?? [];
  const accepts = (scopes: string[]) => mock.ignoresOtherScopes || scopes.every((scope) => scope in mock.scopes);

  function token(scopes: string[], more: object = {}): string {
    const base = { iss: mock.issuer, aud: 'kontiki', sub: '17', exp: clock.wallMs() / 1_000 + 300 };
    const claims = Object.assign(base, ...scopes.map((scope) => mock.scopes[scope]), more);
    const parts = [{ alg: mock.alg ?? 'RS256', kid: 'a' }, claims];
    const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    return `${signed}.${sign('sha256', Buffer.from(signed), keys.privateKey).toString('base64url')}`;
  }

  function usual(path: string): object {
    if (path === '/keys') return { keys: [{ ...keys.publicKey.export({ format: 'jwk' }), kid: 'a' }] };
    if (path === '/token') {
      const refresh = mock.refreshes(requested) && { refresh_token: 'refresh-secret' };
      return { id_token: token(requestedScopes(), { nonce: requested.get('nonce') }), ...refresh };
    }
    const at = (name: string) => new URL(name, mock.issuer).href;
    const endpoints = { jwks_uri: at('/keys'), authorization_endpoint: at('/login'), token_endpoint: at('/token') };
    return { issuer: mock.issuer, scopes_supported: Object.keys(mock.scopes), ...endpoints };
  }

  const request: Upstreams['request'] = async (_, { path }) => {
    const [code, body] = mock.answer?.(path, requestedScopes()) ?? [200, usual(path)];
    return { code, body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)) };
  };
  const defaults = { clientId: '', usernameClaim: 'sub', groupsPrefix: '', requiredClaims: {} };
  const settings = { ...defaults, ...guideSettings, issuerUrl: mock.issuer, clientSecret: () => 'client-secret', ...overrides };
  const logger = { ...silentLogger, warn: (fields: Record<string, unknown>) => void logged.push(fields) };
  const provider = new OpenIdProvider(settings, { upstreams: { request }, clock, logger });
  const flow = provider.flow!;

  async function signIn() {
    const callback = 'https://api.example.com:6443/ui/openid/callback';
    let next: Awaited<ReturnType<typeof flow.finish>> = await flow.begin(callback);
    while ('address' in next) {
      requested = new URL(next.address).searchParams;
      const back = new URLSearchParams(accepts(requestedScopes()) ? 'code=code-secret' : 'error=invalid_scope');
      next = await flow.finish(back, callback, next.begun);
    }
    return { user: await provider.userOf(next.token), isRefreshed: next.refreshToken !== undefined };
  }

  /** The message of a failed sign-in, or the reason for refusing its token. */
  const failure = () => signIn().then(({ user }) => (user && 'why' in user ? user.why : ''), errorMessage);
  return { provider, flow, clock, logged, token, accepts, signIn, failure };
}

for (const [name, mock, groups, isRefreshed, usernameClaim, readable] of [
  ['Keycloak', keycloak, [], true, 'preferred_username', 'oidc:ann'],
  ['Authentik', authentik, ['oidc:ops'], false, 'preferred_username', 'oidc:ann'],
  ['Google', google, [], true, 'email', `oidc:${email}`],
] as const) {
  test(`the guide works with the defaults of ${name}, in the dashboard and with kubelogin's scopes`, async () => {
    const { provider, token, accepts, signIn, logged } = world(mock);
    const user = { name: 'oidc:17', groups };
    assert.equal(await signIn(), { user, isRefreshed });
    assert.ok(accepts(kubeloginScopes));
    assert.equal(await provider.userOf(token(kubeloginScopes)), user);
    assert.equal(logged, []);
    assert.equal(await world(mock, { usernameClaim }).provider.userOf(token(kubeloginScopes)), { name: readable, groups });
  });
}

test('a user of Keycloak without the role offline_access signs in without that scope', async () => {
  const answer: Mock['answer'] = (path, scopes) =>
    path === '/token' && scopes.includes('offline_access') ? [400, { error: 'not_allowed' }] : undefined;
  assert.equal((await world({ ...keycloak, answer }).signIn()).user, { name: 'oidc:17', groups: [] });
});

test('each refusal names its claim, and is logged once a minute without the token', async () => {
  const { provider, token, logged, clock } = world(google, { usernameClaim: 'email', requiredClaims: { hd: 'secret.example' } });
  const good = (more: object) => token(['email'], { hd: 'secret.example', ...more });
  const cases: [string, string][] = [
    ['iss', good({ iss: 'https://accounts.google.com/' })],
    ['aud', good({ aud: ['other'] })],
    ['exp', good({ exp: 1 })],
    ['nbf', good({ nbf: 1e12 })],
    ['hd', good({ hd: 'other.example' })],
    ['email', good({ email: undefined })],
    ...[false, 'true', null].map((value): [string, string] => ['email_verified', good({ email_verified: value })]),
    ['kid', `${good({}).slice(0, -8)}AAAAAAAA`],
  ];
  for (const [claim, sent] of [...cases, ...cases]) {
    const refusal = await provider.userOf(sent);
    assert.ok(refusal && 'why' in refusal && refusal.why.includes(claim), claim);
  }
  assert.equal(
    logged.map(({ claim }) => claim),
    [...new Set(cases.map(([claim]) => claim))],
  );
  assert.not.match(JSON.stringify(logged), /eyJ|secret\.example/);

  await clock.advance(60_000);
  logged.length = 0;
  for (let index = 0; index < 20; index++) await provider.userOf(good({ iss: `${index} ${'x '.repeat(4_000)}` }));
  assert.is(await provider.userOf(good({ iss: 'https://cluster', sub: 'system:serviceaccount:a:b' })), undefined);
  assert.is(logged.length, 1);
  assert.ok(JSON.stringify(logged).length < 1_000);
});

test("the provider's reason reaches the page and the log, bounded and without secrets", async () => {
  const at = (end: string, code: number, body: unknown): Mock => ({
    ...keycloak,
    answer: (path) => (path.endsWith(end) ? [code, body] : undefined),
  });
  const echo = 'code-secret and client-secret are wrong';
  const cases: [Mock, RegExp, Partial<OpenIdSettings>?][] = [
    [authentik, /"https:\S+kontiki\/", but openId.issuerUrl is "https:\S+kontiki"/, { issuerUrl: authentik.issuer.slice(0, -1) }],
    [authentik, /email_verified is false/, { usernameClaim: 'email' }],
    [{ ...authentik, alg: 'HS256' }, /HS256.*signing key/],
    [at('/token', 200, { id_token: 'a.b.c.d.e' }), /encrypted/],
    [at('configuration', 404, { error: 'Realm does not exist' }), /configuration responded with 404: Realm does not exist/],
    [at('configuration', 502, '<html><title>Bad Gateway</title><style>a{}</style>'), /502: Bad Gateway$/],
    [at('configuration', 200, 'null'), /not a JSON object/],
    [at('configuration', 200, { issuer: keycloak.issuer }), /authorization_endpoint .* missing/],
    [at('/keys', 403, 'blocked\nby the firewall'), /keys responded with 403: blocked by the firewall/],
    [at('/token', 401, { error: 'unauthorized_client', error_description: echo }), /unauthorized_client: \*+ and \*+ are wrong/],
    [at('/token', 400, { message: 'no such tenant' }), /400: .*no such tenant/],
    [at('/token', 500, { error: 'server_error', error_description: 'no database '.repeat(9_000) }), /500: server_error: no/],
    [at('/token', 200, 'id_token=token-secret'), /not a JSON object/],
  ];
  for (const [mock, expected, settings] of cases) {
    const { failure, logged } = world(mock, settings);
    const shown = await failure();
    assert.match(shown, expected);
    assert.is(logged.at(-1)?.why, shown);
    assert.ok(shown.length < 700 && !shown.includes('-secret'), shown);
  }
});

test('an outage of the token endpoint ends no session', async () => {
  for (const code of [429, 503]) {
    const { flow } = world({ ...keycloak, answer: (path) => (path === '/token' ? [code, { error: 'busy' }] : undefined) });
    assert.ok(isReason(await flow.refresh('a').catch((error: unknown) => error), 'ServiceUnavailable'));
  }
});

test.run();
