/** What daemons read out of Ingresses and Traefik's objects. A refusal is a problem in the result, so nothing may throw. */
import type { Ingress } from '../../../../src/machinery/kinds/kind-types.ts';
import { withAccessEnforced } from '../../../../src/routing/access.ts';
import { RoutingError } from '../../../../src/routing/errors.ts';
import { usesOfIngress } from '../../../../src/routing/hosts/host-uses.ts';
import { takenHosts } from '../../../../src/routing/hosts/shared-hosts.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { pathMatches } from '../../../../src/routing/nginx/expressions.ts';
import { directivesIn } from '../../../../src/routing/nginx/syntax.ts';
import { secretsOfRoutes, traefikRouting } from '../../../../src/routing/traefik/routing.ts';
import { alternativesOf } from '../../../../src/routing/traefik/rules.ts';
import type { TraefikView } from '../../../../src/routing/traefik/view.ts';
import { hostsInRule } from '../../../../src/routing/unreadable.ts';
import { type Growth, type Reader, repeated } from '../reader.ts';

const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, index) => make(index));
const named = (name: string, spec: unknown, annotations = {}) =>
  ({ metadata: { name, namespace: 'a', annotations }, spec }) as never;
const findService = (_: string, name: string) =>
  named(name, { ports: [{ port: 80 }] }, name.startsWith('annotated') ? { 'konghq.com/protocol': 'http' } : {});

const path = (written: string, name = 'web') => ({
  path: written,
  pathType: 'ImplementationSpecific',
  backend: { service: { name, port: { number: 80 } } },
});
const rule = (host: string, ...paths: object[][]) => ({ host, http: { paths: paths.flat() } });
const ingress = (annotations: Record<string, string>, rules = [rule('a.test', [path('/')])]): Ingress =>
  named(
    'web',
    { rules },
    Object.fromEntries(Object.entries(annotations).map(([key, value]) => [`nginx.ingress.kubernetes.io/${key}`, value])),
  );
const withPaths = (annotations: Record<string, string>, ...paths: object[][]) => ingress(annotations, [rule('a.test', ...paths)]);
const hosts = (count: number, host: (index: number) => string, written = '/') =>
  times(count, (i) => rule(host(i), [path(written)]));

const growth = <Input>(
  dimension: Growth<Input>['dimension'],
  name: string,
  size: number,
  input: (size: number) => Input,
  sizeAtLimit?: number,
): Growth<Input> => ({
  dimension,
  name,
  size,
  input,
  ...(sizeAtLimit && { sizeAtLimit }),
});

const regular = { 'use-regex': 'true' };
const guarded = { 'whitelist-source-range': '10.0.0.0/8' };
const denials = (count: number) => ({ 'configuration-snippet': 'allow ::1;'.repeat(count) + 'deny ::2;'.repeat(count) });

const ingresses: Growth<Ingress>[] = [
  growth('length', 'open classes in a path', 5_000, (n) => withPaths(regular, [path(`/${'['.repeat(n)}`)]), 1_400_000),
  growth(
    'length',
    'paths',
    200,
    (n) =>
      withPaths(
        {},
        times(n, (i) => path(`/p${i}`)),
      ),
    13_000,
  ),
  growth(
    'length',
    'paths beside expressions',
    200,
    (n) =>
      withPaths(
        regular,
        times(n / 2, (i) => path(`/p${i}/(.*)`)),
      ),
    2_000,
  ),
  growth(
    'length',
    'paths and a rewrite target',
    300,
    (n) =>
      withPaths(
        { 'rewrite-target': `/${'a'.repeat(20 * n)}$1` },
        times(n, (i) => path(`/p${i}`)),
      ),
    12_000,
  ),
  growth(
    'length',
    'mistyped annotations',
    200,
    (n) => ingress(Object.fromEntries(times(n, (i) => [`auth-typ${i.toString(36)}`, '']))),
    6_000,
  ),
  growth(
    'length',
    'closed hosts',
    200,
    (n) =>
      ingress(
        { 'server-snippet': 'lua;' },
        hosts(n, (i) => `h${i}.test`),
      ),
    10_000,
  ),
  growth('length', 'passthrough hosts', 200, (n) =>
    ingress(
      { 'ssl-passthrough': 'true' },
      hosts(n, (i) => `h${i}.test`),
    ),
  ),
  growth('length', 'an alias that has no effect', 200, (n) =>
    withPaths(
      { 'server-alias': '~' },
      times(n, (i) => path(`/p${i}`)),
    ),
  ),
  growth('depth', 'blocks of a snippet', 300, (n) => ingress({ 'server-snippet': 'if a{'.repeat(n) + '}'.repeat(n) })),
  growth('references', 'Services of a guarded Ingress', 200, (n) =>
    withPaths(
      { 'whitelist-source-range': repeated(n, () => '::1', ',') },
      times(n, (i) => path('/', `s${i}`)),
    ),
  ),
  growth('references', 'annotated Services', 300, (n) =>
    withPaths(
      { ...guarded, unknown: 'x '.repeat(40 * n) },
      times(n, (i) => path(`/p${i}`, `annotated${i}`)),
    ),
  ),
  growth(
    'nested references',
    'each deny repeats each allow',
    1_000,
    (n) =>
      withPaths(
        denials(1_000),
        times(n, (i) => path('/', `s${i}`)),
      ),
    13_000,
  ),
];

