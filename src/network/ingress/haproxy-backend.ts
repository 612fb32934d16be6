/** Generates the request rules of one backend, without its servers. Pure. */
import { affinityKeyOf } from '../../routing/affinity.ts';
import type { AffinityCookie, BackendOptions, HeaderChange, Mirror, Redirect, RoutedBackend } from '../../routing/model.ts';
import type { Rewrite } from '../../routing/paths.ts';
import { keyLines, loginLines } from './haproxy-access.ts';
import { corsLines } from './haproxy-cors.ts';
import { errorPageLines } from './haproxy-error-pages.ts';
import { externalLines } from './haproxy-external.ts';
import { limitLines } from './haproxy-rates.ts';
import { bodyLines, compressionLines, pathLines, redirectLines } from './haproxy-requests.ts';
import { caFileOf, certificateFile, type HaproxySettings, nameRule, systemCaFile, timeoutMsMax } from './haproxy-settings.ts';
import { signInLines, templateFormat } from './haproxy-sign-in.ts';
import { root } from './haproxy-streams.ts';
import { emptyFormat, format, inChunks, pattern, word } from './haproxy-text.ts';

/** The options appended to each server line. */
export function optionsOf({ backendOptions: { protocol, trust } }: RoutedBackend, dir: string): string {
  const caCertificates = `${dir}/${trust?.caCertificates ? caFileOf(trust.caCertificates) : systemCaFile}`;
  const identity = trust?.identity ? ` crt ${dir}/${certificateFile(trust.identity)}` : '';
  const check = trust
    ? `ssl verify required ca-file ${caCertificates} sni str(${trust.host}) verifyhost ${trust.host}${identity}`
    : 'ssl verify none';
  if (protocol === 'h2c') return 'proto h2';
  if (protocol === 'h2') return `${check} alpn h2`;
  return protocol === 'https' || trust ? check : '';
}

export function backendText(backend: RoutedBackend, settings: Pick<HaproxySettings, 'inner' | 'dir'>): string {
  const isStream = backend.backendOptions.protocol === 'tcp';
  const lines = isStream
    ? ['mode tcp', 'balance roundrobin']
    : [...requestLines(backend, settings), ...mirrorLines(backend.backendOptions.mirrors ?? [], settings)];
  return lines.map((line) => `  ${line}\n`).join('');
}

/** The default `timeout tunnel`. */
const tunnelSeconds = 3_600;

function timeoutLines({ answerSeconds, mayBeQuiet }: BackendOptions): string[] {
  // Without abortonclose, a request would keep its connection to the pod long after the client has left.
  if (!answerSeconds)
    return mayBeQuiet ? [`timeout server ${timeoutMsMax}`, `timeout tunnel ${timeoutMsMax}`, 'option abortonclose'] : [];

  const timeout = `${Math.min(Math.ceil(answerSeconds * 1_000), timeoutMsMax)}ms`;
  return [`timeout server ${timeout}`, ...(answerSeconds > tunnelSeconds ? [`timeout tunnel ${timeout}`] : [])];
}

