/**
 * Reads the common directives of ingress-nginx's snippets into the routing model. A snippet applies whole, or only its fixed
 * request headers do: each function throws RoutingError at what it does not know. Pure. Source: nginx documentation of the modules core, access, rewrite,
 * headers and proxy; headers-more.
 */
import type { Reader } from '../annotation-values.ts';
import { Budget } from '../budget.ts';
import { asText, isCidr } from '../checked.ts';
import { attempt, RoutingError } from '../errors.ts';
import { templateIn } from '../external-auth.ts';
import type { BackendOptions, Condition, HeaderChange } from '../model.ts';
import { changeHeaders, type Draft, type HostRule, headerChange, type PathRule, ranks } from '../route-options.ts';
import { pathIs, pathMatches, pathRewrite, pathStarts } from './expressions.ts';
import { type Directive, directivesIn, unsupported } from './syntax.ts';

const lineOf = ({ name, args }: Directive) => [name, ...args].join(' ');

/** Warnings quote this much of a directive. */
const quotedMax = 80;

function refuse(directive: Directive): never {
  return unsupported(
    `line ${directive.line}: ${lineOf(directive)
      .slice(0, quotedMax)
      .replace(/[^ -~]/g, '?')}`,
  );
}

/** They concern nginx's own logs and files, or request what Kontiki does anyway. */
const needless = [
  /^(access_log|log_not_found|server_tokens|proxy_intercept_errors|proxy_ssl_verify|ssl_verify_client) off$/,
  /^(proxy_(request_)?buffering|proxy_buffers|proxy_busy_buffers_size|proxy_max_temp_file_size|client_body_buffer_size) /,
  /^proxy_set_header (Host \$(http_)?host|Upgrade \$http_upgrade|Connection (upgrade|\$connection_upgrade))$/i,
  /^proxy_set_header (X-(Real-IP|Forwarded-For) \$remote_addr|X-Forwarded-Proto \$scheme)$/i,
  /^proxy_http_version 1\.1$/,
  // It only sets a variable, and a directive that uses one is not supported.
  /^auth_request_set /,
];
const withEffect = (all: readonly Directive[]) =>
  all.filter((one) => one.block || !needless.some((form) => form.test(lineOf(one))));

const forbidden: BackendOptions = { sources: [] };

function redirect(status: number, target: string): BackendOptions {
  const url = /^(https?:|\$scheme:|\/)[\x21-\x7e]{0,2000}$/.test(target) ? templateIn(target) : undefined;
  return { answer: { status, url: url ?? unsupported(`the target ${target}`) } };
}

function returned(directive: Directive): PathRule {
  const [code = '', target] = directive.args;
  if (/^30[12378]$/.test(code) && target) return { when: [], backendOptions: redirect(Number(code), target) };
  if (!/^[45]\d\d$/.test(code)) refuse(directive);
  return { when: [], backendOptions: code === '403' ? forbidden : { answer: { status: Number(code) } } };
}

export const isRedirect = ({ args: [, target = '', flag] }: Directive) =>
  flag === 'permanent' || flag === 'redirect' || /^(https?|\$scheme):/.test(target);

function redirected({ args: [expression = '', target = '', flag] }: Directive): PathRule {
  const status = flag === 'permanent' ? 301 : 302;
  const when = [pathMatches(expression, 'same-case')];
  // A final question mark drops the client's query.
  if (target.endsWith('?')) return { when, backendOptions: redirect(status, target.slice(0, -1)) };

  const [origin] = /^(?:https?|\$scheme):\/\/(?:[\w.:-]|\$[a-z_]+)+/.exec(target) ?? ['$scheme://$http_host'];
  const path = target.startsWith(origin) ? target.slice(origin.length) : target;
  const paths = [pathRewrite(expression, 'same-case', path || '/')];
  return { when, backendOptions: { paths, ...redirect(status, `${origin}$request_uri`) } };
}

/** The target must be fixed, because its route is chosen beforehand. */
function rewritten(directive: Directive): PathRule {
  const [expression = '', target = ''] = directive.args;
  if (!/^\/[^$]*$/.test(target)) refuse(directive);

  const change = pathRewrite(expression, 'same-case', target);
  return { when: [pathMatches(expression, 'same-case')], backendOptions: { paths: [change] } };
}

/** The first `allow` or `deny` that matches decides. So each `deny` repeats the `allow`s before it. */
function denials(directives: readonly Directive[], budget: Budget): PathRule[] {
  const rules: PathRule[] = [];
  const notAllowed: Condition[] = [];
  for (const directive of directives) {
    const { name, args } = directive;
    const [range = ''] = args;
    if (!isAccess(directive) || args.length !== 1 || (range !== 'all' && !isCidr(range))) refuse(directive);

    if (!isCidr(range)) return name === 'deny' ? [...rules, { when: notAllowed, backendOptions: forbidden }] : rules;
    const source: Condition = { what: 'source', value: range };
    if (name === 'deny') rules.push({ when: budget.spend([...notAllowed, source]), backendOptions: forbidden });
    else notAllowed.push({ ...source, not: true });
  }
  return rules;
}

const isAccess = ({ name }: Directive) => name === 'allow' || name === 'deny';

function otherMethods({ args, block = [] }: Directive, budget: Budget): PathRule[] {
  const methods = args.map((one) => one.toUpperCase()).flatMap((one) => (one === 'GET' ? [one, 'HEAD'] : one));
  const others = methods.map((one): Condition => ({ what: 'method', value: asText(one), not: true }));
  return denials(block, budget).map((rule) => within(budget.spend(others), rule));
}

