/** Server certificates with the subject of their CA, as the webhooks of Tekton and Knative have them. */
import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import { once } from 'node:events';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import * as x509 from '@peculiar/x509';
import * as assert from 'uvu/assert';
import { Upstreams } from '../../../../src/api/upstream/upstream.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { test } from '../../../support/uvu.ts';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const host = 'hook.ci.svc';
const subject = `O=example, CN=${host}`;
const inHours = (hours: number) => new Date(Date.now() + hours * 3_600_000);
const expired = { notBefore: inHours(-2), notAfter: inHours(-1) };
const isCa = new x509.BasicConstraintsExtension(true, undefined, true);
const names = (value: string) => new x509.SubjectAlternativeNameExtension([{ type: 'dns', value }]);
const usage = (oid: x509.ExtendedKeyUsage) => new x509.ExtendedKeyUsageExtension([oid]);

interface Issued {
  pem: string;
  key: webcrypto.CryptoKey;
}

/** Self-signed without an `issuer`. */
async function issue(extensions: x509.Extension[], issuer?: Issued, validity: object = {}): Promise<Issued> {
  const keys = (await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as webcrypto.CryptoKeyPair;
  const template = { subject, issuer: subject, notBefore: inHours(-1), notAfter: inHours(1), ...validity, extensions };
  const signingKey = (issuer?.key ?? keys.privateKey) as never;
  const signed = await x509.X509CertificateGenerator.create(
    { ...template, publicKey: keys.publicKey as never, signingKey, signingAlgorithm: algorithm },
    webcrypto as never,
  );
  return { pem: signed.toString('pem'), key: keys.privateKey };
}

/** The response or error code of one request, and how many requests the server got. */
async function call(leaf: Issued, ...bundle: Issued[]): Promise<[string, number]> {
  let requests = 0;
  const key = KeyObject.from(leaf.key).export({ type: 'pkcs8', format: 'pem' });
  const server = https.createServer({ key, cert: leaf.pem }, (_, response) => {
    requests++;
    response.end('welcome');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const stop = new AbortController();
  const agents = { connect: () => Promise.reject(new Error('no agents here')) };
  const upstreams = new Upstreams({ agents, clock: systemClock, closing: stop.signal });
  const serverAddress = () => ({ type: 'address' as const, host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  const tls = { serverName: host, ca: bundle.map(({ pem }) => pem).join('\n') };
  const request = { method: 'POST', path: '/', headers: {}, body: Buffer.from('secret'), bytesMax: 100, signal: stop.signal };
  const result = await upstreams.request({ key: 'hook', destination: serverAddress, tls }, request).then(
    ({ body }) => String(body),
    (error: { code: string }) => error.code,
  );
  stop.abort(new Error('end of test'));
  // The server closes after it has read all that was sent.
  await once(server.close(), 'close');
  return [result, requests];
}

const ca = await issue([isCa]);

test('a certificate with the subject of its CA is trusted, also while the bundle has an older CA of that name', async () => {
  const leaf = await issue([names(host), usage(x509.ExtendedKeyUsage.serverAuth)], ca);
  assert.equal(await call(leaf, ca), ['welcome', 1]);
  assert.equal(await call(leaf, await issue([isCa], undefined, expired), ca), ['welcome', 1]);
});

test('it is refused before the request is sent unless a CA of the bundle has signed it', async () => {
  const refused = ['DEPTH_ZERO_SELF_SIGNED_CERT', 0];
  assert.equal(await call(await issue([names(host)]), ca), refused);
  assert.equal(await call(await issue([names(host)], await issue([isCa])), ca), refused);
  const noCa = await issue([new x509.BasicConstraintsExtension(false)]);
  assert.equal(await call(await issue([names(host)], noCa), noCa), refused);
  // Permits only the DNS name "a".
  const constrained = await issue([isCa, new x509.Extension('2.5.29.30', true, Buffer.from('3007a0053003820161', 'hex'))]);
  assert.equal(await call(await issue([names(host)], constrained), constrained), refused);
});

test('its name, validity and usage are checked, and the validity of the CA', async () => {
  assert.equal(await call(await issue([names('other.ci.svc')], ca), ca), ['ERR_TLS_CERT_ALTNAME_INVALID', 0]);
  assert.equal(await call(await issue([names(host)], ca, expired), ca), ['CERT_HAS_EXPIRED', 0]);
  const future = { notBefore: inHours(1), notAfter: inHours(2) };
  assert.equal(await call(await issue([names(host)], ca, future), ca), ['CERT_NOT_YET_VALID', 0]);
  const forClients = await issue([names(host), usage(x509.ExtendedKeyUsage.clientAuth)], ca);
  assert.equal(await call(forClients, ca), ['INVALID_PURPOSE', 0]);
  const old = await issue([isCa], undefined, expired);
  assert.equal(await call(await issue([names(host)], old), old), ['CERT_HAS_EXPIRED', 0]);
});

test.run();
