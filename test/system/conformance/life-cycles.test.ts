/**
 * The lifecycle of every kind, as in the Kubernetes conformance tests: discovery, create, get, list by label, watch, patch,
 * update, the same for status, delete, and deletecollection.
 */
import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import { kinds } from '../../../src/api/kinds/index.ts';
import { statusSubresourcesOf } from '../../../src/api/subresource-table.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { groupOf, type KindDefinition } from '../../../src/machinery/resources/kind.ts';
import { test } from '../../support/uvu.ts';
import { examples, issuedCertificate } from '../../unit/api/kinds/examples.ts';
import { isStored } from '../../unit/api/kinds/support.ts';
import { type ListeningApi, listeningApi } from '../../unit/api/listening.ts';

type Loose = KubeObject & { status?: Record<string, unknown> };

const moment = '2026-01-02T03:04:05Z';
const conditions = [{ type: 'Tested', status: 'True', reason: 'Test', message: 'by hand', lastTransitionTime: moment }];
/** The status to write for kinds whose status has no conditions, or only certain ones. */
const reports: Record<string, Record<string, unknown>> = {
  CertificateSigningRequest: { certificate: issuedCertificate },
  CronJob: { lastScheduleTime: moment },
  Ingress: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } },
  PersistentVolume: { phase: 'Pending', message: 'by hand', reason: 'Test' },
  PodCertificateRequest: { conditions: [{ ...conditions[0], type: 'Failed' }] },
  ResourceClaim: { allocation: { devices: {} } },
  ResourceQuota: { hard: { pods: '7' } },
  VolumeAttachment: { attached: true },
};

/** A condition's second timestamp, which is served as null when unset. */
const unsetTimes: Record<string, string> = {
  Deployment: 'lastUpdateTime',
  Job: 'lastProbeTime',
  Node: 'lastHeartbeatTime',
  PersistentVolumeClaim: 'lastProbeTime',
  Pod: 'lastProbeTime',
};

let it: ListeningApi;
test.before(async () => {
  it = await listeningApi({ kinds });
});
test.after(() => it.close());

async function request<T = Loose>(method: string, path: string, body?: unknown, type = 'application/json'): Promise<T> {
  const sent = body === undefined ? {} : { headers: { 'content-type': type }, body: JSON.stringify(body) };
  const { code, text } = await it.request(path, { method, ...sent });
  if (code >= 300) throw new Error(`${method} ${path} → ${code} ${text}`);
  return JSON.parse(text) as T;
}

const merge = (path: string, body: unknown) => request('PATCH', path, body, 'application/merge-patch+json');

const patchTypes = {
  json: 'application/json-patch+json',
  merge: 'application/merge-patch+json',
  strategic: 'application/strategic-merge-patch+json',
  apply: 'application/apply-patch+yaml',
};

/** Sets fields in one part of an object, by each type of patch in turn. */
async function patch(path: string, object: Loose, part: 'metadata/labels' | 'status', fields: Record<string, unknown>) {
  const { apiVersion, kind } = object;
  const whole = part === 'status' ? { status: fields } : { metadata: { labels: fields } };
  const single = Object.entries(fields).map(([name, value]) => ({ op: 'add', path: `/${part}/${name}`, value }));
  for (const [type, contentType] of Object.entries(patchTypes)) {
    const query = `?fieldValidation=Strict${type === 'apply' ? '&fieldManager=test&force=true' : ''}`;
    await request('PATCH', `${path}${query}`, type === 'json' ? single : { apiVersion, kind, ...whole }, contentType);
  }
}

/** Deletes an object and removes its finalizers, since no controller runs here. */
async function remove(path: string): Promise<void> {
  const left = await request('DELETE', path);
  if (left.metadata?.finalizers) await merge(path, { metadata: { finalizers: null } });
  if (left.kind === 'Namespace') await request('PUT', `${path}/finalize`, { ...left, spec: { finalizers: [] } });
}

async function live(kind: KindDefinition): Promise<void> {
  const [version] = kind.versions;
  const group = groupOf(kind, version);
  const root = group ? `/apis/${group}/${version.name}` : `/api/${version.name}`;
  const collectionPath = `${root}${kind.namespaced ? '/namespaces/default' : ''}/${kind.plural}`;
  const { name = 'example', fields } = examples[kind.kind]!;
  const path = `${collectionPath}/${name}`;
  const labels = { life: kind.plural };
  const selection = `?labelSelector=life%3D${kind.plural}`;
  const listed = async () => {
    const { items } = await request<{ items: Loose[] }>('GET', `${root}/${kind.plural}${selection}`);
    return items.map(({ metadata }) => metadata.name);
  };
  const watch = await it.open(`${collectionPath}${selection}&watch=true&resourceVersion=${it.store.revision}`);
  const lines = createInterface({ input: watch })[Symbol.asyncIterator]();
  const eventsOfLife = async () => {
    const types: string[] = [];
    while (types.at(-1) !== 'DELETED') types.push(JSON.parse((await lines.next()).value ?? '{}').type);
    return types;
  };

  const made = await request('POST', collectionPath, { ...fields, metadata: { name, labels } });
  assert.is((await request('GET', path)).metadata.uid, made.metadata.uid);
  assert.equal(await listed(), [name]);
  await patch(path, made, 'metadata/labels', { patched: 'yes' });
  const patched = await request('GET', path);
  await request('PUT', path, { ...patched, metadata: { ...patched.metadata, annotations: { replaced: 'yes' } } });
  const { metadata } = await request('GET', path);
  assert.is(`${metadata.labels?.patched} ${metadata.annotations?.replaced}`, 'yes yes');

  if (statusSubresourcesOf(kind).includes('status')) {
    const report = reports[kind.kind] ?? { conditions };
    const unset = unsetTimes[kind.kind];
    const expected = unset ? { conditions: conditions.map((condition) => ({ ...condition, [unset]: null })) } : report;
    const reported = async () => {
      const { status = {} } = await request('GET', `${path}/status`);
      for (const [field, value] of Object.entries(expected)) assert.equal(status[field], value, `status.${field}`);
    };
    await patch(`${path}/status`, made, 'status', report);
    await reported();
    await request('PUT', `${path}/status`, await request('GET', path));
    await reported();
  }

  await remove(path);
  assert.is((await it.request(path)).code, 404);
  const [first, ...later] = await eventsOfLife();
  assert.is(first, 'ADDED');
  assert.ok(later.length >= 3 && later.slice(0, -1).every((type) => type === 'MODIFIED'), later.join());
  watch.destroy();

  if (kind.verbs) return; // Namespaces have no deletecollection.
  await request('POST', collectionPath, { ...fields, metadata: { name, labels } });
  // Where any name is allowed, an object without the label must survive.
  const other = examples[kind.kind]!.name ? undefined : `${collectionPath}/other`;
  if (other) await request('POST', collectionPath, { ...fields, metadata: { name: 'other' } });
  await request('DELETE', `${collectionPath}${selection}`);
  for (const left of await listed()) await merge(`${collectionPath}/${left}`, { metadata: { finalizers: null } });
  assert.equal(await listed(), []);
  if (other) await remove(other);
}

for (const kind of kinds.filter(isStored)) test(kind.kind, () => live(kind));

test.run();
