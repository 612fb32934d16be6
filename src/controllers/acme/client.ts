/** An account at an ACME CA, and its signed requests (RFC 8555, 6.2 to 6.5, 7.2 and 7.3). */
import { createHash, createHmac, createPublicKey, type KeyObject, sign } from 'node:crypto';
import type { Clock } from '../../lib/time/clock.ts';
import { bindingAnnotation } from '../../routing/ingress/acme.ts';
import { AcmeConnection, AcmeError, type AcmeResponse, type Directory, errorOf, isProblem } from './connection.ts';

export interface AcmeOptions {
  directory: string;
  /** The account key, ECDSA P-256. */
  key: KeyObject;
  /** E-mail addresses, separated by commas. */
  contact?: string | undefined;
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

/** A request is repeated so often for a refused nonce, and then fails. */
const nonceRetriesMax = 10;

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

/** The URL of the resource that a request has created or found. */
export function locationOf({ headers }: AcmeResponse): string {
  if (!headers.location) throw new AcmeError('its response has no Location header');
  return headers.location;
}

/** Its methods reject with an AcmeError that has the CA's reason. */
export class AcmeClient extends AcmeConnection {
  readonly #options: AcmeOptions;
  #account: string | undefined;
  #nonce: string | undefined;

  constructor(options: AcmeOptions) {
    super(options.directory, options.clock);
    this.#options = options;
    this.#account = options.account;
  }

  /** Makes sure that the CA knows the account. Returns its URL. */
  async register(signal: AbortSignal): Promise<string> {
    const directory = await this.directory(signal);
    const account = (await this.#existing(directory, signal)) ?? (await this.#create(directory, signal));
    await this.#options.onAccount?.(account, signal);
    this.#account = account;
    return account;
  }

  /** No payload means POST-as-GET. Replaces an account that the CA no longer knows. */
  async post(url: string, payload: object | undefined, signal: AbortSignal): Promise<AcmeResponse> {
    try {
      return await this.#send(url, payload, this.#account ?? (await this.register(signal)), signal);
    } catch (error) {
      if (!isProblem(error, 'accountDoesNotExist')) throw error;
      return this.#send(url, payload, await this.register(signal), signal);
    }
  }

  /** The key's existing account (7.3.1), if any. */
  async #existing({ newAccount }: Directory, signal: AbortSignal): Promise<string | undefined> {
    try {
      return locationOf(await this.#send(newAccount, { onlyReturnExisting: true }, undefined, signal));
    } catch (error) {
      // Some CAs demand a binding before the lookup.
      if (isProblem(error, 'accountDoesNotExist', 'externalAccountRequired')) return undefined;
      throw error;
    }
  }

  async #create({ newAccount, meta }: Directory, signal: AbortSignal): Promise<string> {
    const binding = await this.#options.binding(signal);
    if (!binding && meta?.externalAccountRequired) {
      throw new AcmeError(
        `the CA requires external account binding (EAB): reference a Secret with your credentials in the annotation ${bindingAnnotation} of the class`,
      );
    }
    const account = {
      termsOfServiceAgreed: true,
      contact: this.#options.contact?.match(/[^\s,]+/g)?.map((address) => `mailto:${address}`),
      externalAccountBinding: binding && this.#bound(newAccount, binding),
    };
    return locationOf(await this.#send(newAccount, account, undefined, signal));
  }

  /** Without an account, the request names the key itself. */
  async #send(url: string, payload: object | undefined, account: string | undefined, signal: AbortSignal): Promise<AcmeResponse> {
    for (let retries = 0; ; retries++) {
      const body = this.#signed(url, payload, account, await this.#takeNonce(signal));
      const response = await this.request(url, {
        method: 'POST',
        headers: { 'content-type': 'application/jose+json' },
        body,
        signal,
      });
      this.#nonce = nonceIn(response);
      if (response.status < 300) return response;

      const error = errorOf(response);
      if (error.type !== 'badNonce' || retries === nonceRetriesMax) throw error;
    }
  }

  async #takeNonce(signal: AbortSignal): Promise<string> {
    const known = this.#nonce;
    this.#nonce = undefined;
    if (known) return known;

    const response = await this.request((await this.directory(signal)).newNonce, { method: 'HEAD', signal });
    const nonce = response.status < 300 && nonceIn(response);
    if (nonce) return nonce;
    const { status, retryAfterMs } = response;
    throw new AcmeError(`it sent no nonce, with status ${status}`, { isTemporary: true, retryAfterMs });
  }

  /** The account key, signed with the CA-issued HMAC key (7.3.4). */
  #bound(url: string, { keyId, hmacKey }: AccountBinding): object {
    const header = encode(JSON.stringify({ alg: 'HS256', kid: keyId, url }));
    const payload = encode(JSON.stringify(publicJwk(this.#options.key)));
    const signature = createHmac('sha256', hmacKey).update(`${header}.${payload}`).digest('base64url');
    return { protected: header, payload, signature };
  }

  #signed(url: string, payload: object | undefined, account: string | undefined, nonce: string): string {
    const { key } = this.#options;
    const who = account ? { kid: account } : { jwk: publicJwk(key) };
    const header = encode(JSON.stringify({ alg: 'ES256', nonce, url, ...who }));
    const content = payload === undefined ? '' : encode(JSON.stringify(payload));
    const signature = sign('sha256', Buffer.from(`${header}.${content}`), { key, dsaEncoding: 'ieee-p1363' });
    return JSON.stringify({ protected: header, payload: content, signature: encode(signature) });
  }
}

/** An invalid nonce must be ignored (6.5.1). */
const nonceIn = ({ headers }: AcmeResponse) => /^[\w-]+$/.exec(String(headers['replay-nonce'] ?? ''))?.[0];
