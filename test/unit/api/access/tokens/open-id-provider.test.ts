/** Dashboard sign-in against a real OIDC provider, with clients as restricted as Authelia's and Keycloak's defaults. */
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import * as assert from 'uvu/assert';
import { clientAuthMethods } from '../../../../../src/api/access/tokens/client-secret.ts';
import type { OpenIdSettings } from '../../../../../src/machinery/settings/open-id.ts';
import { test } from '../../../../support/uvu.ts';
import { testCa } from '../../certificates.ts';
import { listeningApi } from '../../listening.ts';

/** The package has no types. */
const { default: Provider } = await import('oidc-provider' as string);

/** The secret contains characters that RFC 6749 requires to be encoded. */
const secret = 'se same+100%:/';

async function world(client: object, settings: Partial<OpenIdSettings> = {}) {
  const ca = await testCa();
  const server = https.createServer(await ca.issue('CN=localhost', ['localhost']));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const issuerUrl = `https://localhost:${(server.address() as AddressInfo).port}`;
  const common = { clientId: 'kon tiki', usernameClaim: 'sub', groupsPrefix: '', requiredClaims: {} };
  const openId = { issuerUrl, ca: () => ca.ca, clientSecret: () => secret, ...common, ...settings };
  const api = await listeningApi({ openId });
  const { warn, info } = console;
  // Silences the provider's warnings about its test configuration.
  console.warn = () => undefined;
  console.info = () => undefined;
  const provider = new Provider(issuerUrl, {
    clients: [
      {
        client_id: 'kon tiki',
        client_secret: secret,
        redirect_uris: [`https://127.0.0.1:${api.port}/ui/openid/callback`],
        ...client,
      },
    ],
    claims: { email: ['email'], groups: ['groups'], profile: ['name'] },
    conformIdTokenClaims: false,
    findAccount: (_: unknown, id: string) => ({
      accountId: id,
      claims: () => ({ sub: id, email: `${id}@example.com`, groups: ['dev'] }),
    }),
    cookies: { keys: ['test'] },
    ttl: { Interaction: 60, Session: 60, Grant: 60, AccessToken: 60, IdToken: 60, RefreshToken: 60 },
  });
  server.on('request', provider.callback());
  Object.assign(console, { warn, info });
  /** Follows redirects with cookies, like a browser, and fills in the provider's forms. */
  async function signIn(): Promise<{ scopes: string[]; end: string; who?: { name: string; groups: string[] } }> {
    const cookies = new Map<string, string>();
    const scopes: string[] = [];
    const visit = async (address: URL, body?: string) => {
      const jar = [...cookies].map((pair) => pair.join('=')).join('; ');
      const headers = { cookie: jar, 'kontiki-page': '1', 'content-type': 'application/x-www-form-urlencoded' };
      const request = https.request(address, {
        ca: ca.ca,
        rejectUnauthorized: false,
        headers,
        method: body ? 'POST' : 'GET',
      });
      const response = await new Promise<import('node:http').IncomingMessage>((resolve, reject) => {
        request.on('response', resolve).on('error', reject).end(body);
      });
      for (const cookie of response.headers['set-cookie'] ?? []) {
        const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(cookie) ?? [];
        cookies.set(name, value);
      }
      let text = '';
      for await (const part of response) text += part;
      return { location: response.headers.location, text };
    };
    const page = `https://127.0.0.1:${api.port}`;
    let at = new URL(`${page}/ui/openid`);
    for (let steps = 0; steps < 40; steps++) {
      if (at.searchParams.has('scope')) scopes.push(String(at.searchParams.get('scope')));
      let { location, text } = await visit(at);
      if (location === undefined) {
        const prompt = /name="prompt" value="(\w+)"/.exec(text)?.[1];
        assert.ok(prompt, text);
        ({ location } = await visit(at, `prompt=${prompt}&login=ann&password=x`));
      }
      at = new URL(location ?? '', at);
      if (at.origin !== page || at.pathname !== '/ui/') continue;
      const { user } = JSON.parse((await visit(new URL(`${page}/ui/session`))).text) as {
        user?: { name: string; groups: string[] };
      };
      return { scopes, end: decodeURIComponent(at.hash), ...(user && { who: user }) };
    }
    throw new Error('the servers lead in a circle');
  }
  const close = async () => {
    await api.close();
    server.close();
    server.closeAllConnections();
  };
  return { signIn, close, issuerUrl };
}

test('a client that may not have all scopes, and sends its secret by HTTP Basic, signs in', async () => {
  const { signIn, close, issuerUrl } = await world({ scope: 'openid groups' }, { groupsClaim: 'groups' });
  const { scopes, end, who } = await signIn();
  assert.equal([who?.name, end], [`${issuerUrl}#ann`, '']);
  assert.equal(who?.groups, ['dev', 'system:authenticated']);
  assert.is(scopes.at(-1), 'openid groups', scopes.join('; '));
  await close();
});

test('a client that the provider knows by a secret in the form signs in, too', async () => {
  const { signIn, close, issuerUrl } = await world({ token_endpoint_auth_method: 'client_secret_post' }, { scopes: ['email'] });
  const { scopes, who } = await signIn();
  assert.equal([scopes, who?.name], [['openid email'], `${issuerUrl}#ann`]);
  await close();
});

test('what the provider has against a sign-in is shown in its words', async () => {
  const scope = await world({ scope: 'openid' }, { scopes: ['openid', 'groups'] });
  assert.match((await scope.signIn()).end, /^#refused=the OIDC provider rejected the sign-in: invalid_scope: .*scope/);
  await scope.close();
  const wrong = await world({ client_secret: 'another' });
  assert.match((await wrong.signIn()).end, /^#refused=the OIDC provider rejected the sign-in: invalid_client: /);
  await wrong.close();
  const claim = await world({}, { usernameClaim: 'nickname' });
  assert.match((await claim.signIn()).end, /^#refused=.*claim nickname is missing/);
  await claim.close();
});

test('the client secret is sent as the metadata specifies; the default is form-encoded HTTP Basic', () => {
  const namesOf = (supported?: string[], known?: 'client_secret_post') =>
    clientAuthMethods({ clientId: 'a', secret: 'b', supported, known }).map(({ name }) => name.replace('client_secret_', ''));
  assert.equal(
    [namesOf(), namesOf(['client_secret_post']), namesOf(['private_key_jwt'])],
    [['basic', 'post'], ['post'], ['basic']],
  );
  assert.equal(namesOf(undefined, 'client_secret_post'), ['post', 'basic']);
  const [basic] = clientAuthMethods({ clientId: 'a b', secret, supported: undefined, known: undefined });
  assert.is(Buffer.from(basic?.authorization?.slice(6) ?? '', 'base64').toString(), 'a+b:se+same%2B100%25%3A%2F');
  assert.equal(clientAuthMethods({ clientId: 'a', secret: undefined, supported: undefined, known: undefined }), [
    { name: 'none', members: { client_id: 'a' } },
  ]);
});

test.run();
