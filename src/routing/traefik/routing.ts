/** Computes the routing and the reported problems of all IngressRoutes. Pure. Source: Traefik's documentation, "IngressRoute". */

import { protocolOf } from '../annotation-values.ts';
import { backendName } from '../backend-name.ts';
import { certificateIn, certificateProblem } from '../certificate.ts';
import { signInOf } from '../external-auth.ts';
import type { FindSecret, FindService } from '../finders.ts';
import { loginOf, usersFor } from '../logins.ts';
import type { Route, RoutedBackend, RoutedCertificate, Routing, Treatment, UserList } from '../model.ts';
import type { Cause, RoutingProblem } from '../problems.ts';
import { type Draft, draftFor, finishDraft, type RouteOptions } from '../route-options.ts';
import { type Share, sharesBy } from '../shares.ts';
import { portsFor } from './entry-points.ts';
import { errorPageProblems } from './error-pages.ts';
import { ignoredTraefikFields } from './ignored.ts';
import { alternativesOf } from './rules.ts';
import type { IngressRoute, Reference, RoutedService, RouteRule } from './types.ts';
import { applyMiddlewares, applyOptions, type TraefikView } from './view.ts';

export interface RouteProblem extends RoutingProblem {
  route: IngressRoute;
}

export interface TraefikRouting extends Routing {
  problems: RouteProblem[];
}

/** `view.routes`: those that the cluster itself serves. */
export function traefikRouting(view: TraefikView, findSecret: FindSecret, findService: FindService): TraefikRouting {
  const table = new Table(view, findSecret, findService);
  for (const route of view.routes) table.add(route);
  return table;
}

/** The Secrets that servers of these routes need, as `NAMESPACE/NAME`. */
export function secretsOfRoutes(view: TraefikView): string[] {
  return view.routes.flatMap((route) => {
    const { namespace = '' } = route.metadata;
    const { secretName } = route.spec?.tls ?? {};
    const logins = (route.spec?.routes ?? []).flatMap((rule) => routeOptionsOf(route, rule, view).login ?? []);
    return [...(secretName ? [`${namespace}/${secretName}`] : []), ...logins.map((one) => `${one.namespace}/${one.secret}`)];
  });
}

function routeOptionsOf({ metadata, spec }: IngressRoute, rule: RouteRule, view: TraefikView): RouteOptions {
  const { namespace = '' } = metadata;
  const draft = draftFor(namespace);
  const wanted = [...(rule.middlewares ?? []), ...(rule.services ?? []).flatMap((one) => one.middlewares ?? [])];
  applyMiddlewares(ownOnly(wanted, 'Middleware', draft), view, draft);
  const { options } = spec?.tls ?? {};
  for (const one of ownOnly(options?.name ? [options] : [], 'TLSOption', draft)) applyOptions(one, view, draft);
  // The default TLSOption applies to routes that name none.
  const forAll = options?.name || !portsFor(spec?.entryPoints ?? []).includes(443) ? [] : view.options;
  for (const { metadata: of } of forAll.filter((one) => one.metadata.name === 'default'))
    applyOptions({ name: of.name, namespace: of.namespace ?? '' }, view, draft);
  return finishDraft(draft);
}

/** Cross-namespace references count only where Traefik's operator has allowed them. */
function ownOnly(references: readonly Reference[], kind: string, draft: Draft): Required<Reference>[] {
  return references.flatMap(({ name, namespace = draft.namespace }) => {
    if (namespace === draft.namespace) return { name, namespace };
    draft.refusals.push(`${kind} ${namespace}/${name} is in another namespace`);
    return [];
  });
}

class Table implements TraefikRouting {
  readonly ports: Routing['ports'] = [];
  readonly streams = [];
  readonly datagrams = [];
  readonly routes: Route[] = [];
  readonly backends: RoutedBackend[] = [];
  readonly certificates: RoutedCertificate[] = [];
  readonly userLists: UserList[] = [];
  readonly problems: RouteProblem[] = [];
  readonly #view: TraefikView;
  readonly #findSecret: FindSecret;
  readonly #findService: FindService;

  constructor(view: TraefikView, findSecret: FindSecret, findService: FindService) {
    this.#view = view;
    this.#findSecret = findSecret;
    this.#findService = findService;
    if (view.routes.length > 0) this.ports.push({ port: 80, web: true, tls: false }, { port: 443, web: true, tls: true });
  }

