/** The routing table of all Ingresses while it is built: their options, backends, certificates and problems. Pure. */

import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import { accessRulesOf, closedBackend } from '../access.ts';
import { backendName } from '../backend-name.ts';
import { Budget } from '../budget.ts';
import { certificateIn, certificateName, certificateProblem } from '../certificate.ts';
import { asHost, asName, type Id } from '../checked.ts';
import { type ConsumersSpec, listOfConsumers, secretsOfConsumers } from '../consumers.ts';
import { attempt, RoutingError } from '../errors.ts';
import { signInOf } from '../external-auth.ts';
import type { FindSecret, FindService } from '../finders.ts';
import { loginOf, usersFor } from '../logins.ts';
import type { BackendOptions, PathChange, Route, RoutedBackend, RoutedCertificate, Routing, Stream, UserList } from '../model.ts';
import { customErrorPage } from '../nginx/custom-errors.ts';
import { claimedHosts, closedBy, closingProblems, isRefused, type Outcome, type Refusal, type Refused } from '../outcomes.ts';
import type { Rewrite } from '../paths.ts';
import { invalidRoute, type RoutingProblem } from '../problems.ts';
import type { LoginSpec, RouteOptions } from '../route-options.ts';
import { errorPageProblems } from '../traefik/error-pages.ts';
import {
  closingTexts,
  dialectBytesOf,
  hasDialectAnnotations,
  ignoredText,
  type Referred,
  routeOptionsOf,
  withReasons,
} from './annotations.ts';
import { HostClients } from './clients.ts';
import { externalHostOf } from './external-names.ts';
import { hostsOf } from './host-names.ts';
import { byRank, type Location, PathIndex } from './locations.ts';

type Spec = NonNullable<Ingress['spec']>;
export type Backend = NonNullable<Spec['defaultBackend']>;

export interface Problem extends RoutingProblem {
  ingress: Ingress;
}

export interface IngressRouting extends Routing {
  problems: Problem[];
}

/** What the table keeps about one Ingress, so that the work for its paths does not multiply. */
interface IngressState {
  options: RouteOptions;
  /** See `accessRulesOf`. */
  accessRules: string;
  /** See `Table.accessRulesOf`. */
  anyAccessRules?: string;
  budget: Budget;
  tlsHosts: ReadonlySet<string>;
  /** By Service. */
  served: Map<string, ServedOptions>;
  /** By Service, port and rewrite. */
  backends: Map<string, Id>;
  messages: Set<string>;
  locations: Location[];
}

/** The options for an Ingress's paths to one Service. */
interface ServedOptions {
  options: RouteOptions;
  /** See `accessRulesOf`. */
  accessRules: string;
  /** Set once a path uses them. */
  backendOptions?: BackendOptions;
}

/** Stands for the hosts of a certificate that names none. */
export const everyHost = '';

/** Each can cost a request 10,000 steps. */
const costlyExpressionsMax = 100;
/** These only spell a prefix, but each is compared with all paths of its host. */
const prefixExpressionsMax = 1_000;
/** An Ingress that adds more to its namespace's paths on a host is not fully served. */
const expressionsMax = { costly: costlyExpressionsMax, prefix: prefixExpressionsMax };

/** One path of an Ingress's rules. */
export interface RulePath {
  host: string;
  written: string;
  pathType: string | undefined;
  backend: Backend;
}

export const pathsOf = ({ spec }: Ingress): RulePath[] =>
  (spec?.rules ?? []).flatMap(({ host, http }) =>
    (http?.paths ?? []).map(({ path, pathType, backend = {} }) => ({
      host: host || '*',
      written: path || '/',
      pathType,
      backend,
    })),
  );

export const namespaceOf = ({ metadata }: Ingress) => metadata.namespace ?? '';

