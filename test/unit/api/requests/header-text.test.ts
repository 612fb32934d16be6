/** Non-ASCII names survive headers and certificates, encoded as Go's clients and servers do. */
import { once } from 'node:events';
import http2 from 'node:http2';
import * as assert from 'uvu/assert';
import { remoteUserHeaders } from '../../../../src/api/aggregation/extension-servers.ts';
import type { AuditEvent } from '../../../../src/api/audit/audit.ts';
import { metadataPolicy } from '../../../../src/api/audit/policy.ts';
import { headerOfText, textOfHeader } from '../../../../src/api/requests/header-text.ts';
import { validatingAdmissionPolicies } from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const test = suite<{ it: ListeningApi; events: AuditEvent[] }>('names in headers');
const path = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
/** With a string body, the headers would be UTF-8 encoded a second time. */
const body = Buffer.from('{}');
/** The UTF-8 bytes, as Go's client sends them. */
const raw = (text: string) => Buffer.from(text).toString('latin1');
const person = 'jürgen@müller.example';
const headers = {
  'impersonate-user': raw(person),
  'impersonate-group': raw('開発者'),
  'impersonate-extra-ort': raw('Köln'),
  'user-agent': raw('prüfer/1.0'),
};
type Review = { status: { userInfo: { username: string; groups: string[]; extra?: Record<string, string[]> } } };

async function overHttp2(it: ListeningApi, to: string, more: http2.OutgoingHttpHeaders, content: Buffer) {
  const session = http2.connect(`https://127.0.0.1:${it.port}`, { ca: it.issuer.ca, ...it.admin });
  try {
    const request = session.request({ ':method': 'POST', ':path': to, ...more });
    request.end(content);
    const [responded] = (await once(request, 'response')) as [http2.IncomingHttpHeaders];
    return { headers: responded, text: Buffer.concat(await request.toArray()).toString() };
  } finally {
    session.close();
  }
}

test.before.each(async (context) => {
  context.events = [];
  const { events } = context;
  const sink = { record: (event: AuditEvent) => void events.push(event) };
  context.it = await listeningApi({ audit: { policy: metadataPolicy, sink, confidential: () => [] } });
});
test.after.each(({ it }) => it.close());

test('an impersonated user has the name that the client sent, also in the audit log', async ({ it, events }) => {
  const response = await it.request(path, { method: 'POST', body, headers });
  const { userInfo } = response.json<Review>().status;
  assert.is(userInfo.username, person);
  assert.equal(userInfo.groups, ['開発者', 'system:authenticated']);
  assert.equal(userInfo.extra?.ort, ['Köln']);
  const loggedEvent = () => events.find(({ requestURI }) => requestURI === path);
  // The response arrives before the server has finished the request.
  while (!loggedEvent()) await new Promise((resolve) => setImmediate(resolve));
  const event = loggedEvent() as AuditEvent & Record<string, { username?: string }>;
  assert.is(event.impersonatedUser?.username, person);
  assert.is(event.userAgent as unknown, 'prüfer/1.0');
});

test('the same over HTTP/2', async ({ it }) => {
  const { text } = await overHttp2(it, path, headers, body);
  assert.is((JSON.parse(text) as Review).status.userInfo.username, person);
});

test('a certificate names its user in any letters', async ({ it }) => {
  const identity = await it.issuer.issue(`CN=${person}, O=system:masters, O=開発者`);
  const response = await it.request(path, { method: 'POST', body }, it.as(identity));
  const { username, groups } = response.json<Review>().status.userInfo;
  assert.is(username, person);
  assert.ok(groups.includes('開発者'));
});

test('extension servers get names in UTF-8', () => {
  const loggedEvent = remoteUserHeaders({ name: person, groups: ['開発者'], uid: 'ü', extra: { Straße: ['Kölner Straße'] } });
  assert.equal(loggedEvent, {
    'x-remote-user': raw(person),
    'x-remote-group': [raw('開発者')],
    'x-remote-uid': raw('ü'),
    'x-remote-extra-stra%C3%9Fe': [raw('Kölner Straße')],
  });
});

test('a warning may be in any language', async ({ it }) => {
  const client = it.api.client();
  const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] };
  const validations = [{ expression: 'false', message: 'bitte "größer" wählen' }];
  const spec = { matchConstraints: { resourceRules: [rule] }, validations };
  await client.create(validatingAdmissionPolicies, { metadata: { name: 'p' }, spec } as never);
  const bindings = { ...validatingAdmissionPolicies, kind: '', resource: 'validatingadmissionpolicybindings' };
  await client.create(bindings, { metadata: { name: 'p' }, spec: { policyName: 'p', validationActions: ['Warn'] } } as never);
  const configMaps = '/api/v1/namespaces/default/configmaps';
  const configMap = Buffer.from(JSON.stringify({ metadata: { generateName: 'c' } }));
  const responses = [
    await it.request(configMaps, { method: 'POST', body: configMap }),
    await overHttp2(it, configMaps, {}, configMap),
  ];
  for (const response of responses) assert.match(textOfHeader(String(response.headers.warning)), 'bitte \\"größer\\" wählen');
});

test('what is no UTF-8 is taken as it stands', () => {
  assert.is(textOfHeader('J\xfcrgen'), 'Jürgen');
  assert.is(textOfHeader(headerOfText('\ufeffé')), '\ufeffé');
});

test.run();
