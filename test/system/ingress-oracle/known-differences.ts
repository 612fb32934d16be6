/**
 * The differences from ingress-nginx and Traefik that stay, each with its reason. page.ts makes the manual's list of them. Keep each
 * condition narrow: it hides every fault that it matches. Pure.
 */
import type { Difference } from './compare.ts';
import { mentions, outcomes, requestHost, requestPath, rivalsOf, ruleHas, ruleOf, siteHas } from './conditions.ts';
import { annotationOf, hostOf, type IngressPath, pathsOf, type Site, type SiteIngress } from './site.ts';

export interface KnownDifference {
  kontiki: string;
  they: string;
  reason: string;
  /** Omitted if no request of this test can show it. */
  matches?: (difference: Difference) => boolean;
}

const ownStatus = '204|30[1278]|40[13]|413|503';
const addedHeaders = /^(pod|auth)\.x-(request-id|scheme|forwarded-(scheme|server)|original-(forwarded-.*|uri)|replaced-path)$/;
const droppedHeaders = /^(pod|auth)\.(proxy|.*[_.].*|x-scheme|ssl-client-.*|x-forwarded-(prefix|server|uri|tls-client-cert))$/;
const authHeaders = /^auth\.(x-(forwarded-.*|original-(url|method)|ssl-client-.*)|ssl-client-.*|accept)$/;
const configuredHeaders =
  /^response\.(access-control-.*|vary|x-(frame-options|robots-tag|tier|xss-.*)|referrer-policy|strict-.*)$/;

const sentValue = ({ aspect, probe }: Difference) => probe.headers[aspect.replace(/^\w+\./, '')];

/** As `/application` and `/app.php` do with `/app`. */
const continuesName = (path: string, rule: IngressPath) =>
  path.startsWith(rule.path) && /^\w[\w.]/.test(path.slice(rule.path.length - 1));

