/** Generates forward auth: a backend's rules, and the sections that reach the auth servers. Pure. */

import { isIP } from 'node:net';
import { backendName } from '../../routing/backend-name.ts';
import { asId, type Id } from '../../routing/checked.ts';
import type { AuthServer, RequestPart, RoutedBackend, SignIn, Template } from '../../routing/model.ts';
import { destinationLines, resolvers } from './haproxy-external.ts';
import { luaText } from './haproxy-lua.ts';
import { type HaproxySettings, hostName, scoped, systemCaFile } from './haproxy-settings.ts';
import { root } from './haproxy-streams.ts';
import { bounded, emptyFormat, format, word } from './haproxy-text.ts';

/** The forward auth settings for sign-in.lua. */
export const signInsFile = 'sign-ins.lua';

/** haproxy stops reading when less than its reserve for rewrites is free. */
const fullBytes = 2_048;
/** A slower auth server means that the request is denied. */
const timeoutSeconds = 10;

const parts: Record<RequestPart, string> = {
  host: hostName,
  authority: 'req.hdr(host)',
  scheme: 'var(txn.scheme)',
  method: 'method',
  uri: 'pathq',
  'encoded-uri': 'pathq,url_enc',
  client: 'src',
};
export const templateFormat = (text: Template) =>
  text.map((one) => (typeof one === 'string' ? format(one) : `%[${parts[one.part]}]`)).join('') || emptyFormat;

type Sockets = Pick<HaproxySettings, 'inner'>;
export const subrequestSocketPath = ({ inner }: Sockets) => `${inner}-asked`;
const herePath = ({ inner }: Sockets, port: number, scope?: string) => `${scoped(inner, scope)}-here-${port}`;

export const subrequestServerName = (server: AuthServer) => backendName(['asked', ...Object.values(server.at)], server);
const settingsName = (signIn: SignIn) => backendName(['sign-in'], signIn);

/** Fails closed: a request that the script does not admit is denied, also if the script fails. */
export function signInLines(signIn: SignIn, sockets: Sockets): string[] {
  const { path, method, returnsTo, page, cookies } = signIn;
  const set = (name: string, text?: Template) => (text ? [`http-request set-var-fmt(txn.${name}) ${templateFormat(text)}`] : []);
  const statuses = cookies === 'unless-error' ? ' { status 200 201 204 206 301 302 303 304 307 308 }' : '';
  return [
    ...set('auth_path', path),
    ...set('asked_method', method),
    ...set('returns_to', returnsTo),
    ...set('sign_in_page', page),
    `http-request lua.sign-in ${settingsName(signIn)} ${subrequestSocketPath(sockets)}`,
    'http-request return status 503 content-type text/plain string "The authentication service is unavailable." unless { var(txn.admitted) -m bool }',
    ...(cookies ? [`http-response lua.sign-in-cookies if { var(txn.cookies) -m found }${statuses}`] : []),
  ];
}

const signInsOf = (backends: readonly RoutedBackend[]) => backends.flatMap(({ backendOptions }) => backendOptions.signIn ?? []);

/** The auth servers and the Services of error pages, each once. */
function serversOf(backends: readonly RoutedBackend[]): AuthServer[] {
  const all = backends.flatMap(({ backendOptions: { signIn, errorPages = [] } }) => [signIn ?? [], errorPages].flat());
  return [...new Map(all.map(({ server }) => [subrequestServerName(server), server])).values()];
}

/** The Services that get subrequests, as additional backends. */
export const subrequestServices = (backends: readonly RoutedBackend[]): RoutedBackend[] =>
  serversOf(backends).flatMap((server) => {
    const { at, host, tls, caller } = server;
    if (!('service' in at)) return [];
    const trust = tls === 'checked' && host ? { trust: { host: asId(host.replace(/:\d+$/, '')) } } : {};
    const backendOptions = {
      answerSeconds: timeoutSeconds,
      ...(host ? { host } : {}),
      ...(tls ? { protocol: 'https' as const } : {}),
      ...trust,
    };
    return { name: subrequestServerName(server), ...at, caller, backendOptions };
  });

/** Sections for the external servers that get subrequests, by name. */
export function externalSubrequestBackends(
  backends: readonly RoutedBackend[],
  settings: Sockets & Pick<HaproxySettings, 'dir'>,
): [string, string][] {
  return serversOf(backends).flatMap((server): [string, string][] => {
    if ('service' in server.at) return [];
    const lines =
      'here' in server.at
        ? [`server here unix@${herePath(settings, server.at.here, server.at.scope)}`]
        : linesOf(server, server.at, settings.dir);
    return [
      [subrequestServerName(server), [`timeout server ${timeoutSeconds}s`, ...lines].map((line) => `  ${line}\n`).join('')],
    ];
  });
}

