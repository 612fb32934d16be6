/** A small ACME CA (RFC 8555) on loopback, as strict as a client can observe. It validates http-01 at `hostPort`, if any. */
import 'reflect-metadata';
import { createHash, createHmac, createPublicKey, verify, webcrypto } from 'node:crypto';
import { once } from 'node:events';
import { request as ask, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as readAll } from 'node:stream/consumers';
import { isDeepStrictEqual } from 'node:util';
import * as x509 from '@peculiar/x509';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const decode = (text: string) => JSON.parse(Buffer.from(text, 'base64url').toString());

interface Order {
  hosts: string[];
  valid: Set<string>;
  problem?: string;
  chain?: string;
  replaces?: string;
}

/** Replaces the response to a request. `what` is the first part of its path. */
export type Override = (what: string) => { status: number; body: unknown; headers?: Record<string, string> } | 'hang' | undefined;

/** External account binding credentials, without which the CA creates no account. */
export interface ExternalAccount {
  keyId: string;
  hmacKey: string;
}

function isBound(
  binding: Record<string, string> | undefined,
  { keyId, hmacKey }: ExternalAccount,
  url: string,
  jwk: webcrypto.JsonWebKey,
): boolean {
  const { protected: header = '', payload = '', signature } = binding ?? {};
  if (!header || !isDeepStrictEqual(decode(header), { alg: 'HS256', kid: keyId, url })) return false;
  const expected = createHmac('sha256', Buffer.from(hmacKey, 'base64url')).update(`${header}.${payload}`).digest('base64url');
  return signature === expected && isDeepStrictEqual(decode(payload), jwk);
}

