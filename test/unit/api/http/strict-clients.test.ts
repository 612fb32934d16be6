/** What clients rely on beyond YAML: Protobuf, the keys and times that Go writes, and no-op writes. */

import { once } from 'node:events';
import http2 from 'node:http2';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { encodeObject } from '../../../../src/api/objects/stored-objects.ts';
import { decodeProtobuf, protobufType } from '../../../../src/api/protobuf/decoding.ts';
import { encodeProtobuf } from '../../../../src/api/protobuf/encoding.ts';
import { fieldsOf } from '../../../../src/machinery/bodies/protobuf-wire.ts';
import { suite } from '../../../support/uvu.ts';
import { examples, podTemplate } from '../kinds/examples.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

// biome-ignore lint/suspicious/noExplicitAny: objects of any kind
type Json = any;

const test = suite('strict clients');
let it: ListeningApi;
test.before(async () => {
  it = await listeningApi();
});
test.after(() => it.close());

const core = '/api/v1/namespaces/default';
const apps = '/apis/apps/v1/namespaces/default';
const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const apiServices = '/apis/apiregistration.k8s.io/v1/apiservices';
const [merge, apply] = ['application/merge-patch+json', 'application/apply-patch+yaml'];

async function request(method: string, path: string, object?: Json, type = 'application/json', agent = 'operator/1') {
  const body = object && (type === protobufType ? encodeProtobuf(object) : JSON.stringify(object));
  const response = await it.request(path, { method, body, headers: { 'content-type': type, 'user-agent': agent } });
  return { ...response, body: response.json<Json>() };
}
const get = async (path: string, agent?: string) => (await request('GET', path, undefined, undefined, agent)).body;
const example = (apiVersion: string, kind: string, name = examples[kind]!.name ?? 'example'): Json =>
  structuredClone({ apiVersion, kind, metadata: { name }, ...examples[kind]!.fields });

/** Writes to the store without validation, as an earlier release did. */
async function store(key: string, object: Json): Promise<void> {
  await it.store.write({ conditions: [], operations: [{ type: 'put', key: `/registry/${key}`, value: encodeObject(object) }] });
}
const stored = (key: string): Json => JSON.parse(Buffer.from(it.store.get(`/registry/${key}`)!.value).toString());

test('Protobuf bodies keep empty messages and zeros, for all groups', async () => {
  const definition = example('apiextensions.k8s.io/v1', 'CustomResourceDefinition');
  definition.spec.versions[0].subresources = { status: {} };
  assert.is((await request('POST', crds, definition, protobufType)).code, 201);
  assert.equal(stored('apiextensions.k8s.io/customresourcedefinitions/wheels.example.com').spec.versions[0].subresources, {
    status: {},
  });
  const pod = example('v1', 'Pod');
  pod.spec.containers[0].lifecycle = { preStop: { sleep: { seconds: 0 } } };
  const { body } = await request('POST', `${core}/pods?dryRun=All`, pod, protobufType);
  assert.equal(body.spec.containers[0].lifecycle, pod.spec.containers[0].lifecycle);
  for (const [path, object] of [
    [apiServices, example('apiregistration.k8s.io/v1', 'APIService')],
    [
      '/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies',
      example('admissionregistration.k8s.io/v1', 'MutatingAdmissionPolicy'),
    ],
  ]) {
    const response = await request('POST', `${path}?dryRun=All`, object, protobufType);
    assert.is(response.code, 201, response.text);
  }
});

test('a CRD that Go could not decode is refused; one that is stored is served readable', async () => {
  for (const wrong of [
    { subresources: { status: '' } },
    { schema: { openAPIV3Schema: { type: 'object', additionalProperties: 'yes' } } },
    {
      schema: {
        openAPIV3Schema: { type: 'object', properties: { a: { type: 'array', items: { type: 'string', maxLength: '1' } } } },
      },
    },
  ]) {
    const definition = example('apiextensions.k8s.io/v1', 'CustomResourceDefinition');
    Object.assign(definition.spec.versions[0], wrong);
    assert.is((await request('POST', crds, definition)).code, 400);
  }
  const key = 'apiextensions.k8s.io/customresourcedefinitions/wheels.example.com';
  const definition = stored(key);
  definition.spec.versions[0].subresources.status = '';
  await store(key, definition);
  assert.equal((await get(`${crds}/wheels.example.com`)).spec.versions[0].subresources, { status: {} });
});

