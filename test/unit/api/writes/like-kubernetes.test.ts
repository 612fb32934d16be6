/** Rules, defaults and merges in which release 6004f112 differed from kube-apiserver. */

import * as assert from 'uvu/assert';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { encodeObject } from '../../../../src/api/objects/stored-objects.ts';
import { applyMergePatch } from '../../../../src/api/patches/merge-patch.ts';
import { suite } from '../../../support/uvu.ts';
import { examples } from '../kinds/examples.ts';
import { kindOf } from '../kinds/support.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

// biome-ignore lint/suspicious/noExplicitAny: objects of any kind
type Json = any;

const test = suite('like Kubernetes');
let it: ListeningApi;
test.before(async () => {
  it = await listeningApi({ kinds });
});
test.after(() => it.close());

const [merge, strategic, apply] = ['merge-patch+json', 'strategic-merge-patch+json', 'apply-patch+yaml'];

async function request(method: string, path: string, object: Json, type = 'json', agent = 'operator/1') {
  const headers = { 'content-type': `application/${type}`, 'user-agent': agent };
  const response = await it.request(path, { method, headers, body: JSON.stringify(object) });
  const body = response.json<Json>();
  const fields: string[] = body.details?.causes?.map(({ field }: Json) => field) ?? [];
  return { code: response.code, body, fields, warning: String(response.headers.warning) };
}

let count = 0;

/** The kind's example with `changes` merged in, under a new name. */
function example(kind: string, changes: Json = {}) {
  const { group, versions, namespaced, plural } = kindOf(kind);
  const apiVersion = [group, versions[0].name].filter(Boolean).join('/');
  const name = `a${++count}`;
  const collection = `/${group ? 'apis' : 'api'}/${apiVersion}${namespaced ? '/namespaces/default' : ''}/${plural}`;
  const object: Json = applyMergePatch({ apiVersion, kind, metadata: { name }, ...examples[kind]!.fields }, changes);
  return { object, collection, path: `${collection}/${name}`, key: `/registry/${group || 'core'}/${plural}/default/${name}` };
}

async function create(kind: string, changes?: Json, agent?: string) {
  const made = example(kind, changes);
  return { ...made, ...(await request('POST', made.collection, made.object, 'json', agent)) };
}

const container = (fields: Json) => ({ spec: { containers: [{ name: 'web', image: 'web:1', ...fields }] } });
const volume = (source: Json) => ({ spec: { volumes: [{ name: 'v', ...source }] } });
const annotated = (key: string, value: string) => ({ metadata: { annotations: { [key]: value } } });
const variable = (valueFrom: Json) => container({ env: [{ name: 'A', valueFrom }] });
const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const appArmor = 'container.apparmor.security.beta.kubernetes.io/web';
const hostSysctl = { hostNetwork: true, securityContext: { sysctls: [{ name: 'net.core.somaxconn', value: '1' }] } };

