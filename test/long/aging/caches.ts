/** Requests that overflow the caches of one API server, and store nothing. Few large entries cost less than many small ones. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { get } from 'node:https';
import { json } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import * as assert from 'uvu/assert';
import { runConcurrently } from '../../../bench/measure.ts';
import { inDefault, until } from '../../../bench/one-node/waiting.ts';
import type { labAccess } from '../../../src/local-cluster/api.ts';
import type { NewObject } from '../../../src/machinery/client/client.ts';
import type { HttpClient } from '../../../src/machinery/client/http-client.ts';
import type { CustomResourceDefinition } from '../../../src/machinery/custom/definition.ts';
import type { JsonSchema } from '../../../src/machinery/custom/json-schema.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../src/machinery/values/status.ts';

const uniqueNames = (length: number) => Array.from({ length }, () => `aging-${randomUUID()}`);
const post = async (client: HttpClient, path: string, body: object) => json(await client.stream('POST', path, body));

/** Each call replaces all entries. */
export async function fillApiCaches(client: HttpClient): Promise<void> {
  await verifyTokens(client);
  await compileExpressions(client);
  await compilePatterns(client);
}

/** Series outlive their CRDs. Each version leaves six. */
export async function fillMetricSeries(client: HttpClient, series: number): Promise<void> {
  const versions = Array.from({ length: 100 }, (_, index) => `v${index + 1}`);
  for (let left = series; left > 0; left -= 6 * versions.length) {
    const created = await client.create(r.customResourceDefinitions, definition(versions, {}));
    await until(() => client.list(r.definedResource(created)));

    await runConcurrently(16, versions.length, async (index) => {
      const resource = { ...r.definedResource(created), version: versions[index]! };
      await client.list(resource);
      await client.list(resource, inDefault);
      await ifFound(client.get(resource, 'missing', inDefault));
      await ifFound(client.get(resource, 'missing', { ...inDefault, subresource: 'status' }));
      await ifFound(client.patch(resource, 'missing', 'merge', {}, inDefault));
      await ifFound(client.delete(resource, 'missing', inDefault));
    });
    await client.delete(r.customResourceDefinitions, created.metadata.name);
  }
}

export async function fillSchemaCaches(client: HttpClient): Promise<void> {
  await runConcurrently(8, 1_000, async () => {
    await client.create(r.customResourceDefinitions, definition(['v1'], { [randomUUID()]: { type: 'string' } }), {
      dryRun: true,
    });
  });

  const { paths } = (await json(await client.stream('GET', '/openapi/v3'))) as { paths: object };
  for (const path of Object.keys(paths)) await finished((await client.stream('GET', `/openapi/v3/${path}`)).resume());
}

export async function sendAcceptHeaders({ url, ...tls }: ReturnType<typeof labAccess>): Promise<void> {
  for (const name of uniqueNames(64)) {
    const headers = { accept: `application/json, application/${name}` };
    const [response] = await once(get(`${url}/api/v1/namespaces/default`, { ...tls, headers, agent: false }), 'response');
    await finished(response.resume());
  }
}

function verifyTokens(client: HttpClient): Promise<void> {
  const audiences = uniqueNames(64);
  return runConcurrently(8, 180, async () => {
    const issued = await post(client, '/api/v1/namespaces/default/serviceaccounts/default/token', { spec: { audiences } });
    const { token } = (issued as { status: { token: string } }).status;
    const review = await client.create(r.tokenReviews, { metadata: {}, spec: { token, audiences } });
    assert.ok(review.status?.authenticated);
  });
}

async function compileExpressions(client: HttpClient): Promise<void> {
  const comparisons = () => uniqueNames(10).map((name) => `request.name == '${name}'`);
  const webhooks = uniqueNames(3).map((name) => ({
    name: `${name}.example.com`,
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    clientConfig: { service: { namespace: 'default', name } },
    matchConditions: uniqueNames(64).map((name) => ({ name, expression: comparisons().join(' || ') })),
  }));

  const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations?dryRun=All';
  await post(client, path, { metadata: { name: 'aging' }, webhooks });
}

async function compilePatterns(client: HttpClient): Promise<void> {
  const properties = Object.fromEntries(uniqueNames(600).map((name) => [name, { type: 'string', pattern: `^${name}$` }]));
  await client.create(r.customResourceDefinitions, definition(['v1'], properties), { dryRun: true });
}

function definition(versionNames: string[], properties: Record<string, JsonSchema>): NewObject<CustomResourceDefinition> {
  const group = `${randomUUID()}.example.com`;
  const schema = { openAPIV3Schema: { type: 'object', properties } };
  const versions = versionNames.map((name) => ({
    name,
    served: true,
    storage: name === 'v1',
    subresources: { status: {} },
    schema,
  }));
  return {
    metadata: { name: `things.${group}` },
    spec: { group, scope: 'Namespaced', names: { kind: 'Thing', plural: 'things' }, versions },
  };
}