export class Table {
  readonly backends: RoutedBackend[] = [];
  readonly certificates: RoutedCertificate[] = [];
  readonly userLists: UserList[] = [];
  readonly problems: Problem[] = [];
  readonly streams: Stream[] = [];
  readonly #refused: Refused[] = [];
  /** The Ingress that closes a host, by `NAMESPACE HOST`. */
  readonly #closers = new Map<string, Ingress>();
  /** By host. */
  readonly locations = new Map<string, Location[]>();
  /** By port and the key of the path. */
  readonly owners = new Map<string, Location>();
  /** `NAMESPACE HOST` of the paths that are regular expressions. */
  readonly expressionHosts = new Set<string>();
  /** By namespace, host and kind. */
  readonly #expressionCounts = new Map<string, number>();
  readonly #pathIndexes = new Map<string, PathIndex>();
  readonly withCanary = new Set<Location>();
  /** The routes of aliases, by alias. */
  readonly aliases = new Map<string, Route[]>();
  readonly backendsByName = new Map<string, RoutedBackend>();
  readonly #certificatesByName = new Map<string, RoutedCertificate[]>();
  /** As `NAMESPACE HOST`. hosts/own-certificates.ts decides between namespaces. */
  readonly #certified = new Set<string>();
  readonly clients = new HostClients();
  /** Ingresses whose client certificate requirement cannot be met. */
  readonly shut = new Set<Ingress>();
  readonly findSecret: FindSecret;
  readonly #findService: FindService;
  readonly referred: Referred;
  readonly #states = new Map<Ingress, IngressState>();

  constructor(findSecret: FindSecret, findService: FindService, referred: Referred) {
    this.findSecret = findSecret;
    this.#findService = findService;
    this.referred = referred;
  }

  routing(): IngressRouting {
    const { backends, certificates, userLists, problems } = this;
    return {
      ports: [
        { port: 80, web: true, tls: false },
        { port: 443, web: true, tls: true },
      ],
      routes: [...[...this.locations.keys()].flatMap((host) => this.routesOf(host)), ...[...this.aliases.values()].flat()],
      backends,
      certificates,
      userLists,
      problems,
      streams: this.streams,
      datagrams: [],
      refused: this.#refused,
    };
  }

  routesOf(host: string): Route[] {
    const locations = this.locations.get(host) ?? [];
    return [...locations.toSorted(byRank).flatMap((one) => one.byExpression), ...locations.flatMap((one) => one.byPath)];
  }

  /** For a step that reads rules. A failure ends it, and refuses the Ingress. Its paths so far stay, with all their access rules. */
  readEach(ingresses: readonly Ingress[], read: (ingress: Ingress) => Iterable<Outcome<Route>>): void {
    for (const ingress of ingresses) {
      const error = attempt(() => {
        for (const outcome of read(ingress)) this.#record(ingress, outcome);
      });
      if (!(error instanceof RoutingError)) continue;

      this.report({ ingress, reason: invalidRoute, message: `It is not fully served: ${error.message}` });
      this.#record(ingress, this.refusedWhole(ingress, { why: 'it is not fully served' }));
    }
  }

  /** For a step that refuses an Ingress only by failing. */
  addEach(ingresses: readonly Ingress[], add: (ingress: Ingress) => void): void {
    this.readEach(ingresses, (ingress) => {
      add(ingress);
      return [];
    });
  }

  #record(ingress: Ingress, outcome: Outcome<Route>): void {
    if (!isRefused(outcome)) return;

