/**
 * Generates the sections for passthrough connections: TCP ports, and certain SNI names on TLS ports. Other connections on such a
 * port go to the HTTP frontend through a Unix socket. Pure.
 */
import type { Routing, Stream } from '../../routing/model.ts';
import { scoped } from './haproxy-settings.ts';
import { byNearestHost } from './lookups.ts';

export interface StreamSettings {
  /** Path prefix of the Unix sockets inside haproxy's chroot. */
  inner: string;
  /** The lines that every public frontend begins with. */
  common: string;
  tlsOptions: (port: number) => string;
  binds: (port: number) => string;
  scope: string | undefined;
}

/** Haproxy's chroot directory. */
export const root = '/var/lib/haproxy';

/** Whether the HTTP frontend gets this port's connections through the Unix socket. */
export const isShared = (port: number, streams: readonly Stream[]) => streams.some((one) => one.port === port);
export const webSocketPath = (inner: string, port: number) => `${inner}-web-${port}`;

export function streamsText(routing: Routing, settings: StreamSettings): string {
  const { ports, streams } = routing;
  return ports
    .map(({ port, tls, web }) => {
      const own = streams.filter((one) => one.port === port).sort((a, b) => byNearestHost(a.host, b.host));
      if (!tls) return web ? '' : plainText(port, own, settings);
      return own.length > 0 ? tlsText(port, web ? httpsHostsWithin(own, port, routing) : undefined, own, settings) : '';
    })
    .join('');
}

/** The HTTPS hosts that a stream's wildcard would otherwise take. Only these, since a change of the list reloads haproxy. */
function httpsHostsWithin(streams: readonly Stream[], port: number, { certificates, routes }: Routing): string[] {
  const wildcards = streams.flatMap(({ host }) => (host === '*' || host.startsWith('**') ? host.replace(/^\*+/, '') : []));
  const hosts = [
    ...certificates.flatMap((one) => ((one.port ?? 443) === port ? one.hosts : [])),
    ...routes.flatMap(({ host, toTls }) => (toTls && port === 443 ? host : [])),
  ];
  return [...new Set(hosts)].filter((host) => host !== '*' && wildcards.some((suffix) => host.endsWith(suffix))).sort();
}

function plainText(port: number, streams: readonly Stream[], { common, binds, scope }: StreamSettings): string {
  return `
frontend ${scoped(`tcp-${port}`, scope)}
  mode tcp
${common}${binds(port)}${streams.flatMap((one) => choices(one, 'connection', '')).join('')}  tcp-request connection reject if !{ var(sess.to) -m found }
  use_backend %[var(sess.to)]
`;
}

/** `webHosts` is undefined if the port serves no HTTP. The nearest host wins, and a stream wins a tie. */
function tlsText(
  port: number,
  webHosts: readonly string[] | undefined,
  streams: readonly Stream[],
  { common, inner, tlsOptions, binds, scope }: StreamSettings,
): string {
  const id = scoped(String(port), scope);
  const web = webHosts !== undefined;
  const linesOf = (one: Stream, condition: string) =>
    one.terminates ? setLine('content', `ended-${id}`, condition) : choices(one, 'content', condition).join('');
  const passed = [
    ...streams.map((one) => ({ host: one.host, lines: linesOf(one, named(one.host, 'req.ssl_sni')) })),
    ...(webHosts ?? []).map((host) => ({ host, lines: setLine('content', `web-${id}`, named(host, 'req.ssl_sni')) })),
  ]
    .sort((a, b) => byNearestHost(a.host, b.host))
    .map(({ lines }) => lines);
  const ended = streams.filter(({ terminates }) => terminates);
  const text = `
frontend tls-${id}
  mode tcp
${common}${binds(port)}  tcp-request inspect-delay 5s
  tcp-request content reject if !{ req.ssl_hello_type 1 }
${passed.join('')}${web ? setLine('content', `web-${id}`, '') : ''}  tcp-request content reject if !{ var(sess.to) -m found }
  use_backend %[var(sess.to)]
${web ? innerBackend(`web-${id}`, webSocketPath(inner, port)) : ''}`;
  if (ended.length === 0) return text;
  const path = `${inner}-ended-${port}`;
  const chosen = ended.flatMap((one) => choices(one, 'content', named(one.host, 'ssl_fc_sni')));
  return `${text}${innerBackend(`ended-${id}`, path)}
frontend ending-${id}
  mode tcp
  bind unix@${root}${path} mode 600 accept-proxy ${tlsOptions(port)}
${chosen.join('')}  tcp-request content reject if !{ var(sess.to) -m found }
  use_backend %[var(sess.to)]
`;
}

const innerBackend = (name: string, path: string) => `
backend ${name}
  mode tcp
  server inner unix@${path} send-proxy-v2
`;

function named(host: string, name: string): string {
  if (host === '*') return '';
  if (host.startsWith('*.')) return `{ ${name},field(2,.,0) -i -m str -- ${host.slice(2)} }`;
  return host.startsWith('**') ? `{ ${name} -i -m end -- ${host.slice(2)} }` : `{ ${name} -i -m str -- ${host} }`;
}

const setLine = (stage: string, to: string, condition: string) =>
  `  tcp-request ${stage} set-var(sess.to) str(${to}) if !{ var(sess.to) -m found } ${condition}`.trimEnd().concat('\n');

/** Each backend gets its share of what the earlier ones left. */
function choices({ backends }: Stream, stage: string, condition: string): string[] {
  const counting = backends.filter(({ weight }) => weight > 0);
  return counting.map(({ name, weight }, index) => {
    const left = counting.slice(index).reduce((sum, one) => sum + one.weight, 0);
    const share = left > weight ? ` { rand(${left}) -m int lt ${weight} }` : '';
    return setLine(stage, name ?? 'nobody', condition + share);
  });
}
