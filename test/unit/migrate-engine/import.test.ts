/** Plans and writes imports against an API without controllers. */
import * as assert from 'uvu/assert';
import type { Client } from '../../../src/machinery/client/client.ts';
import { type HelmChart, helmChartConfigs, helmCharts } from '../../../src/machinery/helm/helm-charts.ts';
import { encodeRelease } from '../../../src/machinery/helm/helm-releases.ts';
import { addressAnnotation, requestedAddresses } from '../../../src/machinery/network/address-requests.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../src/machinery/values/status.ts';
import { type Archive, titleOf } from '../../../src/migrate-engine/archive.ts';
import { creationsOf, type PlanOptions } from '../../../src/migrate-engine/plan-types.ts';
import { writePlan } from '../../../src/migrate-engine/write.ts';
import { test } from '../../support/uvu.ts';
import { archiveOf, boundPair, entry, namespace, ownedBy, startTarget, titles, webhooks } from './fixtures.ts';

const { client, planned, close } = await startTarget();
test.after(close);

async function imported(archive: Archive, options: PlanOptions = {}, writer: Client = client) {
  const plan = await planned(archive, options);
  assert.equal(plan.problems, []);
  await writePlan(plan, { client: writer, archive, importVolume: () => Promise.reject(new Error('unexpected volume')) });
  return plan;
}

test('a different object of the same name blocks the import, and is never overwritten or made an owner', async () => {
  for (const name of ['same', 'other']) await client.create(r.configMaps, { metadata: { name, namespace }, data: { a: '1' } });
  const other = entry(r.configMaps, 'other', { data: { a: '2' } });
  const archive = archiveOf(
    entry(r.configMaps, 'same', { data: { a: '1' } }),
    other,
    entry(r.secrets, 'orphan', {}, ownedBy(other)),
  );
  assert.equal(titles((await planned(archive)).problems), ['default/configmaps/other']);

  const { warnings } = await imported(archive, { keepExisting: true });
  assert.equal(titles(warnings), ['default/secrets/orphan']);
  assert.equal((await client.get(r.configMaps, 'other', { namespace })).data, { a: '1' });
  assert.not.ok((await client.get(r.secrets, 'orphan', { namespace })).metadata.ownerReferences);
});

test('an import resumes after any write, and a finished Job is never runnable', async () => {
  const time = '2024-01-01T00:00:00Z';
  const spec = { template: { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] } } };
  const status = { startTime: time, completionTime: time, succeeded: 1, conditions: [{ type: 'Complete', status: 'True' }] };

  for (const writes of [1, 2, 3, 4]) {
    const name = `after-${writes}`;
    const job = entry(r.jobs, name, { spec, status });
    const archive = archiveOf(job, entry(r.secrets, name, {}, ownedBy(job)));
    let left = writes;
    const limited = <T>(write: () => Promise<T>) => (left-- > 0 ? write() : Promise.reject(new Error('interrupted')));
    const failing: Client = {
      ...client,
      create: (...args) => limited(() => client.create(...args)),
      patch: (...args) => limited(() => client.patch(...args)),
    };
    assert.instance(await imported(archive, {}, failing).catch((error) => error), Error);
    const meanwhile = await ifFound(client.get(r.jobs, name, { namespace }));
    assert.ok(!meanwhile || meanwhile.spec?.suspend || meanwhile.status?.completionTime);

    await imported(archive);
    const finished = await client.get(r.jobs, name, { namespace });
    assert.equal([finished.spec?.suspend, finished.status?.completionTime], [false, time]);
    assert.is((await client.get(r.secrets, name, { namespace })).metadata.ownerReferences?.[0]?.uid, finished.metadata.uid);
  }
});

test('the plan names invalid objects, dropped fields and unknown kinds, also in a new namespace', async () => {
  const inNew = { namespace: 'new' };
  const archive = archiveOf(
    entry(r.namespaces, 'new'),
    entry(r.services, 'port', { spec: { type: 'NodePort', ports: [{ port: 80, nodePort: 80 }] } }, inNew),
    entry(r.configMaps, 'field', { future: true }, inNew),
    entry({ ...r.configMaps, group: 'example.com' }, 'kind', {}, inNew),
  );
  const { problems, warnings, omitted } = await planned(archive);
  assert.equal([problems, warnings, omitted].map(titles), [
    ['new/services/port'],
    ['new/configmaps/field'],
    ['new/configmaps.example.com/kind'],
  ]);

  assert.equal(creationsOf(await planned(archive, { except: ['namespaces/new'] })), []);
  assert.is((await planned(archive, { except: ['namespaces/typo'] }).catch((error) => error)).code, 'Usage');
});

