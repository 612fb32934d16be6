/** Valid objects of every kind that the Ingress proxy reads, with nearly every field that it supports. */
import { parse } from 'yaml';
import * as r from '../../../src/machinery/resources/resources.ts';
import * as g from '../../../src/routing/gateway/resources.ts';
import { kongConsumers, kongPlugins } from '../../../src/routing/kong/types.ts';
import { ingressRoutes, middlewares, tlsOptions } from '../../../src/routing/traefik/types.ts';

export interface TeamObject {
  resource: r.Resource;
  object: { metadata: { name: string; namespace: string } };
}

const encoded = (data: Record<string, string>) =>
  Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text).toString('base64')]));

/** Each team has its own hosts, below `TEAM.test`, and five ports from `port` on. Its routes also attach to the first team's Gateway. */
export function teamObjects(
  team: string,
  port: number,
  tls: { key: string; cert: string; ca: string },
  first = team,
): TeamObject[] {
  const all: TeamObject[] = [];
  const add = (resource: r.Resource, name: string, body: string | object, annotations?: object) => {
    const creationTimestamp = new Date(Date.UTC(2026, 0, 1) + port * 1_000 + all.length * 1_000).toISOString();
    const metadata = { name, namespace: team, creationTimestamp, ...(annotations && { annotations }) };
    all.push({ resource, object: { metadata, ...(typeof body === 'string' ? parse(body) : body) } });
  };

  add(r.secrets, 'cert', { data: encoded({ 'tls.crt': tls.cert, 'tls.key': tls.key, 'ca.crt': tls.ca }) });
  add(r.secrets, 'users', { data: encoded({ auth: 'ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\nbob:$6$salt$hash' }) });
  add(r.secrets, 'key', { data: encoded({ kongCredType: 'key-auth', key: team }) });
  add(r.configMaps, 'ca', { data: { 'ca.crt': tls.ca } });
  add(r.services, 'web', 'spec: {ports: [{name: http, port: 80}, {name: dns, port: 53, protocol: UDP}]}');
  add(r.services, 'secure', 'spec: {ports: [{name: https, port: 443}]}', {
    'haproxy.org/server-ssl': 'true',
    'haproxy.org/set-host': 'a.test',
  });
  add(r.services, 'alias', `spec: {type: ExternalName, externalName: web.${team}.svc}`);

  const ingress = (name: string, annotations: Record<string, string>, prefix = 'nginx.ingress.kubernetes.io/', host = name) =>
    add(
      r.ingresses,
      name,
      `spec:
        tls: [{secretName: cert, hosts: [${host}.${team}.test]}]
        rules:
          - host: ${host}.${team}.test
            http:
              paths:
                - {path: "/app(/|$)(.*)", pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}}
                - {path: /exact, pathType: Exact, backend: {service: {name: secure, port: {name: https}}}}`,
      Object.fromEntries(Object.entries(annotations).map(([key, value]) => [prefix + key, value])),
    );
  ingress('plain', {
    'rewrite-target': '/x/$2',
    'proxy-body-size': '1m',
    'proxy-read-timeout': '5',
    'upstream-vhost': 'a.test:81',
  });
  ingress(
    'canary',
    { canary: 'true', 'canary-by-header': 'x-a', 'canary-by-header-value': 'b', 'canary-by-cookie': 'c', 'canary-weight': '5' },
    undefined,
    'plain',
  );
  ingress('guarded', {
    ...{ 'auth-type': 'basic', 'auth-secret': 'users', 'auth-realm': 'Staff', 'auth-tls-secret': `${team}/cert` },
    ...{ 'auth-url': 'http://alias/check?to=$host', 'auth-signin': 'https://$host/start', 'auth-response-headers': 'x-user' },
    ...{ 'whitelist-source-range': '10.0.0.0/8', 'denylist-source-range': 'fd00::/8', 'auth-request-redirect': '$request_uri' },
  });
  ingress('browser', {
    ...{ 'enable-cors': 'true', 'cors-allow-origin': 'https://*.a.test', 'cors-allow-headers': 'x-a', 'cors-max-age': '5' },
    ...{ affinity: 'cookie', 'session-cookie-name': 'id', 'permanent-redirect': 'https://a.test/$request_uri' },
  });
  ingress(
    'headers',
    { 'request-set-header': 'X-A b', 'response-set-header': 'X-B "c"', 'path-rewrite': '/a', 'request-redirect': 'a.test:81' },
    'haproxy.org/',
  );
  ingress('chained', { 'router.middlewares': `${team}-chain@kubernetescrd` }, 'traefik.ingress.kubernetes.io/');
  ingress(
    'kong',
    { plugins: 'key-auth,cors,request-transformer,request-size-limiting,ip-restriction,redirect', methods: 'GET,PUT' },
    'konghq.com/',
  );

  add(kongConsumers, 'ann', `{username: ${team}, credentials: [key]}`);
  for (const [plugin, config] of Object.entries({
    'key-auth': '{key_names: [apikey], hide_credentials: true}',
    cors: '{origins: ["https://a.test", "b[.]test"], methods: [GET], headers: [x-a], max_age: 5}',
    'request-transformer': '{rename: {headers: ["a:b"]}, replace: {headers: ["c:d", "host:a.test"]}, add: {headers: ["e:f"]}}',
    'request-size-limiting': '{allowed_payload_size: 1, size_unit: megabytes}',
    'ip-restriction': '{allow: [10.0.0.0/8]}',
    redirect: '{status_code: 302, location: "https://a.test/b"}',
  }))
    add(kongPlugins, plugin, `{plugin: ${plugin}, config: ${config}}`);

  add(
    ingressRoutes[0]!,
    'blog',
    `spec:
      entryPoints: [web, websecure]
      tls: {secretName: cert, options: {name: modern}}
      routes:
        - match: Host(\`blog.${team}.test\`) && PathPrefix(\`/a\`)
          priority: 10
          middlewares: [{name: chain, namespace: ${team}}]
          services: [{name: web, port: 80, weight: 2, sticky: {cookie: {name: id}}}, {name: secure, port: https, scheme: https, weight: 1}]
        - match: Host(\`blog.${team}.test\`)
          services: [{name: web, kind: Service, middlewares: [{name: paths}], port: http}]`,
  );
  add(tlsOptions[0]!, 'modern', 'spec: {minVersion: VersionTLS13}');
  for (const [name, spec] of Object.entries({
    chain: `chain: {middlewares: [{name: guards}, {name: headers, namespace: ${team}}, {name: limits}]}`,
    guards: `basicAuth: {secret: users, realm: Staff, headerField: x-user}, ipAllowList: {sourceRange: [10.0.0.0/8]},
      forwardAuth: {address: "https://auth.a.test/check", authResponseHeaders: [x-a], authResponseHeadersRegex: ^x-, addAuthCookiesToResponse: [id]}`,
    headers: `headers: {customRequestHeaders: {X-A: b, Host: a.test}, allowedHosts: [a.test], stsSeconds: 5, referrerPolicy: origin,
      accessControlAllowOriginList: ["https://a.test"], accessControlAllowOriginListRegex: [^b], accessControlAllowMethods: [GET], accessControlMaxAge: 5}`,
    limits: `rateLimit: {average: 5, period: 1s, burst: 2}, inFlightReq: {amount: 5}, buffering: {maxRequestBodyBytes: 5},
      errors: {status: ["500-599"], statusRewrites: {"500": 503}, query: "/{status}", service: {name: web, port: 80}}`,
    paths: `stripPrefix: {prefixes: [/a]}, stripPrefixRegex: {regex: [/b+]}, addPrefix: {prefix: /c}, replacePath: {path: /d},
      replacePathRegex: {regex: ^/e(.*), replacement: /f$1}, redirectRegex: {regex: ^a(.*), replacement: b$1}, redirectScheme: {scheme: https, port: "8443"}`,
    auth: 'forwardAuth: {address: "http://web/check"}',
  }))
    add(middlewares[0]!, name, `spec: {${spec.replaceAll('\n', '')}}`);

  add(
    g.gateways,
    'gateway',
    `spec:
      gatewayClassName: kontiki
      allowedListeners: {namespaces: {from: Same}}
      tls:
        backend: {clientCertificateRef: {name: cert}}
        frontend: {default: {validation: {caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}}}
      listeners:
        - {name: http, port: ${port}, protocol: HTTP, allowedRoutes: {namespaces: {from: All}, kinds: [{kind: HTTPRoute}, {kind: GRPCRoute}]}}
        - {name: https, port: ${port + 1}, protocol: HTTPS, hostname: "*.${team}.test", tls: {mode: Terminate, certificateRefs: [{name: cert}]}}
        - name: tls
          port: ${port + 2}
          protocol: TLS
          tls: {mode: Passthrough}
          allowedRoutes: {namespaces: {from: Selector, selector: {matchExpressions: [{key: a, operator: NotIn, values: [b]}]}}}
        - {name: tcp, port: ${port + 3}, protocol: TCP}
        - {name: udp, port: ${port + 3}, protocol: UDP}`,
  );
  const listener = `{name: more, port: ${port + 4}, protocol: HTTPS, hostname: more.${team}.test, tls: {certificateRefs: [{name: cert, namespace: ${team}}]}}`;
  add(g.listenerSets, 'more', `spec: {parentRef: {name: gateway}, listeners: [${listener}]}`);
  add(
    g.referenceGrants,
    'grant',
    'spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: other}], to: [{group: "", kind: Service}]}',
  );
  const validation = 'validation: {hostname: a.test, caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}';
  add(g.backendTlsPolicies, 'policy', `spec: {targetRefs: [{group: "", kind: Service, name: secure}], ${validation}}`);

  const route = (resource: r.Resource, host: string, rules: string) =>
    add(
      resource,
      'route',
      `spec:
        parentRefs: [{name: gateway}, {name: gateway, namespace: ${first}}]
        hostnames: [${host && `${host}.${team}.test`}]
        rules: ${rules}`,
    );
  route(
    g.httpRoutes,
    'http',
    `
          - matches:
              - {path: {type: PathPrefix, value: /a}, method: GET, headers: [{name: x-a, value: b}], queryParams: [{name: c, value: d}]}
            timeouts: {request: 5s}
            filters:
              - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-a, value: b}], remove: [x-c]}}
              - {type: URLRewrite, urlRewrite: {hostname: a.test, path: {type: ReplacePrefixMatch, replacePrefixMatch: /b}}}
              - {type: CORS, cors: {allowOrigins: ["https://a.test"], allowMethods: [GET], allowHeaders: [x-a], maxAge: 5}}
              - {type: RequestMirror, requestMirror: {backendRef: {name: web, port: 80}, fraction: {numerator: 1, denominator: 2}}}
              - {type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: auth}}
            backendRefs: [{name: web, port: 80, weight: 2}, {name: secure, port: 443}]
          - matches: [{path: {type: RegularExpression, value: "/c/.*"}, headers: [{type: RegularExpression, name: x-a, value: b+}]}]
            filters:
              - type: RequestRedirect
                requestRedirect: {scheme: https, hostname: a.test, port: 8443, statusCode: 301, path: {type: ReplaceFullPath, replaceFullPath: /d}}`,
  );
  route(
    g.grpcRoutes,
    'grpc',
    '[{matches: [{method: {service: a.B, method: C}}, {method: {method: D}}], backendRefs: [{name: web, port: 80}]}]',
  );
  route(g.tlsRoutes, 'tls', '[{backendRefs: [{name: web, port: 80, weight: 2}, {name: secure, port: 443}]}]');
  route(g.tcpRoutes, '', '[{backendRefs: [{name: secure, port: 443}]}]');
  route(g.udpRoutes, '', '[{backendRefs: [{name: web, port: 53, weight: 1}]}]');
  return all;
}
