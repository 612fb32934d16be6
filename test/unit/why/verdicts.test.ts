/** Answers that need evidence from beyond the object: the pool, other Services, routes, the disk. */
import * as assert from 'uvu/assert';
import { addressDetector } from '../../../src/cluster/problems/detectors/addresses.ts';
import { diskDetector } from '../../../src/cluster/problems/detectors/disks.ts';
import { fullDiskAnnotation, refusalText } from '../../../src/machinery/nodes/full-disk.ts';
import type { NodeHealthView } from '../../../src/machinery/nodes/node-health.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import type { WhyResponse } from '../../../src/why/index.ts';
import { test } from '../../support/uvu.ts';
import { cronJob, failedRun, inShop } from '../cluster/problems/cases.ts';
import { ago, nowMs, problemCluster, type Stored, type Viewer } from '../cluster/problems/cluster.ts';
import { nodeNamed } from '../controllers/cluster.ts';
import { balanced, ip, reportingNode } from '../network/services/reporting-nodes.ts';
import type { App } from './corpus/app.ts';
import { repeating, responses } from './corpus/charts.ts';
import { install } from './corpus/installation.ts';
import { crashing } from './corpus/statuses.ts';

const codesOf = ({ causes = [] }: WhyResponse): string[] => causes.map(({ code }) => code);
const web = (rest: Partial<App>): App => ({ name: 'web', kind: 'Deployment', ...rest });

async function workloadResponse(rest: Partial<App>): Promise<WhyResponse> {
  await using cluster = await install([web(rest)]);
  return await cluster.why<WhyResponse>('administrator', 'deploy/web', 'web');
}

test('a pool address in externalIPs is a cause, unless it is announced or may be routed', async () => {
  const withExternal = (address: string): Stored => [
    r.services,
    { ...balanced, spec: { ...balanced.spec, externalIPs: [address] } },
  ];
  await using cluster = await problemCluster([[r.nodes, reportingNode('a', {})]], [], {});
  const textWith = async (address: string) => {
    await cluster.put(...withExternal(address));
    return (await cluster.why('administrator', 'service/web')).text;
  };

  assert.match(await textWith('10.0.0.246'), 'loadBalancerIP');
  assert.match(await textWith('10.0.0.246'), ip);
  for (const address of [ip, '10.0.0.9']) assert.not.match(await textWith(address), 'loadBalancerIP');
  await cluster.put(r.nodes, reportingNode('a', 'off subnet'));
  assert.not.match(await textWith('10.0.0.246'), 'loadBalancerIP');
});

test('the Service of a role without pods is a note, until a route uses it', async () => {
  const spec = { selector: { app: 'web', role: 'replica' }, ports: [{ port: 80 }] };
  await using cluster = await install([web({ ports: [80], others: [[r.services, { metadata: { name: 'ro' }, spec }]] })]);
  const idle = await cluster.why('administrator', 'service/ro', 'web');
  assert.equal([codesOf(idle), idle.fixes, idle.notes?.length, (await cluster.problems()).items], [[], [], 1, []]);

  const defaultBackend = { service: { name: 'ro', port: { number: 80 } } };
  await cluster.put(r.ingresses, {
    metadata: { name: 'ro', namespace: 'web' },
    spec: { ingressClassName: 'own', defaultBackend },
  });
  assert.equal(
    (await cluster.problems()).items.map(({ name, severity }) => [name, severity]),
    [['ServiceBroken', 'critical']],
  );
});