const within = (conditions: readonly Condition[], rule: PathRule): PathRule => ({ ...rule, when: [...conditions, ...rule.when] });

/** nginx responds by `return` and `rewrite` before it checks access, whatever their order. */
function rulesOf(directives: readonly Directive[], budget: Budget): PathRule[] {
  const responses = directives.flatMap((one) => {
    if (one.name === 'return') return returned(one);
    if (one.name === 'rewrite' && isRedirect(one)) return redirected(one);
    return isAccess(one) || one.name === 'limit_except' ? [] : refuse(one);
  });
  const ofMethods = directives.filter(({ name }) => name === 'limit_except').flatMap((one) => otherMethods(one, budget));
  return [...responses, ...ofMethods, ...denials(directives.filter(isAccess), budget)];
}

/** A location of a snippet passes no request to a pod: nginx looks for a file, and has none. */
function locationRules(directive: Directive, budget: Budget): HostRule[] {
  const { args, block = [] } = directive;
  const [, modifier, path = ''] = /^(=|~\*?|\^~)? ?(.*)$/s.exec(args.join(' ')) ?? [];
  const isExpression = modifier?.startsWith('~');
  if (!isExpression && !/^\/.{0,500}$/.test(path)) refuse(directive);

  const [condition, rank] = isExpression
    ? [pathMatches(path, modifier === '~' ? 'same-case' : 'any-case'), ranks.expression]
    : modifier === '='
      ? [pathIs(path), ranks.exact]
      : [pathStarts(path), path.length];
  const rules = rulesOf(
    withEffect(block).filter((one) => !/^try_files .* =404$/.test(lineOf(one))),
    budget,
  );
  const notFound = rules.some(({ when }) => when.length === 0) ? [] : [{ when: [], backendOptions: { answer: { status: 404 } } }];
  return [...rules, ...notFound].map((rule) => ({ ...within([budget.spend(condition)], rule), rank }));
}

const headerDirectives: Record<string, ['request' | 'response', HeaderChange['verb']] | undefined> = {
  add_header: ['response', 'add'],
  more_set_headers: ['response', 'set'],
  more_clear_headers: ['response', 'del'],
  proxy_hide_header: ['response', 'del'],
  proxy_set_header: ['request', 'set'],
  more_set_input_headers: ['request', 'set'],
  more_clear_input_headers: ['request', 'del'],
};
const isHeader = ({ name }: Directive) => Object.hasOwn(headerDirectives, name);

/** The proxy manages these itself. */
const reservedHeaders = /^(content-length|transfer-encoding|connection|upgrade|host)$/i;

function headerChanges(directives: readonly Directive[], direction: 'request' | 'response'): HeaderChange[] {
  return directives.flatMap((directive) => {
    const [side, verb = 'set'] = headerDirectives[directive.name] ?? [];
    if (side !== direction) return [];

    const pairs = directive.name.startsWith('more_') ? directive.args.map((one) => one.split(/:\s*(.*)/s)) : [directive.args];
    return pairs.map(([name = '', value = '']) => {
      const isPlain = /^\w[\w-]*$/.test(name) && !reservedHeaders.test(name) && /^[^$\p{Cc}]{0,4000}$/u.test(value);
      if (!isPlain) refuse(directive);
      // An empty value removes the header.
      return headerChange(value ? verb : 'del', name, value);
    });
  });
}

function applyHeaders(directives: readonly Directive[], draft: Draft): void {
  const [request, response] = [headerChanges(directives, 'request'), headerChanges(directives, 'response')];
  changeHeaders(draft, 'request', request);
  changeHeaders(draft, 'response', response);
}

export const isFixedRequestHeader = (directive: Directive): boolean =>
  headerDirectives[directive.name]?.[0] === 'request' &&
  !(attempt(() => headerChanges([directive], 'request')) instanceof RoutingError);

/** For a snippet that is left out: a pod may trust a header because the snippet removes or overwrites it. */
export function applyRequestHeaders(snippet: string, draft: Draft): void {
  const directives = attempt(() => directivesIn(snippet));
  if (!(directives instanceof RoutingError)) applyHeaders(directives.filter(isFixedRequestHeader), draft);
}

export const configurationSnippet: Reader = (value, draft) => {
  const directives = withEffect(directivesIn(value));
  const rules = rulesOf(
    directives.filter((one) => !isHeader(one)),
    new Budget(),
  );

  applyHeaders(directives.filter(isHeader), draft);
  draft.pathRules.push(...rules);
  return true;
};

export const serverSnippet: Reader = (value, draft) => {
  const directives = withEffect(directivesIn(value));
  const budget = new Budget();
  const others = directives.filter((one) => !isHeader(one) && !isAccess(one) && one.name !== 'location');
  const first = others.flatMap((one) => (one.name === 'rewrite' && !isRedirect(one) ? rewritten(one) : rulesOf([one], budget)));
  const ofServer = [...denials(directives.filter(isAccess), budget), ...first].map((rule) => ({ ...rule, rank: ranks.server }));
  const ofLocations = directives.filter(({ name }) => name === 'location').flatMap((one) => locationRules(one, budget));

  applyHeaders(directives.filter(isHeader), draft);
  draft.hostRules.push(...ofServer, ...ofLocations);
  return true;
};

export const appRoot: Reader = (value, draft) => {
  if (!/^\/[^$]*$/.test(value)) return false;

  // `/` would redirect to itself.
  const backendOptions = redirect(302, `$scheme://$http_host${value}`);
  if (value !== '/') draft.hostRules.push({ when: [pathIs('/')], backendOptions, rank: ranks.server });
  return true;
};
