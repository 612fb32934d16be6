/** Reduces what the client and the pods saw of one request to comparable aspects. */
import { createSecureContext } from 'node:tls';
import { gunzipSync } from 'node:zlib';
import type { Identity } from '../../unit/api/certificates.ts';
import { Browser } from './browser.ts';
import { type Reply, send } from './client.ts';
import type { ProxyName } from './layout.ts';
import { ruleHeader } from './nginx-config.ts';
import { type Delivery, type Exchange, idHeader, type Pods, page } from './pods.ts';
import type { Probe } from './site.ts';

/**
 * Values by aspect:
 * - `outcome`: the status and the Service that got the request, such as `200 a`, or `none` for no response
 * - `deliveries`, `requests`: how often pods and the auth server got it
 * - `certificate`, `body`, `affinity`
 * - `pod.target`, `pod.method`, `pod.body`, `pod.HEADER`, and the same for `auth.`
 * - `response.HEADER`, `cookie.NAME`
 * - `session`: for a request that keeps cookies, and then only with `outcome`
 */
export type Observation = Record<string, string | undefined>;

/** These describe one connection, or name the program. */
const hopHeaders = /^(:.*|connection|keep-alive|transfer-encoding|content-length|expect|te|date|server)$/;

/** Each proxy has its own error pages, which these describe. */
const ownPageHeaders = /^(content-type|cache-control|x-content-type-options)$/;
/** Browsers read these only in the response to a preflight request. */
const preflightHeaders = /^access-control-(allow-methods|allow-headers|max-age)$/;

/** As many as curl. */
const resendsMax = 5;
const affinityChecks = 3;
const affinityCookie = /^(route|INGRESSCOOKIE)(_\w+)?=/;

export class Observer {
  readonly #pods: Pods;
  readonly #contexts;
  /** By proxy and host. */
  readonly #browsers = new Map<string, Browser>();

  constructor(pods: Pods, client: Identity) {
    this.#pods = pods;
    this.#contexts = { anonymous: createSecureContext(), known: createSecureContext(client) };
  }

  async observe(proxy: ProxyName, probe: Probe): Promise<Observation> {
    if (probe.keepsCookies) return this.#browse(proxy, probe);

    const { reply, deliveries } = await this.#exchange(proxy, probe);
    // A proxy may pass on the start of a request whose body it then refuses.
    const complete = deliveries.filter(({ bodyBytes }) => bodyBytes !== undefined);
    const { auth = [], pod = [] } = Object.groupBy(complete, ({ service }) => (service === 'auth' ? 'auth' : 'pod'));

    return {
      outcome: outcomeOf(reply, pod),
      certificate: reply.certificate && (reply.certificate.includes('/') ? reply.certificate : 'default'),
      deliveries: `${pod.length}`,
      questions: `${auth.length}`,
      ...(pod[0] && { ...aspectsOfDelivery('pod', pod[0]), body: bodyOf(probe, reply) }),
      ...(auth[0] && aspectsOfDelivery('auth', auth[0])),
      ...aspectsOfHeaders(probe, reply, pod.length > 0 && !isGatewayError(reply)),
      ...(pod[0] && { affinity: await this.#affinity(proxy, probe, reply, pod[0]) }),
    };
  }

  async #browse(proxy: ProxyName, probe: Probe): Promise<Observation> {
    const key = `${proxy} ${probe.host}`;
    const browser = this.#browsers.get(key) ?? new Browser();
    this.#browsers.set(key, browser);

    const cookie = browser.cookiesFor(probe.target);
    const { reply, deliveries } = await this.#exchange(proxy, { ...probe, headers: { ...probe.headers, cookie } });
    browser.store(reply.headers['set-cookie']);
    return { outcome: outcomeOf(reply, deliveries), session: deliveries[0] && browser.sessionAt(deliveries[0]) };
  }

  async #exchange(proxy: ProxyName, probe: Probe): Promise<{ reply: Reply; deliveries: Delivery[] }> {
    const id = String(this.#pods.exchanges.size);
    const exchange: Exchange = { probe, deliveries: [], firstBytes: Promise.withResolvers() };
    this.#pods.exchanges.set(id, exchange);

    const marked = { ...probe, headers: { ...probe.headers, [idHeader]: id } };
    const secureContext = probe.showsCertificate ? this.#contexts.known : this.#contexts.anonymous;
    for (let resends = 0; ; resends++) {
      const reply = await send(proxy, marked, { secureContext, onFirstBytes: exchange.firstBytes.resolve });
      if (!reply.isRefused || resends === resendsMax) return { reply, deliveries: exchange.deliveries };
    }
  }

  /** Whether further requests with the proxy's cookie reach the same pod. */
  async #affinity(proxy: ProxyName, probe: Probe, { headers }: Reply, first: Delivery): Promise<string | undefined> {
    const given = headers['set-cookie']?.find((one) => affinityCookie.test(one));
    if (!given) return undefined;

    const cookie = [probe.headers.cookie ?? [], given.split(';')[0]].flat().join('; ');
    for (let count = 0; count < affinityChecks; count++) {
      const { deliveries } = await this.#exchange(proxy, { ...probe, headers: { ...probe.headers, cookie } });
      if (!deliveries.some(({ pod }) => pod === first.pod)) return 'lost';
    }
    return 'kept';
  }
}