test('every view says that a full disk stops writes, and offers only what helps', async () => {
  const users = [
    { type: 'volume', name: 'shop/large', bytes: 2 ** 30 },
    { type: 'volume', name: 'shop/empty', bytes: 2 ** 20 },
  ];
  const report = JSON.stringify({ atMs: nowMs, state: 'full', freeBytes: 1, capacityBytes: 2 ** 31, users });
  const node: Stored = [r.nodes, { ...nodeNamed('a'), metadata: { name: 'a', annotations: { [fullDiskAnnotation]: report } } }];
  await using cluster = await problemCluster([node, cronJob({ lastScheduleTime: ago(90_000) })], [diskDetector]);
  const late = await cluster.why('owner', 'cronjob/web');
  assert.equal([late.state, late.label, late.fixes], ['waiting', 'cannot create its Job', []]);

  Object.assign(cluster.node.api, { diskPressure: () => 'no space on a' });
  cluster.node.health.list = () => [{ nodeName: 'a', diskLow: true } as NodeHealthView];
  assert.equal(codesOf(await cluster.why('owner', 'cronjob/web')), ['pods-refused']);
  assert.match((await cluster.why()).text, refusalText);

  const { state, label, text, fixes } = await cluster.why('administrator', 'node/a');
  assert.equal([state, label], ['ready', 'ready but its disk is full']);
  assert.match(text, refusalText);
  assert.equal(fixes, ['delete files in PVC shop/large', 'enlarge the disk']);
});

test('a node under pressure is not labelled as plain ready', async () => {
  const conditions = ['Ready', 'MemoryPressure'].map((type) => ({ type, status: 'True' }));
  const node: Stored = [r.nodes, { ...nodeNamed('a'), status: { conditions } }];
  await using cluster = await problemCluster([node], []);

  const { state, label } = await cluster.why('administrator', 'node/a');
  assert.is(state, 'ready');
  assert.is.not(label, state);
});

test('an exec probe that cannot reach its own pod ends a slow start, if nothing listens', async () => {
  const probe = { probe: 'liveness', container: 'app' } as const;
  const killed = (host: string, listens: number[]) =>
    workloadResponse({
      listens,
      status: crashing({ exitCode: 137 }),
      container: { livenessProbe: { exec: { command: ['check'] } } },
      findings: [
        { type: 'probe-failed', ...probe, answer: `nc: can't connect to remote host (${host}): Connection refused` },
        { type: 'probe-gave-up', ...probe },
      ],
    });

  assert.equal(codesOf(await killed('127.0.0.1', [])), ['killed-before-listening']);
  assert.equal([codesOf(await killed('127.0.0.1', [80])), codesOf(await killed('10.0.0.1', []))], [[], []]);
});

test("a port that is no number gets a note about a Service's variable, and no cause", async () => {
  const env = { N8N_PORT: 'tcp://10.43.0.7:80', N8N_SERVICE_HOST: '10.43.0.7' };
  const response = await workloadResponse({
    status: crashing(),
    log: [[20, 'RangeError: options.port should be >= 0 and < 65536. Received type number (NaN).']],
    evidence: { process: { env, outdatedMounts: [] } },
  });
  assert.equal([codesOf(response), response.fixes], [[], []]);
  assert.match(response.notes?.join() ?? '', 'N8N_PORT');
});

test('a Secret that cert-manager should issue is not to be created by hand', async () => {
  const metadata = { name: 'tls', annotations: { 'cert-manager.io/cluster-issuer': 'public' } };
  const defaultBackend = { service: { name: 'web', port: { number: 80 } } };
  const spec = { ingressClassName: 'own', defaultBackend, tls: [{ secretName: 'tls', hosts: ['web.test'] }] };
  await using cluster = await install([web({ ports: [80], others: [[r.ingresses, { metadata, spec }]] })]);
  assert.match((await cluster.why('administrator', 'ingress/tls', 'web')).fixes.join(), /^install cert-manager/);
});

test('Services that cannot share an address for their traffic policy: the fix names it, and the alert says it once', async () => {
  const annotations = { 'metallb.io/allow-shared-ip': 'key' };
  const spec = { type: 'LoadBalancer', loadBalancerIP: ip, externalTrafficPolicy: 'Local', ports: [{ port: 53 }] };
  const status = { conditions: [{ type: 'kontiki.io/AddressAssigned', status: 'False', message: 'as reported' }] };
  const holder: Stored = [r.services, { ...balanced, metadata: { ...balanced.metadata, annotations } }];
  await using cluster = await problemCluster(
    [holder, inShop(r.services, { spec, status }, { name: 'b', annotations })],
    [addressDetector],
  );

  await cluster.fireAlerts();
  const [alert] = cluster.record.alerts;
  assert.match(alert!.fix, 'externalTrafficPolicy');
  assert.is(alert!.cause.split('as reported').length, 2);
});