const view = (spec: object, middlewares: object[] = [], options: object[] = []) =>
  ({ routes: [named('web', spec)], middlewares, options }) as TraefikView;
const match = (text: string, more = {}) => ({ match: text, services: [{ name: 'web', port: 80 }], ...more });
const product = `${'Method(`a`,`b`)&&'.repeat(6)}${'Path(`/`)&&'.repeat(24)}Host(\`a\`)`;
const chain = (name: string, links: object[]) => named(name, { chain: { middlewares: links } });

const routes: Growth<TraefikView>[] = [
  growth('length', 'rules', 200, (n) => view({ routes: times(n, (i) => match(`Host(\`h${i}\`)`)) }), 18_000),
  growth('length', 'invalid rules', 500, (n) => view({ routes: times(n, () => ({ match: '' })) }), 110_000),
  growth('length', 'rules and entry points', 200, (n) =>
    view({ entryPoints: [...times(20 * n, String), 'web'], routes: times(n, () => match('Path(`/`)')) }),
  ),
  growth('references', 'rules with one TLSOption', 200, (n) =>
    view(
      { routes: times(n, () => match('Path(`/`)')) },
      [],
      [named('default', Object.fromEntries(times(n, (i) => [`f${i}`, ''])))],
    ),
  ),
  growth('nested references', 'products of alternatives', 100, (n) => view({ routes: times(n, () => match(product)) }), 3_500),
  growth(
    'nested references',
    'chains of chains',
    40,
    (n) =>
      view({ routes: [match('Path(`/`)', { middlewares: [{ name: 'a' }] })] }, [
        chain(
          'a',
          times(n, () => ({ name: 'b' })),
        ),
        chain(
          'b',
          times(1_000, () => ({})),
        ),
      ]),
    100_000,
  ),
];

const isRefusal = (error: unknown) => error instanceof RoutingError;

export const readers: Reader[] = [
  {
    name: 'Ingress',
    read: (one: Ingress) => withAccessEnforced(routingOf([one], () => undefined, findService)),
    isRefusal: () => false,
    growths: ingresses,
  },
  {
    name: 'IngressRoute',
    read: (all: TraefikView) => [secretsOfRoutes(all), withAccessEnforced(traefikRouting(all, () => undefined, findService))],
    isRefusal: () => false,
    growths: routes,
  },
  {
    name: 'shared hosts',
    read: ([before, after]: Ingress[]) => takenHosts(usesOfIngress(before!), usesOfIngress(after!)),
    isRefusal: () => false,
    growths: [
      growth(
        'references',
        'hosts beside wildcards',
        500,
        (n) => [
          ingress(
            {},
            hosts(n, (i) => `*.w${i}.test`),
          ),
          ingress(
            {},
            hosts(n, (i) => `h${i}.test`),
          ),
        ],
        60_000,
      ),
    ],
  },
  {
    name: 'nginx snippet',
    read: directivesIn,
    isRefusal,
    growths: [],
    samples: [`location ~* "^/a{2}" { deny all; } # b\nif ($c = 'd\\'') { return 301 \${e}; }`],
  },
  {
    name: 'nginx expression',
    read: (text: string) => pathMatches(text, 'any-case'),
    isRefusal,
    growths: [],
    samples: ['^/a(?=b|c)[^\\]/]{1,2}\\-(d|$)|e'],
  },
  {
    name: 'unreadable Traefik rule',
    read: hostsInRule,
    isRefusal: () => false,
    growths: [
      growth('depth', 'parentheses', 2_000, (n) => `${'('.repeat(n)}Host('a')${')'.repeat(n)}`),
      growth('length', 'hosts that do not end', 2_000, (n) => 'Host(a || '.repeat(n)),
    ],
  },
  {
    name: 'Traefik rule',
    read: alternativesOf,
    isRefusal,
    growths: [],
    samples: ['Host(`a`,"b") && !(Path(`/{c:[0-9]+}`) || Query(`d=e`))'],
  },
];