test('a client that accepts only Protobuf gets objects, lists, errors, discovery and watches in it', async () => {
  const headers = { accept: protobufType };
  const read = async (path: string): Promise<Json> => decodeProtobuf(await buffer(await it.open(path, { headers })));
  await request('POST', `${core}/configmaps`, example('v1', 'ConfigMap'));
  const object = await get(`${core}/configmaps/example`);
  assert.equal(await read(`${core}/configmaps/example`), object);
  const list = await read(`${core}/configmaps?fieldSelector=metadata.name%3Dexample`);
  assert.equal([list.kind, list.items], ['ConfigMapList', [{ metadata: object.metadata, data: object.data }]]);
  assert.equal((await read(`${core}/configmaps/missing`)).reason, 'NotFound');
  assert.ok((await read('/apis/apps/v1')).resources[0].verbs.includes('watch'));
  const watch = await it.open(`${core}/configmaps?watch=1&fieldSelector=metadata.name%3Dexample`, { headers });
  assert.is(watch.headers['content-type'], `${protobufType};stream=watch`);
  const [frame] = (await once(watch, 'data')) as [Buffer];
  watch.destroy();
  assert.is(frame.readUInt32BE(), frame.length - 4);
  const parts = (bytes: Buffer) => [...fieldsOf(bytes)].map((field) => (field as { bytes: Buffer }).bytes);
  const [type, raw] = parts(frame.subarray(4));
  assert.equal([String(type), decodeProtobuf(parts(raw!)[0]!)], ['ADDED', object]);
  const either = await it.request(`${core}/configmaps/example`, { headers: { accept: `${protobufType}, */*` } });
  assert.is(either.headers['content-type'], 'application/json');
  assert.is((await it.request('/apis/gateway.networking.k8s.io/v1/httproutes', { headers })).code, 406);
});

test('times that Go cannot read are refused, and others are stored as Go writes them', async () => {
  const lease = (renewTime: string) =>
    request('POST', '/apis/coordination.k8s.io/v1/namespaces/default/leases?dryRun=All', {
      metadata: { name: 'a' },
      spec: { renewTime },
    });
  assert.match((await lease('2026-01-01T00:00:00.123Z')).body.message, 'cannot parse ".123Z" as ".000000"');
  assert.is((await lease('2026-01-01T02:00:00.123456+02:00')).body.spec.renewTime, '2026-01-01T00:00:00.123456Z');
  for (const lastTimestamp of [
    '2026-02-30T00:00:00Z',
    '2026-01-01T24:00:00Z',
    '2026-01-01t00:00:00z',
    '0000-01-01T00:00:00+01:00',
  ]) {
    assert.is((await request('POST', `${core}/events`, { ...example('v1', 'Event'), lastTimestamp })).code, 400, lastTimestamp);
  }
});

test('an Event of an earlier release is served with readable times and all keys, and can still be written', async () => {
  const times = { eventTime: '2026-01-01T00:00:00.123Z', firstTimestamp: '2026-02-30t24:00:00z' };
  const event = { ...example('v1', 'Event'), ...times, metadata: { name: 'old', namespace: 'default', uid: '1' } };
  await store('core/events/default/old', event);
  const watch = await it.open(`${core}/events?watch=1`);
  const watched = JSON.parse(String((await once(watch, 'data'))[0])).object;
  watch.destroy();
  for (const served of [await get(`${core}/events/old`), (await get(`${core}/events`)).items[0], watched]) {
    const { eventTime, firstTimestamp, lastTimestamp, source } = served;
    assert.equal(
      [eventTime, firstTimestamp, lastTimestamp, source],
      ['2026-01-01T00:00:00.123000Z', '2026-03-03T00:00:00Z', null, {}],
    );
  }
  const newer = await get('/apis/events.k8s.io/v1/namespaces/default/events/old');
  assert.equal([newer.eventTime, newer.deprecatedLastTimestamp], ['2026-01-01T00:00:00.123000Z', null]);
  for (const agent of ['operator/1', 'kontiki']) {
    await store('core/events/default/old', event);
    assert.is((await request('PATCH', `${core}/events/old`, { count: 2 }, merge, agent)).body.count, 2);
  }
});

