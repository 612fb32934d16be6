/** Requests to an OIDC provider. Each failure names the address, and gives the reason of the provider or of TLS. */

import { isObject, tryParse } from '../../../lib/collections/json.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { isUnknownCaError } from '../../../lib/net/system-trust.ts';
import { reasonText } from '../../../lib/text/reason-text.ts';
import type { OpenIdSettings } from '../../../machinery/settings/open-id.ts';
import type { Destination } from '../../upstream/destinations.ts';
import type { Upstreams } from '../../upstream/upstream.ts';
import { quoted, textsOf } from './id-token-claims.ts';

/** Time and size limits for the provider's response. Beyond them, tokens with unknown keys are rejected. */
const requestTimeoutMs = 5_000;
const responseBytesMax = 1024 * 1024;
/** Only the start of a longer error is read. */
const errorLengthMax = 16_384;
const reasonLengthMax = 500;

type Json = Record<string, unknown>;

export interface ProviderResponse {
  code: number;
  /** Undefined unless the body is a JSON object. */
  json: Json | undefined;
  text: string;
}

export class OpenIdRequests {
  readonly #settings: OpenIdSettings;
  readonly #upstreams: Pick<Upstreams, 'request'>;

  constructor(settings: OpenIdSettings, upstreams: Pick<Upstreams, 'request'>) {
    this.#settings = settings;
    this.#upstreams = upstreams;
  }

  /** The provider's discovery document. */
  async about(): Promise<Json> {
    const { issuerUrl } = this.#settings;
    const about = await this.get(`${issuerUrl.replace(/\/$/, '')}/.well-known/openid-configuration`);
    if (about.issuer === issuerUrl) return about;
    throw new Error(`the issuer in the discovery document is ${quoted(about.issuer)}, but openId.issuerUrl is "${issuerUrl}"`);
  }

  async get(address: string): Promise<Json> {
    const response = await this.request(address);
    if (response.code === 200 && response.json) return response.json;
    throw new Error(unexpected(address, response));
  }

  /** Sends the form, if any. Rejects when there is no response. */
  async request(address: string, form?: URLSearchParams, authorization?: string): Promise<ProviderResponse> {
    try {
      const { code, body } = await this.#send(new URL(address), form, authorization);
      const text = body.toString('utf8');
      const json = tryParse(text);
      return { code, json: isObject(json) ? json : undefined, text };
    } catch (cause) {
      const fix = isUnknownCaError(cause) ? '; for a private CA, set openId.caFile' : '';
      throw new Error(reasonText(`${address}: ${errorMessage(cause)}${fix}`, reasonLengthMax));
    }
  }

  #send(url: URL, form: URLSearchParams | undefined, authorization: string | undefined): ReturnType<Upstreams['request']> {
    const { ca } = this.#settings;
    const { protocol, host, port, pathname, search } = url;
    if (protocol !== 'https:') throw new Error('https is required');
    const name = url.hostname.replace(/^\[|\]$/g, '');
    const endpoint = (): Destination => ({ type: 'address', host: name, port: Number(port || 443), url });
    const server = { key: `issuer:${host}`, destination: endpoint, tls: { serverName: name, ...(ca ? { ca: ca() } : {}) } };
    return this.#upstreams.request(server, {
      method: form ? 'POST' : 'GET',
      path: `${pathname}${search}`,
      headers: {
        host,
        accept: 'application/json',
        ...(form && { 'content-type': 'application/x-www-form-urlencoded' }),
        ...(authorization && { authorization }),
      },
      body: Buffer.from(form?.toString() ?? ''),
      bytesMax: responseBytesMax,
      signal: AbortSignal.timeout(requestTimeoutMs),
    });
  }
}

/** Throws unless the discovery document has a URL under this name. */
export function endpointIn(about: Json, name: string): string {
  const address = about[name];
  if (typeof address === 'string' && URL.canParse(address)) return address;
  throw new Error(`${name} in the discovery document is ${quoted(address)}, but must be a URL`);
}

/** The error of RFC 6749, 4.1.2.1 and 5.2. Empty if there is none. */
export function errorIn({ error, error_description }: Json, secrets: readonly string[] = []): string {
  const text = textsOf([error, error_description]).filter(Boolean).join(': ');
  return reasonText(text.slice(0, errorLengthMax), reasonLengthMax, secrets);
}

/** Describes a response that is of no use. Its body is left out where it may hold tokens. */
export function unexpected(address: string, { code, json, text }: ProviderResponse, secrets: readonly string[] = []): string {
  const body = code === 200 ? 'the body is not a JSON object' : withoutMarkup(text.slice(0, errorLengthMax));
  const why = (json && errorIn(json, secrets)) || body;
  return reasonText(`${address} responded with ${code}${why.trim() && `: ${why}`}`, reasonLengthMax, secrets);
}

/** A proxy before the provider responds in HTML, with the reason in the title. */
const withoutMarkup = (text: string) => /<title>([^<]+)</i.exec(text)?.[1] ?? text.replace(/<[^<>]*>/g, ' ');
