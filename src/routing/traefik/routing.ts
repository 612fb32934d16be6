/** Computes the routing and the reported problems of all IngressRoutes. Pure. Source: Traefik's documentation, "IngressRoute". */

import { accessRulesOf } from '../access.ts';
import { protocolOf } from '../annotation-values.ts';
import { backendName } from '../backend-name.ts';
import { Budget } from '../budget.ts';
import { certificateIn, certificateName, certificateProblem } from '../certificate.ts';
import { anyHost, asName, asPath, type Host, type Id, type Name } from '../checked.ts';
import { portsFor } from '../entry-points.ts';
import { attempt, RoutingError } from '../errors.ts';
import { signInOf } from '../external-auth.ts';
import { type FindSecret, type FindService, referenceKey } from '../finders.ts';
import { loginOf, usersFor } from '../logins.ts';
import { merged } from '../merged.ts';
import type { BackendOptions, ListeningPort, Route, RoutedBackend, RoutedCertificate, Routing, UserList } from '../model.ts';
import {
  claimedHosts,
  closingProblems,
  isRefused,
  type Outcome,
  outcomeOf,
  type Refusal,
  type Refused,
  servedIn,
} from '../outcomes.ts';
import type { Cause, RoutingProblem } from '../problems.ts';
import { type Draft, draftFor, finishDraft, type RouteOptions } from '../route-options.ts';
import { type Share, sharesBy } from '../shares.ts';
import { hostsInRule, refusedWhole, unreadableProblems } from '../unreadable.ts';
import { numberIn } from '../values.ts';
import { errorPageProblems } from './error-pages.ts';
import { ignoredTraefikFields } from './ignored.ts';
import { type Alternative, alternativesOfAll } from './rules.ts';
import { affinityCookieOf } from './sticky.ts';
import type { IngressRoute, Reference, RoutedService, RouteRule } from './types.ts';
import { applyMiddlewares, applyOptions, type TraefikView } from './view.ts';

export interface RouteProblem extends RoutingProblem {
  route: IngressRoute;
}

export interface TraefikRouting extends Routing {
  problems: RouteProblem[];
}

/** `view.routes`: those that the cluster itself serves. One that cannot be served is left out whole, with a problem. */
export function traefikRouting(view: TraefikView, findSecret: FindSecret, findService: FindService): TraefikRouting {
  const tables: Table[] = [];
  const problems: RouteProblem[] = [];
  const unreadable = [...(view.unreadableRoutes ?? [])];
  for (const route of view.routes) {
    const table = attempt(() => new Table(route, view, findSecret, findService));
    if (table instanceof RoutingError) {
      problems.push(...unreadableProblems('IngressRoute', route, table).map((problem) => ({ route, ...problem })));
      unreadable.push(route);
    } else tables.push(table);
  }

  const routing = merged(...tables);
  const refused = [...(routing.refused ?? []), ...unreadable.map((route) => refusedWhole('IngressRoute', route))];
  return { ...routing, refused, problems: [...problems, ...tables.flatMap((table) => table.problems)] };
}

/** The Secrets that servers of these routes need, as `NAMESPACE/NAME`. */
export function secretsOfRoutes(view: TraefikView): string[] {
  return view.routes.flatMap((route) => {
    const optionsOf = ruleReader(route, view, new Budget());
    const logins = (route.spec?.routes ?? []).flatMap((rule) => optionsOf(rule).login ?? []);
    const certificate = referenceKey(route.metadata.namespace ?? '', route.spec?.tls?.secretName);
    return [...certificate, ...logins.flatMap(({ namespace, secret }) => referenceKey(namespace, secret))];
  });
}

/** Returns a function that reads the options of one rule of this route. */
function ruleReader({ metadata, spec }: IngressRoute, view: TraefikView, budget: Budget): (rule: RouteRule) => RouteOptions {
  const { options } = spec?.tls ?? {};
  // The default TLSOption applies to routes that name none.
  const forAll = options?.name || !portsFor(spec?.entryPoints ?? []).includes(443) ? [] : view.options;
  const defaults = forAll.filter((one) => one.metadata.name === 'default');

  return (rule) => {
    const draft = draftFor(metadata.namespace ?? '', budget);
    const wanted = [...(rule.middlewares ?? []), ...(rule.services ?? []).flatMap((one) => one.middlewares ?? [])];
    applyMiddlewares(ownOnly(wanted, 'Middleware', draft), view, draft);
    for (const one of ownOnly(options?.name ? [options] : [], 'TLSOption', draft)) applyOptions(one, view, draft);
    for (const { metadata: of } of defaults) applyOptions({ name: of.name, namespace: of.namespace ?? '' }, view, draft);
    return finishDraft(draft, ['IngressRoute', metadata.name, rule.match ?? '']);
  };
}

