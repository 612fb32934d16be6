/** Integers beyond a double's precision are stored, served, patched and validated as int64, in every kind and format. */

import * as assert from 'uvu/assert';
import type { CustomResourceDefinition } from '../../../src/machinery/custom/definition.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { suite } from '../../support/uvu.ts';
import { type DefiningApi, definingApi } from './crd-support.ts';

const test = suite<{ it: DefiningApi }>('long integers');
const long = '9007199254740993';
const largest = '9223372036854775807';
const pods = '/api/v1/namespaces/default/pods';
const counters = '/apis/example.com/v1/namespaces/default/counters';
const as = (type: string) => ({ 'content-type': `application/${type}` });

test.before(async (context) => {
  context.it = await definingApi();
});
test.after(({ it }) => it.close());

const podText = (seconds: string) =>
  `{"metadata":{"name":"long"},"spec":{"terminationGracePeriodSeconds":${seconds},"containers":[{"name":"c","image":"i"}]}}`;

test('a pod keeps its digits in JSON, YAML, lists and through every patch', async ({ it }) => {
  const { code, text } = await it.request(pods, { method: 'POST', headers: as('json'), body: podText(long) });
  assert.is(code, 201, text);
  const wanted = new RegExp(`"?terminationGracePeriodSeconds"?: ?${long}\\b`);
  assert.match(text, wanted);
  for (const type of ['merge-patch+json', 'strategic-merge-patch+json']) {
    const body = '{"metadata":{"labels":{"a":"b"}}}';
    assert.match((await it.request(`${pods}/long`, { method: 'PATCH', headers: as(type), body })).text, wanted);
  }
  const path = '/spec/terminationGracePeriodSeconds';
  const tested = (value: string) =>
    `[{"op":"test","path":"${path}","value":${value}},{"op":"add","path":"/metadata/labels/c","value":"d"}]`;
  const json = (value: string) =>
    it.request(`${pods}/long`, { method: 'PATCH', headers: as('json-patch+json'), body: tested(value) });
  assert.match((await json(long)).text, wanted);
  assert.is((await json('9007199254740992')).code, 422);
  for (const query of ['/long', '', '?pretty=true']) assert.match((await it.request(`${pods}${query}`)).text, wanted);
  assert.match((await it.request(`${pods}/long`, { headers: { accept: 'application/yaml' } })).text, wanted);
});

test('a number beyond 64 bits is none for a field of a built-in kind', async ({ it }) => {
  const { code, json } = await it.request(pods, { method: 'POST', headers: as('json'), body: podText('9223372036854775808') });
  assert.is(code, 400);
  assert.match(json<{ message: string }>().message, /cannot unmarshal number 9223372036854776000 .* of type int64/);
});

test('who waits without end for its end can be deleted', async ({ it }) => {
  const body = podText(largest).replace('"long"', '"patient"').replace('"containers"', '"nodeName":"n","containers"');
  assert.is((await it.request(pods, { method: 'POST', headers: as('json'), body })).code, 201);
  const { code, json } = await it.request(`${pods}/patient`, { method: 'DELETE' });
  assert.is(code, 200);
  const { metadata } = json<{ metadata: { deletionGracePeriodSeconds: number; deletionTimestamp: string } }>();
  assert.is(metadata.deletionGracePeriodSeconds, 2 ** 31 - 1);
  assert.match(metadata.deletionTimestamp, /^2\d{3}-/);
});

