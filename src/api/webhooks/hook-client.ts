/**
 * Posts reviews to webhooks. Errors are ApiErrors 'HookFailed' whose message names the URL and the cause, in the words that Kubernetes'
 * users search for.
 */

import { errorMessage } from '../../lib/errors.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { readJson } from '../../machinery/bodies/exact-json.ts';
import type { StoreReader } from '../../store/types.ts';
import { ApiError } from '../errors.ts';
import type { ClientConfig } from '../objects/webhook-client.ts';
import { destinationOfService } from '../upstream/destinations.ts';
import { failureText } from '../upstream/failure-text.ts';
import type { Server, Upstreams } from '../upstream/upstream.ts';

/** A larger response counts as a webhook failure. */
const responseBytesMax = 16 * 1024 * 1024;
const shownBytesMax = 1_024;
const httpsPort = 443;

export interface HookClientOptions {
  store: StoreReader;
  upstreams: Upstreams;
  clock: Clock;
  random: Random;
}

export class HookClient {
  readonly #options: HookClientOptions;

  constructor(options: HookClientOptions) {
    this.#options = options;
  }

  /** The decoded response. Rejects with ApiError 'HookFailed', or with the signal's reason. */
  async post(
    config: ClientConfig,
    request: object,
    { timeoutSeconds, signal }: { timeoutSeconds: number; signal: AbortSignal | undefined },
  ): Promise<unknown> {
    const { upstreams, clock } = this.#options;
    const { server, url } = this.#serverOf(config);
    url.searchParams.set('timeout', `${timeoutSeconds}s`);
    const late = new AbortController();
    const timer = clock.setTimer(timeoutSeconds * 1000, () => late.abort(new Error('context deadline exceeded')));
    const body = Buffer.from(JSON.stringify(request));
    const headers = {
      host: url.host,
      accept: 'application/json, */*',
      'content-type': 'application/json',
      'content-length': body.length,
      'user-agent': 'kube-apiserver-admission',
    };
    try {
      const response = await upstreams.request(server, {
        method: 'POST',
        path: `${url.pathname}${url.search}`,
        headers,
        body,
        bytesMax: responseBytesMax,
        signal: signal ? AbortSignal.any([late.signal, signal]) : late.signal,
      });
      if (response.code < 200 || response.code > 299) throw new ApiError('HookFailed', refusalText(response));
      return decode(response.body);
    } catch (error) {
      signal?.throwIfAborted();
      if (error instanceof ApiError) throw error;
      const cause = late.signal.aborted ? errorMessage(late.signal.reason) : failureText(error, server);
      throw new ApiError('HookFailed', `Post ${JSON.stringify(shownUrl(url, config))}: ${cause}`, {}, error);
    } finally {
      timer.cancel();
    }
  }

  #serverOf({ url: text, service, caBundle = '' }: ClientConfig): { server: Server; url: URL } {
    const ca = caBundle ? Buffer.from(caBundle, 'base64').toString('utf8') : undefined;
    const trust = (serverName: string) => ({ serverName, ...(ca ? { ca } : {}) });
    if (service) {
      const { namespace, name, path = '', port = httpsPort } = service;
      const serverName = `${name}.${namespace}.svc`;
      const server = {
        key: `service:${serverName}:${port}:${caBundle}`,
        destination: () => destinationOfService(this.#options, { namespace, name, port }),
        tls: trust(serverName),
      };
      return { server, url: new URL(path || '/', `https://${serverName}:${port}`) };
    }
    const url = new URL(text ?? '');
    const host = url.hostname.replace(/^\[|\]$/g, '');
    const port = Number(url.port || httpsPort);
    const destination = () => ({ type: 'address' as const, host, port, url });
    return { server: { key: `url:${host}:${port}:${caBundle}`, destination, tls: trust(host) }, url };
  }
}

/** Includes a service's port, which URLs omit if it is the default. */
function shownUrl(url: URL, { service }: ClientConfig): string {
  if (!service || url.port) return url.href;
  return url.href.replace(url.host, `${url.host}:${httpsPort}`);
}

/** The message of Kubernetes' client for an error response. */
function refusalText({ code, body }: { code: number; body: Buffer }): string {
  if (code === 404) return 'the server could not find the requested resource';
  const text = JSON.stringify(
    body.subarray(0, shownBytesMax).toString('utf8').trim() || `the webhook responded with status ${code}`,
  );
  return `an error on the server (${text}) has prevented the request from succeeding`;
}

function decode(body: Buffer): unknown {
  try {
    return readJson(body.toString('utf8'));
  } catch (error) {
    throw new ApiError('HookFailed', `failed to decode the response as JSON: ${errorMessage(error)}`, {}, error);
  }
}