test("the Traefik of k3s is replaced, and its class served; a user's own is imported", async () => {
  const system = { namespace: 'kube-system' };
  const annotations = { 'meta.helm.sh/release-name': 'traefik', 'meta.helm.sh/release-namespace': 'kube-system' };
  const withChart = (chart: string) =>
    archiveOf(
      entry(helmCharts, 'traefik', { spec: { chart } }, system),
      entry(helmChartConfigs, 'traefik', { spec: {} }, system),
      entry(r.serviceAccounts, 'traefik', {}, { ...system, annotations }),
      entry(r.secrets, 'record', {}, { ...system, labels: { owner: 'helm', name: 'traefik' } }),
      entry(r.ingressClasses, 'traefik', { spec: { controller: 'traefik.io/ingress-controller' } }, { annotations }),
    );
  assert.is(creationsOf(await planned(withChart('traefik'))).length, 5);

  const { omitted, warnings } = await imported(withChart('https://%{KUBERNETES_API}%/static/charts/traefik-34.tgz'));
  assert.equal(
    omitted.map(({ reason }) => reason),
    ['replaced', 'replaced', 'replaced'],
  );
  assert.equal(titles(warnings), ['kube-system/helmchartconfigs.helm.cattle.io/traefik']);
  assert.is((await client.get(r.ingressClasses, 'traefik')).spec?.controller, 'kontiki.io/ingress');
});

test('the default ServiceAccount gets its imagePullSecrets', async () => {
  const imagePullSecrets = [{ name: 'registry' }];
  await imported(archiveOf(entry(r.serviceAccounts, 'default', { imagePullSecrets })));
  assert.equal((await client.get(r.serviceAccounts, 'default', { namespace })).imagePullSecrets, imagePullSecrets);
});

test("a CSI volume keeps its PVC, and cannot delete the source's data", async () => {
  const { warnings } = await imported(
    archiveOf(...boundPair('csi', 'example.com', { csi: { driver: 'example.com', volumeHandle: 'h' } })),
  );
  const { spec } = await client.get(r.persistentVolumes, 'csi');
  assert.equal(titles(warnings), ['persistentvolumes/csi']);
  assert.equal([spec?.persistentVolumeReclaimPolicy, spec?.claimRef], ['Retain', { name: 'csi', namespace }]);
  assert.is((await client.get(r.persistentVolumeClaims, 'csi', { namespace })).spec?.volumeName, 'csi');
});

const statusWith = (ip: string) => ({ loadBalancer: { ingress: [{ ip }] } });
const balanced = (name: string, ip: string, spec: object = {}) =>
  entry(r.services, name, { spec: { type: 'LoadBalancer', ports: [{ port: 443 }], ...spec }, status: statusWith(ip) });

test("a Service keeps its address, unless that was a node's, and the plan has the command for the pool", async () => {
  const pools = { ...r.configMaps, group: 'metallb.io', resource: 'ipaddresspools', kind: 'IPAddressPool' };
  const archive = archiveOf(
    entry(r.nodes, 'old', { status: { addresses: [{ type: 'InternalIP', address: '192.0.2.1' }] } }),
    entry(pools, 'lan', { spec: { addresses: ['192.0.2.240/28'] } }),
    balanced('assigned', '192.0.2.243', { loadBalancerClass: 'metallb.io/metallb' }),
    balanced('outside', '192.0.2.99'),
    balanced('on-node', '192.0.2.1'),
  );
  assert.equal((await planned(archive, { newAddresses: true })).addresses, []);

  const { commands } = await imported(archive);
  const services = await Promise.all(
    ['assigned', 'outside', 'on-node'].map((name) => client.get(r.services, name, { namespace })),
  );
  assert.equal(services.map(requestedAddresses), [['192.0.2.243'], ['192.0.2.99'], []]);
  assert.not.ok(services[0]!.spec?.loadBalancerClass);
  assert.equal(JSON.parse(commands[0]!.split("'")[1]!).spec.loadBalancer.addresses, ['192.0.2.240/28', '192.0.2.99']);
});

