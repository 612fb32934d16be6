/** An Ingress's options beyond hosts and paths, independent of the annotation dialect. Pure. */
import { backendName } from './backend-name.ts';
import { Budget } from './budget.ts';
import { asHeaderName, asLine, asText, type Cidr, type Host, type Line, type Name, type Text } from './checked.ts';
import type { ConsumersSpec } from './consumers.ts';
import { type AuthAnnotations, type ExternalAuthSpec, externalAuthOf } from './external-auth.ts';
import type { AffinityCookie, BackendOptions, Condition, Cors, HeaderChange, Rate, StatusRange } from './model.ts';
import type { PathOptions } from './paths.ts';
import { commonRanges } from './ranges.ts';
import { type LimitAnnotations, rateOf, ratesMax } from './rate-limits.ts';
import type { UsersForm } from './users.ts';

/** Basic auth settings. */
export interface LoginSpec {
  namespace: string;
  secret: string;
  form: UsersForm;
  realm: Line;
  /** The header that passes the user name to pods. */
  header?: Name;
}

/** Selects the requests that go to this Ingress instead of the path's owner. */
export interface CanarySpec {
  header?: Name;
  /** Default: `always` and `never`. */
  headerValue?: Text;
  cookie?: Name;
  weight: number;
  total: number;
}

/** A rule of a snippet. The proxy responds to the requests that match, unless the rule only changes their path. */
export interface PathRule {
  when: Condition[];
  backendOptions: BackendOptions;
}

/** A rule for all paths of a host. */
export interface HostRule extends PathRule {
  /** It precedes the paths of a lower rank: one of `ranks`, or the length of a prefix. */
  rank: number;
}

/** nginx's order. Each is above the length of any path. */
export const ranks = { server: 3e6, exact: 2e6, expression: 1e6 };

export interface RouteOptions extends PathOptions {
  /** Whether it has annotations of ingress-nginx. */
  isNginx?: true;
  /** Whether it names Traefik's middlewares. */
  isTraefik?: true;
  pathRules: PathRule[];
  hostRules: HostRule[];
  /** More names for its hosts. */
  aliases?: Host[];
  /** Redirects between each host and its name with or without `www.`. */
  redirectsWww?: true;
  /** The statuses whose pages come from the administrator's Service. */
  customErrors?: StatusRange[];
  /** Passes TLS connections to the pods of the path `/`. */
  passesTls?: true;
  /** Redirects HTTP to HTTPS. Default: only if the host has a certificate. */
  toTls?: boolean;
  /** The redirect's status. Default 308. */
  toTlsStatus?: number;
  /** Serves only this scheme. Default: both. */
  only?: 'http' | 'https';
  backendOptions: BackendOptions;
  /** ImplementationSpecific paths match exactly. */
  exact?: true;
  login?: LoginSpec;
  signIn?: ExternalAuthSpec;
  /** The consumers whose passwords and keys are accepted, if the backend options require them. */
  consumers?: ConsumersSpec | undefined;
  /** The Secret with the CAs for client certificates. */
  clients?: string;
  canary?: CanarySpec;
  /** Unsupported annotations or values. */
  ignored: string[];
  /** Messages about ignored fields of referenced objects. */
  ignoredFields: string[];
  /** Ignored access control options, which make the route fail closed. */
  closing: string[];
  /** The one of `closing` that is not there, although another annotation needs it. */
  missing?: string;
  /** Why an annotation in `ignored` or `closing` is not supported, if that is known. */
  reasons?: Record<string, string>;
  /** Other reasons to deny all requests. */
  refusals: string[];
}

const corsDefaults: Cors = {
  origins: [asText('*')],
  matchesOneLabel: true,
  methods: asText('GET, PUT, POST, DELETE, PATCH, OPTIONS'),
  headers: asText('DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization'),
  credentials: true,
  maxAgeSeconds: 1_728_000,
};

/** Individual settings, before they are validated together. */
export interface Draft extends RouteOptions {
  /** The configuring object's namespace. */
  readonly namespace: string;
  /** Shared by all drafts of that object. */
  readonly budget: Budget;
  /** The prefix of the annotations being read. */
  prefix: string;
  cors: Cors;
  /** Applies only with `wanted`, the annotation that enables it. */
  login: LoginSpec & { wanted?: string };
  /** ingress-nginx's external auth annotations. */
  forwardAuth: AuthAnnotations;
  limits: LimitAnnotations;
  /** Applies only with `wanted`. */
  canary: CanarySpec & { wanted?: boolean };
  /** Applies unless `anyClient` is set. `secret` is as written in the annotation. */
  caCertificates?: { wanted: string; secret: string };
  anyClient?: true;
  /** These alone enable nothing. */
  cookie: Partial<AffinityCookie>;
  /** Traefik objects referenced by annotations, as `NAMESPACE-NAME`. */
  middlewares: string[];
  options?: string;
  /** Kong plugins referenced by annotations: the Ingress's, then its Service's. */
  plugins: string[][];
  /** The annotation that makes IP lists apply to a header, which clients can spoof. */
  foreignSource?: string;
}

