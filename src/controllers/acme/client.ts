/** ACME client (RFC 8555) that orders certificates with the http-01 challenge. */
import { createHash, createHmac, createPublicKey, type KeyObject, sign } from 'node:crypto';
import { errorMessage } from '../../lib/errors.ts';
import type { OutgoingClient, OutgoingRequest } from '../../lib/http/client.ts';
import { isUnknownCaError } from '../../lib/net/system-trust.ts';
import { readWhole } from '../../lib/streams/read-all.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import { bindingAnnotation, directoryAnnotation } from '../../routing/ingress/acme.ts';
import { ControllerError } from '../errors.ts';

export interface AcmeOptions {
  directory: string;
  /** The account key, ECDSA P-256. */
  key: KeyObject;
  contact?: string;
  /** The account URL, if already known. */
  account?: string | undefined;
  /** Persists the account URL for the next leader. */
  onAccount?: (address: string, signal: AbortSignal) => Promise<void>;
  /** External account binding for a new account; many are single-use. Undefined if none is required. Rejects if unreadable. */
  binding: (signal: AbortSignal) => Promise<AccountBinding | undefined>;
  clock: Clock;
}

export interface AccountBinding {
  keyId: string;
  hmacKey: Buffer;
}

interface Directory {
  newNonce: string;
  newAccount: string;
  newOrder: string;
  meta?: { externalAccountRequired?: boolean };
}

interface Order {
  status: string;
  authorizations: string[];
  finalize: string;
  certificate?: string;
}

interface Authorization {
  status: string;
  identifier: { value: string };
  challenges: { type: string; url: string; error?: Problem }[];
}

interface Problem {
  type?: string;
  detail?: string;
}

interface Answer {
  status: number;
  text: string;
  header(name: string): string | undefined;
}

const requestTimeoutMs = 30_000;
const pollIntervalMs = 1_000;
const pollsMax = 120;
/** Finalize attempts for an order that the CA reports as ready and then as not ready. */
const finalizesMax = 10;
const answerBytesMax = 1_000_000;

const encode = (data: string | Buffer) => Buffer.from(data).toString('base64url');

/** The public key in RFC 7638 form, whose hash is the account thumbprint. */
function publicJwk(key: KeyObject): { crv: unknown; kty: unknown; x: unknown; y: unknown } {
  const { crv, kty, x, y } = createPublicKey(key).export({ format: 'jwk' });
  return { crv, kty, x, y };
}

export const thumbprintOf = (key: KeyObject) =>
  createHash('sha256')
    .update(JSON.stringify(publicJwk(key)))
    .digest('base64url');

export class AcmeClient {
  readonly #options: AcmeOptions;
  #client: OutgoingClient | undefined;
  #directory: Directory | undefined;
  #account: string | undefined;
  #nonce: string | undefined;

  constructor(options: AcmeOptions) {
    this.#options = options;
    this.#account = options.account;
  }

  /** `csr` is DER. Returns the PEM chain. Rejects with ControllerError 'AcmeRefused' and the CA's reason. */
  async order(hosts: readonly string[], csr: Buffer, signal: AbortSignal): Promise<string> {
    const directory = await this.#start(signal);
    const identifiers = hosts.map((value) => ({ type: 'dns', value }));
    const { location, body } = await this.#post<Order>(directory.newOrder, { identifiers }, signal);
    for (const url of body.authorizations) await this.#prove(url, signal);
    await this.#finalize(location, body.finalize, { csr: encode(csr) }, signal);
    const done = await this.#until<Order>(location, ({ status }) => status === 'valid', signal);
    if (!done.certificate) throw refused('the ACME order has no certificate URL');
    const { text } = await this.#post(done.certificate, undefined, signal);
    return text;
  }

  /** Makes sure that the CA knows the account, for orders by lego. */
  async register(signal: AbortSignal): Promise<void> {
    this.#account = undefined;
    await this.#start(signal);
  }

