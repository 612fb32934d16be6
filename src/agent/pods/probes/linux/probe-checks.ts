/** HTTP and TCP probes, sent from this process to the pod's address. For exec see runtime/exec.ts. */

import { connect } from 'node:net';
import { abortable } from '../../../../lib/async/deferred.ts';
import { errorCode, errorMessage } from '../../../../lib/errors.ts';
import { hostPort } from '../../../../lib/net/addresses.ts';
import { lookupUntil } from '../../../../lib/net/lookup.ts';
import { kubernetesMinor } from '../../../../lib/version.ts';
import type { Container } from '../../../../machinery/kinds/types.ts';
import type { ProbeResult } from '../../../pod-facts/probe-counts.ts';
import { type HttpFailure, type HttpGet, portNumber } from '../network-checks.ts';
import { type HttpGetRequest, type HttpReply, httpGet } from './http-get.ts';

/** Connection errors as worded in events. */
const refusals: Record<string, string> = {
  ECONNREFUSED: 'connection refused',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  ETIMEDOUT: 'connection timed out',
};

/** Whether the OpenSSL error means that the server does not speak TLS. */
const isWithoutTls = (error: unknown) => errorMessage(error).includes(':wrong version number:');

/** A socket error as the kubelet words it. */
function dialFailure(error: unknown, host: string, port: number): string {
  if (isWithoutTls(error)) return 'http: server gave HTTP response to HTTPS client';
  const refusal = refusals[errorCode(error) ?? ''];
  return refusal === undefined ? errorMessage(error) : `dial tcp ${host}:${port}: connect: ${refusal}`;
}

/** Redirects that a probe follows, on the same host. With more it fails. */
const redirectsMax = 10;
const redirects = [301, 302, 303, 307, 308];

/** Part of the user agent. */
type Purpose = 'probe' | 'lifecycle';

/** Succeeds for status codes 200 to 399; a redirect to another host is reported. Rejects only with the signal's reason. */
export async function httpProbe(
  get: HttpGet,
  container: Container,
  address: string | undefined,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const response = await httpResponse('probe', get, container, address, timeoutMs, signal);
  if ('failure' in response) return { ok: false, message: response.failure };
  const { code, body, broken } = response;
  // A response with a broken body shows that the server is alive, but not whether it is healthy.
  if (broken !== undefined) return { ok: false, unknown: true, message: broken };
  if (code < 200 || code >= 400) return { ok: false, message: `HTTP probe failed with statuscode: ${code}` };
  return { ok: true, message: code >= 300 ? `Probe terminated redirects, Response body: ${body}` : '' };
}

/** Only the pod's grace period and deletion limit a hook. A timer cannot wait longer than this. */
const hookTimeoutMs = 2 ** 31 - 1;

export async function httpHook(
  get: HttpGet,
  container: Container,
  address: string | undefined,
  signal: AbortSignal,
): Promise<HttpFailure | undefined> {
  const response = await httpResponse('lifecycle', get, container, address, hookTimeoutMs, signal);
  return 'failure' in response ? response : undefined;
}

/** Follows redirects within the host; a redirect to another host is the final response. Rejects only with the signal's reason. */
export async function httpResponse(
  purpose: Purpose,
  get: HttpGet,
  container: Container,
  address: string | undefined,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<HttpReply | HttpFailure> {
  const port = portNumber(get.port as string | number, container);
  const host = get.host || address || '';
  const path = get.path?.startsWith('/') ? get.path : `/${get.path ?? ''}`;
  let url = `${get.scheme === 'HTTPS' ? 'https' : 'http'}://${hostPort(host, port)}${path}`;
  if (!host || !(port > 0 && port < 65_536)) return { failure: `Get "${url}": no address` };
  const request: Omit<HttpGetRequest, 'url'> = { target: targetOf(path), ...headersOf(get, purpose) };
  // One listener for all requests, removed at the end, since the caller's signal lives as long as the container.
  const ended = new AbortController();
  const end = () => ended.abort();
  const timer = setTimeout(end, timeoutMs);
  signal.addEventListener('abort', end, { once: true });
  try {
    signal.throwIfAborted();
    for (let hop = 0; hop < redirectsMax; hop++) {
      const from = new URL(url);
      const reply = await httpGet({ ...request, url: from }, ended.signal);
      signal.throwIfAborted();
      const next = reply.location && redirects.includes(reply.code) ? new URL(reply.location, from) : undefined;
      if (next?.hostname !== from.hostname) {
        const late = 'context deadline exceeded (Client.Timeout or context cancellation while reading body)';
        return reply.broken !== undefined && ended.signal.aborted ? { ...reply, broken: late } : reply;
      }
      url = next.href;
      request.target = next.pathname + next.search;
      // The new Host header, if the redirect has a full URL.
      if (URL.canParse(reply.location!)) request.hostHeader = undefined;
    }
    return { failure: `Get "${url}": stopped after ${redirectsMax} redirects` };
  } catch (error) {
    signal.throwIfAborted();
    const why = ended.signal.aborted
      ? 'context deadline exceeded (Client.Timeout exceeded while awaiting headers)'
      : dialFailure(error, host, port);
    return { failure: `Get "${url}": ${why}`, ...(isWithoutTls(error) && { isWithoutTls: true }) };
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', end);
  }
}

/** The path as written, except for characters that are invalid in a request. */
function targetOf(path: string): string {
  return path
    .toWellFormed()
    .replace(/#.*$/s, '')
    .replace(/%(?![\da-f]{2})|[^\w%!$&'()*+,./:;=?@~[\]-]/gi, encodeURIComponent);
}

/** The headers as written, except that connection-level ones must not be repeated or wrong. */
function headersOf({ httpHeaders = [] }: HttpGet, purpose: Purpose): Pick<HttpGetRequest, 'headers' | 'hostHeader'> {
  const given = (wanted: string) => httpHeaders.find(({ name }) => name.toLowerCase() === wanted)?.value;
  const own = ['host', 'user-agent', 'accept', 'content-length', 'transfer-encoding', 'trailer'];
  const standard: [string, string][] = [
    ['User-Agent', given('user-agent') ?? `kube-${purpose}/1.${kubernetesMinor}`],
    ['Accept', given('accept') ?? '*/*'],
  ];
  const others = httpHeaders.filter(({ name }) => !own.includes(name.toLowerCase()));
  return {
    hostHeader: given('host'),
    // An empty value removes the header.
    headers: [...standard.filter(([, value]) => value), ...others.map(({ name, value }): [string, string] => [name, value])],
  };
}

/** Succeeds if the connection is accepted. */
export async function tcpProbe(
  host: string | undefined,
  port: number,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<ProbeResult> {
  if (!host || !(port > 0 && port < 65_536)) return { ok: false, message: 'no address' };
  const { promise, resolve } = Promise.withResolvers<ProbeResult>();
  const ended = new AbortController();
  const socket = connect({ host, port, lookup: lookupUntil(ended.signal) });
  const timer = setTimeout(() => resolve({ ok: false, message: `dial tcp ${host}:${port}: i/o timeout` }), timeoutMs);
  socket.on('connect', () => resolve({ ok: true, message: '' }));
  socket.on('error', (error) => resolve({ ok: false, message: dialFailure(error, host, port) }));
  return abortable(promise, signal).finally(() => {
    clearTimeout(timer);
    socket.destroy();
    ended.abort();
  });
}