function requestLines(backend: RoutedBackend, settings: Pick<HaproxySettings, 'inner' | 'dir'>): string[] {
  const { backendOptions, rewrite } = backend;
  const { sources, denied, methods, hosts, bodyBytesMax, connectSeconds, cookie, cors, login, key, signIn, host, answer } =
    backendOptions;
  const { dir } = settings;
  const errorPages = errorPageLines(backendOptions.errorPages, settings);
  const external = externalLines(backend, dir, optionsOf(backend, dir));
  const keepsPath = answer && 'keepsPath' in answer;
  return [
    'balance roundrobin',
    ...external.first,
    ...errorPages.first,
    ...(backendOptions.isChecked || answer ? [nameRule] : []),
    ...(backendOptions.isChecked ? checkLines : []),
    ...(backendOptions.namesClient ? clientLines : []),
    ...(connectSeconds ? [`timeout connect ${connectSeconds}s`] : []),
    ...timeoutLines(backendOptions),
    ...(cookie ? cookieLines(cookie, affinityKeyOf(backend)) : []),
    ...(sources ? sourceLines(sources) : []),
    ...(denied ? [...sourceTests('denied', denied), 'http-request deny deny_status 403 if denied'] : []),
    ...(methods ? [`http-request return status 404 unless { method ${methods.join(' ')} }`] : []),
    ...(hosts ? [`http-request deny deny_status 403 unless { req.hdr(host),host_only,lower -m str -- ${hosts.join(' ')} }`] : []),
    ...limitLines(backendOptions),
    ...redirectLines(backendOptions.redirects ?? []),
    // CORS comes before auth, since preflight requests carry no credentials.
    ...(cors ? corsLines(cors) : []),
    ...(login ? loginLines(login, dir) : []),
    ...(key ? keyLines(key, dir) : []),
    ...(backendOptions.beforeSignIn?.requestHeaders ?? []).map((change) => changeLine(change, 'req')),
    ...(backendOptions.beforeSignIn?.paths ?? []).flatMap(pathLines),
    ...(signIn ? signInLines(signIn, settings) : []),
    ...(bodyBytesMax ? bodyLines(bodyBytesMax, dir) : []),
    ...(backendOptions.compresses ? compressionLines : []),
    ...(backendOptions.requestHeaders ?? []).map((change) => changeLine(change, 'req')),
    ...(backendOptions.responseHeaders ?? []).map((change) => changeLine(change, 'res')),
    ...(backendOptions.hsts ? [hstsLine] : []),
    ...(host ? [`http-request set-header Host ${host}`] : []),
    ...(keepsPath ? [] : [...(rewrite ? rewriteLines(rewrite) : []), ...(backendOptions.paths ?? []).flatMap(pathLines)]),
    ...(answer ? [responseLine(answer)] : []),
    ...errorPages.last,
    ...external.last,
  ];
}

/** Cookie values derive from server addresses, so that all nodes agree and servers can come and go. */
const cookieLines = ({ name, secure, httpOnly }: AffinityCookie, key: string) => [
  `cookie ${name} insert indirect nocache dynamic${httpOnly ? ' httponly' : ''}${secure ? ' secure' : ''}`,
  `dynamic-cookie-key ${key}`,
];

const hstsLine =
  'http-after-response set-header Strict-Transport-Security "max-age=31536000; includeSubDomains" if { ssl_fc } !{ res.fhdr(strict-transport-security) -m found }';

/** Haproxy allows 64 words per line. */
const sourcesPerLine = 50;

function sourceLines(sources: readonly string[]): string[] {
  if (sources.length === 0) return ['http-request deny deny_status 403'];
  return [...sourceTests('known', sources), 'http-request deny deny_status 403 unless known'];
}

const sourceTests = (name: string, sources: readonly string[]) =>
  inChunks(sources, sourcesPerLine).map((part) => `acl ${name} src ${part.join(' ')}`);

/** A connection opened for another host may have presented a certificate from other CAs, or none. */
const checkLines = [
  'http-request set-var(txn.shown) ssl_fc_sni,lower',
  'http-request return status 421 content-type text/plain string "The Host header does not match the TLS server name (SNI)." if { ssl_fc_has_sni } !{ var(txn.shown),strcmp(txn.name) eq 0 }',
  'http-request return status 403 content-type text/plain string "A valid client certificate is required." unless { ssl_c_used } { ssl_c_verify 0 }',
];

/** A trusted proxy's headers would describe another certificate than the one that is checked here. */
const clientLines = [
  'http-request del-header ssl-client- -m beg',
  'http-request del-header x-ssl-client- -m beg',
  'http-request set-header ssl-client-verify SUCCESS',
  'http-request set-header ssl-client-subject-dn %[ssl_c_s_dn(,0,rfc2253)]',
  'http-request set-header ssl-client-issuer-dn %[ssl_c_i_dn(,0,rfc2253)]',
  'http-request set-header x-ssl-client-cn %[ssl_c_s_dn(cn)]',
  'http-request set-header x-ssl-client-dn %[ssl_c_s_dn]',
];