test('writing back what was served changes nothing, and agents get what is stored', async () => {
  const deployment = example('apps/v1', 'Deployment');
  const claim = { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1024Mi' } } } };
  deployment.spec.template.spec.volumes = [{ name: 'a', ephemeral: { volumeClaimTemplate: claim } }];
  deployment.spec.template.spec.containers[0].livenessProbe = { httpGet: { port: 80, httpHeaders: [{ name: 'a' }] } };
  const { body: own } = await request('POST', `${apps}/deployments`, deployment, undefined, 'kontiki');
  const path = `${apps}/deployments/example`;
  const served = await get(path);
  assert.equal(served.spec.template.spec.containers[0].livenessProbe.httpGet.httpHeaders, [{ name: 'a', value: '' }]);
  const { resourceVersion } = served.metadata;
  // Go's types write the quantity like this.
  served.spec.template.spec.volumes[0].ephemeral.volumeClaimTemplate.spec.resources.requests.storage = '1Gi';
  for (const type of [undefined, protobufType])
    assert.is((await request('PUT', path, served, type)).body.metadata.resourceVersion, resourceVersion);
  assert.equal(await get(path, 'kontiki-agent'), own);
  const { spec } = served;
  await request('PATCH', `${path}?fieldManager=a&force=true`, { ...deployment, spec }, apply);
  assert.equal([stored('apps/deployments/default/example').spec, (await get(path)).metadata.generation], [own.spec, 1]);
});

test('an apply keeps an owner reference whose fields an earlier release tracked one by one, and can remove it', async () => {
  const owner = { apiVersion: 'v1', kind: 'Pod', name: 'a', uid: '1' };
  const fields = { '.': {}, 'f:apiVersion': {}, 'f:kind': {}, 'f:name': {}, 'f:uid': {} };
  const fieldsV1 = { 'f:metadata': { 'f:ownerReferences': { 'k:{"uid":"1"}': fields } } };
  const entry = {
    manager: 'a',
    operation: 'Apply',
    apiVersion: 'v1',
    time: '2026-01-01T00:00:00Z',
    fieldsType: 'FieldsV1',
    fieldsV1,
  };
  const config = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'owned', namespace: 'default', ownerReferences: [owner] },
  };
  const storeOld = () =>
    store('core/configmaps/default/owned', { ...config, metadata: { ...config.metadata, uid: '2', managedFields: [entry] } });
  const applied = async (body: Json) =>
    (await request('PATCH', `${core}/configmaps/owned?fieldManager=a`, body, apply)).body.metadata;
  await storeOld();
  const first = await applied(config);
  assert.equal(first.ownerReferences, [owner]);
  assert.equal(first.managedFields[0].fieldsV1, { 'f:metadata': { 'f:ownerReferences': { 'k:{"uid":"1"}': {} } } });
  assert.equal(await applied(config), first);
  await storeOld();
  assert.is((await applied({ ...config, metadata: { name: 'owned' } })).ownerReferences, undefined);
});

test('a JSON patch may rely on the keys that are served', async () => {
  const path = '/apis/batch/v1/namespaces/default/cronjobs';
  await request('POST', path, example('batch/v1', 'CronJob'));
  const patch = [{ op: 'add', path: '/spec/jobTemplate/metadata/labels', value: { a: 'b' } }];
  assert.is((await request('PATCH', `${path}/example`, patch, 'application/json-patch+json')).code, 200);
});

