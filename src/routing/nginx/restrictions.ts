/** Judges whether a snippet that is left out may restrict access. Only what is known to be harmless does not. Pure. */
import { attempt, RoutingError } from '../errors.ts';
import { isFixedRequestHeader, isRedirect } from './snippets.ts';
import { type Directive, directivesIn } from './syntax.ts';

/** `diverts`: it sends some clients away, as to a login page. A redirect of a path is `unknown`: its page may only have moved. */
export type Restriction = 'none' | 'unknown' | 'diverts';

/** They tune connections, caches and logs, or change responses. */
const harmless = [
  /^(add_header|add_trailer|more_(set|clear)_headers|expires|etag|charset\w*|default_type|sub_filter\w*|(gzip|brotli)\w*|set)$/,
  /^(access_log|error_log|log_\w+|rewrite_log|server_tokens|(opentracing|opentelemetry)\w*|error_page|\w+_in_redirect|absolute_redirect)$/,
  /^(keepalive_\w+|\w+_timeout|(?=\w+$).*buffer.*|client_max_body_size|tcp_no\w+|sendfile|chunked_transfer_encoding|http2_\w+|resolver)$/,
  /^(underscores_in_headers|ignore_invalid_headers|ssl_(protocols|ciphers|prefer_server_ciphers|session_\w+|stapling\w*)|index|break)$/,
  /^(proxy|grpc|fastcgi)_(cache\w*|no_cache|cookie_\w+|(hide|pass)_header|ignore_\w+|intercept_errors|next_upstream\w*|ssl_\w+)$/,
  /^(proxy_(http_version|redirect|max_temp_file_size|pass)|(proxy|grpc)_socket_keepalive|fastcgi_split_path_info|auth_request_set)$/,
];

const setsRequestHeader = /^((proxy|grpc)_set_header|more_(set|clear)_input_headers)$/;
/** They describe the connection or the request. Any other may tell the pod who the user is. */
const transportHeaders =
  /^(host|connection|upgrade|accept-encoding|cache-control|(x-)?request-id|sec-websocket-\w+|x-(real-ip|scheme|original-ur[il]|forwarded-(for|host|port|proto|scheme|ssl|prefix|server)))(:|$)/i;

/** The front page, and files that are meant for everyone. */
const publicPath = /^(= ?\/$|\^\/\??\$$|(= ?|\^~ |~\*? )?\^?\/(\\?\.well-known\/|robots\\?\.txt|favicon\\?\.ico))/;
/** A choice by host name or scheme, of the front page, or of a CORS preflight. */
const harmlessCondition =
  /^\( ?\$((http_)?host |(scheme|https|server_port|http_x_forwarded_proto) |(request_)?uri = \/ ?\)|request_method = OPTIONS ?\))/;
/** A choice by what is requested, or by the kind of browser. Any other may tell who the client is. */
const pageCondition =
  /^\( ?(!?-[defx] |\$((request_)?uri|request_(method|filename)|http_(user_agent|accept\w*|origin|upgrade))\b)/;
/** Such a target moves requests, and hides none. */
const keepsPath = /\$(\d|(request_)?uri\b)/;

const worst = (all: readonly Restriction[]): Restriction =>
  (['diverts', 'unknown'] as const).find((one) => all.includes(one)) ?? 'none';

/** Which requests reach a directive: all, some that no access rule would choose, those for some pages, or those of some clients. */
type Reach = 'all' | 'harmless' | 'pages' | 'clients';

function reachWithin({ name, args }: Directive, outer: Reach): Reach {
  const text = args.join(' ');
  const isHarmless = (name === 'if' ? harmlessCondition : publicPath).test(text);
  if (outer === 'clients' || (name === 'if' && !isHarmless && !pageCondition.test(text))) return 'clients';
  return isHarmless && outer !== 'pages' ? 'harmless' : 'pages';
}

function ofRewrite(directive: Directive, reach: Reach): Restriction {
  const [expression = '', target = ''] = directive.args;
  if (reach === 'clients' && isRedirect(directive)) return 'diverts';
  if (reach === 'clients' || reach === 'pages') return 'unknown';

  const movesSite = /^\^?\/?(\(?\.\*\)?\$?)?$/.test(expression) && isRedirect(directive);
  return movesSite || keepsPath.test(target) || publicPath.test(expression) ? 'none' : 'unknown';
}

function ofDirective(directive: Directive, reach: Reach): Restriction {
  const { name, args, block } = directive;
  const text = args.join(' ');
  if (block) {
    if ((name !== 'if' && name !== 'location') || block.length === 0) return 'unknown';
    const inner = reachWithin(directive, reach);
    return worst(block.map((one) => ofDirective(one, inner)));
  }

  if (name === 'rewrite') return ofRewrite(directive, reach);
  if (name === 'return' && reach === 'clients') return 'diverts';
  if (name === 'return' && reach === 'pages') return 'unknown';
  if (name === 'return') return reach === 'harmless' || /^(30|https?:|\$scheme:)/.test(text) ? 'none' : 'unknown';
  if (name === 'try_files') return /=\d+$/.test(text) ? 'unknown' : 'none';
  if (!setsRequestHeader.test(name)) return harmless.some((form) => form.test(name)) ? 'none' : 'unknown';

  const headers = name.startsWith('more_') ? args : args.slice(0, 1);
  const isPassedOn = args[1] === `$http_${args[0]?.toLowerCase().replaceAll('-', '_')}`;
  const isApplied = reach === 'all' && isFixedRequestHeader(directive);
  return isApplied || isPassedOn || headers.every((one) => transportHeaders.test(one)) ? 'none' : 'unknown';
}

export function nginxRestriction(snippet: string): Restriction {
  // Empty lines do not count against the length of a snippet.
  const text = snippet.replace(/\s+/g, (space) => (space.includes('\n') ? '\n' : ' '));
  const found = attempt(() => worst(directivesIn(text).map((one) => ofDirective(one, 'all'))));
  return found instanceof RoutingError ? 'unknown' : found;
}

const harmlessToHaproxy = [
  /^(#|$)/,
  /^(timeout|(no\s)?option|balance|hash-type|cookie|compression|retries|retry-on|log|capture|acl|stick|default-server|(full|max)conn)\b/,
  /^http-(check|reuse|send-name-header|(after-)?response\s(set|add|del|replace)-\w+|request\s(redirect\sscheme|capture|set-var))\b/,
];

export function haproxyRestriction(snippet: string): Restriction {
  const isHarmless = (line: string) =>
    harmlessToHaproxy.some((form) => form.test(line)) ||
    transportHeaders.test(/^http-request (?:set|add|del)-header (\S+)/.exec(line)?.[1] ?? '');
  return snippet.split('\n').every((line) => isHarmless(line.trim().replace(/\s+/g, ' '))) ? 'none' : 'unknown';
}