    this.#refused.push(outcome);
    for (const problem of closingProblems(outcome)) this.report({ ingress, ...problem });
    // Those who report on another Ingress do not read this one's Secrets.
    if (outcome.refused.cause) return;
    for (const { namespace, host } of closedBy([outcome])) this.#closers.set(`${namespace} ${host}`, ingress);
  }

  refusedWhole(ingress: Ingress, refused: Refusal): Refused {
    const found = attempt(() => this.accessRulesOf(ingress));
    const accessRules = found instanceof RoutingError ? 'unknown' : found;
    return { hosts: claimedHosts(namespaceOf(ingress), hostsOf(ingress)), accessRules, refused };
  }

  /** Those of its first path that has any. They differ, since Services can have access rules too. */
  accessRulesOf(ingress: Ingress): string {
    const state = this.stateOf(ingress);
    state.anyAccessRules ??=
      [ingress.spec?.defaultBackend ?? {}, ...pathsOf(ingress).map(({ backend }) => backend)]
        .values()
        .map((backend) => this.optionsFor(ingress, backend).accessRules)
        .find(Boolean) ?? '';
    return state.anyAccessRules;
  }

  reportClosedHosts(ingress: Ingress): void {
    for (const host of hostsOf(ingress)) {
      const closer = this.#closers.get(`${namespaceOf(ingress)} ${host}`) ?? ingress;
      const message = `All requests for ${host} are refused: an access rule of Ingress ${closer.metadata.name} cannot be applied`;
      if (closer !== ingress) this.report({ ingress, reason: 'AccessClosed', message });
    }
  }

  stateOf(ingress: Ingress): IngressState {
    const known = this.#states.get(ingress);
    if (known) return known;

    const budget = new Budget();
    const options = routeOptionsOf(ingress, this.referred, undefined, budget);
    const tlsHosts = new Set((ingress.spec?.tls ?? []).flatMap(({ hosts }) => (hosts?.length ? hosts : everyHost)));
    const state = {
      options,
      accessRules: accessRulesOf(options),
      budget,
      tlsHosts,
      served: new Map(),
      backends: new Map(),
      messages: new Set<string>(),
      locations: [],
    };
    this.#states.set(ingress, state);
    return state;
  }

  routeOptionsOf(ingress: Ingress): RouteOptions {
    return this.stateOf(ingress).options;
  }

  isCanary(ingress: Ingress): boolean {
    return this.routeOptionsOf(ingress).canary !== undefined;
  }

  addCertificates(ingress: Ingress): void {
    const { metadata, spec } = ingress;
    const namespace = metadata.namespace ?? '';
    const { budget } = this.stateOf(ingress);
    const routed = (spec?.rules ?? []).flatMap(({ host }) => host || []);
    for (const { secretName, hosts = [] } of spec?.tls ?? []) {
      if (!secretName) continue;
      const found = certificateIn(this.findSecret(namespace, secretName));
      if ('why' in found) {
        this.report({ ingress, ...certificateProblem(namespace, secretName, found.why) });
        continue;
      }
      const named = hosts.length > 0 ? hosts : routed;
      // Without hosts, the certificate serves the names it contains, possibly several.
      const all = named.flatMap((host) => budget.spend([host, ...this.clients.within(host)]));
      const isFree = (host: string) => host === '*' || !this.#certified.has(`${namespace} ${host}`);
      const free = [...new Set(all.length > 0 ? all : ['*'])].filter(isFree);
      const name = certificateName(namespace, secretName);
      for (const host of free.map(asHost)) {
        this.#certified.add(`${namespace} ${host}`);
        const checked = this.clients.of(host);
        const ofSecret = this.#certificatesByName.get(name) ?? [];
        const known = ofSecret.find((one) => one.clients === checked.clients);
        if (known) known.hosts.push(host);
        else {
          const certificate = { name, pem: found.pem, hosts: [host], ...checked };
          this.#certificatesByName.set(name, [...ofSecret, certificate]);
          this.certificates.push(certificate);
        }
      }
    }
  }

  addLocation(host: string, location: Location): void {
    const all = this.locations.get(host) ?? [];
    all.push(location);
    this.locations.set(host, all);
    this.stateOf(location.ingress).locations.push(location);
  }

  /** Call it once the host has all its paths. */
  pathIndexOf(host: string): PathIndex {
    const index = this.#pathIndexes.get(host) ?? new PathIndex(this.locations.get(host) ?? []);
    this.#pathIndexes.set(host, index);
    return index;
  }

  /** Throws RoutingError beyond `expressionsMax`. */
  countExpression(ingress: Ingress, host: string, kind: keyof typeof expressionsMax): void {
    const key = `${namespaceOf(ingress)} ${host} ${kind}`;
    const count = (this.#expressionCounts.get(key) ?? 0) + 1;
    this.#expressionCounts.set(key, count);
    if (count > expressionsMax[kind])
      throw new RoutingError('TooLarge', `its namespace has more than ${expressionsMax[kind]} regular expressions for ${host}`);
  }

  pathBackend(ingress: Ingress, { service }: Backend, rewrite?: Rewrite, change?: PathChange): Id {
    if (!service) return closedBackend.name;

    const served = this.optionsFor(ingress, { service });
    const { backends } = this.stateOf(ingress);
    const key = JSON.stringify([service, rewrite, change]);
    served.backendOptions ??= this.#backendOptionsOf(ingress, service.name, served.options);
    const backendOptions = change
      ? { ...served.backendOptions, paths: [change, ...(served.backendOptions.paths ?? [])] }
      : served.backendOptions;
    const backend = backends.get(key) ?? this.backend(ingress, service, backendOptions, rewrite);
    backends.set(key, backend);
    return backend;
  }

  optionsFor(ingress: Ingress, { service }: Backend): ServedOptions {
    const { served, options, accessRules } = this.stateOf(ingress);
    const name = service?.name ?? '';
    const known = served.get(name);
    if (known) return known;

    const found = service && this.#findService(namespaceOf(ingress), name);
    const added = found && hasDialectAnnotations(found) ? this.#optionsWith(ingress, found) : { options, accessRules };
    served.set(name, added);
    return added;
  }

  /** Reads the Ingress's annotations again, together with the Service's. */
  #optionsWith(ingress: Ingress, service: Service): ServedOptions {
    const { budget, accessRules } = this.stateOf(ingress);
    budget.spendBytes(dialectBytesOf(ingress) + accessRules.length);
    const options = routeOptionsOf(ingress, this.referred, service, budget);
    return { options, accessRules: accessRulesOf(options) };
  }

  /** Also reports the problems that the Service's annotations and the referenced objects add. */
  #backendOptionsOf(ingress: Ingress, service: string, options: RouteOptions): BackendOptions {
    const { options: alone, budget } = this.stateOf(ingress);
    budget.spend([options.refusals, options.ignoredFields]);
    const ofService = options.closing.slice(alone.closing.length);
    const known = new Set(alone.refusals);
    const refusals = options.refusals.filter((one) => !known.has(one));
    if (ofService.length > 0)
      refusals.push(`these Service annotations or their values are not supported: ${ofService.join(', ')}`);
    if (refusals.length > 0) {
      const message = `All requests to Service ${service} are refused: ${refusals.join('; ')}`;
      this.report({ ingress, reason: 'AccessClosed', message });
    }

    const ignored = options.ignored.slice(alone.ignored.length);
    if (ignored.length > 0) this.report({ ingress, reason: 'AnnotationIgnored', message: ignoredText(ignored, service) });
    for (const message of options.ignoredFields) this.report({ ingress, reason: 'FieldIgnored', message });
    for (const problem of errorPageProblems(options.backendOptions, namespaceOf(ingress), this.#findService))
      this.report({ ingress, ...problem });

    const { login } = options;
    const request = options.signIn && signInOf(options.signIn, namespaceOf(ingress), this.#findService);
    if (request?.problem) this.report({ ingress, reason: 'SignInMissing', message: request.problem });
    if (options.consumers) this.#addConsumers(ingress, options.consumers, options.backendOptions);

    const backendOptions = { ...options.backendOptions, ...(this.shut.has(ingress) && { sources: [] }) };
    const origin = { namespace: namespaceOf(ingress), ingress: ingress.metadata.name, service };
    const page = options.customErrors && customErrorPage(options.customErrors, origin, this.#findService);
    if (page && 'reason' in page) this.report({ ingress, ...page });
    else if (page) backendOptions.errorPages = [...(backendOptions.errorPages ?? []), page];
    return { ...backendOptions, ...(login && { login: loginOf(login) }), ...(request && { signIn: request.signIn }) };
  }

  /** Without a Service, the backend options must respond to or deny all requests. */
  backend(ingress: Ingress, service: Backend['service'], backendOptions: BackendOptions, rewrite?: Rewrite): Id {
    const port = service?.port?.name || service?.port?.number || 0;
    return this.register(ingress, {
      namespace: asName(namespaceOf(ingress)),
      service: service ? asName(service.name) : '',
      port: typeof port === 'number' ? port : asName(port),
      backendOptions,
      ...(rewrite && { rewrite }),
      ...(service && this.#externalOf(ingress, service.name, port)),
    });
  }

  #externalOf(ingress: Ingress, name: string, port: string | number): Pick<RoutedBackend, 'external'> {
    const service = this.#findService(namespaceOf(ingress), name);
    if (service?.spec?.type !== 'ExternalName') return {};

    const found = externalHostOf(service, port);
    if (!('why' in found)) return { external: found };
    this.report({
      ingress,
      reason: 'BackendMissing',
      message: `ExternalName Service ${name} ${found.why}. Requests get HTTP 503`,
    });
    return {};
  }

  /** A Service has one backend per distinct set of settings. */
  register(ingress: Ingress, backend: Omit<RoutedBackend, 'name'>): Id {
    const { namespace, service, port, backendOptions, rewrite, external } = backend;
    const settings = this.stateOf(ingress).budget.spend({ ...backendOptions, ...rewrite, ...(external && { external }) });
    const name = backendName([namespace, service || 'answer', port], settings);
    if (this.backendsByName.has(name)) return name;

    const named = { ...backend, name };
    this.backendsByName.set(name, named);
    this.backends.push(named);
    return name;
  }

  reportAnnotations(ingress: Ingress): void {
    const options = this.routeOptionsOf(ingress);
    const { refusals } = options;
    const ignored = withReasons(options.ignored, options);
    if (ignored.length > 0) this.report({ ingress, reason: 'AnnotationIgnored', message: ignoredText(ignored) });
    for (const message of closingTexts(options)) this.report({ ingress, reason: 'AccessClosed', message });
    if (refusals.length > 0) {
      const message = `All requests are refused: ${refusals.join('; ')}`;
      this.report({ ingress, reason: 'AccessClosed', message });
    }
  }

  /** Adds consumers with their own credentials. */
  #addConsumers(ingress: Ingress, spec: ConsumersSpec, { login, key }: BackendOptions): void {
    const known = this.userLists.find(({ name }) => name === spec.list);
    const list = known ?? listOfConsumers(spec, this.findSecret);
    if (!known) this.userLists.push(list);
    const missing = [login && !list.users.size ? 'basic-auth' : [], key && !list.keys?.size ? 'key-auth' : []].flat();
    const secrets = secretsOfConsumers(spec);
    for (const kind of missing) {
      const message = `No client can authenticate: no KongConsumer ${spec.groups ? 'in these groups ' : ''}has a valid Secret with the label konghq.com/credential: ${kind}`;
      this.report({ ingress, reason: 'UsersMissing', message, cause: { type: 'visitors', secrets } });
    }
  }

  report(problem: Problem): void {
    const { messages } = this.stateOf(problem.ingress);
    if (!messages.has(problem.message)) this.problems.push(problem);
    messages.add(problem.message);
  }

  addUsers(ingress: Ingress, login: LoginSpec): void {
    const { list, problem } = usersFor(login, this.findSecret);
    if (problem) this.report({ ingress, ...problem });
    if (!this.userLists.some((one) => one.name === list.name)) this.userLists.push(list);
  }
}