const mirrorPath = ({ inner }: Pick<HaproxySettings, 'inner'>) => `${inner}-mirror`;

/** Receives mirrored requests from mirror.lua. */
export const mirrorFrontend = (settings: Pick<HaproxySettings, 'inner'>) => `
frontend mirror
  bind unix@${root}${mirrorPath(settings)} mode 600
  http-request set-var(txn.to) req.hdr(x-mirrored-to)
  http-request del-header x-mirrored-to
  use_backend %[var(txn.to)]
`;

function mirrorLines(mirrors: readonly Mirror[], settings: Pick<HaproxySettings, 'inner'>): string[] {
  const share = ({ part, of }: Mirror) => (part < of ? ` if { rand(${of}) -m int lt ${part} }` : '');
  return [
    // Responds to `Expect: 100-continue`. mirror.lua waits for the rest of the body.
    ...(mirrors.length > 0 ? ['http-request wait-for-body time 30s at-least 1 if { req.hdr(expect) -m found }'] : []),
    ...mirrors.map((one) => `http-request lua.mirror ${one.backend} ${mirrorPath(settings)}${share(one)}`),
  ];
}

function changeLine({ verb, name, value, from, when }: HeaderChange, direction: 'req' | 'res'): string {
  // Unlike http-response, these rules also see haproxy's own responses, such as a 401 or a redirect.
  const start = `http-${direction === 'req' ? 'request' : 'after-response'} ${verb}-header ${word(name)}`;
  if (verb === 'del') return start;
  if (from) return `${start} %[${direction}.fhdr(${from})] if { ${direction}.fhdr(${from}) -m found }`;
  // A line break in a value would start another header.
  const text = value ? format(value.replace(/\p{Cc}+/gu, ' ')) : emptyFormat;
  const test = when && ` ${when === 'present' ? 'if' : 'unless'} { ${direction}.fhdr(${name}) -m found }`;
  return `${start} ${text}${test ?? ''}`;
}

function rewriteLines({ from, to, segments }: Rewrite): string[] {
  if (from === undefined) return [`http-request set-path ${format(to)}`];
  if (!segments) return [`http-request replace-path ^${pattern(from)}/?(.*)$ ${format(to)}\\1`];
  const rest = `http-request replace-path ^${pattern(from)}(/.*)$ ${format(to)}\\1`;
  // The prefix alone, which must not leave an empty path behind. Its new form is not rewritten again.
  return [
    `http-request set-var(txn.whole) bool(true) if { path -m str -- ${word(from || '/')} }`,
    `${rest} if !{ var(txn.whole) -m bool }`,
  ].concat(`http-request set-path ${format(to || '/')} if { var(txn.whole) -m bool }`);
}

function responseLine(response: NonNullable<BackendOptions['answer']>): string {
  if ('url' in response) return `http-request redirect location ${templateFormat(response.url)} code ${response.status}`;
  if ('thumbprint' in response) {
    const proof = `"%[path,regsub(^.*/,)].${response.thumbprint}"`;
    return `http-request return status 200 content-type text/plain lf-string ${proof} if { path_reg /[A-Za-z0-9_-]+$ }`;
  }
  if ('location' in response && response.location !== undefined) {
    return `http-request redirect location ${format(response.location)}${response.keepsPath ? '%[pathq]' : ''} code ${response.status}`;
  }
  if (!('scheme' in response || 'host' in response || 'port' in response) && response.status >= 400) {
    return `http-request return status ${response.status} content-type text/plain string "No backend is available for this route."`;
  }
  const { status, scheme, host, port } = response as Redirect;
  const start = `${scheme ?? '%[var(txn.scheme)]'}://${host ?? '%[var(txn.name)]'}${port ? `:${port}` : ''}`;
  return `http-request redirect location ${start}%[pathq] code ${status}`;
}
