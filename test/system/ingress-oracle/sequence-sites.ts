/** Sites whose responses depend on earlier requests: cookies across paths, rates across hosts, and both across a reload. Pure. */
import { ingressSite, routeSite } from './fixed-sites.ts';
import { podPorts, visitorIp } from './layout.ts';
import { backendOf, type IngressPath, ingressOf, type Probe, type Site, withPrefix } from './site.ts';
import { traefikObject } from './traefik-sites.ts';

const get = (host: string, target: string): Probe => ({
  protocol: 'http',
  host,
  method: 'GET',
  target,
  headers: { 'accept-encoding': 'gzip' },
  source: visitorIp,
});

const repeated = (count: number, probes: readonly Probe[]) => Array.from({ length: count }, () => probes).flat();

const services = { '/': 'a', '/api': 'b' };
const paths = Object.entries(services).map(
  ([path, name]): IngressPath => ({ path, pathType: 'Prefix', backend: backendOf(name) }),
);

const twoPathIngress = (site: string, name: string, annotations: Record<string, string>) =>
  ingressOf(
    { name, namespace: site, annotations: withPrefix(annotations) },
    { ingressClassName: 'nginx', rules: [{ host: `${name}.${site}.test`, http: { paths } }] },
  );

function browsing(site: string): Pick<Site, 'probes' | 'afterReload'> {
  const pages = Object.keys(services).map((path): Probe => ({ ...get(`www.${site}.test`, path), keepsCookies: true }));
  return { probes: repeated(3, pages), afterReload: repeated(2, pages) };
}

function stickySite(name: string, annotations: Record<string, string>): Site {
  const ingresses = [twoPathIngress(name, 'www', { affinity: 'cookie', ...annotations })];
  return { name, controller: 'ingress-nginx', ingresses, others: [], ...browsing(name) };
}

function stickyRouteSite(name: string): Site {
  const routes = Object.entries(services).map(([path, service]) => ({
    kind: 'Rule',
    match: `Host(\`www.${name}.test\`) && PathPrefix(\`${path}\`)`,
    services: [{ name: service, port: podPorts.http, sticky: { cookie: {} } }],
  }));
  return {
    name,
    controller: 'traefik',
    ingresses: [],
    others: [traefikObject('IngressRoute', name, 'web', { routes })],
    ...browsing(name),
  };
}

/** Each Ingress admits six requests, over both paths. The second has two left at the reload. */
function rateSite(name: string): Site {
  const hosts = ['one', 'two'];
  const [one = [], two = []] = hosts.map((host) => Object.keys(services).map((path) => get(`${host}.${name}.test`, path)));
  return {
    ...{ name, controller: 'ingress-nginx', others: [] },
    ingresses: hosts.map((host) => twoPathIngress(name, host, { 'limit-rpm': '1' })),
    probes: [...repeated(4, one), ...repeated(2, two)],
    afterReload: [...one, ...repeated(2, two)],
  };
}

/** Two routes share a middleware. Traefik forgets its counts at a reload, so no request follows that. */
function rateRouteSite(name: string): Site {
  const { others, ...site } = routeSite(name, 'a', { rateLimit: { average: 1, period: '1h', burst: 3 } }, []);
  const second = JSON.stringify(others.at(-1)).replace('"web"', '"second"').replace('www.', 'second.');
  const probes = ['www', 'second'].flatMap((host) => repeated(4, [get(`${host}.${name}.test`, '/')]));
  return { ...site, others: [...others, JSON.parse(second)], probes, afterReload: [] };
}

export const sequenceSites: Site[] = [
  stickySite('sticky', {}),
  stickySite('sticky-named', { 'session-cookie-name': 'route' }),
  stickyRouteSite('sticky-route'),
  rateSite('rates'),
  rateRouteSite('rates-route'),
];

/** Its allow list makes each proxy reload, after which it denies the request. */
export const reloadingSite = ingressSite('reloading', 'a', { 'whitelist-source-range': '192.0.2.1' }, [{ method: 'GET' }]);