const refused: [kind: string, changes: Json, field: string][] = [
  ['Pod', { spec: hostSysctl }, 'spec.securityContext.sysctls[0].name'],
  ['Pod', { spec: { os: { name: 'windows' }, hostPID: true } }, 'spec.hostPID'],
  ['Pod', { spec: { securityContext: { windowsOptions: { hostProcess: true } } } }, 'spec.hostNetwork'],
  [
    'Pod',
    container({ securityContext: { windowsOptions: { runAsUserName: 'a/b' } } }),
    'spec.containers[0].securityContext.windowsOptions.runAsUserName',
  ],
  ['Pod', { spec: { hostnameOverride: '' } }, 'spec.hostnameOverride'],
  ['Pod', container({ restartPolicy: '' }), 'spec.containers[0].restartPolicy'],
  [
    'Pod',
    variable({ fieldRef: { apiVersion: 'v2', fieldPath: 'metadata.name' } }),
    'spec.containers[0].env[0].valueFrom.fieldRef.fieldPath',
  ],
  [
    'Pod',
    variable({ resourceFieldRef: { resource: 'limits.memory', divisor: '1024' } }),
    'spec.containers[0].env[0].valueFrom.resourceFieldRef.divisor',
  ],
  ['Pod', volume({ iscsi: { targetPortal: 'a', iqn: 'a', lun: 1 } }), 'spec.volumes[0].iscsi.iqn'],
  ['Pod', volume({ azureDisk: { diskName: 'a', diskURI: 'a' } }), 'spec.volumes[0].azureDisk.diskURI'],
  [
    'Pod',
    volume({ ephemeral: { volumeClaimTemplate: { metadata: { name: 'a' }, spec: claimSpec } } }),
    'spec.volumes[0].ephemeral.volumeClaimTemplate.metadata.name',
  ],
  [
    'Pod',
    annotated('controller.kubernetes.io/pod-deletion-cost', 'high'),
    'metadata.annotations[controller.kubernetes.io/pod-deletion-cost]',
  ],
  ['Pod', annotated(appArmor, 'strict'), `metadata.annotations[${appArmor}]`],
  ['Job', { spec: { completionMode: '' } }, 'spec.completionMode'],
  ['ResourceSlice', { spec: { devices: [{ name: 'a', taints: [{ key: 'a' }] }] } }, 'spec.devices[0].taints[0].effect'],
  ['PersistentVolumeClaim', { spec: { dataSourceRef: { kind: 'Pod', name: 'a' } } }, 'spec.dataSourceRef'],
  ['PersistentVolumeClaim', { spec: { volumeMode: '' } }, 'spec.volumeMode'],
  ['StorageClass', { allowedTopologies: [{}] }, 'allowedTopologies[0].matchLabelExpressions'],
  [
    'VolumeAttachment',
    { spec: { source: { persistentVolumeName: null, inlineVolumeSpec: {} } } },
    'spec.source.inlineVolumeSpec.csi',
  ],
  ['Service', { spec: { type: 'ClusterIP', externalTrafficPolicy: 'Cluster' } }, 'spec.externalTrafficPolicy'],
  [
    'Ingress',
    { spec: { defaultBackend: { service: null, resource: { kind: 'a/b', name: 'a' } } } },
    'spec.defaultBackend.resource.kind',
  ],
  ['IngressClass', { spec: { controller: 'example.com/a b' } }, 'spec.controller'],
  ['EndpointSlice', { addressType: 'FQDN', endpoints: [{ addresses: ['a'] }] }, 'endpoints[0].addresses[0]'],
  ['RuntimeClass', { scheduling: { tolerations: [{ key: 'a' }, { key: 'a' }] } }, 'scheduling.tolerations[1]'],
  ['ValidatingAdmissionPolicy', { spec: { paramKind: { apiVersion: 'a/b/c', kind: 'A' } } }, 'spec.paramKind.apiVersion'],
];

for (const [kind, changes, field] of refused) {
  test(`a ${kind} is refused for ${field}`, async () => {
    const { fields, body } = await create(kind, changes);
    assert.ok(fields.includes(field), JSON.stringify(body));
  });
}

const refusedStatuses: [kind: string, status: Json, field: string][] = [
  ['Pod', { hostIP: '10.0.0.1', hostIPs: [{ ip: '10.0.0.2' }] }, 'status.hostIPs[0].ip'],
  ['Pod', { conditions: [{ type: 'Not Valid', status: 'True' }] }, 'status.conditions[0].Type'],
  ['Pod', { extendedResourceClaimStatus: { resourceClaimName: 'a' } }, 'status.extendedResourceClaimStatus.requestMappings'],
  ['PersistentVolumeClaim', { allocatedResources: { cpu: '1' } }, 'status.allocatedResources'],
  [
    'PodDisruptionBudget',
    { conditions: [{ type: 'A', status: 'True', reason: 'B' }] },
    'status.conditions[0].lastTransitionTime',
  ],
  ['Ingress', { loadBalancer: { ingress: [{ hostname: '10.0.0.1' }] } }, 'status.loadBalancer.ingress[0].hostname'],
  ['CertificateSigningRequest', { conditions: [{ type: 'Approved', status: 'True' }] }, 'status.conditions'],
];

for (const [kind, status, field] of refusedStatuses) {
  test(`the status of a ${kind} is refused for ${field}`, async () => {
    const { path } = await create(kind);
    assert.equal((await request('PATCH', `${path}/status`, { status }, merge)).fields, [field]);
  });
}

test('what Kubernetes accepts is accepted', async () => {
  const template = { spec: { template: { spec: { containers: [{ name: 'web', image: ' ' }] } } } };
  assert.is((await create('Deployment', template)).code, 201);
  assert.is((await create('Lease', { metadata: { finalizers: ['short'] } })).code, 201);
});

test('a container that has ended for good stays so', async () => {
  const { path } = await create('Pod', { spec: { ...container({}).spec, restartPolicy: 'Never' } });
  const report = (state: Json) =>
    request('PATCH', `${path}/status`, { status: { containerStatuses: [{ name: 'web', state }] } }, merge);
  assert.is((await report({ terminated: { exitCode: 0 } })).code, 200);
  assert.equal((await report({ running: {} })).fields, ['status.containerStatuses[0].state']);
});

