/**
 * The routing model for external traffic, shared by Ingresses and Gateways. It is all that a proxy needs. It ends up in the proxy's
 * configuration, so no field is a plain string: checked.ts has the forms.
 */
import type { Authority, Cidr, Expression, HeaderName, Host, Id, Line, Name, Path, Pem, Text } from './checked.ts';
import type { Refused } from './outcomes.ts';
import type { Rewrite } from './paths.ts';

/** A request condition besides host and path. */
export type Condition = Demand & {
  /** Negates the condition. */
  not?: true;
  /** A path expression also matches if the proxy gives up on it, so that no costly path gets past an access rule. */
  orUndecided?: true;
};

type Demand =
  | { what: 'method' | 'path-is' | 'path-start' | 'path-end'; value: Text }
  | ({ what: 'host' } & Comparison)
  /** The client's IP address. */
  | { what: 'source'; value: Cidr }
  /** It must match the whole path. */
  | { what: 'path'; value: Expression }
  /** It must match the start of the decoded path, as in nginx. */
  | { what: 'location'; value: Expression }
  | ({ what: 'header' | 'query' | 'cookie'; name: Name } & Comparison)
  /** Matches a random fraction of requests. */
  | { what: 'share'; part: number; of: number };

/** A regular expression must match fully. */
export type Comparison = { value: Text; regular?: undefined } | { value: Expression; regular: true };

export interface Scoped {
  /** The dedicated address at which clients reach it (scopes.ts). Default: the nodes' addresses. */
  scope?: Id;
}

export interface Route extends Scoped {
  /** Default: 80 and 443. */
  port?: number;
  host: Host;
  exact: boolean;
  /** A prefix has no trailing slash. */
  path: Path;
  /** All must hold. Among routes with the same host and path, the first match wins. */
  when?: Condition[];
  /** The matching route with the highest priority wins. Default: derived from host and path. */
  priority?: number;
  /** Redirects requests without TLS to HTTPS. */
  toTls: boolean;
  /** The redirect's status. Default 308. */
  toTlsStatus?: number;
  backend: Id | typeof nowhere;
  /** No rule names its host, so nothing has reserved it. It yields to every route that does (access.ts). */
  isAlias?: true;
  /** The host whose route it repeats. */
  aliasOf?: Host;
}

/** This backend ends the search: less specific hosts are not tried. */
export const nowhere = 'none';

export interface Cors {
  /** `*`, or origins such as https://example.com. An asterisk in an origin stands for any number of labels. */
  origins: Text[];
  /** It stands for exactly one. */
  matchesOneLabel?: true;
  /** Regular expressions for more origins. */
  originPatterns?: Expression[];
  methods: Text;
  headers: Text;
  /** Response headers that scripts may read. */
  exposed?: Text;
  credentials: boolean;
  maxAgeSeconds: number;
  /** Preflight requests are passed to the pods. */
  asksPods?: true;
  /** Preflight requests of other origins get a response too, without CORS headers. */
  answersOthers?: true;
}

/** Backend protocol: cleartext HTTP/2, HTTP/1.1 over TLS, HTTP/2 over TLS, or raw TCP. */
export type BackendProtocol = 'h2c' | 'https' | 'h2' | 'tcp';

/** Request processing settings of a backend. */
export interface BackendOptions {
  /** Larger bodies are refused. */
  bodyBytesMax?: number;
  /** Space required for response headers. */
  headerBytes?: number;
  /** Allowlist of IP addresses and CIDRs. */
  sources?: Cidr[];
  /** Denylist of IP addresses and CIDRs. */
  denied?: Cidr[];
  /** Requests with other methods do not match. */
  methods?: Name[];
  connectSeconds?: number;
  answerSeconds?: number;
  /** Responses and WebSockets may be quiet for as long as the client stays, unless `answerSeconds` is set. */
  mayBeQuiet?: true;
  /** The session affinity cookie. */
  cookie?: AffinityCookie;
  /** Adds ingress-nginx's Strict-Transport-Security to HTTPS responses that have none. */
  hsts?: true;
  cors?: Cors;
  /** Default: cleartext HTTP/1.1. */
  protocol?: BackendProtocol;
  /** Requires a user from this list. */
  login?: Login;
  /** Requires an API key. */
  key?: KeyDemand;
  /** Requires approval by an external auth server. */
  signIn?: SignIn;
  /** The changes that the auth server sees too. */
  beforeSignIn?: Pick<BackendOptions, 'requestHeaders' | 'paths'>;
  /** The pages, in the order of their middlewares. */
  errorPages?: ErrorPage[];
  requestHeaders?: HeaderChange[];
  responseHeaders?: HeaderChange[];
  /** Overrides the host sent to pods. */
  host?: Authority;
  /** Requests for other hosts are refused. */
  hosts?: Name[];
  /** The first matching redirect wins. */
  redirects?: MovedAddress[];
  /** Compresses responses for clients that accept it. */
  compresses?: true;
  /** Rate limits per client, at most `ratesMax`. */
  rates?: Rate[];
  /** Whose limits these are. Backends with the same owner count their rates together. */
  limitOwner?: Id;
  /** Concurrent request limit. */
  underWayMax?: number;
  /** Path rewrites, applied in order. */
  paths?: PathChange[];
  /** Requires a valid client certificate for this host. */
  isChecked?: boolean;
  /** Passes the client certificate's identity to pods, as ingress-nginx and HAProxy Ingress do. */
  namesClient?: true;
  /** Verifies the pods' certificates. */
  trust?: Trust;
  mirrors?: Mirror[];
  /** A direct response, without contacting a pod. */
  answer?: { status: number } | { status: number; url: Template } | Redirect | Proof;
}