/** Cross-namespace references count only where Traefik's operator has allowed them. */
function ownOnly(references: readonly Reference[], kind: string, draft: Draft): Required<Reference>[] {
  return references.flatMap(({ name, namespace = draft.namespace }) => {
    if (namespace === draft.namespace) return { name, namespace };
    draft.refusals.push(`${kind} ${namespace}/${name} is in another namespace`);
    return [];
  });
}

/** The routing of one IngressRoute. The constructor throws RoutingError. */
class Table implements TraefikRouting {
  readonly ports: ListeningPort[] = [
    { port: 80, web: true, tls: false },
    { port: 443, web: true, tls: true },
  ];
  readonly streams = [];
  readonly datagrams = [];
  readonly routes: Route[];
  readonly backends: RoutedBackend[] = [];
  readonly certificates: RoutedCertificate[] = [];
  readonly userLists: UserList[] = [];
  readonly problems: RouteProblem[] = [];
  readonly refused: Refused[];
  readonly #route: IngressRoute;
  readonly #readOptions: (rule: RouteRule) => RouteOptions;
  readonly #entryPorts: readonly number[];
  readonly #findSecret: FindSecret;
  readonly #findService: FindService;
  readonly #budget = new Budget();
  /** Those that its rules name. */
  readonly #hosts: readonly Host[];