test('each kubectl gets the revisions of a DaemonSet in the bytes that it computes itself', async () => {
  const template = {
    $patch: 'replace',
    metadata: { creationTimestamp: null, labels: { 9: 'a', 10: 'b' } },
    spec: { containers: [{ args: ['a&&b'], name: 'a' }] },
  };
  const revision = (name: string, apiVersion: string) => ({
    metadata: { name, ownerReferences: [{ apiVersion, kind: 'DaemonSet', name: 'a', uid: '1', controller: true }] },
    data: { spec: { template } },
  });
  await request('POST', `${apps}/controllerrevisions`, revision('ours', 'apps/v1'));
  await request('POST', `${apps}/controllerrevisions`, revision('theirs', 'example.com/v1'));
  const data = (time: string) =>
    `"data":{"spec":{"template":{"$patch":"replace","metadata":{${time}"labels":{"10":"b","9":"a"}},"spec":{"containers":[{"args":["a\\u0026\\u0026b"],"name":"a","resources":{}}]}}}}`;
  const list = async (agent: string) => (await request('GET', `${apps}/controllerrevisions`, undefined, undefined, agent)).text;
  assert.match(await list('kubectl/v1.34.1 (linux/amd64)'), data(''));
  assert.match(await list('kubectl.1.33/v1.33.0 (linux/amd64)'), data('"creationTimestamp":null,'));
  assert.equal((await get(`${apps}/controllerrevisions/theirs`)).data, { spec: { template } });
  const path = `${apps}/controllerrevisions/ours`;
  assert.is((await request('PUT', path, { ...(await get(path)), revision: 2 })).code, 200);
});

