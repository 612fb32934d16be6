/** The outgoing client as fetch. It is apart from client.ts, so that its callers load no HTTP code until their first request. */
import type { Dispatcher } from 'undici';
import { hasProxy } from '../net/proxy.ts';
import { trustSystemCas } from '../net/system-trust.ts';

let shared: Promise<Dispatcher> | undefined;

/** Trusts the host's CAs, and follows the proxy variables. `own` is from openDispatcher, for other TLS settings. */
export async function outgoingFetch(url: string | URL, init: RequestInit, own?: Dispatcher): Promise<Response> {
  trustSystemCas();
  if (!own && !hasProxy(process.env)) return fetch(url, init);
  return fetch(url, { ...init, dispatcher: own ?? (await sharedDispatcher()) } as RequestInit);
}

/** Trusts the host's CAs, and ignores the proxy variables. */
export function directFetch(url: string, init: RequestInit): Promise<Response> {
  trustSystemCas();
  return fetch(url, init);
}

function sharedDispatcher(): Promise<Dispatcher> {
  shared ??= import('./dispatcher.ts').then(({ openDispatcher }) => openDispatcher({ rejectUnauthorized: true }));
  return shared;
}
