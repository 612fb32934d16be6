/** Limits on the values of bodies and objects, and on what a response lists about them. */
import * as assert from 'uvu/assert';
import { encodeObject } from '../../../../src/api/objects/stored-objects.ts';
import { countValuesInText } from '../../../../src/machinery/bodies/json-text.ts';
import { countValues } from '../../../../src/machinery/bodies/value-count.ts';
import type { Status } from '../../../../src/machinery/values/status.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const test = suite<{ it: ListeningApi }>('object size');
test.before(async (context) => {
  context.it = await listeningApi();
});
test.after(({ it }) => it.close());

const configMaps = '/api/v1/namespaces/default/configmaps';
const pods = '/api/v1/namespaces/default/pods';
const listOf = <T>(count: number, item: (name: string) => T) => Array.from({ length: count }, (_, index) => item(`a${index}`));
const keys = (count: number, value = '') => Object.fromEntries(listOf(count, (name) => [name, value]));
const finalizers = (count: number) => listOf(count, (name) => `example.com/${name}`);

function send(it: ListeningApi, path: string, body: unknown, patch?: string) {
  const headers = { 'content-type': `application/${patch ?? 'json'}` };
  return it.request(path, { method: patch ? 'PATCH' : 'POST', headers, body: JSON.stringify(body) });
}

test('a text has as many values as its parsed form', () => {
  for (const text of ['1', '[ ]', '{"a,[":"\\\\","b":[{},[1,"\\",{"],{ "c" : null }]}']) {
    assert.is(countValuesInText(text), countValues(JSON.parse(text)).values, text);
  }
});

test('a refusal names the limit', async ({ it }) => {
  const metadata = { name: 'a' };
  const cases: [string, object, string][] = [
    [configMaps, { metadata, unknown: Array(250_000).fill(0) }, '250000 values'],
    [configMaps, { metadata, data: keys(50_000) }, '50000 values'],
    [configMaps, { metadata: { ...metadata, finalizers: finalizers(20_001) } }, '20000 list items'],
    [pods, { metadata, spec: { containers: listOf(1_001, (name) => ({ name })) } }, '1000 containers'],
  ];
  for (const [path, body, limit] of cases) {
    const { code, text } = await send(it, path, body);
    assert.is(code, 413);
    assert.match(text, limit);
  }
});

test('a stored object that is over a limit can be changed and deleted, but cannot grow much', async ({ it }) => {
  const metadata = { name: 'old', namespace: 'default', uid: 'old' };
  const value = encodeObject({ apiVersion: 'v1', kind: 'ConfigMap', metadata, data: keys(51_000) } as never);
  await it.store.write({ conditions: [], operations: [{ type: 'put', key: '/registry/core/configmaps/default/old', value }] });
  const patch = async (body: object) => (await send(it, `${configMaps}/old`, body, 'merge-patch+json')).code;
  assert.is(await patch({ data: { another: '' } }), 200);
  assert.is(await patch({ metadata: { labels: keys(200) } }), 413);
  assert.is((await it.request(`${configMaps}/old`, { method: 'DELETE' })).code, 200);
});

test('an apply lists its first conflicts', async ({ it }) => {
  const apply = (manager: string) => {
    const config = { apiVersion: 'v1', kind: 'ConfigMap', data: keys(2_000, manager) };
    return send(it, `${configMaps}/shared?fieldManager=${manager}`, config, 'apply-patch+yaml');
  };
  assert.is((await apply('a')).code, 201);
  assert.is((await apply('b')).json<Status>().details?.causes?.length, 1_000);
});

test('a flood of field errors gets 422', async ({ it }) => {
  const labels = Object.fromEntries(listOf(49_000, (name) => [`-/-${name}`, '-']));
  const { code, json } = await send(it, configMaps, { metadata: { name: 'a', labels } });
  assert.is(code, 422);
  assert.is(json<Status>().details?.causes?.length, 1_000);
});

test.run();