test('pods get every digit that the template of their workload has', async ({ it }) => {
  const client = it.api.client();
  await client.create(r.nodes, { metadata: { name: 'n' } });
  const tolerations = `[{"operator":"Exists","effect":"NoExecute","tolerationSeconds":${largest}},{"operator":"Exists","effect":"NoSchedule"}]`;
  const spec = `"terminationGracePeriodSeconds":${long},"tolerations":${tolerations}`;
  const template = (more = '') =>
    `{"metadata":{"labels":{"app":"a"}},"spec":{${spec},"containers":[{"name":"c","image":"i"}]${more}}}`;
  const job = `{"activeDeadlineSeconds":${long},"template":${template(',"restartPolicy":"Never"')}}`;
  const chosen = `{"selector":{"matchLabels":{"app":"a"}},"template":${template()}}`;
  for (const [path, text] of [
    ['apps/v1/namespaces/default/deployments', chosen],
    ['apps/v1/namespaces/default/statefulsets', chosen],
    ['apps/v1/namespaces/default/daemonsets', chosen],
    ['batch/v1/namespaces/default/jobs', job],
    [
      'batch/v1/namespaces/default/cronjobs',
      `{"schedule":"* * * * *","concurrencyPolicy":"Forbid","jobTemplate":{"spec":${job}}}`,
    ],
  ] as const) {
    const body = `{"metadata":{"name":"${path.split('/').at(-1)}"},"spec":${text}}`;
    const { code, text: response } = await it.request(`/apis/${path}`, { method: 'POST', headers: as('json'), body });
    assert.is(code, 201, response);
  }
  const lastScheduleTime = new Date(Date.now() - 120_000).toISOString();
  await client.patch(
    r.cronJobs,
    'cronjobs',
    'merge',
    { status: { lastScheduleTime } },
    { namespace: 'default', subresource: 'status' },
  );
  const signal = AbortSignal.timeout(240_000);
  const owners = new Set<string>();
  for await (const event of client.watch(r.pods, { labelSelector: 'app=a', resourceVersion: '0', signal })) {
    if (event.type === 'ADDED') owners.add(event.object.metadata.ownerReferences?.[0]?.name.replace(/-\w+$/, '') ?? '');
    if (owners.size === 5) break;
  }
  assert.equal([...owners].sort(), ['cronjobs', 'daemonsets', 'deployments', 'jobs', 'statefulsets']);
  const { text } = await it.request(`${pods}?labelSelector=app%3Da`);
  assert.is(text.split(`"terminationGracePeriodSeconds":${long}`).length - 1, owners.size);
  assert.is(text.split(`"tolerationSeconds":${largest}`).length - 1, owners.size);
});

test('custom resources keep and check their digits', async ({ it }) => {
  const spec = {
    type: 'object',
    properties: {
      size: { type: 'integer', format: 'int64', minimum: 1, multipleOf: 3 },
      text: { type: 'string' },
      odd: { type: 'integer', format: 'int64', default: 5 },
    },
    'x-kubernetes-validations': [{ rule: `!has(self.size) || self.size != ${largest}`, message: 'not the largest' }],
  };
  const schema = { openAPIV3Schema: { type: 'object', properties: { spec } } };
  const additionalPrinterColumns = [{ name: 'Size', type: 'integer', jsonPath: '.spec.size' }];
  const versions = [{ name: 'v1', served: true, storage: true, schema, additionalPrinterColumns }];
  const names = { plural: 'counters', singular: 'counter', kind: 'Counter', listKind: 'CounterList' };
  const definition = {
    metadata: { name: 'counters.example.com' },
    spec: { group: 'example.com', scope: 'Namespaced', names, versions },
  };
  const client = it.api.client();
  await client.create(r.customResourceDefinitions, definition as never);
  const signal = AbortSignal.timeout(240_000);
  for await (const { object } of client.watch(r.customResourceDefinitions, { resourceVersion: '0', signal })) {
    const { metadata, status } = object as CustomResourceDefinition;
    if (
      metadata.name === 'counters.example.com' &&
      status?.conditions?.some(({ type, status: is }) => type === 'Established' && is === 'True')
    )
      break;
  }
  const make = (size: string, name = 'c') =>
    it.request(counters, {
      method: 'POST',
      headers: as('yaml'),
      body: `apiVersion: example.com/v1\nkind: Counter\nmetadata: {name: ${name}}\nspec:\n  size: ${size}\n`,
    });
  assert.match((await make(long)).text, `"size":${long}`);
  const refused = async (size: string) => (await make(size, 'd')).json<{ message: string }>().message;
  assert.match(await refused('9007199254740994'), 'spec.size in body should be a multiple of 3');
  assert.match(await refused(`-${long}`), `Invalid value: -${long}: spec.size in body should be greater than or equal to 1`);
  assert.match(await refused(largest), /multiple of 3|not the largest/);
  const table = await it.request(`${counters}/c`, { headers: { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' } });
  assert.match(table.text, `"cells":["c",${long}]`);
  const apply = `{"apiVersion":"example.com/v1","kind":"Counter","spec":{"odd":${long}}}`;
  const applied = await it.request(`${counters}/c?fieldManager=me&force=true`, {
    method: 'PATCH',
    headers: as('apply-patch+yaml'),
    body: apply,
  });
  assert.is(applied.code, 200, applied.text);
  assert.match(applied.text, `"odd":${long}`);
  assert.match(applied.text, `"size":${long}`);
});

test.run();
