/** Finds the Traefik fields that have no effect. When supporting a new field, add it to its shape. Pure. */
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { fields, ignoredFieldsText, type Shape, unreadFields } from '../unread-fields.ts';
import { fieldsIn, numberIn, textIn } from '../values.ts';
import type { IngressRoute } from './types.ts';

const reference = fields('name namespace');
const allowList = { sourceRange: true, ipStrategy: fields('depth excludedIPs') } as const;

/** Fields that deny all requests count as read, since that is not silent. */
export const middlewareShape: Shape = {
  ...fields('digestAuth plugin'),
  addPrefix: fields('prefix'),
  basicAuth: fields('secret realm removeHeader headerField'),
  buffering: fields('maxRequestBodyBytes'),
  chain: { middlewares: reference },
  compress: {},
  errors: { ...fields('status statusRewrites query'), service: fields('name namespace kind port scheme') },
  forwardAuth: {
    ...fields(`address trustForwardHeader authResponseHeaders authResponseHeadersRegex authRequestHeaders authSigninURL
      addAuthCookiesToResponse preserveLocationHeader preserveRequestMethod forwardBody`),
    tls: fields('insecureSkipVerify caSecret certSecret'),
  },
  headers: fields(`customRequestHeaders customResponseHeaders allowedHosts sslRedirect stsSeconds stsIncludeSubdomains stsPreload
    forceSTSHeader frameDeny customFrameOptionsValue contentTypeNosniff browserXssFilter customBrowserXSSValue contentSecurityPolicy
    contentSecurityPolicyReportOnly referrerPolicy permissionsPolicy featurePolicy accessControlAllowOriginList
    accessControlAllowOriginListRegex accessControlAllowMethods accessControlAllowHeaders accessControlExposeHeaders
    accessControlAllowCredentials accessControlMaxAge addVaryHeader`),
  inFlightReq: fields('amount'),
  ipAllowList: allowList,
  ipWhiteList: allowList,
  rateLimit: fields('average period burst'),
  redirectRegex: fields('regex replacement permanent'),
  redirectScheme: fields('scheme port permanent'),
  replacePath: fields('path'),
  replacePathRegex: fields('regex replacement'),
  stripPrefix: fields('prefixes'),
  stripPrefixRegex: fields('regex'),
};

const service = {
  ...fields('name namespace kind port weight scheme'),
  sticky: { cookie: fields('name secure httpOnly') },
  middlewares: reference,
};

const shapes = {
  Middleware: middlewareShape,
  TLSOption: fields('clientAuth'),
  IngressRoute: {
    ...fields('ingressClassName entryPoints'),
    routes: { ...fields('kind match priority syntax'), services: service, middlewares: reference },
    tls: { secretName: true, options: reference },
  },
} satisfies Record<string, Shape>;

export type TraefikKind = keyof typeof shapes;

/** A number of seconds, or a duration of Go. */
const duration = /^(\d+|(\d+(\.\d+)?(ns|us|\u00b5s|ms|s|m|h))+)$/;

/** The limit still applies, with what can be read of these values. */
function invalidRateLimit(subject: string, spec: unknown): string[] {
  const { period, burst } = fieldsIn(fieldsIn(spec).rateLimit);
  const problems = [
    ...(duration.test(textIn(period) || '1s') ? [] : ['period must be a duration such as 30s or 1m']),
    ...(numberIn(burst) < 0 ? ['burst must not be negative'] : []),
  ];
  return problems.map((problem) => `The rate limit of ${subject} may not be as intended: ${problem}`);
}

export function ignoredTraefikFields(kind: TraefikKind, { metadata, spec }: KubeObject & { spec?: unknown }): string[] {
  const ordersDomains =
    metadata.annotations?.['kubernetes.io/tls-acme'] === 'true' && (spec as IngressRoute['spec'])?.tls?.secretName;
  const unread = unreadFields(spec, shapes[kind], 'spec').filter((path) => !ordersDomains || path !== 'spec.tls.domains');
  const subject = `${kind} ${metadata.namespace}/${metadata.name}`;
  return [...ignoredFieldsText(subject, unread), ...invalidRateLimit(subject, spec)];
}