function linesOf({ host, tls, caller = '' }: AuthServer, { name, port }: { name: Id; port: number }, dir: string): string[] {
  const sni = isIP(name) > 0 ? '' : ` sni str(${name})`;
  const check = {
    checked: `ssl verify required ca-file ${dir}/${systemCaFile}${sni} verifyhost ${name}`,
    unchecked: `ssl verify none${sni}`,
  };
  return [
    ...destinationLines({ name, port, caller }, dir),
    `http-request set-header Host ${word(host ?? name)}`,
    `server ${name.replaceAll(':', '-')} 0.0.0.0:${port} ${tls ? check[tls] : ''}`.trimEnd(),
  ];
}

/** Listener id offset for the local subrequest socket of each public port. */
const localListenerId = 200_000;
const herePorts = (backends: readonly RoutedBackend[], scope?: string) =>
  [
    ...new Set(
      signInsOf(backends).flatMap(({ server }) => ('here' in server.at && server.at.scope === scope ? server.at.here : [])),
    ),
  ].sort();

/** Configuration for the HTTP frontend to accept subrequests to its own hosts. Their client address is trusted. */
export interface LocalSubrequestText {
  binds: string;
  /** The condition that matches these subrequests. */
  test: string;
}

/** Undefined without such subrequests. */
export function localSubrequestText(
  backends: readonly RoutedBackend[],
  sockets: Sockets,
  scope?: string,
): LocalSubrequestText | undefined {
  const ports = herePorts(backends, scope);
  if (ports.length === 0) return undefined;
  const bind = (port: number) => `  bind unix@${root}${herePath(sockets, port, scope)} mode 600 id ${localListenerId + port}\n`;
  return { binds: ports.map(bind).join(''), test: `{ so_id ${ports.map((port) => localListenerId + port).join(' ')} }` };
}

/**
 * Takes requests from sign-in.lua and error-pages.lua, which read responses whole: they must fit into the buffer. A response without a length
 * ends with its connection, which haproxy does not mark as an end of message: it is whole if the wait ended before the buffer was full.
 */
export const subrequestFrontend = (sockets: Sockets) => `
frontend asked
  bind unix@${root}${subrequestSocketPath(sockets)} mode 600
  http-request set-var(txn.to) req.hdr(x-asked-server)
  http-request set-method %[req.hdr(x-asked-method)] if { req.hdr(x-asked-method) -m found }
  http-request del-header x-asked- -m beg
  http-response wait-for-body time ${timeoutSeconds}s
  acl has_length res.hdr(content-length) -m found
  acl has_length res.hdr(transfer-encoding) -m found
  http-response deny deny_status 502 unless { internal.htx.has_eom -m bool } || !has_length { internal.htx.free_data gt ${fullBytes} }
  http-response set-header x-asked-complete yes
  use_backend %[var(txn.to)]
`;

/** The resolvers section for subrequest servers and ExternalName backends. It keeps no response, since haproxy would ignore its TTL. */
export function resolversText(
  backends: readonly RoutedBackend[],
  { nameservers = [] }: Pick<HaproxySettings, 'nameservers'>,
): string {
  const isNamed = ({ server: { at } }: SignIn) => 'name' in at && isIP(at.name) === 0;
  if (!signInsOf(backends).some(isNamed) && !backends.some(({ external }) => external)) return '';
  // Haproxy does not accept IPv6 zone ids.
  const lines = nameservers
    .filter((one) => isIP(one) > 0 && !one.includes('%'))
    .map((one, at) => `  nameserver s${at} ${one}:53\n`);
  return `
resolvers ${resolvers}
${lines.join('')}  accepted_payload_size 8192
  hold valid 0
`;
}

/** The table for sign-in.lua; empty without forward auth. */
export function signInsText(backends: readonly RoutedBackend[]): string {
  const all = signInsOf(backends).map((signIn) => [
    settingsName(signIn),
    {
      server: subrequestServerName(signIn.server),
      told: namesIn(signIn.responseHeaders),
      ...(signIn.shown ? { shown: namesIn([...signIn.shown]) } : {}),
      ...(signIn.responseHeadersPattern ? { toldPattern: bounded(signIn.responseHeadersPattern) } : {}),
      ...(signIn.cookies ? { cookies: typeof signIn.cookies === 'string' || setOf(signIn.cookies) } : {}),
      ...(signIn.speaks ? { speaks: true, ...signIn.speaks } : {}),
    },
  ]);
  if (all.length === 0) return '';
  return `signIns = ${luaText(Object.fromEntries(all))}\n`;
}

const setOf = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, true]));
/** The names in the form in which sign-in.lua compares them. */
const namesIn = (names: readonly string[]) => setOf(names.map((name) => name.toLowerCase().replace(/[^a-z\d]/g, '-')));
