/**
 * The supported annotations of other ingress controllers. Pure. Sources: the documentation of ingress-nginx, HAProxy Ingress,
 * HAProxy's own controller, NGINX's own controller, Traefik, Kong and Contour.
 */

import { parseGoBool } from '../../machinery/values/go-format.ts';
import * as v from '../annotation-values.ts';
import { matching, type Reader, set } from '../annotation-values.ts';
import { asAuthority, asExpression, asHeaderName, asHost, asName, asText } from '../checked.ts';
import { portsFor } from '../entry-points.ts';
import { templateIn } from '../external-auth.ts';
import { statusesIn } from '../nginx/custom-errors.ts';
import { appRoot, configurationSnippet, serverSnippet } from '../nginx/snippets.ts';
import type { Draft } from '../route-options.ts';
import type { UsersForm } from '../users.ts';
import { areOrigins, namesIn } from '../values.ts';

export interface Dialect {
  prefix: RegExp;
  /** Keyed by the rest of the name. */
  readers: Record<string, Reader | undefined>;
  /** Names that look like access control, but are not. */
  harmless?: RegExp;
  /** Whether the controller also reads them from Services. */
  ofServices?: true;
}

const names = matching(/^[\w-]+( *, *[\w-]+)*$/, asText);
const name = matching(/^[\w-]+$/, asName);
const authority = matching(/^[\w.-]+(:\d+)?$/, asAuthority);
const forms: UsersForm[] = ['auth-file', 'auth-map'];
const enableCors = v.flag((isOn, { backendOptions, cors }) => {
  if (isOn) backendOptions.cors = cors;
});
const secureBackends = v.flag((isOn, { backendOptions }) => {
  if (isOn) backendOptions.protocol ??= 'https';
});

const cors: Dialect['readers'] = {
  'enable-cors': enableCors,
  'cors-enable': enableCors,
  'cors-allow-origin': set('cors', 'origins', (value) => {
    // Origins may be those of apps, such as capacitor://localhost.
    const found = v.listOf(value, (origin) => /^(\*|[a-z][a-z\d+.-]*:\/\/(\*\.)?[\w.-]+(:\d+)?)$/i.test(origin));
    return found && areOrigins(found) ? found.map(asText) : undefined;
  }),
  'cors-allow-methods': set('cors', 'methods', names),
  'cors-allow-headers': set('cors', 'headers', names),
  'cors-expose-headers': set('cors', 'exposed', matching(/^[\w*-]+( *, *[\w*-]+)*$/, asText)),
  'cors-allow-credentials': set('cors', 'credentials', parseGoBool),
  'cors-max-age': set('cors', 'maxAgeSeconds', v.seconds),
};

/** What ingress-nginx, its older form and HAProxy Ingress have in common. */
const shared: Dialect['readers'] = {
  ...cors,
  'ssl-redirect': v.flag((isOn, options) => {
    if (!isOn) options.toTls ??= false;
  }),
  'force-ssl-redirect': v.flag((isOn, options) => {
    if (isOn) options.toTls = true;
  }),
  'rewrite-target': (value, options) => {
    if (/^\/[\w./~$-]*$/.test(value)) options.rewrite = value;
    return options.rewrite !== undefined;
  },
  'proxy-body-size': set('backendOptions', 'bodyBytesMax', v.bytes),
  'whitelist-source-range': v.allowList,
  'allowlist-source-range': v.allowList,
  'denylist-source-range': v.denyList,
  affinity: (value, { backendOptions }) => {
    if (value === 'cookie') backendOptions.cookie ??= { name: asName('INGRESSCOOKIE'), httpOnly: true };
    return value === 'cookie';
  },
  'session-cookie-name': set('cookie', 'name', name),
  'backend-protocol': v.protocol,
  'auth-realm': v.authRealm,
  'auth-tls-secret': v.clientCas,
  'auth-tls-verify-client': v.clientCheck,
};