test('a workload that an earlier release accepted can change, and gets its pods', async () => {
  const { path, body } = await create('Deployment', { spec: { template: { spec: hostSysctl } } }, 'kontiki');
  assert.is((await request('PATCH', path, { spec: { replicas: 5 } }, merge)).code, 200);
  assert.is((await create('Pod', { spec: body.spec.template.spec }, 'kontiki')).code, 201);
});

test('a stored pod without a newer default can be updated', async () => {
  const { path, key, body } = await create('Pod', volume({ rbd: { monitors: ['a'], image: 'a' } }));
  assert.is(body.spec.volumes[0].rbd.pool, 'rbd');
  const old = JSON.parse(Buffer.from(it.store.get(key)!.value).toString());
  delete old.spec.volumes[0].rbd.pool;
  await it.store.write({ conditions: [], operations: [{ type: 'put', key, value: encodeObject(old) }] });
  assert.is((await request('PATCH', path, { metadata: { labels: { a: 'b' } } }, merge)).code, 200);
});

test('a Job keeps its generated labels', async () => {
  const { path } = await create('Job', { spec: { suspend: true } });
  const patch = { spec: { template: { metadata: { labels: { 'job-name': 'other' } } } } };
  assert.equal((await request('PATCH', path, patch, merge)).fields, ['spec.template.metadata.labels[job-name]']);
});

test('defaults', async () => {
  const strategyOf = async (updateStrategy: Json) =>
    (await create('StatefulSet', { spec: { updateStrategy } })).body.spec.updateStrategy;
  assert.equal(await strategyOf(null), { type: 'RollingUpdate', rollingUpdate: { partition: 0, maxUnavailable: 1 } });
  assert.equal(await strategyOf({ type: 'RollingUpdate' }), { type: 'RollingUpdate' });
  assert.is((await create('Pod', container({ image: 'UPPER' }))).body.spec.containers[0].imagePullPolicy, 'IfNotPresent');
  const { body } = await create('PersistentVolumeClaim', { spec: { dataSource: { kind: 'Pod', name: 'a' } } });
  assert.is(body.spec.dataSource, undefined);
  assert.is((await create('Lease', { spec: { strategy: 'OldestEmulationVersion' } })).body.spec.strategy, undefined);
});

test('warnings', async () => {
  const nodeSelector = { 'node-role.kubernetes.io/master': '' };
  assert.match((await create('Pod', { spec: { nodeSelector } })).warning, 'node-role.kubernetes.io/control-plane');
  assert.match(
    (await create('EndpointSlice', { addressType: 'FQDN', endpoints: null })).warning,
    'FQDN endpoints are deprecated',
  );
});

test('the rules of a Role that was created without any have no manager', async () => {
  const { path, object } = await create('Role', { rules: null });
  const rules = [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }];
  assert.is((await request('PATCH', `${path}?fieldManager=other`, { ...object, rules }, apply)).code, 200);
});

test('a strategic merge patch takes a new list as it is', async () => {
  const { path } = await create('Deployment');
  const env = [
    { name: 'A', value: '1' },
    { name: 'A', value: '$(A)2' },
  ];
  const { body } = await request(
    'PATCH',
    path,
    { spec: { template: { spec: { initContainers: [{ name: 'b', image: 'b', env }] } } } },
    strategic,
  );
  assert.equal(body.spec.template.spec.initContainers[0].env, env);
});

test('a merge patch removes nulls from the items of a list', async () => {
  const { path } = await create('LimitRange');
  const limits = [{ type: 'Container', max: { cpu: '2' }, defaultRequest: { cpu: null } }];
  assert.equal((await request('PATCH', path, { spec: { limits } }, merge)).body.spec.limits[0].defaultRequest, { cpu: '2' });
  await request('DELETE', path, {});
});

test('an applied item replaces all items with its key', async () => {
  const env = [
    { name: 'A', value: '1' },
    { name: 'A', value: '2' },
  ];
  const { path, object } = await create('PodTemplate', { template: container({ env }) });
  const config = { ...object, template: container({ env: [{ name: 'A' }] }) };
  const { body } = await request('PATCH', `${path}?fieldManager=other&force=true`, config, apply);
  assert.equal(body.template.spec.containers[0].env, [{ name: 'A' }]);
});

test('ReadWriteOncePod may be repeated', async () => {
  assert.is(
    (await create('PersistentVolumeClaim', { spec: { accessModes: ['ReadWriteOncePod', 'ReadWriteOncePod'] } })).code,
    201,
  );
});

test('only our own controller moves the start of a Job back', async () => {
  const { path } = await create('Job');
  const start = (year: number) => request('PATCH', `${path}/status`, { status: { startTime: `${year}-01-01T00:00:00Z` } }, merge);
  assert.is((await start(2026)).code, 200);
  assert.equal((await start(2025)).fields, ['status.startTime']);
});

test.run();