test('a problem and its effect on the same Service share a line, and the limits of the search are stated', async () => {
  const traffic = { ...responses(40, { serverErrors: 40 }), failures: { 'connection-failed': 40 } };
  await using cluster = await install([web({ ports: [80], listens: [8080], route: '/', traffic })]);
  const { problems, why } = await cluster.why();
  assert.equal([problems.length, why.filter((line) => line.includes('web/web')).length], [2, 1]);
  assert.match(why[0]!, 'RequestsFailing');

  await using empty = await problemCluster();
  assert.equal(why.slice(1), (await empty.why()).why);
});

test('a subPath that its ConfigMap or Secret lacks gets a note with the files that exist', async () => {
  const page = { metadata: { name: 'page' }, data: { 'index.html': 'aGk=' } };
  const notesFor = async (subPath: string, source: object) => {
    const response = await workloadResponse({
      container: { volumeMounts: [{ name: 'page', mountPath: '/www/page', subPath }] },
      pod: { volumes: [{ name: 'page', ...source }] },
      others: [r.configMaps, r.secrets].map((resource) => [resource, page]),
    });
    assert.equal([codesOf(response), response.health], [[], response.notes?.length ? 'unknown' : undefined]);
    return response.notes?.join() ?? '';
  };
  const items = [{ key: 'index.html', path: 'en/start.html' }];

  assert.match(await notesFor('other.html', { configMap: { name: 'page' } }), /other\.html.*index\.html/);
  assert.match(await notesFor('other.html', { secret: { secretName: 'page' } }), /other\.html.*index\.html/);
  assert.match(await notesFor('index.html', { configMap: { name: 'page', items } }), 'en/start.html');
  assert.is(await notesFor('./index.html', { configMap: { name: 'page' } }), '');
  assert.is(await notesFor('en/', { configMap: { name: 'page', items } }), '');
  assert.is(await notesFor('other.html', { configMap: { name: 'page', optional: true } }), '');
});

test('failing lookups and a policy that allows no DNS are a cause together, and neither is alone', async () => {
  const spec = { podSelector: {}, policyTypes: ['Egress'], egress: [{ to: [{ podSelector: {} }] }] };
  const others: Stored[] = [[r.networkPolicies, { metadata: { name: 'own' }, spec }]];
  assert.equal(codesOf(await workloadResponse({ others })), []);

  for (const start of ['Could not connect to Redis at web:6379:', 'socket.gaierror: [Errno -3]']) {
    const app = { ports: [6379], log: repeating(`${start} Temporary failure in name resolution`) };
    const response = await workloadResponse({ ...app, others });
    assert.equal([codesOf(response), response.fixes.length], [['policy-blocks'], 1]);
    assert.equal(codesOf(await workloadResponse(app)), []);
  }
});

test('initdb, which cannot chmod the root of its volume, is led to a subdirectory', async () => {
  const response = await workloadResponse({
    data: '/pg',
    pod: { securityContext: { runAsUser: 999, fsGroup: 999 } },
    status: crashing(),
    log: [[20, 'initdb: error: could not change permissions of directory "/pg": Operation not permitted']],
  });
  assert.equal(codesOf(response), ['file-permission']);
  assert.match(response.fixes.join(), 'PGDATA=/pg/pgdata');
});