export const draftFor = (namespace: string, budget = new Budget()): Draft => ({
  namespace,
  budget,
  prefix: '',
  backendOptions: {},
  pathRules: [],
  hostRules: [],
  limits: {},
  cookie: {},
  ignored: [],
  ignoredFields: [],
  closing: [],
  refusals: [],
  cors: { ...corsDefaults },
  middlewares: [],
  plugins: [],
  forwardAuth: {},
  login: { namespace, secret: '', form: 'auth-file', realm: asLine('Authentication Required') },
  canary: { weight: 0, total: 100 },
});

/** `owner`: identifies, within the namespace, the object or rule that counts requests for itself. */
export function finishDraft(draft: Draft, owner: readonly string[]): RouteOptions {
  const { toTls, toTlsStatus, only, rewrite, strips, regular, exact } = draft;
  const { isNginx, pathRules, hostRules, aliases, redirectsWww, passesTls } = draft;
  const { backendOptions, login, consumers, canary, ignored, closing, refusals } = draft;
  const { wanted, ...whose } = login;
  const { wanted: isCanary, ...which } = canary;
  // The proxy reads no Secrets across namespaces.
  const [secret = '', secretNamespace = login.namespace] = login.secret.split('/').reverse();
  const missing = wanted && !secret && !closing.includes(wanted) ? wanted : undefined;
  if (wanted && (!secret || secretNamespace !== login.namespace)) closing.push(wanted);
  if (wanted && backendOptions.login) refusals.push('basic auth is configured twice');
  const forwardAuth = externalAuthOf(draft.forwardAuth, draft.namespace);
  if (draft.signIn && forwardAuth) refusals.push('external auth is configured twice');
  const signIn = draft.signIn ?? forwardAuth;
  const demanded = draft.anyClient ? undefined : draft.caCertificates;
  const [clients, where = login.namespace] = (demanded?.secret ?? '').split('/').reverse();
  if (demanded && where !== login.namespace) closing.push(demanded.wanted);
  if (demanded) Object.assign(backendOptions, { isChecked: true, namesClient: true });
  if (draft.foreignSource && (backendOptions.sources || backendOptions.denied)) closing.push(draft.foreignSource);
  if (backendOptions.cookie) Object.assign(backendOptions.cookie, draft.cookie);
  const rate = rateOf(draft.limits);
  if (rate) addRate(draft, rate);
  if (backendOptions.rates || backendOptions.underWayMax)
    backendOptions.limitOwner ??= backendName(['owner'], [draft.namespace, ...owner]);
  // With `default-backend`, which is not supported, the pages are those of another Service.
  const customErrors = ignored.some((name) => name.endsWith('/default-backend')) ? undefined : draft.customErrors;
  if (passesTls) backendOptions.protocol ??= 'https';
  if (closing.length + refusals.length > 0) backendOptions.sources = [];
  return {
    backendOptions,
    pathRules,
    hostRules,
    ignored,
    ignoredFields: [...new Set(draft.ignoredFields)],
    closing,
    refusals,
    ...(toTls === undefined ? {} : { toTls }),
    ...(draft.reasons && { reasons: draft.reasons }),
    ...(toTlsStatus && { toTlsStatus }),
    ...(only && { only }),
    ...(rewrite === undefined ? {} : { rewrite }),
    ...(strips && { strips }),
    ...(regular && { regular }),
    ...(exact && { exact }),
    ...(missing && { missing }),
    ...(isNginx && { isNginx }),
    ...(draft.middlewares.length > 0 && { isTraefik: true }),
    ...(aliases && { aliases }),
    ...(redirectsWww && { redirectsWww }),
    ...(passesTls && { passesTls }),
    ...(customErrors && { customErrors }),
    ...(wanted ? { login: { ...whose, secret } } : {}),
    ...(signIn && { signIn }),
    ...(consumers && { consumers }),
    ...(clients && { clients }),
    ...(isCanary ? { canary: which } : {}),
  };
}

/** Intersects the source allowlist with these ranges. */
export function admit({ backendOptions, budget }: Draft, ranges: readonly Cidr[]): void {
  if (backendOptions.sources) budget.spend(backendOptions.sources);
  backendOptions.sources = backendOptions.sources ? commonRanges(backendOptions.sources, ranges) : [...ranges];
}

export function refuse({ backendOptions }: Draft, ranges: readonly Cidr[]): void {
  backendOptions.denied = [...(backendOptions.denied ?? []), ...ranges];
}

export function addRate({ backendOptions, ignoredFields }: Draft, rate: Rate): void {
  const { rates = [] } = backendOptions;
  if (rates.length < ratesMax) backendOptions.rates = [...rates, rate];
  else ignoredFields.push(`Only the first ${ratesMax} rate limits of a route apply`);
}

/** Throws RoutingError. */
export const headerChange = (verb: HeaderChange['verb'], name: string, value = ''): HeaderChange => ({
  verb,
  name: asHeaderName(name),
  value: asText(value),
});

export function changeHeaders(
  { backendOptions }: Draft,
  direction: 'request' | 'response',
  changes: readonly HeaderChange[],
): void {
  const all = backendOptions[`${direction}Headers`] ?? [];
  for (const change of changes) all.push(change);
  if (all.length > 0) backendOptions[`${direction}Headers`] = all;
}
