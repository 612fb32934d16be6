/**
 * Writes haproxy's configuration for a routing table: the text and the files that it refers to. Paths are looked up in maps, longest first.
 * Both path and key end in a slash, so that only whole segments match. Pure.
 */

import { ownCertificates } from '../../routing/hosts/own-certificates.ts';
import type { RoutedBackend, Routing, UserList } from '../../routing/model.ts';
import { inScope } from '../../routing/scopes.ts';
import type { ServiceBackend } from '../pod/types.ts';
import { defaultTimeoutSeconds, failureRing } from './failed-requests.ts';
import { keysFile, ownersFile } from './haproxy-access.ts';
import { backendText, mirrorFrontend, optionsOf } from './haproxy-backend.ts';
import { errorPagesFile, errorPagesText } from './haproxy-error-pages.ts';
import { clusterMap, destinationMaps } from './haproxy-external.ts';
import { frontendsText, metricsFrontend } from './haproxy-frontends.ts';
import { hasCryptHashes, hashesFile, hashesText } from './haproxy-passwords.ts';
import { rateTablesText } from './haproxy-rates.ts';
import { tooLargeFile, tooLargeText } from './haproxy-requests.ts';
import { noResponseLine, retries, retryDefaults } from './haproxy-retries.ts';
import {
  caFileOf,
  certificateFile,
  type HaproxySettings,
  listFile,
  listText,
  poolOptions,
  scoped,
  systemCaFile,
} from './haproxy-settings.ts';
import {
  externalSubrequestBackends,
  localSubrequestText,
  resolversText,
  signInsFile,
  signInsText,
  subrequestFrontend,
  subrequestServices,
} from './haproxy-sign-in.ts';
import { namesMap, spareBackends } from './haproxy-spares.ts';
import { lookupsOf } from './lookups.ts';
import { forwardedRoutes } from './trusted-proxies.ts';

/** The configuration in parts, which can be changed separately. */
export interface HaproxyState {
  /** The configuration without backends. Haproxy must reload to change it. */
  text: string;
  /** The lines of each backend without its servers. Haproxy must reload to change them. */
  backends: ReadonlyMap<string, string>;
  /** Other files, by name. Changes need a reload, except for new lines in certificate lists. */
  files: ReadonlyMap<string, string>;
  /** Private key and certificate chain, by file name. */
  certificates: ReadonlyMap<string, string>;
  /** The entries of map files, by file name and key. */
  maps: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** `ADDRESS:PORT` of the servers, by backend. */
  servers: ReadonlyMap<string, readonly string[]>;
  /** The options appended to a backend's server lines. */
  serverOptions: ReadonlyMap<string, string>;
  /** The backends that do not speak HTTP. */
  tcpBackends: ReadonlySet<string>;
  /** Whether passwords.pl must run. */
  needsCrypt: boolean;
}

