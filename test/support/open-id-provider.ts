/** A local OIDC provider. Every login succeeds as ann. */
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { systemClock } from '../../src/lib/time/clock.ts';
import { testCa } from '../unit/api/certificates.ts';

export const rsaKeys = () => generateKeyPairSync('rsa', { modulusLength: 2048 });
/** Generated once, since that takes 0.1 s: every provider's initial signing key, and a key that none has. */
let known: { first: ReturnType<typeof rsaKeys>; foreign: ReturnType<typeof rsaKeys> } | undefined;
const knownKeys = () => {
  known ??= { first: rsaKeys(), foreign: rsaKeys() };
  return known;
};
const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');

export async function startProvider() {
  const ca = await testCa();
  const { cert, key } = await ca.issue('CN=localhost', ['localhost']);
  const keys = new Map<string, { publicKey: KeyObject; privateKey: KeyObject }>([['first', knownKeys().first]]);
  let requests = 0;
  /** The token requests received, and the provider's response. */
  const exchanges: URLSearchParams[] = [];
  let tokens: object = { error: 'invalid_grant' };
  const server = https.createServer({ cert, key }, (request, response) => {
    requests++;
    if (request.url === '/token') {
      request.on('data', (form: Buffer) => exchanges.push(new URLSearchParams(form.toString())));
      request.on('end', () => response.writeHead('error' in tokens ? 400 : 200).end(JSON.stringify(tokens)));
      return;
    }
    if (request.url?.startsWith('/login?')) {
      const sent = new URL(request.url, issuerUrl).searchParams;
      tokens = { id_token: token({ nonce: sent.get('nonce') }) };
      const back = new URLSearchParams({ code: 'x', state: sent.get('state') ?? '' });
      response.writeHead(302, { location: `${sent.get('redirect_uri')}?${back}` }).end();
      return;
    }
    const endpoints = { authorization_endpoint: `${issuerUrl}/login`, token_endpoint: `${issuerUrl}/token` };
    const about = { issuer: issuerUrl, jwks_uri: `${issuerUrl}/keys`, ...endpoints };
    const named = ([kid, { publicKey }]: [string, { publicKey: KeyObject }]) => ({ kid, ...publicKey.export({ format: 'jwk' }) });
    const jwks = [{ kty: 'EC', crv: 'P-0', x: '', y: '' }, ...[...keys].map(named)].map((key) => ({ use: 'sig', ...key }));
    response.end(JSON.stringify(request.url === '/keys' ? { keys: jwks } : about));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const issuerUrl = `https://localhost:${(server.address() as AddressInfo).port}`;
  /** A valid token for ann, with the given overrides. */
  function token(claims: object = {}, kid = 'first', head: object = {}): string {
    const exp = systemClock.wallMs() / 1_000 + 60;
    const all = { iss: issuerUrl, aud: ['other', 'kubernetes'], exp, sub: 'ann', groups: ['dev', 'ops'], ...claims };
    const text = `${part({ alg: 'RS256', kid, ...head })}.${part(all)}`;
    return `${text}.${sign('sha256', Buffer.from(text), keys.get(kid)?.privateKey ?? knownKeys().foreign.privateKey).toString('base64url')}`;
  }
  return {
    issuerUrl,
    ca: ca.ca,
    keys,
    asked: () => requests,
    exchanges,
    give: (next: object) => {
      tokens = next;
    },
    token,
    close() {
      server.close();
      server.closeAllConnections();
    },
  };
}