  /** An order may become ready some time after its hosts are validated (RFC 8555, 7.4). */
  async #finalize(order: string, url: string, payload: object, signal: AbortSignal): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      await this.#until<Order>(order, ({ status }) => ['ready', 'processing', 'valid'].includes(status), signal);
      try {
        await this.#post(url, payload, signal);
        return;
      } catch (error) {
        if (!isRefusal(error, 'orderNotReady') || attempt >= finalizesMax) throw error;
        await delay(this.#options.clock, pollIntervalMs, signal);
      }
    }
  }

  async #request(url: string, request: OutgoingRequest): Promise<Answer> {
    // Loaded only when there is something to order.
    const { OutgoingClient } = await import('../../lib/http/client.ts');
    this.#client ??= new OutgoingClient({});

    const signal = AbortSignal.any([request.signal, AbortSignal.timeout(requestTimeoutMs)]);
    const target = new URL(url);
    try {
      const { status, message } = await this.#client.send(target, { ...request, signal });
      const body = await readWhole(message, answerBytesMax, () => new Error('the response is too large'));
      return { status, text: body.toString(), header: (name) => message.headersDistinct[name]?.[0] };
    } catch (error) {
      request.signal.throwIfAborted();
      const why = signal.aborted ? `no response within ${requestTimeoutMs / 1_000} s` : connectionFailure(error);
      throw refused(`the request to ${target.host} failed: ${why}`);
    }
  }

  async #start(signal: AbortSignal): Promise<Directory> {
    if (this.#directory && this.#account) return this.#directory;
    const response = await this.#request(this.#options.directory, { signal });
    this.#directory = directoryIn(response, new URL(this.#options.directory).host);
    if (this.#account) return this.#directory;
    const account = (await this.#existing(this.#directory, signal)) ?? (await this.#create(this.#directory, signal));
    await this.#options.onAccount?.(account, signal);
    this.#account = account;
    return this.#directory;
  }

  /** The key's existing account (RFC 8555, 7.3.1), if any. */
  async #existing({ newAccount }: Directory, signal: AbortSignal): Promise<string | undefined> {
    try {
      return (await this.#post(newAccount, { onlyReturnExisting: true }, signal)).location;
    } catch (error) {
      // Some CAs demand a binding before the lookup.
      if (isRefusal(error, 'accountDoesNotExist') || isRefusal(error, 'externalAccountRequired')) return undefined;
      throw error;
    }
  }

  async #create({ newAccount, meta }: Directory, signal: AbortSignal): Promise<string> {
    const { contact } = this.#options;
    const binding = await this.#options.binding(signal);
    if (!binding && meta?.externalAccountRequired) {
      throw refused(
        `the CA requires external account binding (EAB): reference a Secret with your credentials in the annotation ${bindingAnnotation} of the class`,
      );
    }
    const account = {
      termsOfServiceAgreed: true,
      ...(contact ? { contact: [`mailto:${contact}`] } : {}),
      ...(binding ? { externalAccountBinding: this.#bound(newAccount, binding) } : {}),
    };
    return (await this.#post(newAccount, account, signal)).location;
  }

  async #prove(url: string, signal: AbortSignal): Promise<void> {
    const { body } = await this.#post<Authorization>(url, undefined, signal);
    if (body.status === 'valid') return;
    const challenge = body.challenges.find(({ type }) => type === 'http-01');
    if (!challenge) throw refused(`the CA offers no HTTP-01 challenge for ${body.identifier.value}`);
    await this.#post(challenge.url, {}, signal);
    await this.#until<Authorization>(url, ({ status }) => status === 'valid', signal);
  }

  async #until<T extends { status: string }>(url: string, isDone: (body: T) => boolean, signal: AbortSignal): Promise<T> {
    for (let count = 0; count < pollsMax; count++) {
      const { body } = await this.#post<T>(url, undefined, signal);
      if (isDone(body)) return body;
      if (body.status === 'invalid') {
        const { challenges = [], identifier } = body as unknown as Partial<Authorization>;
        const why = challenges.find(({ error }) => error)?.error?.detail ?? 'no reason given';
        throw refused(`${identifier?.value ?? 'the order'} was not validated: ${why}`);
      }
      await delay(this.#options.clock, pollIntervalMs, signal);
    }
    throw refused('timed out waiting for the CA');
  }

  /** No payload means POST-as-GET. Replaces a stale nonce, and an account that the CA no longer knows. */
  async #post<T = unknown>(
    url: string,
    payload: object | undefined,
    signal: AbortSignal,
  ): Promise<{ location: string; body: T; text: string }> {
    for (let attempt = 0; ; attempt++) {
      const response = await this.#request(url, {
        method: 'POST',
        headers: { 'content-type': 'application/jose+json' },
        body: this.#signed(url, payload, await this.#takeNonce(signal)),
        signal,
      });
      this.#nonce = response.header('replay-nonce');
      const { text } = response;
      const isJson = /json/.test(response.header('content-type') ?? '');
      const body = isJson ? JSON.parse(text) : undefined;
      if (response.status < 300) return { location: response.header('location') ?? url, body: body as T, text };
      const { type, detail } = (body ?? {}) as Problem;
      if (type?.endsWith(':badNonce') && attempt < 3) continue;
      if (type?.endsWith(':accountDoesNotExist') && this.#account && attempt < 3) {
        this.#account = undefined;
        await this.#start(signal);
        continue;
      }
      throw refused(detail ?? `status ${response.status}`, type);
    }
  }

  async #takeNonce(signal: AbortSignal): Promise<string> {
    const known = this.#nonce;
    this.#nonce = undefined;
    if (known) return known;
    const response = await this.#request(this.#directory!.newNonce, { method: 'HEAD', signal });
    return response.header('replay-nonce') ?? '';
  }

  /** The account key, signed with the CA-issued HMAC key (RFC 8555, 7.3.4). */
  #bound(url: string, { keyId, hmacKey }: AccountBinding): object {
    const header = encode(JSON.stringify({ alg: 'HS256', kid: keyId, url }));
    const payload = encode(JSON.stringify(publicJwk(this.#options.key)));
    const signature = createHmac('sha256', hmacKey).update(`${header}.${payload}`).digest('base64url');
    return { protected: header, payload, signature };
  }

  #signed(url: string, payload: object | undefined, nonce: string): string {
    const { key } = this.#options;
    const who = this.#account ? { kid: this.#account } : { jwk: publicJwk(key) };
    const header = encode(JSON.stringify({ alg: 'ES256', nonce, url, ...who }));
    const content = payload === undefined ? '' : encode(JSON.stringify(payload));
    const signature = sign('sha256', Buffer.from(`${header}.${content}`), { key, dsaEncoding: 'ieee-p1363' });
    return JSON.stringify({ protected: header, payload: content, signature: encode(signature) });
  }
}

function directoryIn({ status, text }: Answer, host: string): Directory {
  const fix = `check the class's annotation ${directoryAnnotation}`;
  if (status >= 300) throw refused(`the ACME directory returned status ${status} at ${host}: ${fix}`);

  try {
    const directory = JSON.parse(text) as Directory;
    if (directory.newOrder) return directory;
  } catch {
    // Most likely a web page, which is reported below.
  }
  throw refused(`the response of ${host} is no ACME directory: ${fix}`);
}

function connectionFailure(error: unknown): string {
  // A host with several addresses fails with one error for each, and no message.
  if (error instanceof AggregateError) return error.errors.map(errorMessage).join(', ');
  if (!isUnknownCaError(error)) return errorMessage(error);
  return `${errorMessage(error)}. Add its root certificate to the trust store of every control-plane node, and restart their daemons`;
}

const refused = (why: string, type = '') =>
  new ControllerError('AcmeRefused', `Failed to obtain a certificate from the ACME CA: ${why}`, { type });

const isRefusal = (error: unknown, type: string) =>
  error instanceof ControllerError && String(error.fields.type).endsWith(`:${type}`);