test('5xx responses lead to the log, and to variables that name a missing Service', async () => {
  const urls = { GONE: 'http://api', OWN: 'http://web', LOCAL: 'http://localhost:1', FAR: 'http://a.test', BUCKET: 's3://files' };
  const app = { ports: [80], route: '/', container: { env: Object.entries(urls).map(([name, value]) => ({ name, value })) } };
  const traffic = { ...responses(40, { serverErrors: 40 }), failures: { 'server-error': 40 } };
  const named = ({ text }: WhyResponse) => Object.keys(urls).filter((name) => text.includes(name));
  await using cluster = await install([web({ ...app, traffic })]);

  for (const kind of ['ingress', 'service', 'deploy']) {
    const response = await cluster.why<WhyResponse>('administrator', `${kind}/web`, 'web');
    assert.equal([codesOf(response), named(response)], [['backend-errors'], ['GONE']]);
    assert.match(response.fixes.join(), 'kubectl logs service/web -n web');
  }
  assert.equal(named(await workloadResponse({ ...app, traffic: responses(40) })), []);
});

test('a CronJob whose last run failed has a label of its own, until a later run succeeds', async () => {
  await using cluster = await problemCluster([cronJob({ lastScheduleTime: ago(3_600) }), failedRun]);
  const failed = await cluster.why('owner', 'cronjob/web');
  assert.equal([failed.state, failed.label], ['waiting', 'last run failed']);

  // Its Job is gone, as with a successfulJobsHistoryLimit of 0.
  await cluster.put(...cronJob({ lastScheduleTime: ago(60), lastSuccessfulTime: ago(50) }));
  const recovered = await cluster.why('owner', 'cronjob/web');
  assert.equal([recovered.label, recovered.fixes], ['waiting', []]);
});

test('a missing namespace is named to those who may read it', async () => {
  const roleRef = { apiGroup: r.rbacGroup, kind: 'ClusterRole', name: 'reader' };
  await using cluster = await problemCluster([
    [r.clusterRoles, { metadata: { name: 'reader' }, rules: [{ apiGroups: ['apps'], resources: ['*'], verbs: ['get'] }] }],
    [r.clusterRoleBindings, { metadata: { name: 'reader' }, roleRef, subjects: [{ kind: 'User', name: 'owner' }] }],
  ]);
  const refusal = (viewer: Viewer, namespace: string) =>
    cluster.why(viewer, 'deploy/web', namespace).catch(({ status, message }) => [status.code, /not exist/.test(message)]);

  assert.equal(await refusal('administrator', 'shpo'), [404, true]);
  assert.equal(await refusal('administrator', 'shop'), [404, false]);
  assert.equal(await refusal('owner', 'shpo'), [404, false]);
});

test('what is idle on purpose has no fix, and no answer claims more than it knows', async () => {
  await using cluster = await problemCluster([
    cronJob({}, { suspend: true }),
    inShop(r.jobs, { spec: { suspend: true } }),
    [r.storageClasses, { metadata: { name: 'late' }, volumeBindingMode: 'WaitForFirstConsumer' }],
    inShop(r.persistentVolumeClaims, { spec: { storageClassName: 'late' } }),
    inShop(r.services, { spec: { type: 'ExternalName', externalName: 'db.shop.svc.cluster.local' } }),
  ]);
  for (const kind of ['cronjob', 'job', 'pvc']) assert.equal((await cluster.why('administrator', `${kind}/web`)).fixes, []);
  assert.not.match((await cluster.why('owner', 'svc/web')).text, 'outside');
  assert.match((await cluster.why('owner', 'ways')).text, 'shop');
});

test('a CronJob that has only run manually shows that run', async () => {
  await using cluster = await problemCluster([cronJob({ lastSuccessfulTime: ago(50) })]);
  const { why } = await cluster.why('owner', 'cronjob/web');
  assert.match(why.join(), 'a manual run succeeded 50');
});

test('a grace period of 0 is named as the reason why a stop is not clean', async () => {
  const notesWith = async (terminationGracePeriodSeconds: number) =>
    (await workloadResponse({ evidence: { ignoresSigterm: true }, pod: { terminationGracePeriodSeconds } })).notes?.join() ?? '';
  assert.match(await notesWith(0), 'higher terminationGracePeriodSeconds');
  assert.match(await notesWith(30), 'takes 30 s');
});

test.run();