export interface AffinityCookie {
  name: Name;
  secure?: true;
  httpOnly?: true;
}

export interface Rate {
  most: number;
  seconds: number;
  /** Default 429. */
  status?: number;
  exempt?: Cidr[];
}

export interface Login {
  /** The user list's name. */
  users: Id;
  realm: Line;
  /** The header that passes the user name to pods. */
  header?: Name;
  /** Passes the consumer's identity to pods, as Kong does. */
  namesConsumer?: true;
}

export interface KeyDemand {
  list: Id;
  /** The headers or query parameters that may carry the key. */
  names: Name[];
  locations: ('header' | 'query')[];
  /** Strips the key before forwarding. */
  hides?: true;
  /** OPTIONS requests need no key. */
  exceptOptions?: true;
}

/** Text with request variables. */
export type Template = (Text | { part: RequestPart })[];

/** `host` is without the port, `authority` as clients send it; `uri` is path and query. */
export type RequestPart = 'host' | 'authority' | 'scheme' | 'method' | 'uri' | 'encoded-uri' | 'client';

/** External auth: each request, without its body, is sent to an auth server, and passes only if that approves. */
export interface SignIn {
  server: AuthServer;
  /** Path and query of the auth request. */
  path: Template;
  /** The auth request's method. Default GET. */
  method?: Template;
  /** Client headers to include in the auth request. Default: all. */
  shown?: HeaderName[];
  /** The return URL passed to the auth server. */
  returnsTo?: Template;
  /** Auth response headers passed to pods. They never come from clients. */
  responseHeaders: HeaderName[];
  /** A regular expression for more such header names. */
  responseHeadersPattern?: Expression;
  /** Auth response cookies passed to clients: these, all, or all unless the pod returns an error. */
  cookies?: Text[] | 'all' | 'unless-error';
  /** The redirect target for unauthenticated clients. */
  page?: Template;
  /** Passes the auth server's denials to clients unchanged. Otherwise they get only the status. */
  speaks?: {
    /** Prefix for redirects without a host. */
    base?: Text;
  };
}

export interface StatusRange {
  first: number;
  last: number;
}

/** Responses with these statuses get the headers and the body of a Service's page. */
export interface ErrorPage {
  server: AuthServer & { at: ServicePort };
  statuses: StatusRange[];
  /** Status code replacements. */
  rewrites: (StatusRange & { to: number })[];
  /** The page's path and query, with `{status}`, `{originalStatus}` and `{url}`. */
  path: Text;
  /** Also replaces the auth server's denials. */
  coversAuth?: true;
  /** For a Service of another namespace: it is told this instead of the client's headers, and sets the status. */
  origin?: Record<'namespace' | 'ingress' | 'service', Text>;
}

export interface ServicePort {
  namespace: Name;
  service: Name;
  /** The port's name or number. */
  port: Name | number;
}

export interface AuthServer {
  /** `name`: a host name or an IP address. `here`: the request's own host on this port. */
  at: ServicePort | { name: Id; port: number } | ({ here: 80 | 443 } & Scoped);
  /** The host sent to the auth server. Default: the request's host. */
  host?: Authority;
  /** Whether its certificate is verified. Omitted: no TLS. */
  tls?: 'checked' | 'unchecked';
  /** The namespace whose NetworkPolicies the requests obey. Default: that of the backend. */
  caller?: Name | '';
}

