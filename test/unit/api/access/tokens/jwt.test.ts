/** Forged tokens. */
import { generateKeyPairSync } from 'node:crypto';
import * as assert from 'uvu/assert';
import { signToken, verifyToken } from '../../../../../src/api/access/tokens/jwt.ts';
import { suite } from '../../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../../listening.ts';

const test = suite('JSON Web Tokens');
const keys = {
  ec: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  rsa: generateKeyPairSync('rsa', { modulusLength: 2048 }),
};
let world: ListeningApi;
test.before(async () => {
  world = await listeningApi();
});
test.after(() => world.close());

const part = (value: unknown) => Buffer.from(JSON.stringify(value)).toString('base64url');
const inherited = ['constructor', 'toString', '__proto__', 'hasOwnProperty'];
const algorithms = [...inherited, 'none', 'HS256', 'RS256', 'PS256', '', ' ES256', 'es256', 1, null, {}, ['ES256']];
const malformed = [
  ...algorithms.map((alg) => `${part({ alg, kid: 'k' })}.${part({ iss: 'a' })}.AAAA`),
  ...[[], null, 1, 'a'].map((head) => `${part(head)}.${part({})}.AAAA`),
  ...inherited.map((kid) => `${part({ alg: 'ES256', kid })}.${part({ iss: 'a' })}.AAAA`),
  ...inherited.map((name) => `${part({ alg: 'ES256' })}.${part({ iss: name, sub: name })}.AAAA`),
  ...['.', '..', '...', 'a.b.c', `${part({ alg: 'ES256' })}.e30.`, `${part({ alg: 'ES256' })}.%%%.AAAA`],
];

test('a malformed token is a 401, whatever its header names', async () => {
  for (const token of malformed) {
    for (const { publicKey } of Object.values(keys))
      assert.is(
        verifyToken(token, () => [publicKey]),
        undefined,
        token,
      );
    const response = await world.request('/api', { headers: { authorization: `Bearer ${token}` } }, world.agents.nobody);
    assert.is(response.code, 401, Buffer.from(token.split('.')[0]!, 'base64url').toString());
  }
});

test('a key verifies only by the algorithms of its own type', () => {
  const token = signToken({ a: 1 }, { id: 'k', privateKey: keys.ec.privateKey });
  assert.equal(
    verifyToken(token, () => [keys.rsa.publicKey, keys.ec.publicKey]),
    { a: 1 },
  );
  assert.is(
    verifyToken(token, () => [keys.rsa.publicKey]),
    undefined,
  );
});

test.run();
