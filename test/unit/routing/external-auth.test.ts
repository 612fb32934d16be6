/** External auth, as auth servers document it for ingress-nginx. */

import * as assert from 'uvu/assert';
import type { Ingress } from '../../../src/machinery/kinds/kind-types.ts';
import type { Service } from '../../../src/machinery/kinds/types.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { test } from '../../support/uvu.ts';

/** The services, by `NAMESPACE/NAME`. */
const services: Record<string, object> = {
  'default/authelia': { ports: [{ port: 80 }] },
  'auth/outpost': { ports: [{ port: 9000 }] },
  'default/outpost': { type: 'ExternalName', externalName: 'outpost.auth.svc.cluster.local' },
  'default/endless': { type: 'ExternalName', externalName: 'endless.default.svc' },
};
const findService = (namespace: string, name: string) => {
  const spec = services[`${namespace}/${name}`];
  return spec && ({ metadata: {}, spec } as unknown as Service);
};

function found(annotations: Record<string, string>) {
  const ingress = {
    metadata: {
      name: 'app',
      namespace: 'default',
      annotations: Object.fromEntries(
        Object.entries(annotations).map(([name, value]) => [`nginx.ingress.kubernetes.io/${name}`, value]),
      ),
    },
    spec: { defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
  } as unknown as Ingress;
  const { backends, problems } = routingOf([ingress], () => undefined, findService);
  const { signIn, sources } = backends[0]!.backendOptions;
  return { signIn, sources, responseHeaders: problems.map(({ reason, message }) => `${reason}: ${message}`) };
}

const wantedPage = ['://', { part: 'authority' }, { part: 'encoded-uri' }];
const documented: [string, Record<string, string>, object][] = [
  [
    'Authelia',
    {
      'auth-method': 'GET',
      'auth-url': 'http://authelia.default.svc.cluster.local/api/authz/auth-request',
      'auth-signin': 'https://auth.example.com?rm=$request_method',
      'auth-response-headers': 'Remote-User,Remote-Name,Remote-Groups,Remote-Email',
    },
    {
      server: { at: { namespace: 'default', service: 'authelia', port: 80 }, host: 'authelia.default.svc.cluster.local' },
      path: ['/api/authz/auth-request'],
      method: ['GET'],
      page: ['https://auth.example.com?rm=', { part: 'method' }, '&rd=', { part: 'scheme' }, ...wantedPage],
      responseHeaders: ['Remote-User', 'Remote-Name', 'Remote-Groups', 'Remote-Email'],
    },
  ],
  [
    'Authentik',
    {
      'auth-url': 'http://outpost.default.svc:9000/outpost.goauthentik.io/auth/nginx',
      'auth-signin': 'https://app.example.com/outpost.goauthentik.io/start?rd=$scheme://$http_host$escaped_request_uri',
      'auth-response-headers': 'Set-Cookie,X-authentik-username,X-authentik-groups',
      'auth-snippet': 'proxy_set_header X-Forwarded-Host $http_host;',
    },
    {
      server: { at: { namespace: 'auth', service: 'outpost', port: 9000 }, host: 'outpost.default.svc:9000' },
      path: ['/outpost.goauthentik.io/auth/nginx'],
      page: ['https://app.example.com/outpost.goauthentik.io/start?rd=', ...[{ part: 'scheme' }, ...wantedPage]],
      responseHeaders: ['Set-Cookie', 'X-authentik-username', 'X-authentik-groups'],
    },
  ],
  [
    'oauth2-proxy',
    {
      'auth-url': 'https://$host/oauth2/auth',
      'auth-signin': 'https://$host/oauth2/start?rd=$escaped_request_uri',
    },
    {
      server: { at: { here: 443 }, tls: 'unchecked' },
      path: ['/oauth2/auth'],
      page: ['https://', { part: 'host' }, '/oauth2/start?rd=', { part: 'encoded-uri' }],
      responseHeaders: [],
    },
  ],
  [
    'Vouch',
    {
      'auth-url': 'https://vouch.example.com/validate',
      'auth-signin': 'https://vouch.example.com/login?url=$scheme://$http_host$request_uri&rd=$auth_resp_failcount',
      'auth-response-headers': 'X-Vouch-User',
      'auth-snippet': '# for the page\nauth_request_set $auth_resp_failcount $upstream_http_x_vouch_failcount;\n',
    },
    {
      server: { at: { name: 'vouch.example.com', port: 443 }, host: 'vouch.example.com', tls: 'unchecked' },
      path: ['/validate'],
      page: ['https://vouch.example.com/login?url=', { part: 'scheme' }, '://', { part: 'authority' }, { part: 'uri' }, '&rd='],
      responseHeaders: ['X-Vouch-User'],
    },
  ],
];
for (const [program, annotations, expected] of documented) {
  test(`the annotations that ${program} documents`, () => {
    const { signIn, sources, responseHeaders } = found(annotations);
    assert.equal([sources, responseHeaders], [undefined, []]);
    const common = { returnsTo: [{ part: 'uri' }], cookies: 'unless-error' };
    assert.equal(signIn, { ...common, ...expected });
  });
}

const serverCases: [string, object, string?][] = [
  ['https://auth.example.com', { name: 'auth.example.com', port: 443 }],
  ['http://outpost.auth:9000', { namespace: 'auth', service: 'outpost', port: 9000 }],
  ['http://authelia', { namespace: 'default', service: 'authelia', port: 80 }],
  ['http://[fd00::1]:81/x', { name: 'fd00::1', port: 81 }],
  ['http://authelia:81', { namespace: 'default', service: 'authelia', port: 81 }, 'Service default/authelia has no port 81'],
  ['http://gone.auth.svc', { namespace: 'auth', service: 'gone', port: 80 }],
  ['http://outpost.auth.svc:81', { namespace: 'auth', service: 'outpost', port: 81 }],
  ['http://gone', { namespace: 'default', service: 'gone', port: 80 }, 'Service default/gone does not exist'],
  [
    'http://endless',
    { namespace: 'default', service: 'endless', port: 80 },
    'the externalName of Service default/endless is invalid or forms a loop',
  ],
  ['http://127.0.0.1:8080/', { name: '127.0.0.1', port: 8080 }, '127.0.0.1 cannot be the IP address of a pod or a remote host'],
  ['http://[::1]/', { name: '::1', port: 80 }, '::1 cannot be the IP address of a pod or a remote host'],
];
for (const [address, at, problem] of serverCases) {
  test(`who is asked at ${address}`, () => {
    const { signIn, responseHeaders } = found({ 'auth-url': address });
    assert.equal(
      [signIn?.server.at, responseHeaders],
      [at, problem ? [`SignInMissing: External auth is unavailable: ${problem}`] : []],
    );
  });
}

const closed: Record<string, string>[] = [
  { 'auth-url': 'http://$arg_server/' },
  { 'auth-url': 'http://authelia/$cookie_a' },
  { 'auth-url': 'http://user:password@authelia/' },
  { 'auth-url': 'http://authelia:99999/' },
  { 'auth-url': 'http://authelia/a b' },
  { 'auth-url': 'file:///etc/passwd' },
  { 'auth-url': 'http://authelia/', 'auth-method': 'LOOK' },
  // Otherwise clients could send them.
  { 'auth-url': 'http://authelia/', 'auth-response-headers': 'Remote-User;X-A' },
];
for (const annotations of closed) {
  test(`nobody gets in by what is not understood: ${JSON.stringify(annotations)}`, () => {
    const { sources, responseHeaders } = found(annotations);
    assert.equal(sources, []);
    assert.match(responseHeaders.join(), /^AccessClosed: /);
  });
}

test('a page that is not understood is left out, and its parameter can have another name', () => {
  const request = { 'auth-url': 'http://authelia/' };
  assert.is(found({ ...request, 'auth-signin': 'javascript:alert(1)' }).signIn?.page, undefined);
  const { signIn } = found({ ...request, 'auth-signin': 'https://a.test/?rd=x', 'auth-signin-redirect-param': 'to' });
  assert.equal(signIn?.page?.slice(0, 2), ['https://a.test/?rd=x&to=', { part: 'scheme' }]);
});

test.run();