export async function acmeCa(hostPort: (() => number) | undefined, validMs: number, customer?: ExternalAccount) {
  const nonces = new Set<string>();
  const accounts: { jwk: webcrypto.JsonWebKey; thumbprint: string }[] = [];
  const orders: Order[] = [];
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  let serial = 1;
  let refusedNonces = 0;
  let refusedOrders = 0;
  const requests: string[] = [];
  const control = {
    override: (() => undefined) as Override,
    /** Signed orders stay `processing` while this is set. It is their Retry-After. */
    signingSeconds: 0,
    /** By the certificate's ID. */
    windows: new Map<string, { start: Date; end: Date }>(),
    nowMs: Date.now,
  };

  async function sign(order: Order, csr: string): Promise<string> {
    const request = new x509.Pkcs10CertificateRequest(Buffer.from(csr, 'base64url'));
    const extension = request.getExtension('2.5.29.17');
    const names = extension
      ? new x509.SubjectAlternativeNameExtension(extension.rawData).names.toJSON().map(({ value }) => value)
      : [];
    if (names.join() !== order.hosts.join()) throw new Error('the request is for other hosts');
    const certificate = await x509.X509CertificateGenerator.create({
      ...{
        subject: 'CN=acme',
        issuer: 'CN=authority',
        serialNumber: (0x80 + ++serial).toString(16),
        extensions: [new x509.AuthorityKeyIdentifierExtension('69885b6b')],
        signingAlgorithm: algorithm,
      },
      ...{ notBefore: new Date(control.nowMs() - 1_000), notAfter: new Date(control.nowMs() + validMs) },
      ...{ publicKey: request.publicKey, signingKey: keys.privateKey as never },
    });
    return `${certificate.toString('pem')}\n`;
  }

  const proofOf = async (host: string, token: string) => {
    const request = ask({
      host: '127.0.0.1',
      port: hostPort?.(),
      path: `/.well-known/acme-challenge/${token}`,
      headers: { host },
    }).end();
    const [response] = await once(request, 'response');
    return readAll(response);
  };

  const server = createServer(async (request, response) => {
    const { port } = server.address() as AddressInfo;
    const url = `http://127.0.0.1:${port}${request.url}`;
    const at = (path: string) => `http://127.0.0.1:${port}${path}`;
    const respond = (status: number, body: unknown, more: Record<string, string> = {}) => {
      const nonce = createHash('sha256').update(String(Math.random())).digest('base64url');
      nonces.add(nonce);
      const type =
        status >= 400
          ? 'application/problem+json'
          : typeof body === 'string'
            ? 'application/pem-certificate-chain'
            : 'application/json';
      response.writeHead(status, { 'replay-nonce': nonce, 'content-type': type, ...more });
      response.end(typeof body === 'string' ? body : JSON.stringify(body));
    };
    const problem = (type: string, detail: string) => respond(400, { type: `urn:ietf:params:acme:error:${type}`, detail });
    const [, what = '', number, host = ''] = request.url!.split('/');
    requests.push(what);
    const overridden = control.override(what);
    if (overridden === 'hang') return;
    if (overridden) return respond(overridden.status, overridden.body, overridden.headers);

    if (what === 'renewal') {
      const suggestedWindow = control.windows.get(number!);
      return suggestedWindow ? respond(200, { suggestedWindow }, { 'retry-after': '3600' }) : respond(404, {});
    }
    if (url.endsWith('/directory')) {
      const meta = { externalAccountRequired: customer !== undefined };
      return respond(200, {
        newNonce: at('/nonce'),
        newAccount: at('/account'),
        newOrder: at('/new'),
        renewalInfo: at('/renewal'),
        meta,
      });
    }
    if (request.method === 'HEAD') return respond(200, '');
    const { protected: header, payload, signature } = JSON.parse(await readAll(request));
    const { alg, nonce, url: signed, jwk, kid } = decode(header);
    const account = kid && accounts[Number(kid.split('/').pop())];
    if (kid && !account) return problem('accountDoesNotExist', 'no such account');
    const key = createPublicKey({ key: jwk ?? account?.jwk, format: 'jwk' });
    const isSigned = verify(
      'sha256',
      Buffer.from(`${header}.${payload}`),
      { key, dsaEncoding: 'ieee-p1363' },
      Buffer.from(signature, 'base64url'),
    );
    if (alg !== 'ES256' || signed !== url || !isSigned) return problem('malformed', 'wrongly signed');
    // The first nonce is rejected as stale, as any client sees now and then.
    if (!nonces.delete(nonce) || refusedNonces++ === 0) return problem('badNonce', 'too old');
    const body = payload ? decode(payload) : undefined;
    if (what === 'account') {
      const known = accounts.findIndex((one) => one && isDeepStrictEqual(one.jwk, jwk));
      if (known >= 0) {
        // A binding is single-use, as at Sectigo and Google.
        if (body.externalAccountBinding) return problem('malformed', 'the account is not awaiting external account binding');
        return respond(200, { status: 'valid' }, { location: at(`/known/${known}`) });
      }
      if (body.onlyReturnExisting) return problem('accountDoesNotExist', 'this key has no account');
      if (customer && !isBound(body.externalAccountBinding, customer, url, jwk))
        return problem('unauthorized', 'the account is tied to no customer');
      const { crv, kty, x, y } = jwk;
      const thumbprint = createHash('sha256').update(JSON.stringify({ crv, kty, x, y })).digest('base64url');
      accounts.push({ jwk, thumbprint });
      return respond(201, { status: 'valid' }, { location: at(`/known/${accounts.length - 1}`) });
    }
    if (what === 'new') {
      const { identifiers, replaces } = body;
      if (replaces && orders.some((one) => one.replaces === replaces)) return problem('alreadyReplaced', 'it has a successor');
      orders.push({ hosts: identifiers.map(({ value }: { value: string }) => value), valid: new Set(), replaces });
    }
    const index = number ? Number(number) : orders.length - 1;
    const order = orders[index]!;
    // The first order is not ready at once, as at CAs that delegate validation.
    if (what === 'finalize' && refusedOrders++ === 0)
      return respond(403, { type: 'urn:ietf:params:acme:error:orderNotReady', detail: 'not ready' });
    if (what === 'finalize') order.chain = await sign(order, body.csr);
    if (what === 'certificate') return respond(200, order.chain ?? '');
    if (what === 'challenge') {
      const expected = `token-${index}.${account.thumbprint}`;
      const found = hostPort ? await proofOf(host, `token-${index}`) : expected;
      if (found === expected) order.valid.add(host);
      else order.problem = `${host} answers ${found}`;
      return respond(200, {});
    }
    if (what === 'authorization') {
      const challenge = {
        type: 'http-01',
        url: at(`/challenge/${index}/${host}`),
        token: `token-${index}`,
        ...(order.problem ? { error: { detail: order.problem } } : {}),
      };
      const status = order.valid.has(host) ? 'valid' : order.problem ? 'invalid' : 'pending';
      return respond(200, { status, identifier: { value: host }, challenges: [challenge] });
    }
    const authorizations = order.hosts.map((one) => at(`/authorization/${index}/${one}`));
    const certificate = order.chain ? { certificate: at(`/certificate/${index}`) } : {};
    const signedStatus = control.signingSeconds ? 'processing' : 'valid';
    const unsignedStatus = order.valid.size === order.hosts.length ? 'ready' : order.problem ? 'invalid' : 'pending';
    const pause = order.chain && control.signingSeconds ? { 'retry-after': String(control.signingSeconds) } : undefined;
    respond(
      200,
      { status: order.chain ? signedStatus : unsignedStatus, authorizations, finalize: at(`/finalize/${index}`), ...certificate },
      { location: at(`/order/${index}`), ...pause },
    );
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    directory: `http://127.0.0.1:${(server.address() as AddressInfo).port}/directory`,
    orders,
    accounts,
    requests,
    control,
    /** Forgets all accounts, as after a reinstall. */
    forgetAccounts: () => accounts.fill(undefined as never),
    close: () => server.close().closeAllConnections(),
  };
}
