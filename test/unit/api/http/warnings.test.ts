/** Writes that are accepted with a warning. */
import { generateKeyPairSync } from 'node:crypto';
import * as assert from 'uvu/assert';
import { suite } from '../../../support/uvu.ts';
import { at, configMap, deployment, pod, podSpec, post, template } from '../bad-input/case.ts';
import { testCa } from '../certificates.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const test = suite<{ it: ListeningApi }>('warnings');
test.before(async (context) => {
  context.it = await listeningApi();
});
test.after(async ({ it }) => it.close());

const header = (texts: string[]) => texts.map((text) => `299 - "${text.replace(/[\\"]/g, '\\$&')}"`).join(', ');
const labelAdvice = 'which can result in surprising behavior; a DNS label is recommended: [must not contain dots]';
const containers = (...more: object[]) => ({
  containers: more.map((one, i) => ({ name: `c${i}`, image: 'registry.test/a:1', ...one })),
});
const owner = { apiVersion: 'v1', kind: 'ConfigMap', name: 'o', uid: 'u1' };
const secret = (crt: string, key: string) => ({
  metadata: { name: 'pair' },
  type: 'kubernetes.io/tls',
  stringData: { 'tls.crt': crt, 'tls.key': key },
});

const table: [name: string, request: ReturnType<typeof post>, texts: string[]][] = [
  ['an ordinary pod', post(at.pods, pod(podSpec({}, { ports: [{ containerPort: 80 }], env: [{ name: 'A', value: '1' }] }))), []],
  [
    'a storage driver that wants SELinux contexts',
    post('/apis/storage.k8s.io/v1/csidrivers', configMap('driver.example.com', { spec: { seLinuxMount: true } })),
    ['spec.seLinuxMount: has no effect here: volumes are mounted without an SELinux context'],
  ],
  [
    'a CSI driver whose volume limit changes',
    post(
      '/apis/storage.k8s.io/v1/csidrivers',
      configMap('limit.example.com', { spec: { nodeAllocatableUpdatePeriodSeconds: 10 } }),
    ),
    ['spec.nodeAllocatableUpdatePeriodSeconds: has no effect here: the volume limit is read when the driver registers'],
  ],
  [
    'files that hide each other',
    post(
      at.pods,
      pod(
        podSpec({
          volumes: [
            { name: 'a', configMap: { name: 'c', items: ['x', 'x/y', 'xy'].map((path) => ({ key: 'k', path })) } },
            {
              name: 'b',
              projected: {
                sources: [{ serviceAccountToken: { path: 'f' } }, { secret: { name: 's', items: [{ key: 'k', path: 'f' }] } }],
              },
            },
          ],
        }),
      ),
    ),
    [
      'volume "a" (ConfigMap "c"): overlapping paths: "x/y" with "x"',
      'volume "b" (Projected): overlapping paths: "f" (Secret "s") with "f" (ServiceAccountToken)',
    ],
  ],
  [
    'a volume that no release since has',
    post(
      at.volumes,
      configMap('ceph', {
        spec: { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], rbd: { monitors: ['m'], image: 'i' } },
      }),
    ),
    ['spec.rbd: deprecated in v1.28, non-functional in v1.31+'],
  ],
  [
    'a pod with a dot',
    post(at.pods, pod(podSpec(), 'a.b')),
    [`metadata.name: this is used in the Pod's hostname, ${labelAdvice}`],
  ],
  [
    'a deployment with a dot and an old node label',
    post(at.deployments, deployment({ template: template({ nodeSelector: { 'beta.kubernetes.io/os': 'linux' } }) }, 'a.b')),
    [
      `metadata.name: this is used in Pod names and hostnames, ${labelAdvice}`,
      'spec.template.spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use "kubernetes.io/os" instead',
    ],
  ],
  [
    'a variable twice',
    post(
      at.pods,
      pod(
        podSpec(
          {},
          {
            env: [
              { name: 'A', value: '1' },
              { name: 'A', value: '$(A)2' },
              { name: 'A', value: '3' },
            ],
          },
        ),
      ),
    ),
    ['spec.containers[0].env[2]: hides previous definition of "A", which may be dropped when using apply'],
  ],
  [
    'a thousandth of a byte',
    post(at.pods, pod(podSpec({}, { resources: { limits: { memory: '100m' } } }))),
    [
      'spec.containers[0].resources.limits[memory]: fractional byte value "100m" is invalid, must be an integer',
      'spec.containers[0].resources.requests[memory]: fractional byte value "100m" is invalid, must be an integer',
    ],
  ],
  [
    'ports that meet',
    post(
      at.pods,
      pod(
        containers(
          { ports: [{ name: 'web', containerPort: 80 }] },
          { ports: [{ name: 'web', containerPort: 80, hostPort: 8080 }] },
        ),
      ),
    ),
    [
      'spec.containers[1].ports[0]: overlapping port definition with spec.containers[0].ports[0]',
      'spec.containers[1].ports[0]: duplicate port name "web" with spec.containers[0].ports[0], services and probes that select ports by name will use spec.containers[0].ports[0]',
    ],
  ],
  [
    'pull secrets without names',
    post(at.pods, pod(podSpec({ imagePullSecrets: [{ name: '' }] }))),
    ['spec.imagePullSecrets[0].name: invalid empty name ""'],
  ],
  [
    'selectors of nothing',
    post(
      at.pods,
      pod(
        podSpec({
          topologySpreadConstraints: [{ maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'ScheduleAnyway' }],
          affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'zone' }] } },
        }),
      ),
    ),
    [
      'spec.topologySpreadConstraints[0].labelSelector: a null labelSelector results in matching no pod',
      'spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector: a null labelSelector results in matching no pod',
    ],
  ],
  [
    'the old way to name the class of an ingress',
    post(at.ingresses, {
      metadata: { name: 'a', annotations: { 'kubernetes.io/ingress.class': 'nginx' } },
      spec: { defaultBackend: { service: { name: 'a', port: { number: 80 } } } },
    }),
    [`annotation "kubernetes.io/ingress.class" is deprecated, please use 'spec.ingressClassName' instead`],
  ],
  [
    'a headless service with what it cannot have',
    post(at.services, { metadata: { name: 'a' }, spec: { clusterIP: 'None', sessionAffinity: 'ClientIP' } }),
    ['spec.SessionAffinity is ignored for headless services'],
  ],
  [
    'a webhook for questions about rights',
    post('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
      metadata: { name: 'a' },
      webhooks: [
        {
          name: 'a.b.c',
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
          clientConfig: { url: 'https://hook.test/' },
          rules: [
            { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] },
            { apiGroups: ['authentication.k8s.io'], apiVersions: ['v1'], operations: ['CREATE'], resources: ['tokenreviews'] },
            { apiGroups: ['*'], apiVersions: ['v1'], operations: ['CREATE'], resources: ['tokenreviews'] },
          ],
        },
      ],
    }),
    [
      'webhooks[0].rules[1]: tokenreviews.authentication.k8s.io is excluded from admission webhooks; this rule will have no effect',
    ],
  ],
  ['a certificate that is none', post(at.secrets, secret('x', 'y')), ['tls: failed to find any PEM data in certificate input']],
  [
    'an owner twice',
    post(at.configMaps, { metadata: { name: 'owned', ownerReferences: [owner, { ...owner }] } }),
    [
      '.metadata.ownerReferences contains duplicate entries; API server dedups owner references in 1.20+, and may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: u1',
    ],
  ],
];

