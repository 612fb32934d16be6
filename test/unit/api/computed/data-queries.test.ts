import * as assert from 'uvu/assert';
import { configMapCertificates, secretCertificates } from '../../../../src/api/computed/data-certificates.ts';
import { kinds } from '../../../../src/api/kinds/index.ts';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { type Certificates, certificatesPath, type UsedBy, usedByPath } from '../../../../src/machinery/objects/data-reports.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { backendTlsPolicies, gateways } from '../../../../src/routing/gateway/resources.ts';
import { middlewares } from '../../../../src/routing/traefik/types.ts';
import { suite } from '../../../support/uvu.ts';
import { testCa } from '../certificates.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const test = suite('the users and certificates of ConfigMaps and Secrets');
let it: ListeningApi;

const create = (resource: r.Resource, name: string, rest: object, namespace = 'default') =>
  it.api
    .client()
    .create(
      resource,
      { ...rest, metadata: { name, ...(rest as Partial<KubeObject>).metadata } },
      resource.namespaced ? { namespace } : {},
    );

const request = (path: string, resource: string, name: string, user?: string) =>
  it.request(`${path}?resource=${resource}&namespace=default&name=${name}`, {
    headers: user ? { 'impersonate-user': user } : {},
  });

const lines = ({ kinds }: UsedBy) =>
  kinds.flatMap(({ kind, items }) =>
    items.map(({ namespace = '', name, uses }) => `${kind} ${namespace}/${name}: ${uses.join()}`),
  );

const container = { name: 'c', image: 'i' };
const gateway = (tls: object, rest: object = {}) => ({
  spec: { gatewayClassName: 'any', listeners: [{ name: 'web', port: 443, protocol: 'HTTPS', tls }], ...rest },
});

test.before(async () => {
  it = await listeningApi({ kinds });
  await create(r.namespaces, 'other', {});
  await create(r.serviceAccounts, 'robot', { secrets: [{ name: 'x' }] });

  const rules = [
    { apiGroups: ['', gateways.group], resources: ['pods', 'gateways'], verbs: ['list'] },
    { apiGroups: [''], resources: ['secrets'], resourceNames: ['mine'], verbs: ['get'] },
  ];
  await create(r.roles, 'ann', { rules });
  await create(r.roleBindings, 'ann', {
    roleRef: { apiGroup: r.rbacGroup, kind: 'Role', name: 'ann' },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
});

test.after(() => it.close());

test('each kind of reference is found, and an owner stands for its ReplicaSets', async () => {
  const spec = {
    initContainers: [{ ...container, name: 'init', envFrom: [{ secretRef: { name: 'x' } }] }],
    containers: [container],
    volumes: [{ name: 'v', projected: { sources: [{ secret: { name: 'x' } }, { configMap: { name: 'x' } }] } }],
  };
  const labels = { app: 'web' };
  const workload = { spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } } };
  const { uid } = (await create(r.deployments, 'web', workload)).metadata;
  const metadata = { ownerReferences: [{ apiVersion: 'apps/v1', kind: 'Deployment', name: 'web', uid }] };
  await create(r.replicaSets, 'web-1', { ...workload, metadata });
  await create(r.deployments, 'namesake', workload, 'other');
  await create(r.pods, 'web-1-a', { spec, metadata });
  const pulling = { restartPolicy: 'Never', containers: [container], imagePullSecrets: [{ name: 'x' }] };
  await create(r.cronJobs, 'nightly', { spec: { schedule: '@daily', jobTemplate: { spec: { template: { spec: pulling } } } } });

  const rules = [{ host: 'a.example' }];
  const annotations = { 'nginx.ingress.kubernetes.io/auth-type': 'basic', 'nginx.ingress.kubernetes.io/auth-secret': 'x' };
  await create(r.ingresses, 'site', { spec: { rules, tls: [{ secretName: 'x' }] } });
  await create(r.ingresses, 'login', { spec: { rules }, metadata: { annotations } });
  await create(middlewares[0]!, 'login', { spec: { basicAuth: { secret: 'x' } } });
  const caCertificateRefs = [{ group: '', kind: 'ConfigMap', name: 'x' }];
  await create(
    gateways,
    'own',
    gateway({ certificateRefs: [{ name: 'x' }] }, { tls: { frontend: { default: { validation: { caCertificateRefs } } } } }),
  );
  await create(gateways, 'far', gateway({ certificateRefs: [{ name: 'x', namespace: 'default' }] }), 'other');
  await create(gateways, 'namesake', gateway({ certificateRefs: [{ name: 'x' }] }), 'other');
  const targetRefs = [{ group: '', kind: 'Service', name: 'web' }];
  await create(backendTlsPolicies, 'web', { spec: { targetRefs, validation: { hostname: 'web', caCertificateRefs } } });

  const csi = { driver: 'disks.example', volumeHandle: 'h', nodeStageSecretRef: { namespace: 'default', name: 'x' } };
  await create(r.persistentVolumes, 'disk', { spec: { accessModes: ['ReadWriteOnce'], capacity: { storage: '1Gi' }, csi } });
  const parameters = {
    'csi.storage.k8s.io/provisioner-secret-name': 'x',
    'csi.storage.k8s.io/provisioner-secret-namespace': 'default',
  };
  await create(r.storageClasses, 'disks', { provisioner: csi.driver, parameters });

  const secret = (await request(usedByPath, 'secrets', 'x')).json<UsedBy>();
  assert.equal(secret.forbidden, []);
  assert.equal(lines(secret), [
    'Deployment default/web: environment,volume',
    'CronJob default/nightly: image pull secret',
    'Pod default/web-1-a: environment,volume',
    'ServiceAccount default/robot: mountable secret',
    'Ingress default/login: authentication',
    'Ingress default/site: TLS certificate',
    'Gateway default/own: TLS certificate',
    'Gateway other/far: TLS certificate',
    'Middleware default/login: authentication',
    'PersistentVolume /disk: CSI driver',
    'StorageClass /disks: CSI driver',
  ]);
  assert.equal(lines((await request(usedByPath, 'configmaps', 'x')).json()), [
    'Deployment default/web: volume',
    'Pod default/web-1-a: volume',
    'Gateway default/own: CA certificate',
    'BackendTLSPolicy default/web: CA certificate',
  ]);
});