/** Snippet lines that are safe to ignore: auth requests always carry these headers, and sign-in page variables may be empty. */
const needless =
  /^(#.*|proxy_set_header\s+X-Forwarded-(Host|Proto|Method|Uri|For)\s+\$\w+;|auth_request_set\s+\$\w+\s+\$\w+;)?$/i;

const anyValue: Reader = () => true;
const isOff: Reader = (value) => parseGoBool(value) === false;
const only =
  (usual: string): Reader =>
  (value) =>
    value === usual;

/** They tune nginx's own buffers and logs, or request what Kontiki does anyway. */
const needlessAnnotations: Dialect['readers'] = {
  'proxy-buffering': anyValue,
  'proxy-request-buffering': anyValue,
  'proxy-buffers-number': anyValue,
  'proxy-busy-buffers-size': anyValue,
  'proxy-max-temp-file-size': anyValue,
  'client-body-buffer-size': anyValue,
  'enable-rewrite-log': anyValue,
  'service-upstream': anyValue,
  'enable-global-auth': isOff,
  'affinity-mode': only('persistent'),
  'connection-proxy-header': only('keep-alive'),
  'proxy-http-version': only('1.1'),
};

/** Each repeats all routes of a host. An annotation with more is not supported. */
const aliasesMax = 20;

export const aliasesIn = (value: string): string[] | undefined => {
  const aliases = value.toLowerCase().split(/[\s,]+/, aliasesMax + 1);
  return aliases.length <= aliasesMax && aliases.every((one) => /^(\*\.)?[a-z\d][a-z\d.-]{0,250}$/.test(one))
    ? aliases
    : undefined;
};

/** Only with the prefix of ingress-nginx. */
const ofNginxOnly: Dialect['readers'] = {
  'configuration-snippet': configurationSnippet,
  'server-snippet': serverSnippet,
  'app-root': appRoot,
  'server-alias': (value, draft) => {
    const aliases = aliasesIn(value);
    if (aliases) draft.aliases = aliases.map(asHost);
    return aliases !== undefined;
  },
  'from-to-www-redirect': v.flag((isOn, draft) => {
    if (isOn) draft.redirectsWww = true;
  }),
  'ssl-passthrough': v.flag((isOn, draft) => {
    if (isOn) draft.passesTls = true;
  }),
  'custom-http-errors': (value, draft) => {
    const statuses = statusesIn(value);
    if (statuses) draft.customErrors = statuses;
    return statuses !== undefined;
  },
  'session-cookie-secure': v.flag((isOn, { cookie }) => {
    if (isOn) cookie.secure = true;
  }),
  'limit-rps': set('limits', 'perSecond', v.count),
  'limit-rpm': set('limits', 'perMinute', v.count),
  'limit-burst-multiplier': set('limits', 'burstMultiplier', matching(/^[1-9]\d?$/, Number)),
  'limit-whitelist': v.ranges(({ limits }, exempt) => Object.assign(limits, { exempt })),
};

const ofNginx: Dialect['readers'] = {
  ...shared,
  ...needlessAnnotations,
  // Paths with groups are always read as regular expressions.
  'use-regex': v.flag((isOn, options) => {
    if (isOn) options.regular = true;
  }),
  'proxy-buffer-size': set('backendOptions', 'headerBytes', v.bytes),
  'proxy-connect-timeout': set('backendOptions', 'connectSeconds', v.seconds),
  'proxy-read-timeout': v.timeout,
  'proxy-send-timeout': v.timeout,
  'auth-type': v.authType('basic'),
  'auth-secret': v.authSecret,
  'auth-secret-type': set('login', 'form', (value) => forms.find((form) => form === value)),
  'auth-url': v.authUrl,
  'auth-method': set('forwardAuth', 'method', matching(/^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$/, asText)),
  'auth-signin': v.signInPage,
  'auth-signin-redirect-param': set('forwardAuth', 'parameter', matching(/^[\w.-]+$/, asName)),
  'auth-response-headers': set('forwardAuth', 'responseHeaders', (value) =>
    v.listOf(value.replace(/,\s*$/, ''), (one) => /^[\w-]+$/.test(one))?.map(asHeaderName),
  ),
  'auth-request-redirect': set('forwardAuth', 'returnsTo', templateIn),
  'auth-always-set-cookie': set('forwardAuth', 'always', parseGoBool),
  'auth-snippet': (value) => value.split('\n').every((line) => needless.test(line.trim())),
  'permanent-redirect': v.redirect(301),
  'temporal-redirect': v.redirect(302),
  'upstream-vhost': set('backendOptions', 'host', authority),
  canary: set('canary', 'wanted', parseGoBool),
  'canary-by-header': set('canary', 'header', name),
  'canary-by-header-value': set('canary', 'headerValue', v.oneLine),
  'canary-by-cookie': set('canary', 'cookie', name),
  'canary-weight': set('canary', 'weight', v.count),
  'canary-weight-total': set('canary', 'total', (value) => v.count(value) || undefined),
};

export const nginx: Dialect = {
  prefix: /^nginx\.ingress\.kubernetes\.io\//,
  readers: { ...ofNginx, ...ofNginxOnly },
  harmless:
    /^(auth-(realm|tls-(error-page|pass-certificate-to-upstream|verify-depth)|signin.*|cache.*|keepalive.*|snippet|request-redirect|proxy-set-headers|always-set-cookie)|enable-global-auth|limit-.*|global-rate-limit.*|modsecurity-.*|proxy-.*|connection-proxy-header|.*-redirect.*)$/,
};

const ofOld: Dialect['readers'] = {
  ...ofNginx,
  'auth-type': v.authType('basic', 'any'),
  'auth-secret': v.usersSecret,
  'frontend-entry-points': entryPoints,
  'redirect-entry-point': redirectEntryPoint,
  'rule-type': ruleType,
  'custom-request-headers': pairs('request'),
  'custom-response-headers': pairs('response'),
};

/** Legacy annotations of ingress-nginx, HAProxy Ingress and Traefik. */
const old: Dialect = {
  prefix: /^ingress\.kubernetes\.io\//,
  readers: { ...ofOld, 'ssl-passthrough': ofNginxOnly['ssl-passthrough'], 'app-root': appRoot },
  harmless:
    /^(auth-(realm|remove-header|header-field|signin|headers-.*|tls-cert-header|tls-error-page|tls-verify-depth)|limit-.*|rate-limit|secure-.*|content-security-policy|public-key|proxy-.*|.*-redirect.*)$/,
};

const haproxyIngress: Dialect = {
  prefix: /^haproxy-ingress\.github\.io\//,
  readers: {
    ...shared,
    'auth-type': v.authType('basic', 'any'),
    'auth-secret': v.usersSecret,
    'redirect-to': v.redirect(302),
    'secure-backends': secureBackends,
    'timeout-connect': set('backendOptions', 'connectSeconds', v.seconds),
    'timeout-server': v.timeout,
    headers: v.headers('request'),
    'request-set-headers': v.headers('request'),
    'request-add-headers': v.headers('request', 'add'),
    'response-set-headers': v.headers('response'),
    'response-add-headers': v.headers('response', 'add'),
  },
  harmless:
    /^(auth-(realm|signin|method|headers-.*|external-placement|tls-cert-header|tls-error-page|tls-strict|tls-verify-depth)|oauth-.+|waf-mode|limit-.*|secure-.*|source-address-intf|cert-signer|blue-green-.*|session-cookie-.*|.*-del-headers|proxy-.*|ssl-(always|options|ciphers?|cipher-suites|fingerprint).*)$/,
  ofServices: true,
};

const haproxy: Dialect = {
  prefix: /^haproxy\.org\//,
  readers: {
    ...cors,
    'allow-list': v.allowList,
    whitelist: v.allowList,
    'deny-list': v.denyList,
    blacklist: v.denyList,
    'auth-type': v.authType('basic-auth', 'auth-map'),
    'auth-secret': v.authSecret,
    'auth-realm': v.authRealm,
    'ssl-redirect': v.toTls,
    'request-set-header': v.headers('request'),
    'response-set-header': v.headers('response'),
    'request-redirect': (value, { backendOptions }) => {
      const [, host, port] = /^([\w.-]+)(?::(\d{1,5}))?$/.exec(value) ?? [];
      if (host) backendOptions.answer = { status: 302, host: asName(host), ...(port ? { port: Number(port) } : {}) };
      return host !== undefined;
    },
    'path-rewrite': (value, { backendOptions }) => {
      if (/^\/[\w./~-]{0,1000}$/.test(value)) backendOptions.paths = [{ match: asExpression('^.*$'), to: asText(value) }];
      return backendOptions.paths !== undefined;
    },
    'set-host': set('backendOptions', 'host', authority),
    'src-ip-header': (_, draft) => {
      draft.foreignSource = `${draft.prefix}src-ip-header`;
      return true;
    },
    'server-ssl': secureBackends,
    'timeout-connect': set('backendOptions', 'connectSeconds', v.seconds),
    'timeout-server': v.timeout,
    'cookie-persistence': set('backendOptions', 'cookie', (value) => {
      const found = name(value);
      return found && { name: found, httpOnly: true as const };
    }),
  },
  harmless: /^(auth-realm|rate-limit-.*|server-c(a|rt)|clean-certs|request-capture.*|ssl-.*)$/,
  ofServices: true,
};

/** NGINX's own controller. */
const nginxOrg: Dialect = {
  prefix: /^(nginx\.(org|com)|appprotect\.f5\.com)\//,
  readers: {
    'basic-auth-secret': v.usersSecret,
    'basic-auth-realm': v.authRealm,
    'redirect-to-https': v.toTls,
    'ssl-redirect': v.toTls,
    'client-max-body-size': set('backendOptions', 'bodyBytesMax', v.bytes),
    'proxy-buffer-size': set('backendOptions', 'headerBytes', v.bytes),
    'proxy-connect-timeout': set('backendOptions', 'connectSeconds', v.seconds),
    'proxy-read-timeout': v.timeout,
    'proxy-send-timeout': v.timeout,
  },
  harmless:
    /^(basic-auth-realm|jwt-(realm|token|login-url)|limit-req-.*|proxy-.*|app-protect-(policy|security-log.*)|lb-method|.*-services|hsts.*)$/,
};

const kong: Dialect = {
  prefix: /^konghq\.com\//,
  readers: {
    protocols: (value, draft) => {
      const wanted = v.listOf(value.toLowerCase(), (one) => ['http', 'https', 'grpc', 'grpcs'].includes(one)) ?? [];
      const [open, safe] = [/^(http|grpc)$/, /^(http|grpc)s$/].map((form) => wanted.some((one) => form.test(one)));
      if (open !== safe) draft.only = safe ? 'https' : 'http';
      return wanted.length > 0;
    },
    protocol: (value, draft) => ['tcp', 'tls'].includes(value) || v.protocol(value, draft),
    methods: set('backendOptions', 'methods', (value) =>
      /^[A-Z]{1,20}( *, *[A-Z]{1,20}){0,20}$/.test(value) ? value.split(/ *, */).map(asName) : undefined,
    ),
    'strip-path': v.flag((isOn, options) => {
      if (isOn) options.strips = true;
    }),
    plugins: (value, { plugins }) => {
      const wanted = namesIn(value);
      plugins.push(wanted);
      // Those of other namespaces are written NAMESPACE:NAME.
      return wanted.every((one) => !one.includes(':'));
    },
    'https-redirect-status-code': (value, draft) => {
      if (/^30[1278]$/.test(value)) draft.toTlsStatus = Number(value);
      // 426 makes Kong tell clients to use HTTPS.
      return value === '426' || draft.toTlsStatus !== undefined;
    },
  },
  harmless:
    /^(client-cert|ca-certificates-.*|tls-verify.*|host-.*|preserve-host|regex-.*|path.*|tags|gatewayclass-unmanaged|publish-service|https-.*)$/,
  ofServices: true,
};

function entryPoints(value: string, draft: Draft): boolean {
  const [port, other] = portsFor(namesIn(value));
  if (port && !other) draft.only = port === 443 ? 'https' : 'http';
  return port !== undefined;
}

function redirectEntryPoint(value: string, draft: Draft): boolean {
  if (/^(https|websecure)$/.test(value)) draft.toTls = true;
  return draft.toTls === true;
}

function ruleType(value: string, options: Draft): boolean {
  if (value === 'PathPrefixStrip') options.strips = true;
  return ['PathPrefix', 'PathPrefixStrip'].includes(value);
}

/** `NAME:VALUE||NAME:VALUE` */
function pairs(direction: 'request' | 'response'): Reader {
  return (value, draft) => v.headers(direction)(value.replaceAll('||', '\n'), draft);
}

/** Traefik's Kubernetes CRD provider. It has others, such as files. */
const ofKubernetes = /@kubernetescrd$/;

const traefik: Dialect = {
  prefix: /^traefik\.ingress\.kubernetes\.io\//,
  readers: {
    'router.entrypoints': entryPoints,
    'router.tls': v.flag((isOn, draft) => {
      if (isOn) draft.only = 'https';
    }),
    'router.pathmatcher': (value, draft) => {
      if (value === 'Path') draft.exact = true;
      return ['Path', 'PathPrefix'].includes(value);
    },
    'router.middlewares': (value, draft) => {
      const names = namesIn(value);
      draft.middlewares = names.map((one) => one.replace(ofKubernetes, ''));
      return names.every((one) => ofKubernetes.test(one));
    },
    'router.tls.options': (value, draft) => {
      if (value !== 'default') draft.options = value.replace(ofKubernetes, '');
      return value === 'default' || ofKubernetes.test(value);
    },
    // Traefik 1 annotations.
    ...ofOld,
  },
  harmless:
    /^(router\.(priority|rulesyntax|observability\..*|tls\.(certresolver|domains\..*))|service\.(?!middlewares).*|auth-(realm|remove-header|header-field|tls-verify-depth)|rate-limit|.*-redirect.*)$/,
  ofServices: true,
};

/** Contour has no access control annotations, except the one without its prefix. */
const plain: Dialect = {
  prefix: /^kubernetes\.io\/ingress\./,
  readers: {
    'allow-http': v.flag((isOn, draft) => {
      if (!isOn) draft.only = 'https';
    }),
  },
  harmless: /./,
};
const contour: Dialect = {
  prefix: /^(projectcontour\.io|contour\.heptio\.com)\//,
  readers: {},
  harmless: /^tls-|^upstream-protocol/,
};

/** Annotations of cloud and other controllers, known only by prefix. */
const others: Dialect = {
  prefix: /^([a-z]+\.ingress\.kubernetes\.io|k8s\.apisix\.apache\.org)\//,
  readers: {},
  harmless: /certificate|ssl|subnet|backend|health/,
};

/** Each annotation belongs to the first one with its prefix. */
export const dialects = [nginx, haproxyIngress, haproxy, nginxOrg, kong, traefik, old, plain, contour, others];