export function haproxyState(
  routing: Routing,
  /** The pods behind a backend. */
  serversOf: (backend: RoutedBackend) => readonly ServiceBackend[],
  settings: HaproxySettings,
): HaproxyState {
  const { dir } = settings;
  const { userLists } = routing;
  const backends = [...routing.backends, ...subrequestServices(routing.backends)];
  const signIns = signInsText(backends);
  const errorPages = errorPagesText(backends);
  const scopes = [...new Set(routing.ports.map(({ scope }) => scope))]
    .sort()
    .map((scope) => scopeState(routing, scope, settings));
  // haproxy can update only the certificates that it uses. Those without hosts are presented to pods.
  const certificates = [
    ...scopes.flatMap((one) => one.certificates),
    ...routing.certificates.filter(({ hosts }) => hosts.length === 0),
  ];
  const checked = certificates.flatMap(({ clients }) => clients ?? []);
  const trusted = [...checked, ...backends.flatMap(({ backendOptions: { trust } }) => trust?.caCertificates ?? [])];
  const hasMirrors = backends.some(({ backendOptions: { mirrors } }) => mirrors);
  const hasExternal = backends.some(({ external }) => external);
  const hasLimits = backends.some(({ backendOptions: { bodyBytesMax } }) => bodyBytesMax);
  const headerBytes = backends.reduce(
    (most, { backendOptions }) => Math.max(most, backendOptions.headerBytes ?? 0),
    headerBytesMin,
  );
  const files = new Map([
    [hashesFile, hashesText(userLists, settings)],
    ...(signIns ? [[signInsFile, signIns] as const] : []),
    ...(errorPages ? [[errorPagesFile, errorPages] as const] : []),
    ...(backends.some(trustsSystem) ? [[systemCaFile, settings.systemCaFile()] as const] : []),
    ...(hasLimits ? [[tooLargeFile, tooLargeText] as const] : []),
    ...userLists.flatMap(ownerFiles),
    ...trusted.map((text) => [caFileOf(text), text] as const),
    ...scopes.flatMap(({ lists }) => lists),
  ]);
  const scripts = [
    `${settings.scripts}no-response.lua`,
    ...(userLists.length > 0 ? [`${dir}/${hashesFile}`, `${settings.scripts}passwords.lua`] : []),
    ...(signIns ? [`${dir}/${signInsFile}`, `${settings.scripts}sign-in.lua`] : []),
    ...(errorPages ? [`${dir}/${errorPagesFile}`, `${settings.scripts}error-pages.lua`] : []),
    ...(hasMirrors ? [`${settings.scripts}mirror.lua`] : []),
    ...(hasLimits ? [`${settings.scripts}body-limit.lua`] : []),
  ];
  return {
    text: [
      head(settings, { scripts, hasChecks: checked.length > 0, headerBytes }),
      metricsFrontend(settings),
      routing.ports.some(({ web }) => web) ? failureRing : '',
      ...scopes.map(({ text }) => text),
      hasMirrors ? mirrorFrontend(settings) : '',
      signIns || errorPages ? subrequestFrontend(settings) : '',
      resolversText(backends, settings),
      rateTablesText(backends, settings),
    ].join(''),
    backends: new Map(
      [
        ...[...spareBackends(routing.backends), ...backends].map((one) => [one.name, backendText(one, settings)] as const),
        ...externalSubrequestBackends(backends, settings),
      ].sort(([a], [b]) => (a < b ? -1 : 1)),
    ),
    files,
    certificates: new Map(certificates.map(({ name, pem }) => [certificateFile(name), pem])),
    maps: new Map([
      // Maps change in this order, and a backend's first request must be logged with its name.
      ...(settings.accessLog ? [[namesMap, new Map(backends.map(({ name }) => [name, name]))] as const] : []),
      ...(hasExternal ? [[clusterMap, new Map(settings.clusterRanges?.map((range) => [range, 'cluster']))] as const] : []),
      ...destinationMaps(backends),
      ...scopes.flatMap(({ maps }) => maps),
    ]),
    servers: serversBy(routing, serversOf),
    serverOptions: new Map(backends.map((one) => [one.name, optionsOf(one, dir)])),
    tcpBackends: new Set(backends.flatMap(({ name, backendOptions }) => (backendOptions.protocol === 'tcp' ? name : []))),
    needsCrypt: hasCryptHashes(userLists),
  };
}

/** Each scope has its own frontends, maps and certificate lists, so no host or SNI name leads into another. */
function scopeState(all: Routing, scope: string | undefined, settings: HaproxySettings) {
  const { dir } = settings;
  const routing = inScope(all, scope);
  const exactMap = `${scoped('exact', scope)}.map`;
  const prefixMap = `${scoped('prefix', scope)}.map`;
  const routes = settings.trustedProxies?.length ? [...routing.routes, ...forwardedRoutes(routing)] : routing.routes;
  const { exact, prefix, ...lookups } = lookupsOf(routes, `${dir}/${exactMap}`, `${dir}/${prefixMap}`);
  const tlsPorts = routing.ports.filter(({ tls }) => tls).map(({ port }) => ({ port, own: ownCertificates(routing, port) }));
  return {
    text: frontendsText(routing, lookups, settings, scope, localSubrequestText(all.backends, settings, scope)),
    certificates: tlsPorts.flatMap(({ own }) => own),
    lists: tlsPorts.map(({ port, own }) => [listFile(port, scope), listText(own, dir)] as const),
    maps: [[exactMap, exact] as const, [prefixMap, prefix] as const],
  };
}

/** The complete text with servers. `key` distinguishes the new process from the old one. */
export function wholeText({ text, backends, tcpBackends, servers, serverOptions }: HaproxyState, key: string): string {
  const sections = [...backends].map(([name, lines]) => {
    const own = (servers.get(name) ?? []).map((server) =>
      `  server ${server} ${server} ${serverOptions.get(name) ?? ''}`.trimEnd().concat('\n'),
    );
    const start = tcpBackends.has(name) ? `${name}\n` : `${name} from pods\n${noResponseLine}`;
    return `\nbackend ${start}${own.join('')}${lines}`;
  });
  return text.replace('global\n', `global\n  description ${key}\n`) + sections.join('');
}

