/** Responses to deletions. Typed clients reject a response of the wrong kind. */

import * as assert from 'uvu/assert';
import { suite } from '../../../support/uvu.ts';
import { at, configMap, patch, pod, podSpec, post, remove } from '../bad-input/case.ts';
import { type HttpResponse, type ListeningApi, listeningApi } from '../listening.ts';

const test = suite<{ it: ListeningApi }>('answers of deletions');
test.before(async (context) => {
  context.it = await listeningApi();
});
test.after(async ({ it }) => it.close());

interface Shown {
  kind: string;
  code?: number;
  details?: { kind: string };
  metadata: { deletionGracePeriodSeconds?: number; finalizers?: string[] };
}

async function made(it: ListeningApi, path: string, body: object): Promise<void> {
  const { path: to, ...request } = post(path, body);
  const { code, text } = await it.request(to, request);
  assert.is(code, 201, text);
}

const deleted = (it: ListeningApi, path: string): Promise<HttpResponse> => {
  const { path: to, ...request } = remove(path);
  return it.request(to, request);
};

test('most kinds answer with a status, without a code', async ({ it }) => {
  await made(it, at.configMaps, configMap('a'));
  const { kind, details, code } = (await deleted(it, `${at.configMaps}/a`)).json() as unknown as Shown;
  assert.equal([kind, details?.kind, code], ['Status', 'configmaps', undefined]);
});

for (const [kind, path, spec] of [
  ['DeviceClass', '/apis/resource.k8s.io/v1/deviceclasses', {}],
  ['ResourceClaim', '/apis/resource.k8s.io/v1/namespaces/default/resourceclaims', {}],
  ['ResourceClaimTemplate', '/apis/resource.k8s.io/v1/namespaces/default/resourceclaimtemplates', { spec: {} }],
] as const) {
  test(`a ${kind} answers with itself`, async ({ it }) => {
    await made(it, path, { metadata: { name: 'a' }, spec });
    assert.is(((await deleted(it, `${path}/a`)).json() as unknown as Shown).kind, kind);
  });
}

test('a pod that goes at once shows that it had no grace', async ({ it }) => {
  await made(it, at.pods, pod(podSpec(), 'a'));
  const { metadata } = (await deleted(it, `${at.pods}/a?gracePeriodSeconds=0`)).json() as unknown as Shown;
  assert.is(metadata.deletionGracePeriodSeconds, 0);
});

test('removing the last finalizer returns the object without it', async ({ it }) => {
  await made(it, at.configMaps, { metadata: { name: 'held', finalizers: ['example.com/wait'] } });
  await deleted(it, `${at.configMaps}/held`);
  const { path, ...request } = patch(`${at.configMaps}/held`, 'merge', { metadata: { finalizers: null } });
  const { metadata } = (await it.request(path, request)).json() as unknown as Shown;
  assert.is(metadata.finalizers, undefined);
  assert.is((await it.request(path)).code, 404);
});

test('deleting a job without a propagation policy warns about its pods', async ({ it }) => {
  const warnings: unknown[] = [];
  for (const query of ['', '?propagationPolicy=Orphan', '?propagationPolicy=Background']) {
    await made(it, at.jobs, { metadata: { name: 'a' }, spec: { template: { spec: podSpec({ restartPolicy: 'Never' }) } } });
    warnings.push((await deleted(it, `${at.jobs}/a${query}`)).headers.warning);
    const { path, ...request } = patch(`${at.jobs}/a`, 'merge', { metadata: { finalizers: null } });
    await it.request(path, request);
  }
  const text =
    'child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning';
  assert.equal(warnings, [`299 - "${text}"`, undefined, undefined]);
});

test.run();
