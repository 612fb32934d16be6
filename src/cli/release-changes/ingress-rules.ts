/** Finds the Ingresses and IngressRoutes that the built-in proxy now serves more strictly, as ingress-nginx and Traefik do. */
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { accessRulesOf } from '../../routing/access.ts';
import { attempt, RoutingError } from '../../routing/errors.ts';
import { routeOptionsOf } from '../../routing/ingress/annotations.ts';
import { isServed } from '../../routing/ingress/classes.ts';
import { isAmong } from '../../routing/ingress/clients.ts';
import { hostsOf } from '../../routing/ingress/host-names.ts';
import { tlsHostsIn } from '../../routing/ingress/host-tls.ts';
import { meantBy } from '../../routing/ingress/misspellings.ts';
import { kongClusterPlugins, kongPlugins } from '../../routing/kong/types.ts';
import type { BackendOptions } from '../../routing/model.ts';
import { readable } from '../../routing/readable.ts';
import type { RouteOptions } from '../../routing/route-options.ts';
import { traefikRouting } from '../../routing/traefik/routing.ts';
import { ingressRoutes, middlewares, tlsOptions } from '../../routing/traefik/types.ts';
import { noTraefik, type TraefikView } from '../../routing/traefik/view.ts';
import { accessListIn, fieldsIn, isMapping, textsIn } from '../../routing/values.ts';
import { anyOf, type Finder, objects, type Survey } from './survey.ts';

async function traefikOf(survey: Survey): Promise<TraefikView> {
  const lists = await Promise.all(middlewares.map(async (kind) => readable(kind, await survey.list(kind))));
  return { ...noTraefik, middlewares: lists.flat() };
}

/** The Ingresses that the built-in controller serves. */
async function servedIn(survey: Survey): Promise<Map<Ingress, RouteOptions>> {
  const [classes, traefik] = [await survey.list(r.ingressClasses), await traefikOf(survey)];
  const served = (await survey.list(r.ingresses)).filter((one) => isServed(one, classes));
  return new Map(served.map((one) => [one, routeOptionsOf(one, { traefik })]));
}

function ingresses(matches: (options: RouteOptions, ingress: Ingress) => unknown): Finder {
  return async (survey) => {
    const served = await servedIn(survey);
    return objects(r.ingresses, (one) => served.has(one) && matches(served.get(one)!, one))(survey);
  };
}

/** Ingresses and IngressRoutes. */
function routes(matches: (options: BackendOptions) => unknown): Finder {
  const ofTraefik = ingressRoutes.map(
    (kind): Finder =>
      async (survey) => {
        const traefik = await traefikOf(survey);
        const none = () => undefined;
        return objects(kind, (route) => {
          const { backends } = traefikRouting({ ...traefik, routes: readable(kind, [route]) }, none, none);
          return backends.some(({ backendOptions }) => matches(backendOptions));
        })(survey);
      },
  );
  return anyOf(
    ingresses(({ backendOptions }) => matches(backendOptions)),
    ...ofTraefik,
  );
}

export const withHostsTls: Finder = async (survey) => {
  const served = await servedIn(survey);
  const secured = tlsHostsIn([...served.keys()]);
  const checked = new Set([...served].flatMap(([ingress, { clients }]) => (clients ? hostsOf(ingress) : [])));

  return ingresses(({ toTls, only, clients, canary }, ingress) => {
    const { namespace = '' } = ingress.metadata;
    const own = tlsHostsIn([ingress]).get(namespace)!;
    const redirects = (host: string) =>
      toTls === undefined && !only && isAmong(host, secured.get(namespace)!) && !isAmong(host, own);
    return !canary && hostsOf(ingress).some((host) => redirects(host) || (!clients && checked.has(host)));
  })(survey);
};

export const withNginxDefaults: Finder = ingresses(({ backendOptions }) => backendOptions.hsts);

export const withAffinity: Finder = anyOf(
  ingresses(({ backendOptions }) => backendOptions.cookie),
  ...ingressRoutes.map((kind) =>
    objects(kind, (route) =>
      readable(kind, [route])[0]?.spec?.routes?.some(({ services }) => services?.some(({ sticky }) => sticky?.cookie)),
    ),
  ),
);

export const withRateLimits: Finder = anyOf(
  routes(({ rates }) => rates),
  ...[kongPlugins, kongClusterPlugins].map((kind) => objects(kind, ({ plugin }) => plugin === 'rate-limiting')),
);

const isWildcard = (origin: string) => origin !== '*' && origin.includes('*');

export const withWildcardOrigins: Finder = anyOf(
  ingresses(({ backendOptions }) => backendOptions.cors?.origins.some(isWildcard)),
  ...middlewares.map((kind) =>
    objects(kind, ({ spec }) => textsIn(fieldsIn(spec?.headers).accessControlAllowOriginList).some(isWildcard)),
  ),
);

const hasOpenPrefix = ({ spec }: Ingress) =>
  spec?.rules?.some(({ http }) => http?.paths?.some(({ path = '/', pathType }) => pathType === 'Prefix' && !path.endsWith('/')));

export const withTraefikGuards: Finder = anyOf(
  routes(({ beforeSignIn }) => beforeSignIn),
  ingresses((options, ingress) => options.isTraefik && accessRulesOf(options) && hasOpenPrefix(ingress)),
);

export const withMistypedGuards: Finder = ingresses(({ closing }) => closing.some(meantBy));

const isNoList = (value: unknown) => attempt(() => accessListIn(value, '')) instanceof RoutingError;

const isMisshapen = ([type, value]: [string, unknown]) =>
  (type === 'chain' && !isMapping(value)) ||
  (Array.isArray(value) && value.length > 0) ||
  (type === 'headers' && isNoList(fieldsIn(value).allowedHosts));

export const withMisshapenGuards: Finder = anyOf(
  ...middlewares.map((kind) => objects(kind, ({ spec }) => Object.entries(fieldsIn(spec)).some(isMisshapen))),
  ...[kongPlugins, kongClusterPlugins].map((kind) =>
    objects(kind, ({ plugin, disabled, config }) => {
      const { allow, deny, whitelist, blacklist } = fieldsIn(config);
      const isGuard = disabled !== true && (plugin === 'ip-restriction' || plugin === 'acl');
      return isGuard && [allow ?? whitelist, deny ?? blacklist].some(isNoList);
    }),
  ),
);

/** 1.3.0 only warned of these, if it could serve them. */
export const withMistypedFields: Finder = async (survey) => {
  // It loads the API's validation and CEL, which the other upgrade commands do not need.
  const { refusalCheckOf } = await import('../../cluster/upgrade/traefik/cli.ts');
  return anyOf(
    ...[...ingressRoutes, ...middlewares, ...tlsOptions].map((kind) => objects<KubeObject>(kind, refusalCheckOf(kind))),
  )(survey);
};