  add(route: IngressRoute): void {
    for (const message of ignoredTraefikFields('IngressRoute', route))
      this.problems.push({ route, reason: 'FieldIgnored', message });
    const hosts = (route.spec?.routes ?? []).flatMap((rule) => this.#addRule(route, rule));
    this.#addCertificate(route, [...new Set(hosts)]);
  }

  /** Returns the rule's hosts. */
  #addRule(route: IngressRoute, rule: RouteRule): string[] {
    const report = (reason: string, message: string, cause?: Cause) =>
      this.problems.push({ route, reason, message, ...(cause && { cause }) });
    const { match = '', priority } = rule;
    const alternatives = alternativesOf(match);
    if (!alternatives) {
      report('RuleNotSupported', `Rule ${match} is not supported and is not served`);
      return [];
    }
    const { entryPoints = [], tls } = route.spec ?? {};
    const ports = tls ? portsFor(entryPoints).filter((port) => port === 443) : portsFor(entryPoints);
    if (ports.length === 0) {
      const why = 'the only entry points are web and websecure, and only websecure has TLS';
      report('EntryPointMissing', `Rule ${match} is not served: ${why}`);
      return [];
    }
    const options = routeOptionsOf(route, rule, this.#view);
    const unknown = [...new Set(alternatives.flatMap((one) => one.unknown))];
    if (unknown.length > 0) {
      options.refusals.push(`rule ${match} has an unsupported part: ${unknown.join(', ')}`);
      options.treatment.sources = [];
    }
    if (options.refusals.length > 0) report('AccessClosed', `All requests are refused: ${options.refusals.join('; ')}`);
    for (const message of options.ignoredFields) report('FieldIgnored', message);
    for (const { reason, message } of errorPageProblems(options.treatment, this.#findService)) report(reason, message);
    if (options.login?.secret) {
      const { list, problem } = usersFor(options.login, this.#findSecret);
      if (problem) this.problems.push({ route, ...problem });
      if (!this.userLists.some(({ name }) => name === list.name)) this.userLists.push(list);
    }
    const shares = this.#sharesOf(route, rule, options, report);
    const at = ports.length === 1 ? { port: ports[0]! } : {};
    const toTls = options.toTls ?? at.port === 443;
    for (const { host = '*', when } of alternatives) {
      for (const share of shares) {
        const all = [...when, ...(share.when ? [share.when] : [])];
        this.routes.push({
          ...at,
          host,
          exact: false,
          path: '',
          toTls,
          backend: share.backend,
          ...(all.length > 0 ? { when: all } : {}),
          // Longer rules come first unless a priority is set.
          priority: Number(priority) || match.length,
        });
      }
    }
    return alternatives.flatMap(({ host }) => host ?? []);
  }

  #sharesOf(
    route: IngressRoute,
    { services = [] }: RouteRule,
    options: RouteOptions,
    report: (reason: string, message: string, cause?: Cause) => void,
  ): Share[] {
    const asked = options.signIn && signInOf(options.signIn, this.#findService);
    if (asked?.problem) report('SignInMissing', asked.problem);
    const treatment = {
      ...options.treatment,
      ...(options.login && { login: loginOf(options.login) }),
      ...(asked && { signIn: asked.signIn }),
    };
    const unavailableBackend = () => this.#backend(route, '', 0, { ...treatment, answer: treatment.answer ?? { status: 503 } });
    const weighted = services.map((service) => {
      const { weight = 1 } = service;
      const found = this.#find(route, service);
      if ('why' in found) {
        report('BackendMissing', `${found.why}. Requests to it get status 503`, found.cause);
        return { weight, backend: unavailableBackend() };
      }
      return { weight, backend: this.#backend(route, service.name, found.port, { ...treatment, ...found.treatment }) };
    });
    const shares = sharesBy(weighted);
    return shares.length > 0 ? shares : [{ backend: unavailableBackend() }];
  }

  #find(
    { metadata }: IngressRoute,
    service: RoutedService,
  ): { port: number; treatment: Treatment } | { why: string; cause?: Cause } {
    const { name, namespace = metadata.namespace, kind = 'Service', port, scheme, sticky } = service;
    if (kind !== 'Service') return { why: `${kind} ${name} is not supported` };
    if (namespace !== metadata.namespace) return { why: `Service ${namespace}/${name} is in another namespace` };
    const found = this.#findService(namespace ?? '', name);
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
    const cookie = sticky?.cookie && (/^[\w-]+$/.exec(sticky.cookie.name ?? '')?.[0] ?? 'INGRESSCOOKIE');
    return { port: routed.port, treatment: { ...(protocol === 'http' ? {} : { protocol }), ...(cookie ? { cookie } : {}) } };
  }

  #backend({ metadata: { namespace = '' } }: IngressRoute, service: string, port: number, treatment: Treatment): string {
    const name = backendName([namespace, service || 'answer', port], treatment);
    if (!this.backends.some((one) => one.name === name)) this.backends.push({ name, namespace, service, port, treatment });
    return name;
  }

  #addCertificate(route: IngressRoute, hosts: string[]): void {
    const { namespace = '' } = route.metadata;
    const { secretName } = route.spec?.tls ?? {};
    if (!secretName) return;
    const found = certificateIn(this.#findSecret(namespace, secretName));
    if ('pem' in found)
      this.certificates.push({ name: `${namespace}_${secretName}`, pem: found.pem, hosts: hosts.length > 0 ? hosts : ['*'] });
    else this.problems.push({ route, ...certificateProblem(namespace, secretName, found.why) });
  }
}
