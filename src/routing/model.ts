/**
 * What the machines serve for clients outside the cluster, whether an Ingress or a Gateway asks for it. A server needs to know nothing else.
 * Every text that gets in here was checked for its form, since it ends up in the server's configuration.
 */
import type { Rewrite } from './paths.ts';

/** What a request must have besides host and path. */
export type Condition = Demand & {
  /** It must not hold. */
  not?: true;
};

type Demand =
  | { what: 'method' | 'path-is' | 'path-start' | 'path-end'; value: string }
  | { what: 'host'; value: string; regular?: true }
  /** An address or a range for the client's. */
  | { what: 'source'; value: string }
  /** A regular expression for the whole path. */
  | { what: 'path'; value: string }
  /** The value is a regular expression for the whole if `regular` is set. */
  | { what: 'header' | 'query' | 'cookie'; name: string; value: string; regular?: true }
  /** Holds for a random part of the requests. */
  | { what: 'share'; part: number; of: number };

export interface Route {
  /** Left out: 80 and 443. */
  port?: number;
  /** A name; `*.NAME` for names with one more label; `**.NAME` with one or more; `*` for all. */
  host: string;
  exact: boolean;
  /** The path in the form that clients send. A prefix has no slash at its end. */
  path: string;
  /** All of them must hold. Of routes with the same host and path, the first one that fits counts. */
  when?: Condition[];
  /** If a request fits several routes, the one with the highest priority counts. Left out: the priority of its host and path. */
  priority?: number;
  /** Redirects requests without TLS to HTTPS. */
  toTls: boolean;
  /** The status of that redirect. Left out: 308. */
  toTlsStatus?: number;
  /** The name of a backend, or `nowhere`. */
  backend: string;
}

/** A route that leads here ends the search: less special hosts are not asked either. */
export const nowhere = 'none';

export interface Cors {
  /** `*`, or origins such as https://example.com. */
  origins: string[];
  /** Regular expressions for further ones. */
  originPatterns?: string[];
  methods: string;
  headers: string;
  /** Headers of answers that scripts may read. */
  exposed?: string;
  credentials: boolean;
  maxAgeSeconds: number;
  /** Pods answer what browsers ask before a request. */
  asksPods?: true;
}

/** How pods are spoken to: HTTP/2 without TLS, HTTP/1.1 with TLS, HTTP/2 with TLS, or with whatever bytes clients send. */
export type BackendProtocol = 'h2c' | 'https' | 'h2' | 'tcp';

/** How requests are treated on their way to a service. */
export interface Treatment {
  /** Larger bodies are refused. */
  bodyBytesMax?: number;
  /** The headers of an answer may need this much. */
  headerBytes?: number;
  /** Addresses and ranges; requests from elsewhere are refused. */
  sources?: string[];
  /** Addresses and ranges whose requests are refused. */
  denied?: string[];
  /** Requests by other methods find nothing. */
  methods?: string[];
  connectSeconds?: number;
  answerSeconds?: number;
  /** The name of the cookie that keeps a client with its pod. */
  cookie?: string;
  cors?: Cors;
  /** Left out: HTTP/1.1 without TLS. */
  protocol?: BackendProtocol;
  /** Only for those in this list of users. */
  login?: Login;
  /** Only for those who show a key. */
  key?: KeyDemand;
  /** Only for those whom another server lets in. */
  signIn?: SignIn;
  /** The pages, in the order of their middlewares. */
  errorPages?: ErrorPage[];
  requestHeaders?: HeaderChange[];
  responseHeaders?: HeaderChange[];
  /** The host that pods are asked for instead of the client's. */
  host?: string;
  /** Requests for other hosts are refused. */
  hosts?: string[];
  /** Where requests are sent instead. The first one that fits counts. */
  redirects?: MovedAddress[];
  /** Compresses answers for clients that want it. */
  compresses?: true;
  /** How many requests a client can make in this time. */
  rate?: { most: number; seconds: number };
  /** How many requests there can be at once. */
  underWayMax?: number;
  /** What becomes of the path, one after the other. */
  paths?: PathChange[];
  /** Only for clients that have shown a valid certificate to this host. */
  isChecked?: boolean;
  /** Pods are told whose certificate it is, as ingress-nginx and HAProxy Ingress do. */
  namesClient?: true;
  /** Checks the certificates of pods. */
  trust?: Trust;
  /** Who gets copies of the requests. */
  mirrors?: Mirror[];
  /** The answer, without asking a pod. */
  answer?: { status: number } | Redirect | Proof;
}

export interface Login {
  /** The name of the list. */
  users: string;
  realm: string;
  /** The header that tells pods who it is. */
  header?: string;
  /** Pods are told whose credentials these are, as Kong does. */
  namesConsumer?: true;
}

export interface KeyDemand {
  list: string;
  /** The names of the headers or parameters that may have the key. */
  names: string[];
  places: ('header' | 'query')[];
  /** Pods do not see the key. */
  hides?: true;
  /** Requests by the method OPTIONS need none. */
  exceptOptions?: true;
}

/** Text with parts of the request in it. */
export type Template = (string | { part: RequestPart })[];

/** `host` is without the port, `authority` as clients send it; `uri` is path and query. */
export type RequestPart = 'host' | 'authority' | 'scheme' | 'method' | 'uri' | 'encoded-uri' | 'client';

