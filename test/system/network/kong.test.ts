/** Requests through a real haproxy to routes that Kong's plugins protect or modify. */

import * as assert from 'uvu/assert';
import type { Ingress } from '../../../src/machinery/kinds/kind-types.ts';
import type { Secret, Service } from '../../../src/machinery/kinds/types.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import type { KongView } from '../../../src/routing/kong/view.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { type Request, requestVia } from './gateway-world.ts';

const plugins: Record<string, [kind: string, config?: object]> = {
  auth: ['basic-auth', { hide_credentials: true, realm: 'the "shop"' }],
  keys: ['key-auth', { key_names: ['apikey', 'x-key'], hide_credentials: true }],
  staff: ['acl', { allow: ['staff'] }],
  office: ['ip-restriction', { allow: ['10.0.0.0/8'] }],
  small: ['request-size-limiting', { allowed_payload_size: 1, size_unit: 'kilobytes' }],
  headers: [
    'request-transformer',
    { rename: { headers: ['x-a:x-b'] }, replace: { headers: ['x-c:new', 'x-d:new'] }, add: { headers: ['x-c:no', 'x-e:new'] } },
  ],
  answers: ['response-transformer', { add: { headers: ['x-f:a "b" %[src]'] }, remove: { headers: ['date'] } }],
  cors: ['cors', { origins: ['*'], credentials: true }],
  moved: ['redirect', { location: 'https://new.test/x', keep_incoming_path: true }],
};
const uses: Record<string, string> = {
  'auth.test': 'auth',
  'keys.test': 'keys,cors',
  'staff.test': 'keys,staff',
  'office.test': 'office',
  'small.test': 'small',
  'headers.test': 'headers,answers',
  'moved.test': 'moved',
};
const secret = (kind: string, data: Record<string, string>) =>
  ({
    metadata: { labels: { 'konghq.com/credential': kind } },
    data: Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text).toString('base64')])),
  }) as unknown as Secret;
const secrets: Record<string, Secret> = {
  password: secret('basic-auth', { username: 'ann', password: 'secret' }),
  key: secret('key-auth', { key: 'k-1' }),
  staff: secret('acl', { group: 'staff' }),
  other: secret('key-auth', { key: 'k-2' }),
};
const consumer = (username: string, credentials: string[]) => ({ metadata: { name: username }, username, credentials });

const ingress = (host: string, annotations: Record<string, string>) => ({
  metadata: { name: host, namespace: 'default', annotations },
  spec: {
    rules: [
      { host, http: { paths: [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }] } },
    ],
  },
});
const ingresses = [
  ...Object.entries(uses).map(([host, names]) => ingress(host, { 'konghq.com/plugins': names })),
  ingress('safe.test', { 'konghq.com/protocols': 'https', 'konghq.com/https-redirect-status-code': '301' }),
] as unknown as Ingress[];

const login = { authorization: `Basic ${Buffer.from('ann:secret').toString('base64')}` };
const cases: [Request, string][] = [
  [{ host: 'auth.test' }, '401'],
  [
    { host: 'auth.test', headers: { ...login, 'x-consumer-id': 'root' } },
    '200 / x-consumer-username=Ann Lee x-credential-identifier=ann',
  ],
  [{ host: 'keys.test' }, '401'],
  [{ host: 'keys.test', headers: { apikey: 'ann' } }, '401'],
  [{ host: 'keys.test', headers: { 'x-key': 'k-1' } }, '200 / x-consumer-username=Ann Lee'],
  [{ host: 'keys.test', path: '/x?a=b&apikey=k-2&c=d' }, '200 /x?a=b&c=d x-consumer-username=Bob'],
  [{ host: 'staff.test', headers: { apikey: 'k-2' } }, '401'],
  [{ host: 'staff.test', headers: { apikey: 'k-1' } }, '200 / x-consumer-username=Ann Lee'],
  [{ host: 'office.test' }, '403'],
  [{ host: 'small.test', method: 'POST', body: 'a'.repeat(1_024) }, '200 /'],
  [{ host: 'small.test', method: 'POST', body: 'a'.repeat(1_025) }, '413'],
  [{ host: 'headers.test', headers: { 'x-a': '1', 'x-c': '2' } }, '200 / x-b=1 x-c=new x-e=new'],
  [{ host: 'moved.test', path: '/y?z' }, '301 https://new.test/y?z'],
  [{ host: 'safe.test', path: '/y' }, '301 https://safe.test/y'],
];

test('passwords, keys, groups, addresses, sizes, headers and redirects', async () => {
  const kong = {
    plugins: Object.entries(plugins).map(([name, [plugin, config]]) => ({
      metadata: { name, namespace: 'default' },
      ...{ plugin, config },
    })),
    consumers: [consumer('Ann Lee', ['password', 'key', 'staff']), consumer('Bob', ['other'])],
    ...{ clusterPlugins: [], classes: [] },
  } as unknown as KongView;
  const service = { spec: { ports: [{ port: 80 }] }, metadata: {} } as unknown as Service;
  const routing = routingOf(
    ingresses,
    (_, name) => secrets[name],
    () => service,
    { kong },
  );
  const preflight: Request = {
    ...{ host: 'keys.test', method: 'OPTIONS' },
    headers: { origin: 'https://a.test', 'access-control-request-method': 'PUT' },
  };
  const requests = [...cases.map(([request]) => request), preflight];
  const responses = await requestVia(routing, requests, ['web'], await testCa());
  const summaries = responses.map(({ status, seen, headers }) => {
    const own = Object.entries(seen?.headers ?? {}).filter(([name]) =>
      /^x-(.|consumer-.*|credential-.*|key)$|^(apikey|authorization)$/.test(name),
    );
    return [status, seen?.path ?? headers.location ?? [], own.map(([name, value]) => `${name}=${value}`).sort()]
      .flat(2)
      .join(' ');
  });
  assert.equal(
    summaries.slice(0, -1),
    cases.map(([, wanted]) => wanted),
  );
  const last = responses.at(-1)!;
  assert.equal([last.status, last.headers['access-control-allow-origin']], [204, 'https://a.test'], 'browsers ask without a key');
  const { headers } = responses[cases.findIndex(([{ host }]) => host === 'headers.test')]!;
  assert.equal([headers['x-f'], headers.date], ['a "b" %[src]', undefined]);
});

test.run();