const fromBoth: KnownDifference[] = [
  {
    kontiki:
      'adds only `X-Real-IP` and `X-Forwarded-For`, `-Host`, `-Port` and `-Proto`; [drops](behavior/ingress.md#request-headers) what either drops',
    they: 'add more, such as `X-Request-ID`',
    reason: 'all kinds of routes are alike',
    matches: (one) => {
      const { aspect, ours, theirs, probe } = one;
      if (addedHeaders.test(aspect)) return ours === undefined;
      if (droppedHeaders.test(aspect)) return ours === undefined && theirs === sentValue(one);
      // Traefik takes the port from the Host header, and has schemes of its own for WebSockets.
      if (aspect.endsWith('.x-forwarded-port')) return probe.host.endsWith(`:${theirs}`);
      return aspect === 'pod.x-forwarded-proto' && theirs === ours?.replace('http', 'ws');
    },
  },
  {
    kontiki: "sends all controllers' headers for auth, error pages and client certificates",
    they: 'send their own',
    reason: 'likewise',
    matches: (one) => {
      const { aspect, ours, theirs } = one;
      const isOfErrorPage = mentions(one, '"errors"') && one.kontiki.outcome!.endsWith(' single');
      if (isOfErrorPage && /^pod\.(x-|authorization)/.test(aspect)) return true;

      if (authHeaders.test(aspect) || aspect.startsWith('pod.x-ssl-client-')) return [undefined, sentValue(one)].includes(theirs);
      return aspect === 'auth.x-sent-from' || (aspect === 'auth.host' && ours?.split(':')[0] === theirs);
    },
  },
  {
    kontiki:
      'checks in one order: HTTPS, IP lists, CORS, auth, body size; then rewrites. Early responses lack configured headers',
    they: "have nginx's order, or the middlewares'",
    reason: 'access rules come first',
    matches: (one) => {
      const { aspect, kontiki, traefik, nginx = traefik, site } = one;
      const isSameRedirect = kontiki['response.location'] && kontiki['response.location'] === nginx['response.location'];
      if ((outcomes(one, ownStatus, ownStatus) && !isSameRedirect) || aspect === 'questions') return true;

      const hasChain = site.others.filter(({ kind }) => kind === 'Middleware').length > 1;
      const changesPath = /Prefix(Regex)?":|"replacePath/.test(JSON.stringify(site.others));
      if (hasChain && /^(auth\.x-(user|forwarded-prefix)|response\.www-authenticate)/.test(aspect)) return true;
      if (
        hasChain &&
        mentions(one, '"errors"') &&
        kontiki.outcome!.endsWith(' single') &&
        /^response\.x-(app|tier)$/.test(aspect)
      )
        return true;
      if (aspect === 'response.location' && siteHas(one, /(permanent|temporal)-redirect/) && one.ours?.includes('/start?rd='))
        return true;
      if (changesPath && mentions(one, '"redirect') && aspect === 'response.location') return true;
      if (changesPath && mentions(one, 'redirectRegex') && outcomes(one, '30[1278]', '.*')) return true;

      const isEarly = /^(30[1278]|403)$/.test(kontiki.outcome!) || (site.controller === 'traefik' && kontiki.deliveries === '0');
      const isEarlyThere = site.controller === 'ingress-nginx' && kontiki.outcome === '413' && one.theirs === undefined;
      return (isEarly || isEarlyThere) && (configuredHeaders.test(aspect) || aspect === 'cookie.session');
    },
  },
  {
    kontiki: 'resolves `..` and needless escapes in paths, and keeps `//`',
    they: 'keep all, or merge slashes',
    reason: 'pods see what the rules saw',
    matches: (one) =>
      /\/\/|\/\.\.?\/|%61|%c3|%2F/.test(requestPath(one)) &&
      /\.(target|location|x-(original-url|auth-request-redirect|forwarded-(uri|prefix)))$/.test(one.aspect),
  },
  {
    kontiki: 'matches unguarded paths by whole segments, also `/app/`; `Exact` wins',
    they: 'compare characters',
    reason: 'as Kubernetes defines `Prefix`',
    matches: (one) => {
      const path = requestPath(one);
      const isReadOtherwise = one.site.ingresses.flatMap(pathsOf).some((rule) => {
        if (rule.pathType === 'Exact') return rule.path === (one.nginx ? `${path}/` : path);
        const isByCharacters = !one.nginx || rule.pathType === 'ImplementationSpecific';
        return rule.path === `${path}/` || (isByCharacters && continuesName(path, rule));
      });
      const skipsGuard =
        !one.nginx &&
        outcomes(one, '\\d+ .+', '40[13]') &&
        one.site.ingresses.flatMap(pathsOf).some((rule) => continuesName(path, rule));
      return isReadOtherwise && !skipsGuard && one.aspect !== 'certificate';
    },
  },
  {
    kontiki: 'chooses certificates by `tls.hosts` or `Host()`, also those of other objects. An alias must be named there',
    they: "choose by the oldest Ingress, or by certificates' names",
    reason: 'sites share certificates this way',
    matches: (one) => {
      if (one.aspect !== 'certificate') return false;
      const host = requestHost(one);
      if (one.theirs === 'default' || !one.nginx)
        return one.theirs === 'default' || host !== `www.${one.site.name}.test` || mentions(one, 'HostRegexp');

      const isOfSameNamespace = one.ours?.split('/')[0] === one.theirs?.split('/')[0];
      return isOfSameNamespace || !one.site.ingresses.some((ingress) => hostOf(ingress) === host && ingress.spec.tls);
    },
  },
  {
    kontiki: "suffixes the cookie of a host's further sticky Services",
    they: 'use paths, or overwrite it',
    reason: 'canaries share a path',
    matches: ({ aspect, ours, theirs }) => aspect === 'cookie.affinity' && ours?.replace(/_\w+/, '') === theirs,
  },
  {
    kontiki: 'tries a GET four times if its pod closes, once if it times out; answers 503 if no pod connects',
    they: 'try three times or once; 502',
    reason: 'HAProxy has one retry counter',
    matches: (one) =>
      (one.aspect === 'deliveries' && one.probe.method === 'GET' && ['closes', 'resets', 'hangs'].includes(one.probe.act!)) ||
      (one.site.name === 'refusing' && outcomes(one, '503', '502')),
  },
  {
    kontiki: 'can pass bytes that a pod sends after its response to another client, except after HEAD',
    they: 'so do they',
    reason: 'sharing connections halves the CPU time',
  },
  {
    kontiki: "stalls an HTTP/2 connection's other requests while pods leave over 8 MiB of its uploads unread",
    they: 'serve them',
    reason: 'HAProxy cannot pause one stream',
  },
  {
    kontiki: 'after a reload, can lead an idle connection with a client certificate to a deleted pod once',
    they: 'do not',
    reason: 'the old process cannot pass that certificate on',
  },
];