const outcomeOf = ({ status }: Reply, deliveries: readonly Delivery[]) =>
  [status ?? 'none', ...new Set(deliveries.map(({ service }) => service))].join(' ');

function aspectsOfDelivery(to: 'pod' | 'auth', { method, target, headers, bodyBytes }: Delivery): Observation {
  const compared = Object.entries(headers).filter(([name]) => !hopHeaders.test(name) && name !== idHeader);
  return {
    [`${to}.method`]: method,
    [`${to}.target`]: target,
    [`${to}.body`]: `${bodyBytes}`,
    ...Object.fromEntries(compared.map(([name, value]) => [`${to}.${name}`, String(value)])),
    [`${to}.host`]: String(headers.host ?? headers[':authority']),
  };
}

const isGatewayError = ({ status = 502 }: Reply) => status > 500;

function aspectsOfHeaders({ method }: Probe, { status, headers }: Reply, isFromPod: boolean): Observation {
  const { 'set-cookie': cookies = [], [ruleHeader]: rule, ...others } = headers;
  const ignored = [
    hopHeaders,
    ...(isFromPod ? [] : [ownPageHeaders]),
    ...(method === 'OPTIONS' && status === 204 ? [] : [preflightHeaders]),
    ...(headers['access-control-allow-origin'] ? [] : [/^access-control-/]),
    ...(status === 401 ? [] : [/^www-authenticate$/]),
  ];
  const compared = Object.entries(others).filter(([name]) => !ignored.some((names) => names.test(name)));

  return {
    ...(rule && { rule: String(rule) }),
    ...Object.fromEntries(compared.map(([name, value]) => [`response.${name}`, comparable(name, String(value))])),
    ...Object.fromEntries(cookies.map(aspectOfCookie)),
  };
}

function comparable(name: string, value: string): string {
  if (name === 'location') return value.replace(/^https?:\/\/[^/]+/i, (origin) => origin.toLowerCase());
  return value.replaceAll(', ', ',');
}

function aspectOfCookie(cookie: string): [string, string] {
  const [pair = '', ...attributes] = cookie.split(/; */);
  const [name, value] = pair.split('=');
  const sorted = attributes.map((one) => one.toLowerCase()).sort();
  return affinityCookie.test(pair)
    ? ['cookie.affinity', [name, ...sorted].join('; ')]
    : [`cookie.${name}`, [value, ...sorted].join('; ')];
}

function bodyOf({ method, act }: Probe, reply: Reply): string | undefined {
  const { headers, body, isComplete } = reply;
  if (isGatewayError(reply)) return undefined;
  if (!isComplete) return 'cut';
  if (method === 'HEAD' || act === 'upgrades') return body.length === 0 ? 'whole' : 'changed';

  const text = (headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body).toString();
  return text === page ? 'whole' : 'changed';
}
