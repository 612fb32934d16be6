/**
 * The schema of a Middleware. Lists that have no effect are left out, since Compose labels give them as one string. Pure. Source:
 * Traefik's CRD, its fields and types.
 */
import type { JsonSchema } from '../../machinery/custom/json-schema.ts';
import { each, object, text } from '../built-in-definition.ts';
import * as p from './parts.ts';

const ipStrategy = object({ depth: p.integer, excludedIPs: p.texts });
const allowList = object({ sourceRange: p.texts, ipStrategy, rejectStatusCode: p.integer });
const auth = object({ ...each('secret realm headerField', p.textOrInteger), removeHeader: p.flag });
const sourceCriterion = object({ ipStrategy, requestHeaderName: text, requestHost: p.ignoredFlag });
const replacement = each('regex replacement', p.textOrInteger);

const headers = object({
  // Null removes the header.
  ...each('customRequestHeaders customResponseHeaders', p.mapOf(p.nullable(p.scalar))),
  ...each(
    `accessControlAllowHeaders accessControlAllowMethods accessControlAllowOriginList accessControlAllowOriginListRegex
    accessControlExposeHeaders allowedHosts`,
    p.texts,
  ),
  ...each(
    `contentSecurityPolicy contentSecurityPolicyReportOnly customBrowserXSSValue customFrameOptionsValue featurePolicy
    permissionsPolicy referrerPolicy`,
    p.textOrInteger,
  ),
  ...each(
    'accessControlAllowCredentials browserXssFilter contentTypeNosniff frameDeny sslRedirect stsIncludeSubdomains stsPreload',
    p.flag,
  ),
  ...each('addVaryHeader forceSTSHeader isDevelopment', p.ignoredFlag),
  ...each('accessControlMaxAge stsSeconds', p.integer),
});

const forwardAuth = object({
  ...each('address authResponseHeadersRegex authSigninURL headerField', text),
  ...each('addAuthCookiesToResponse authRequestHeaders authResponseHeaders', p.texts),
  ...each('forwardBody preserveLocationHeader preserveRequestMethod', p.flag),
  ...each('maxBodySize maxResponseBodySize', p.integer),
  trustForwardHeader: p.ignoredFlag,
  tls: object({ ...each('caSecret certSecret', text), insecureSkipVerify: p.flag }),
});

const types: Record<string, JsonSchema> = {
  addPrefix: object({ prefix: p.textOrInteger }),
  basicAuth: auth,
  buffering: object(each('maxRequestBodyBytes maxResponseBodyBytes memRequestBodyBytes memResponseBodyBytes', p.integer)),
  chain: object({ middlewares: p.references }),
  circuitBreaker: p.feature({ expression: text, responseCode: p.integer }),
  compress: p.feature({ defaultEncoding: text, minResponseBodyBytes: p.integer }),
  contentType: p.feature({ autoDetect: p.ignoredFlag }),
  digestAuth: auth,
  encodedCharacters: p.feature({}),
  errors: object({
    query: p.textOrInteger,
    service: object({ name: text, ...p.serviceFields }),
    status: p.texts,
    statusRewrites: p.mapOf(p.integer),
  }),
  forwardAuth,
  grpcWeb: p.feature({}),
  headers,
  inFlightReq: object({ amount: p.integer, sourceCriterion }),
  ipAllowList: allowList,
  ipWhiteList: allowList,
  passTLSClientCert: p.feature({ pem: p.ignoredFlag }),
  plugin: object({}),
  rateLimit: object({ ...each('average burst', p.integer), period: p.textOrInteger, sourceCriterion }),
  redirectRegex: object({ ...replacement, permanent: p.flag }),
  redirectScheme: object({ scheme: text, port: p.textOrInteger, permanent: p.flag }),
  replacePath: object({ path: p.textOrInteger }),
  replacePathRegex: object(replacement),
  retry: p.feature({ attempts: p.integer, initialInterval: p.textOrInteger }),
  stripPrefix: object({ prefixes: p.texts, forceSlash: p.ignoredFlag }),
  stripPrefixRegex: object({ regex: p.texts }),
};

/** A type that is null still applies. Dropping `ipAllowList: null` would open a route that denies all requests. */
export const middleware = object(Object.fromEntries(Object.entries(types).map(([name, type]) => [name, p.nullable(type)])));