const fromNginx: KnownDifference[] = [
  {
    kontiki: 'lets quiet WebSockets live an hour',
    they: '60 s',
    reason: 'harmless',
    matches: (one) =>
      one.site.name === 'quiet-default' && one.probe.act === 'upgrades' && one.aspect === 'body' && one.theirs === 'cut',
  },
  {
    kontiki: 'passes unmatched paths unchanged to any `defaultBackend` of the host, then to wildcard hosts',
    they: 'applies the oldest Ingress',
    reason: 'an Ingress covers only its paths',
    matches: (one) => {
      const { ingress, path } = ruleOf(one);
      if (!ingress || path || one.aspect === 'certificate') return false;

      const others = one.site.ingresses.filter((other) => other !== ingress);
      const isUnmatched = one.kontiki.outcome === '404' && one.nginx?.deliveries === '0';
      if (one.aspect === 'pod.target' && ruleHas(one, /rewrite-target/)) return true;
      return isUnmatched || others.some((other) => other.spec.defaultBackend || hostOf(other).startsWith('*'));
    },
  },
  {
    kontiki: 'gives a repeated path to its first rule, or answers 403 if that drops an access rule',
    they: 'prefers `Prefix` and final slashes',
    reason: 'it fails closed',
    matches: (one) => {
      const { ingress, path } = ruleOf(one);
      const rivals = rivalsOf(one);
      if (outcomes(one, '403', '.*') && rivals.length > 0) return true;

      const isExact = path?.pathType === 'Exact' && !siteHas(one, /use-regex|rewrite-target/);
      return !isExact && rivals.some((rival) => rival.metadata.name <= ingress!.metadata.name) && one.aspect !== 'certificate';
    },
  },
  {
    kontiki: 'applies every `server-snippet` of a host, with its expressions before all paths',
    they: 'only the first; exact paths win',
    reason: 'likewise',
    matches: (one) => {
      const snippets = one.site.ingresses.flatMap((ingress) => annotationOf(ingress, 'server-snippet') ?? []);
      const isNamed = snippets.some((text) => text.includes(requestPath(one).split('/')[1] || '\0'));
      return isNamed && (snippets.length > 1 || requestPath(one) === '/admin') && /^(301|403|404)$/.test(one.kontiki.outcome!);
    },
  },
  {
    kontiki: 'keeps a guarded `/app/admin` that an open `/app/(.*)` would hide',
    they: 'the longer text wins',
    reason: 'likewise',
    matches: (one) => {
      const { ingress, path } = ruleOf(one);
      const isGuarded = (other: SiteIngress) => /source-range|auth-|deny all|return 404/.test(JSON.stringify(other.metadata));
      const hidden = one.site.ingresses.filter((other) => other !== ingress && isGuarded(other)).flatMap(pathsOf);
      const isHidden = (rule: IngressPath) =>
        rule.path !== '/' && requestPath(one).startsWith(rule.path.replace(/\/?[(.].*|\/$/, ''));
      return path?.path.includes('.*') === true && hidden.some(isHidden) && one.aspect !== 'certificate';
    },
  },
  {
    kontiki: "lets another namespace's wildcard host win over an alias",
    they: 'the alias wins',
    reason: 'aliases reserve no host',
    matches: (one) =>
      requestHost(one).startsWith('old-api.') && one.site.ingresses.some((ingress) => hostOf(ingress).startsWith('*')),
  },
  {
    kontiki: "keeps a final slash in a redirect to HTTPS; another namespace's `tls` causes none",
    they: 'drops it; redirects',
    reason: 'TLS belongs to a namespace',
    matches: (one) => {
      if (one.aspect === 'response.location') return one.ours === `${one.theirs}/`;

      const own = ruleOf(one).ingress?.metadata.namespace;
      const secured = one.site.ingresses.filter(({ spec }) => spec.tls).map(({ metadata }) => metadata.namespace);
      return one.probe.protocol === 'http' && outcomes(one, '.*', '308') && secured.length > 0 && !secured.includes(own!);
    },
  },
  {
    kontiki: 'demands client certificates in the handshake, and answers 403 over HTTP or on an alias',
    they: 'answers 400; serves HTTP',
    reason: 'as Traefik',
    matches: (one) => siteHas(one, /auth-tls-secret/) && (outcomes(one, 'none|403', '.*') || outcomes(one, '404', '400')),
  },
  {
    kontiki: 'answers only real CORS preflights',
    they: 'every OPTIONS',
    reason: 'as the Gateway API',
    matches: (one) => outcomes(one, '.*', '204') && !one.probe.headers['access-control-request-method'],
  },
  {
    kontiki: "serves a canary whose primary has no pods; has a default realm; sets a snippet's request headers for gRPC too",
    they: '503; none; only for HTTP',
    reason: 'harmless',
    matches: (one) =>
      outcomes(one, '\\d+ canary', '503') ||
      (one.aspect === 'pod.x-tenant' &&
        !one.theirs &&
        annotationOf(ruleOf(one).ingress!, 'backend-protocol') === 'GRPC' &&
        ruleHas(one, /configuration-snippet/)) ||
      (one.aspect === 'response.www-authenticate' && one.theirs === 'Basic realm=""'),
  },
  {
    kontiki: 'answers 502 for an ExternalName with an address of a node or the cluster',
    they: 'connects',
    reason: 'it would bypass NetworkPolicies',
    // The outside host has an address of the proxy's own network namespace.
    matches: (one) => outcomes(one, '502', '\\d+ outside'),
  },
];

const fromTraefik: KnownDifference[] = [
  {
    kontiki: 'redirects HTTP for TLS-only routes, and only HTTP for `redirectScheme`, with 307 or 308',
    they: '404; also other ports, and 302 or 301 for GET',
    reason: 'entry points have no settings',
    matches: (one) => {
      if (one.probe.protocol === 'http')
        return (
          outcomes(one, '30[78]', '404') ||
          (one.probe.method === 'GET' && (outcomes(one, '308', '301') || outcomes(one, '307', '302')))
        );
      const hasPort = one.probe.host.includes(':') || mentions(one, '"port":"8443"');
      return mentions(one, 'redirectScheme') && hasPort && outcomes(one, '.*', '30[1278]');
    },
  },
  {
    kontiki: 'keeps a rule whose Service is missing',
    they: 'drops it',
    reason: 'its requests would bypass its middlewares',
    matches: (one) => mentions(one, '"missing"') && outcomes(one, ownStatus, '.*'),
  },
  {
    kontiki: 'answers CORS preflights of allowed origins with 204; sends HSTS over HTTP too',
    they: 'all with 200; only HTTPS',
    reason: 'shared with other routes',
    matches: (one) =>
      (one.probe.headers['access-control-request-method'] !== undefined &&
        mentions(one, 'accessControl') &&
        outcomes(one, '.*', '200')) ||
      (one.aspect === 'response.strict-transport-security' && one.probe.protocol === 'http' && !one.theirs),
  },
  {
    kontiki: "admits a whole period's `average` at once; counts per Ingress",
    they: 'only `burst`; per path; sends `Retry-After`',
    reason: 'HAProxy counts in windows',
    matches: ({ aspect, kontiki }) => kontiki.outcome === '429' && /^response\.(retry-after|x-retry-in)$/.test(aspect),
  },
  {
    kontiki: "ignores a host's final dot for `HostRegexp` and redirects too",
    they: 'only for `Host`',
    reason: 'it would bypass rules',
    matches: (one) =>
      one.probe.host.endsWith('.') &&
      (mentions(one, 'HostRegexp') || (one.aspect === 'response.location' && one.ours === one.theirs?.replace('./', '/'))),
  },
  {
    kontiki: 'compresses only successful responses of common text types',
    they: 'nearly all',
    reason: "HAProxy's compression",
    matches: ({ aspect, ours, theirs, kontiki, probe }) =>
      // Traefik loses this header after a large request body.
      (aspect === 'response.vary' && ours === 'Accept-Encoding' && !theirs && (probe.body?.bytes ?? 0) > 2 ** 20) ||
      (((aspect === 'response.content-encoding' && theirs === 'gzip') ||
        (aspect === 'response.vary' && /Accept-Encoding/.test(theirs ?? ''))) &&
        (!kontiki.outcome?.startsWith('200') ||
          probe.act === 'streams' ||
          probe.headers['accept-encoding'] !== 'gzip' ||
          !/^(GET|POST)$/.test(probe.method))),
  },
];

/** By the controller that behaves otherwise. */
export const knownDifferences: Record<Site['controller'] | 'both', KnownDifference[]> = {
  both: fromBoth,
  'ingress-nginx': fromNginx,
  traefik: fromTraefik,
};

export function knownDifferenceOf(difference: Difference): KnownDifference | undefined {
  return [...fromBoth, ...knownDifferences[difference.site.controller]].find(({ matches }) => matches?.(difference));
}