/** A regular expression and its replacement, in which `\1` and so on stand for groups. */
export interface PathChange {
  match: Expression;
  to: Text;
  /** Parameters that precede the client's. */
  query?: Text;
  /** Passes the removed part to pods in X-Forwarded-Prefix. */
  forwardsPrefix?: true;
  /** Adds a prefix right after one was removed. If that was the whole path, the result has no final slash, as in Traefik. */
  replacesPrefix?: true;
}

/** Like PathChange, for the whole request URL. */
export interface MovedAddress {
  match: Expression;
  to: Text;
  status: number;
}

export interface Mirror {
  backend: Id;
  /** The share of the requests: `part` of `of`. */
  part: number;
  of: number;
}

export interface HeaderChange {
  verb: 'set' | 'add' | 'del';
  name: HeaderName;
  value: Text;
  /** Copies the value from this header; a no-op if it is absent. */
  from?: Name;
  /** Applies only if the header is present, or missing. */
  when?: 'present' | 'missing';
}

export interface Redirect {
  status: number;
  /** Default: the request's. */
  scheme?: 'http' | 'https';
  host?: Name;
  /** Default: the scheme's. */
  port?: number;
  /** The full target URL, instead of its parts. */
  location?: Text;
  /** Appends the request's path and query to `location`. */
  keepsPath?: true;
}

/** An ACME http-01 response: the last path segment and this account thumbprint. */
export interface Proof {
  status: number;
  thumbprint: Name;
}

export interface Trust {
  /** The name that certificates must have. */
  host: Id;
  /** CAs (PEM). Default: the host's trust store. */
  caCertificates?: Pem;
  /** The name of the client certificate presented to pods. */
  identity?: Id;
}

export interface RoutedBackend {
  name: Id;
  /** Both may be empty if the backend options have a response. */
  namespace: Name | '';
  service: Name | '';
  /** The port's name or number. */
  port: Name | number;
  backendOptions: BackendOptions;
  rewrite?: Rewrite;
  /** Gets the requests instead of pods. */
  external?: ExternalHost;
  /** For subrequests, see `AuthServer`. Default: `namespace`. */
  caller?: Name | '' | undefined;
}

/** What an ExternalName Service stands for. */
export interface ExternalHost {
  /** A host name or an IPv4 address. */
  name: Id;
  port: number;
}

export interface RoutedCertificate extends Scoped {
  /** `NAMESPACE_SECRET`. */
  name: Id;
  /** Private key and certificate chain. */
  pem: Pem;
  /** The hosts that use this certificate; `*` is for all that have no other. */
  hosts: Host[];
  /** Default 443. */
  port?: number;
  /** The CAs (PEM) for these hosts' client certificates. Omitted: none is required. */
  clients?: Pem;
}

/** The connections on a port that match an SNI name. */
export interface Stream extends Scoped {
  port: number;
  /** The host, as in a route. `*` for all, also without TLS. */
  host: Host;
  /** Terminates TLS at the proxy. */
  terminates: boolean;
  /** It bypasses the host's routes, so it is left out if one of them denies requests. */
  replacesRoutes?: true;
  /** Weighted backends; one without a name closes the connection. */
  backends: { name?: Id; weight: number }[];
}

/** A UDP route. */
export interface Datagrams extends Scoped {
  port: number;
  backends: { namespace: Name; service: Name; port: number; weight: number }[];
}

/** `web`: the port serves HTTP. `tls`: all traffic is TLS. With neither it accepts any connection. */
export interface ListeningPort extends Scoped {
  port: number;
  web: boolean;
  tls: boolean;
  /** The client CAs, if they are the same for all hosts. */
  clients?: Pem;
}

/** Users with the hashes of their passwords, as `htpasswd` writes them. */
export interface UserList {
  name: Id;
  users: ReadonlyMap<Line, Line>;
  /** Owner names, by user. */
  owners?: ReadonlyMap<Line, Line>;
  /** Owner names, by key. */
  keys?: ReadonlyMap<Line, Line>;
}

export interface Routing {
  ports: ListeningPort[];
  routes: Route[];
  backends: RoutedBackend[];
  certificates: RoutedCertificate[];
  userLists: UserList[];
  streams: Stream[];
  datagrams: Datagrams[];
  /** The rules that are not served. access.ts keeps their access rules in force. */
  refused?: Refused[];
}