test('a class shares its address as its controller did; without a sharing key, the plan warns', async () => {
  const ip = '192.0.2.50';
  const services = [balanced('proxy', ip), balanced('ssh', ip, { ports: [{ port: 22 }] })];
  const site = entry(r.ingresses, 'site', { spec: { ingressClassName: 'edge' }, status: statusWith(ip) });
  const archive = archiveOf(...services, site, entry(r.ingressClasses, 'edge', { spec: { controller: 'example.com/edge' } }));
  const warnsOfSsh = async () => titles((await planned(archive)).warnings).includes('default/services/ssh');
  assert.ok(await warnsOfSsh());

  const key = 'metallb.io/allow-shared-ip';
  for (const { object } of services) object.metadata.annotations = { [key]: 'edge' };
  assert.not(await warnsOfSsh());

  const { steps } = await planned(archive, { builtInIngress: ['edge'] });
  assert.is(steps.find(({ object }) => object.kind === 'IngressClass')?.object.metadata.annotations?.[key], 'edge');
});

test("Cilium's Service does not take the address of its Gateway", async () => {
  const { addresses } = await planned(archiveOf(balanced('cilium-gateway-public', '192.0.2.51')));
  assert.equal(addresses, []);
});

test('--built-in-ingress gives the address to the class, and leaves out its controller with its webhook', async () => {
  const selector = { app: 'nginx' };
  const defaultBackend = { service: { name: 'site', port: { number: 80 } } };
  const archive = archiveOf(
    entry(r.ingressClasses, 'public', { spec: { controller: 'k8s.io/ingress-nginx' } }),
    entry(r.ingresses, 'site', { spec: { ingressClassName: 'public', defaultBackend }, status: statusWith('192.0.2.250') }),
    entry(r.ingresses, 'classless', { spec: { defaultBackend }, status: statusWith('192.0.2.250') }),
    balanced('nginx', '192.0.2.250', { selector }),
    entry(r.services, 'admission', { spec: { selector } }),
    entry(r.deployments, 'nginx', { spec: { template: { metadata: { labels: selector } } } }),
    entry(webhooks, 'hook', { webhooks: [{ clientConfig: { service: { name: 'admission', namespace } } }] }),
  );
  assert.is((await imported(archive, { builtInIngress: ['public'] })).omitted.length, 4);

  const { metadata, spec } = await client.get(r.ingressClasses, 'public');
  assert.equal([spec?.controller, metadata.annotations?.[addressAnnotation]], ['kontiki.io/ingress', '192.0.2.250']);
  assert.is((await client.get(r.ingresses, 'classless', { namespace })).spec?.ingressClassName, 'public');
});

const systemNamespace = { namespace: 'kube-system' };
const ofRelease = (name: string) => ({
  ...systemNamespace,
  annotations: { 'meta.helm.sh/release-name': name, 'meta.helm.sh/release-namespace': 'kube-system' },
});
const controller = (name: string, args: string[]) =>
  entry(r.deployments, name, { spec: { template: { spec: { containers: [{ name, args }] } } } }, ofRelease(name));

/** The problems that only the replacement of a controller causes. */
async function guardsIn(archive: Archive, options: PlanOptions = {}) {
  const { problems } = await planned(archive, options);
  return titles(problems.filter(({ object, message }) => message.endsWith(`--except ${object}`)));
}

test('a global access rule of the Traefik of k3s stops the import, until its object is named', async () => {
  const chart = entry(
    helmCharts,
    'traefik',
    { spec: { chart: 'https://%{KUBERNETES_API}%/static/charts/traefik-34.tgz' } },
    systemNamespace,
  );
  const values = (valuesContent: string) => entry(helmChartConfigs, 'traefik', { spec: { valuesContent } }, systemNamespace);
  const guards = [
    values('ports:\n  websecure:\n    middlewares:\n      - default-lan@kubernetescrd\n'),
    controller('traefik', ['--entryPoints.websecure.http.middlewares=default-lan@kubernetescrd']),
    entry(r.services, 'traefik', { spec: { loadBalancerSourceRanges: ['192.0.2.0/24'] } }, ofRelease('traefik')),
  ];
  for (const guard of guards) {
    const archive = archiveOf(chart, guard);
    assert.equal(await guardsIn(archive), [titleOf(guard)]);
    assert.equal((await planned(archive, { except: [titleOf(guard)] })).problems, []);
  }

  const harmless = [values('# middlewares: [a]\nmiddlewares: []'), controller('traefik', ['--entryPoints.web.address=:80'])];
  assert.equal(await guardsIn(archiveOf(chart, ...harmless)), []);
});