test(`${table.length} writes are answered with the warnings of Kubernetes`, async ({ it }) => {
  for (const [name, { path, ...request }, texts] of table) {
    const { code, headers, text } = await it.request(`${path}?dryRun=All`, request);
    assert.is(code, 201, `${name}: ${text}`);
    assert.is(headers.warning ?? '', header(texts), name);
  }
});

test('a certificate is compared with its key', async ({ it }) => {
  const ca = await testCa();
  const { cert, key } = await ca.issue('CN=a');
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const other = privateKey.export({ type: 'pkcs8', format: 'pem' }) as string;
  const request = async (...pair: [string, string]) => {
    const { path, ...rest } = post(at.secrets, secret(...pair));
    return (await it.request(`${path}?dryRun=All`, rest)).headers.warning;
  };
  assert.is(await request(String(cert), String(key)), undefined);
  assert.is(await request(String(cert), other), '299 - "tls: private key does not match public key"');
});

test('a workload is complained about again only with its next generation', async ({ it }) => {
  const path = `${at.deployments}/old`;
  const old = template({ nodeSelector: { 'beta.kubernetes.io/arch': 'amd64' } });
  const { path: collection, ...request } = post(at.deployments, deployment({ template: old }, 'old'));
  assert.ok((await it.request(collection, request)).headers.warning);
  const patch = async (body: object) => {
    const headers = { 'content-type': 'application/merge-patch+json' };
    return (await it.request(path, { method: 'PATCH', headers, body: JSON.stringify(body) })).headers.warning;
  };
  assert.is(await patch({ metadata: { labels: { a: 'b' } } }), undefined);
  assert.ok(await patch({ spec: { replicas: 2 } }));
});

test('a DaemonSet repeats its warnings only when its template changes', async ({ it }) => {
  const collection = at.deployments.replace('deployments', 'daemonsets');
  const old = template({ nodeSelector: { 'beta.kubernetes.io/arch': 'amd64' } });
  const spec = { selector: { matchLabels: old.metadata.labels }, template: old };
  const { path, ...request } = post(collection, { metadata: { name: 'old' }, spec });
  assert.ok((await it.request(path, request)).headers.warning);
  const patch = async (change: object) => {
    const headers = { 'content-type': 'application/merge-patch+json' };
    const response = await it.request(`${collection}/old`, { method: 'PATCH', headers, body: JSON.stringify({ spec: change }) });
    return [response.code, response.headers.warning !== undefined];
  };
  assert.equal(await patch({ minReadySeconds: 2 }), [200, false]);
  assert.equal(await patch({ template: { spec: { hostname: 'a' } } }), [200, true]);
});

test('an owner that was named twice is stored once', async ({ it }) => {
  const { path, ...request } = post(at.configMaps, configMap('owned'));
  const body = JSON.stringify({ metadata: { name: 'owned', ownerReferences: [owner, { ...owner }, { ...owner, uid: 'u2' }] } });
  const { metadata } = (await it.request(path, { ...request, body })).json<{ metadata: { ownerReferences: object[] } }>();
  assert.equal(metadata.ownerReferences, [owner, { ...owner, uid: 'u2' }]);
});

test('long warnings are whole as long as they fit together', async ({ it }) => {
  const env = Array.from({ length: 2 }, () => ({ name: 'A'.repeat(300), value: '1' }));
  const request = async (count: number) => {
    const all = containers(...Array.from({ length: count }, () => ({ env })));
    const { path, ...rest } = post(at.pods, pod(all));
    return String((await it.request(`${path}?dryRun=All`, rest)).headers.warning).split(', 299');
  };
  assert.match((await request(1)).join(), /which may be dropped when using apply"$/);
  const cut = await request(20);
  assert.is(cut.length, 16);
  assert.ok(cut.every((text) => text.length < 280));
});

test.run();