/** Another server is asked about each request, without its body. Only its consent lets somebody in. */
export interface SignIn {
  server: AskedServer;
  /** Path and query of the question. */
  path: Template;
  /** The question's method. Left out: GET. */
  method?: Template;
  /** The only headers of clients that are in the question. Left out: all. */
  shown?: string[];
  /** Where the server is told to send clients after they have signed in. */
  returnsTo?: Template;
  /** Headers of the consent that pods get. They never come from clients. */
  told: string[];
  /** A regular expression for the names of further ones. */
  toldPattern?: string;
  /** Cookies of the consent that clients get: these, all, or all unless a pod answers with an error. */
  cookies?: string[] | 'all' | 'unless-error';
  /** Where clients are sent who have not signed in. */
  page?: Template;
  /** Clients get refusals as the server writes them. Otherwise they get only the status. */
  speaks?: {
    /** Comes before redirects without a host. */
    base?: string;
  };
}

export interface StatusRange {
  first: number;
  last: number;
}

/** Responses with these statuses get the headers and the body of a Service's page. */
export interface ErrorPage {
  server: AskedServer & { at: ServicePort };
  statuses: StatusRange[];
  /** The statuses that clients get instead. */
  rewrites: (StatusRange & { to: number })[];
  /** The page's path and query, with `{status}`, `{originalStatus}` and `{url}`. */
  path: string;
  /** It also replaces the refusals of the auth server. */
  coversAuth?: true;
}

interface ServicePort {
  namespace: string;
  service: string;
  /** The port's name or number. */
  port: string | number;
}

export interface AskedServer {
  /** `here`: asks what is served at this port for the request's own host. */
  at: ServicePort | { name: string; port: number } | { here: 80 | 443 };
  /** How the server is addressed. Left out: as the request's own host. */
  host?: string;
  /** Whether its certificate must be valid. Left out: no TLS. */
  tls?: 'checked' | 'unchecked';
}

/** A regular expression, and what comes in place of what it fits. `\1` and so on stand for its groups. */
export interface PathChange {
  match: string;
  to: string;
  /** Tells pods in the header X-Forwarded-Prefix what went. */
  tells?: true;
}

/** The same for the whole address of a request. */
export interface MovedAddress {
  match: string;
  to: string;
  status: number;
}

export interface Mirror {
  backend: string;
  /** The share of the requests: `part` of `of`. */
  part: number;
  of: number;
}

export interface HeaderChange {
  verb: 'set' | 'add' | 'del';
  name: string;
  value: string;
  /** The header whose value it gets instead; without that nothing changes. */
  from?: string;
  /** Only if there is such a header already, or none. */
  when?: 'present' | 'missing';
}

export interface Redirect {
  status: number;
  /** Left out: as in the request. */
  scheme?: 'http' | 'https';
  host?: string;
  /** Left out: the usual one of the scheme. */
  port?: number;
  /** The whole new address, instead of its parts. */
  location?: string;
  /** Appends path and query of the request to that. */
  keepsPath?: true;
}

/** Proves to an authority that a host is the cluster's: the last part of the path and this mark of the account. */
export interface Proof {
  status: number;
  thumbprint: string;
}

export interface Trust {
  /** The name that certificates must have. */
  host: string;
  /** Authorities (PEM). Left out: those that the machine trusts. */
  authorities?: string;
  /** The name of the certificate that pods are shown. */
  identity?: string;
}

export interface RoutedBackend {
  name: string;
  namespace: string;
  service: string;
  /** The port's name or number. */
  port: string | number;
  treatment: Treatment;
  rewrite?: Rewrite;
}

export interface RoutedCertificate {
  /** `NAMESPACE_SECRET`. */
  name: string;
  /** Private key and certificate chain. */
  pem: string;
  /** The hosts that use this certificate; `*` is for all that have no other. */
  hosts: string[];
  /** Left out: 443. */
  port?: number;
  /** The authorities (PEM) that must have signed the certificates of these hosts' clients. Left out: clients need none. */
  clients?: string;
}

/** A part of the connections that a port gets, by the name that clients ask for by TLS. */
export interface Stream {
  port: number;
  /** The host, as in a route. `*` for all, also without TLS. */
  host: string;
  /** Ends TLS here. */
  terminates: boolean;
  /** The backends with their shares; the connection is closed for one without a name. */
  backends: { name?: string; weight: number }[];
}

/** What comes to a port by UDP. */
export interface Datagrams {
  port: number;
  backends: { namespace: string; service: string; port: number; weight: number }[];
}

/** A port takes requests with `web`, and everything comes by TLS with `tls`. With neither it takes any connection. */
export interface ListeningPort {
  port: number;
  web: boolean;
  tls: boolean;
  /** The authorities for clients' certificates, if they are the same for all hosts. */
  clients?: string;
}

/** Users with the hashes of their passwords, as `htpasswd` writes them. */
export interface UserList {
  name: string;
  users: ReadonlyMap<string, string>;
  /** The names of those to whom they belong. */
  owners?: ReadonlyMap<string, string>;
  /** The names of those to whom keys belong. */
  keys?: ReadonlyMap<string, string>;
}

export interface Routing {
  ports: ListeningPort[];
  routes: Route[];
  backends: RoutedBackend[];
  certificates: RoutedCertificate[];
  userLists: UserList[];
  streams: Stream[];
  datagrams: Datagrams[];
}