test('a global access rule of ingress-nginx stops the import only if the built-in controller takes its class', async () => {
  const withSettings = (data: object) =>
    archiveOf(
      entry(
        r.ingressClasses,
        'lan',
        { spec: { controller: 'k8s.io/ingress-nginx' } },
        { ...ofRelease('lan'), namespace: undefined },
      ),
      controller('lan', ['--configmap=$(POD_NAMESPACE)/settings']),
      entry(r.configMaps, 'settings', { data }, systemNamespace),
    );
  const builtIn = { builtInIngress: ['lan'] };

  for (const key of ['whitelist-source-range', 'global-auth-url', 'server-snippet']) {
    assert.equal(await guardsIn(withSettings({ [key]: 'x' }), builtIn), ['kube-system/configmaps/settings']);
    assert.equal(await guardsIn(withSettings({ [key]: 'x' })), []);
  }
  assert.equal(await guardsIn(withSettings({ 'use-gzip': 'true', 'global-auth-url': '' }), builtIn), []);
});

test('a chart without an exact version is pinned to its deployed one', async () => {
  async function pinned(version: string | undefined, ...revisions: [status: string, version: string | undefined][]) {
    const chart = entry(helmCharts, 'db', { spec: { chart: 'db', repo: 'https://charts.test', version } });
    const records = revisions.map(([status, deployed], index) => {
      const release = encodeRelease(chart.object, { chart: { metadata: { version: deployed } } });
      const labels = { owner: 'helm', name: 'db', status, version: String(index + 1) };
      return entry(r.secrets, `db.v${index + 1}`, { data: { release } }, { labels });
    });
    const { steps, problems } = await planned(archiveOf(chart, ...records));
    const written = steps.find(({ title }) => title === titleOf(chart))?.object as HelmChart;
    return problems.length > 0 ? 'refused' : written.spec?.version;
  }

  assert.is(await pinned(undefined, ['superseded', '1.0.0'], ['deployed', '1.1.0'], ['failed', '2.0.0']), '1.1.0');
  assert.is(await pinned('^1', ['deployed', '1.1.0']), '1.1.0');
  assert.is(await pinned('1.2.0', ['deployed', '1.1.0']), '1.2.0');
  assert.is(await pinned(undefined), undefined);
  assert.is(await pinned(undefined, ['deployed', undefined]), 'refused');
});

test("a CronJob keeps its hours, so the import needs the source's time zone", async () => {
  const jobTemplate = { spec: { template: { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] } } } };
  const specs = {
    nightly: { schedule: '@daily' },
    often: { schedule: '*/5 * * * *' },
    zoned: { schedule: '0 3 * * *', timeZone: 'Asia/Tokyo' },
  };
  const archive = archiveOf(
    ...Object.entries(specs).map(([name, spec]) => entry(r.cronJobs, name, { spec: { ...spec, jobTemplate } })),
  );
  assert.equal(titles((await planned(archive)).problems), ['default/cronjobs.batch/nightly']);
  assert.is((await planned(archive, { timeZone: 'Berlin' }).catch((error) => error)).code, 'Usage');

  await imported(archive, { timeZone: 'Europe/Berlin' });
  const { items } = await client.list(r.cronJobs, { namespace });
  assert.equal(
    items.map(({ spec }) => spec?.timeZone),
    ['Europe/Berlin', undefined, 'Asia/Tokyo'],
  );
});

test('a custom resource is validated against the CRD that arrives with it', async () => {
  const gears = { group: 'example.com', version: 'v1', resource: 'gears', kind: 'Gear', namespaced: true };
  const schema = { openAPIV3Schema: { type: 'object', properties: { teeth: { type: 'integer' } } } };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  const spec = { group: gears.group, scope: 'Namespaced', names: { kind: 'Gear', plural: 'gears' }, versions };
  const archive = archiveOf(
    entry(r.customResourceDefinitions, 'gears.example.com', { spec }),
    entry(gears, 'good', { teeth: 1 }),
    entry(gears, 'bad', { teeth: 'many' }),
  );
  assert.equal(titles((await planned(archive)).problems), ['default/gears.example.com/bad']);
});

test.run();