export const mapText = (map: ReadonlyMap<string, string>) => [...map].map(([key, value]) => `${key} ${value}\n`).join('');

const trustsSystem = ({ backendOptions: { trust, signIn } }: RoutedBackend) =>
  (trust && !trust.caCertificates) || signIn?.server.tls === 'checked';

const ownerFiles = ({ name, owners, keys }: UserList) => [
  ...(owners ? [[ownersFile(name), mapText(owners)] as const] : []),
  ...(keys ? [[keysFile(name), mapText(keys)] as const] : []),
];

/** A TLS session resumed for another host would keep the client certificate presented to the first. */
const noSessions = '  tune.ssl.cachesize 0\n';

interface Parts {
  /** The Lua files, in the order in which they are loaded. */
  scripts: readonly string[];
  hasChecks: boolean;
  headerBytes: number;
}

/**
 * All headers of a request or response must fit into one buffer. This is twice ingress-nginx's limit. Larger buffers are opt-in:
 * a slow connection holds 0.2 MB at this size, 1 MB at the maximum. Idle connections hold none.
 */
const headerBytesMin = 64 * 1024;
/** Traefik's header limit. Larger settings are clamped to it. */
const headerBytesMax = 1024 * 1024;
/** Space for the headers that these rules add. */
const addedBytes = 4 * 1024;

/**
 * What haproxy buffers for the uploads of an HTTP/2 connection, while their pods read more slowly than the client sends. It cannot
 * pause one stream, so at the limit the connection's other requests wait too. Any client can fill it, so it stays small.
 */
const uploadBufferBytes = 8 * 1024 * 1024;

/** The freed memory that each thread keeps for reuse. haproxy's default holds only five buffers of our size, so most requests would allocate. */
const threadCacheBytes = 4 * 1024 * 1024;

const bufferBytes = (headerBytes: number) => Math.min(headerBytes, headerBytesMax) + addedBytes;

/**
 * TCP keepalives allow a pod to be slow, but move requests for a partitioned node to another pod after 11 s. After a reload the
 * old process serves its open connections, such as WebSockets, for at most 24 h or 50 reloads. old-workers.ts bounds their memory.
 */
const head = (settings: HaproxySettings, { scripts, hasChecks, headerBytes }: Parts) => `global
${settings.uid === undefined ? '  user haproxy\n  group haproxy\n  unix-bind user haproxy' : `  uid ${settings.uid}\n  gid ${settings.uid}\n  unix-bind uid ${settings.uid}`}
  chroot /var/lib/haproxy
  stats socket ${settings.socket} mode 600 level admin expose-fd listeners
  fd-hard-limit 40000
  hard-stop-after 24h
  mworker-max-reloads 50
  expose-experimental-directives
  ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets
  tune.ssl.default-dh-param 2048
  tune.bufsize ${bufferBytes(headerBytes)}
  tune.http.maxhdr 1000
  tune.h2.fe.rxbuf ${uploadBufferBytes}
  tune.memory.hot-size ${threadCacheBytes}
  tune.lua.bool-sample-conversion normal
${hasChecks ? noSessions : ''}${scripts.map((file) => `  lua-load-per-thread ${file}\n`).join('')}
defaults common
  mode http
  timeout connect 2s
  timeout client 60s
  timeout http-request 30s
  timeout http-keep-alive 60s
  timeout server ${defaultTimeoutSeconds}s
  timeout tunnel 1h
  http-reuse safe
  default-server ${poolOptions}
  retries ${retries}
  option redispatch 1
  option clitcpka
  clitcpka-idle 180s
  clitcpka-intvl 10s
  clitcpka-cnt 8
  option srvtcpka
  srvtcpka-idle 5s
  srvtcpka-intvl 2s
  srvtcpka-cnt 3

defaults pods from common
${retryDefaults}
defaults from common
`;

/** The only part of a HaproxyState that depends on pods. */
export function serversBy(
  { backends }: Routing,
  serversOf: (backend: RoutedBackend) => readonly ServiceBackend[],
): HaproxyState['servers'] {
  return new Map([
    ...spareBackends(backends).map(({ name }): [string, string[]] => [name, []]),
    ...[...backends.filter(({ external }) => !external), ...subrequestServices(backends)].map((one): [string, string[]] => [
      one.name,
      serversOf(one).map(({ ip, port }) => `${ip}:${port}`),
    ]),
  ]);
}