test('a caller gets only what they may list, and the kinds that they may not', async () => {
  const report = (await request(usedByPath, 'secrets', 'x', 'ann')).json<UsedBy>();
  assert.equal(lines(report), ['Pod default/web-1-a: environment,volume', 'Gateway default/own: TLS certificate']);

  const where = (kind: string) => report.forbidden.find((one) => one.kind === kind)?.where;
  assert.equal(['Pod', 'Gateway', 'Deployment', 'PersistentVolume'].map(where), [undefined, 'elsewhere', 'anywhere', 'anywhere']);
  assert.is((await request(usedByPath, 'pods', 'x')).code, 400);
  assert.is((await request(usedByPath, 'secrets', '')).code, 400);
});

test('many users are counted', async () => {
  for (let index = 0; index < 22; index++) await create(r.serviceAccounts, `a${index}`, { imagePullSecrets: [{ name: 'many' }] });
  const [accounts] = (await request(usedByPath, 'secrets', 'many')).json<UsedBy>().kinds;
  assert.equal([accounts?.items.length, accounts?.more], [20, 2]);
});

test('certificates need the right to read that Secret, and the answer has nothing else of its values', async () => {
  const stringData = { 'tls.crt': it.admin.cert, 'tls.key': it.admin.key };
  for (const name of ['mine', 'theirs']) await create(r.secrets, name, { type: 'kubernetes.io/tls', stringData });

  const response = await request(certificatesPath, 'secrets', 'mine', 'ann');
  assert.equal(
    response.json<Certificates>().keys.map(({ key }) => key),
    ['tls.crt'],
  );
  assert.not.match(response.text, it.admin.key.split('\n')[1]!);
  assert.is((await request(certificatesPath, 'secrets', 'theirs', 'ann')).code, 403);
});

test('each certificate of a chain is described, also beside a broken one', async () => {
  const { ca, issue } = await testCa();
  const { cert, key } = await issue('CN=shop, O=Shop', ['shop.example', 'a, DNS:b']);
  const of = (chain: string, privateKey = key) =>
    secretCertificates({
      ...{ apiVersion: 'v1', kind: 'Secret', metadata: { name: 's' } },
      type: 'kubernetes.io/tls',
      data: { 'tls.crt': btoa(chain), 'tls.key': btoa(privateKey) },
    });
  const subjects = ({ keys }: Certificates) =>
    keys.flatMap(({ items }) => items.map((one) => (one.state === 'read' ? one.subject : one.state)));

  const whole = of(`${cert}\n${ca}`);
  const leaf = whole.keys[0]?.items[0];
  assert.equal([subjects(whole), whole.unusable], [['CN=shop, O=Shop', 'CN=test-ca'], undefined]);
  assert.ok(leaf?.state === 'read');
  assert.equal([leaf.names.length, ...leaf.names.slice(0, 2)], [3, '127.0.0.1', 'shop.example']);
  assert.equal([leaf.issuer, Math.round((leaf.notAfterMs - leaf.notBeforeMs) / 3_600_000)], ['CN=test-ca', 24]);

  assert.equal(subjects(of(`${cert.slice(0, 200)}\n${ca}`)), ['unreadable', 'CN=test-ca']);
  for (const broken of [of('no PEM'), of(cert.slice(0, 200)), of(cert, it.admin.key)]) assert.ok(broken.unusable);

  const script = "grep -c -- '-----BEGIN CERTIFICATE-----'";
  const { keys } = configMapCertificates({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'c' },
    data: { bundle: `${ca}\n`.repeat(200), script },
  });
  assert.equal(
    keys.map(({ key, items, more }) => [key, items.length, more]),
    [['bundle', 10, 190]],
  );
});

test.run();