  constructor(route: IngressRoute, view: TraefikView, findSecret: FindSecret, findService: FindService) {
    this.#route = route;
    this.#readOptions = ruleReader(route, view, this.#budget);
    this.#entryPorts = portsFor(route.spec?.entryPoints ?? []);
    this.#findSecret = findSecret;
    this.#findService = findService;

    for (const message of ignoredTraefikFields('IngressRoute', route)) this.#report('FieldIgnored', message);
    const rules = route.spec?.routes ?? [];
    const alternatives = alternativesOfAll(rules);
    this.#hosts = [...new Set(alternatives.flatMap((ofRule = []) => ofRule.flatMap(({ host }) => host ?? [])))];
    const outcomes = rules.flatMap((rule, index) => this.#outcomesOf(rule, alternatives[index]));

    this.routes = servedIn(outcomes);
    this.refused = outcomes.filter(isRefused);
    for (const { closes, ...problem } of outcomes.flatMap(closingProblems))
      this.problems.push({ route, closes, ...this.#budget.spend(problem) });
    this.#addCertificate([...new Set(this.routes.map(({ host }) => host))].filter((host) => host !== anyHost));
  }

  get #namespace(): string {
    return this.#route.metadata.namespace ?? '';
  }

  #report(reason: string, message: string, cause?: Cause): void {
    this.problems.push({ route: this.#route, reason, message: this.#budget.spend(message), ...(cause && { cause }) });
  }

  #outcomesOf(rule: RouteRule, alternatives: readonly Alternative[] | undefined): Outcome<Route>[] {
    const options = this.#readOptions(rule);
    // An alternative without a host can outrank the routes of any host.
    const names = alternatives?.length ? alternatives.map(({ host }) => host ?? '') : hostsInRule(rule.match ?? '');
    const claim = { hosts: claimedHosts(this.#namespace, names), accessRules: accessRulesOf(options) };

    const outcome = outcomeOf(claim, this.#routesOf(rule, alternatives, options));
    const isPartial = !isRefused(outcome) && alternatives?.some(({ host, unknown }) => !host && unknown.length > 0);
    return isPartial ? [outcome, { ...claim, refused: { why: 'the host of one of its rules is not supported' } }] : [outcome];
  }

  #routesOf(rule: RouteRule, alternatives: readonly Alternative[] | undefined, options: RouteOptions): Route[] | Refusal {
    const { match = '', priority } = rule;
    if (!alternatives) {
      this.#report(
        'RuleNotSupported',
        `Rule ${match} cannot be read and is not served. Write it like Host(\`a.test\`) && PathPrefix(\`/a\`), with backticks`,
      );
      return { why: 'one of its rules cannot be read' };
    }

    const ports = this.#entryPorts.filter((port) => port === 443 || !this.#route.spec?.tls);
    if (ports.length === 0) {
      const why = 'the only entry points are web and websecure, and only websecure has TLS';
      this.#report('EntryPointMissing', `Rule ${match} is not served: ${why}`);
      return { why: 'one of its rules has no entry point here' };
    }

    this.#completeOptions(rule, alternatives, options);
    const shares = this.#sharesOf(rule, options);
    const at = ports.length === 1 ? { port: ports[0]! } : {};
    // Longer rules come first unless a priority is set.
    const common = {
      ...at,
      exact: false,
      path: asPath(''),
      toTls: options.toTls ?? at.port === 443,
      ...(options.toTlsStatus && { toTlsStatus: options.toTlsStatus }),
      priority: priority || match.length,
    };
    return alternatives
      .filter((one) => this.#hostsOf(one).length > 0)
      .flatMap((alternative) =>
        shares.flatMap(({ backend, when: share }) => {
          const when = [...alternative.when, ...(share ? [share] : [])];
          return this.#hostsOf(alternative).map((host) =>
            this.#budget.spend({ ...common, host, backend, ...(when.length > 0 && { when }) }),
          );
        }),
      );
  }

  /** The unsupported part of a rule may be its host. It denies its requests, which must not be those of other objects' hosts. */
  #hostsOf({ host, unknown }: Alternative): readonly Host[] {
    if (host) return [host];
    return unknown.length > 0 ? this.#hosts : [anyHost];
  }

  /** Denies the requests of a rule with an unsupported part, reports the problems of the options, and adds their users. */
  #completeOptions(rule: RouteRule, alternatives: readonly Alternative[], options: RouteOptions): void {
    const unknown = [...new Set(alternatives.flatMap((one) => one.unknown))];
    if (unknown.length > 0) {
      options.refusals.push(`rule ${rule.match} has an unsupported part: ${unknown.join(', ')}`);
      options.backendOptions.sources = [];
    }

    if (options.refusals.length > 0) this.#report('AccessClosed', `All requests are refused: ${options.refusals.join('; ')}`);
    for (const message of options.ignoredFields) this.#report('FieldIgnored', message);
    for (const { reason, message } of errorPageProblems(options.backendOptions, this.#namespace, this.#findService))
      this.#report(reason, message);

    const { login } = options;
    if (login?.secret && !this.userLists.some(({ name }) => name === loginOf(login).users)) {
      const { list, problem } = usersFor(login, this.#findSecret);
      if (problem) this.#report(problem.reason, problem.message, problem.cause);
      this.userLists.push(list);
    }
  }

  #sharesOf({ services = [] }: RouteRule, options: RouteOptions): Share[] {
    const request = options.signIn && signInOf(options.signIn, this.#namespace, this.#findService);
    if (request?.problem) this.#report('SignInMissing', request.problem);
    const backendOptions = {
      ...options.backendOptions,
      ...(options.login && { login: loginOf(options.login) }),
      ...(request && { signIn: request.signIn }),
    };
    const unavailableBackend = () =>
      this.#backend('', 0, { ...backendOptions, answer: backendOptions.answer ?? { status: 503 } });
    const weighted = services.map((service) => {
      const weight = service.weight === undefined ? 1 : numberIn(service.weight);
      const found = this.#find(service);
      if ('why' in found) {
        this.#report('BackendMissing', `${found.why}. Requests to it get status 503`, found.cause);
        return { weight, backend: unavailableBackend() };
      }
      return { weight, backend: this.#backend(asName(service.name), found.port, { ...backendOptions, ...found.backendOptions }) };
    });
    const shares = sharesBy(weighted);
    return shares.length > 0 ? shares : [{ backend: unavailableBackend() }];
  }

  #find(service: RoutedService): { port: number; backendOptions: BackendOptions } | { why: string; cause?: Cause } {
    const { name, namespace = this.#namespace, kind = 'Service', port, scheme, sticky } = service;
    if (kind !== 'Service') return { why: `${kind} ${name} is not supported` };
    if (namespace !== this.#namespace) return { why: `Service ${namespace}/${name} is in another namespace` };
    const found = this.#findService(namespace, name);
    if (!found) return { why: `Service ${name} does not exist`, cause: { type: 'service', name } };
    if (found.spec?.type === 'ExternalName') return { why: `Service ${name} is of type ExternalName, which routes cannot use` };
    const ports = found.spec?.ports ?? [];
    const routed =
      ports.find((one) => one.name === port || one.port === Number(port)) ??
      (port === undefined && ports.length === 1 ? ports[0] : undefined);
    if (!routed) {
      const cause: Cause = { type: 'port', service: name, ports: ports.map((one) => one.port) };
      return { why: `Service ${name} has no port ${port}`, cause };
    }
    const spoken = scheme ?? (routed.port === 443 || routed.name?.startsWith('https') ? 'https' : 'http');
    const protocol = protocolOf(spoken);
    if (!protocol) return { why: `Scheme ${spoken} of Service ${name} is not supported` };
    const cookie = sticky?.cookie && affinityCookieOf(sticky.cookie);
    return { port: routed.port, backendOptions: { ...(protocol === 'http' ? {} : { protocol }), ...(cookie ? { cookie } : {}) } };
  }

  #backend(service: Name | '', port: number, backendOptions: BackendOptions): Id {
    const namespace = asName(this.#namespace);
    const name = backendName([namespace, service || 'answer', port], this.#budget.spend(backendOptions));
    this.backends.push({ name, namespace, service, port, backendOptions });
    return name;
  }

  #addCertificate(hosts: Host[]): void {
    const { secretName } = this.#route.spec?.tls ?? {};
    if (!secretName) return;

    const found = certificateIn(this.#findSecret(this.#namespace, secretName));
    if ('why' in found) this.problems.push({ route: this.#route, ...certificateProblem(this.#namespace, secretName, found.why) });
    else
      this.certificates.push({
        name: certificateName(this.#namespace, secretName),
        pem: found.pem,
        hosts: hosts.length > 0 ? hosts : [anyHost],
      });
  }
}