test('an apply is refused for an unknown field inside an atomic list', async () => {
  const route = {
    apiVersion: 'gateway.networking.k8s.io/v1',
    kind: 'HTTPRoute',
    spec: { rules: [{ matches: [{ header: [] }] }] },
  };
  const { body } = await request(
    'PATCH',
    '/apis/gateway.networking.k8s.io/v1/namespaces/default/httproutes/a?fieldManager=a',
    route,
    apply,
  );
  assert.match(body.message, '.spec.rules[0].matches[0].header: field not declared in schema');
  const role = { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', rules: [{ resourceName: ['a'] }] };
  const response = await request('PATCH', '/apis/rbac.authorization.k8s.io/v1/clusterroles/a?fieldManager=a', role, apply);
  assert.match(response.body.message, '.rules[0].resourceName: field not declared in schema');
});

test('unknown fields in the metadata of an embedded resource are refused or dropped', async () => {
  const embedded = { type: 'object', 'x-kubernetes-embedded-resource': true, 'x-kubernetes-preserve-unknown-fields': true };
  const path = `${crds}/wheels.example.com`;
  const versions = [
    { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object', properties: { embedded } } } },
  ];
  const { body } = await request('PATCH', path, { spec: { versions } }, merge);
  await request(
    'PATCH',
    `${path}/status`,
    { status: { acceptedNames: body.spec.names, conditions: [{ type: 'Established', status: 'True' }] } },
    merge,
  );
  const wheel = { metadata: { name: 'a' }, embedded: { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a', lables: {} } } };
  const wheels = '/apis/example.com/v1/namespaces/default/wheels';
  assert.match(
    (await request('POST', `${wheels}?fieldValidation=Strict`, wheel)).body.message,
    'unknown field "embedded.metadata.lables"',
  );
  assert.equal((await request('POST', wheels, wheel)).body.embedded.metadata, { name: 'a' });
});

test('a metrics server replaces the built-in APIService and role, by create, apply or Helm', async () => {
  const group = 'metrics.k8s.io';
  const spec = {
    group,
    version: 'v1beta1',
    groupPriorityMinimum: 100,
    versionPriority: 100,
    service: { name: 'a', namespace: 'a' },
  };
  const service = { apiVersion: 'apiregistration.k8s.io/v1', kind: 'APIService', metadata: { name: `v1beta1.${group}` }, spec };
  const role = example('rbac.authorization.k8s.io/v1', 'ClusterRole', 'system:aggregated-metrics-reader');
  for (const [collection, object] of [
    [apiServices, service],
    ['/apis/rbac.authorization.k8s.io/v1/clusterroles', role],
  ]) {
    const path = `${collection}/${object.metadata.name}`;
    assert.equal([(await get(path)).kind, (await get(path, 'Helm/3.19.0')).reason], [object.kind, 'NotFound']);
    assert.is((await request('PATCH', `${path}?fieldManager=a&dryRun=All`, object, apply)).code, 200);
    assert.is((await request('POST', collection, object)).code, 201);
    assert.is((await request('POST', collection, object)).code, 409);
    const taken = await get(path, 'Helm/3.19.0');
    await it.api.bootstrap(AbortSignal.timeout(240_000));
    assert.equal(await get(path), taken);
    await request('DELETE', path);
  }
  const ofApps = { ...service, metadata: { name: 'v1.apps' }, spec: { ...spec, group: 'apps', version: 'v1' } };
  assert.is((await request('POST', apiServices, ofApps)).code, 409);
});

test('a strategic merge patch may name any kind, as that of Ansible for a scale does', async () => {
  await request('POST', `${apps}/deployments`, example('apps/v1', 'Deployment', 'scaled'));
  const patch = (path: string, body: Json) =>
    request('PATCH', `${apps}/deployments/${path}`, body, 'application/strategic-merge-patch+json');
  assert.is((await patch('scaled/scale', { kind: 'Deployment', spec: { replicas: 0 } })).body.kind, 'Scale');
  assert.is((await get(`${apps}/deployments/scaled`)).spec.replicas, 0);
  const whole = { apiVersion: 'apps/v1', kind: 'Deployment', spec: { replicas: 2, template: podTemplate() } };
  assert.is((await patch('scaled/scale', whole)).body.spec.replicas, 2);
  assert.is((await patch('scaled', { apiVersion: 'apps/v2', spec: { replicas: 3 } })).body.spec.replicas, 3);
});

test('request headers may have 1 MiB, and longer ones get an answer', async () => {
  assert.is((await it.request(`/version?a=${'a'.repeat(1_000_000)}`)).code, 200);
  const refused = await it.request(`/version?a=${'a'.repeat(2_000_000)}`);
  assert.equal([refused.code, refused.json().kind], [431, 'Status']);
  const session = http2.connect(`https://127.0.0.1:${it.port}`, {
    ca: it.issuer.ca,
    ...it.admin,
    maxSendHeaderBlockLength: 2 ** 21,
  });
  try {
    const long = Object.fromEntries(['a', 'b', 'c'].map((name) => [name, 'a'.repeat(40_000)]));
    const [head] = await once(session.request({ ':path': '/version', ...long }), 'response');
    assert.is(head[':status'], 200);
  } finally {
    session.destroy();
  }
});

test('small details that clients check', async () => {
  const pod = example('v1', 'Pod');
  pod.spec.terminationGracePeriodSeconds = -1;
  assert.is((await request('POST', `${core}/pods`, pod)).body.spec.terminationGracePeriodSeconds, 1);
  await request('POST', `${core}/pods/example/binding`, { metadata: { name: 'example' }, target: { name: 'one' } });
  const [{ type, observedGeneration, lastProbeTime }] = (await get(`${core}/pods/example`)).status.conditions;
  assert.equal([type, observedGeneration, lastProbeTime], ['PodScheduled', 1, null]);
  assert.is((await it.request('/version?timeout=nonsense')).code, 400);
  assert.not.match((await it.request('/openapi/v3/apis/apps/v1')).text, '"parameters":[]');
  const { resources } = await get('/apis/apps/v1');
  // The value is kube-apiserver's.
  assert.is(resources.find(({ name }: Json) => name === 'deployments').storageVersionHash, '8aSe+NMegvE=');
  const refused = await request('POST', `${core}/pods`, { metadata: { name: 'a' }, spec: { container: [] } });
  assert.match(String(refused.headers.warning), 'spec.container');
});

test.run();
