/** Who may write a HelmChart, and when Helm runs. test/system/gitops runs the real Helm. */

import * as assert from 'uvu/assert';
import { objectInput } from '../../../../../src/api/objects/guarded-objects.ts';
import { HelmController } from '../../../../../src/cluster/gitops/helm/controller.ts';
import { failedHelmCharts } from '../../../../../src/cluster/gitops/report.ts';
import { failingHelmCharts } from '../../../../../src/cluster/problems/detectors/gitops.ts';
import { crashGuardOf } from '../../../../../src/cluster/problems/skipped-inputs.ts';
import { errorMessage } from '../../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { NodeError } from '../../../../../src/lib/node-error.ts';
import {
  type HelmChartSpec,
  helmChartConfigs,
  helmCharts,
  untrustedWriter,
} from '../../../../../src/machinery/helm/helm-charts.ts';
import { decodeRelease, encodeRelease } from '../../../../../src/machinery/helm/helm-releases.ts';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../../../src/machinery/values/status.ts';
import { test } from '../../../../support/uvu.ts';
import { type WholeCluster, withWholeCluster } from '../../../controllers/whole-cluster.ts';
import { noCrashes, skip } from '../../problems/skipping.ts';

const namespace = 'default';
const crd = 'helmcharts.helm.cattle.io';

interface World extends WholeCluster {
  /** Helm's verbs so far. */
  runs: string[];
  events: string[];
  helm: { fails: boolean; isDisabled: boolean };
  create(name: string, spec?: HelmChartSpec, annotations?: Record<string, string>): Promise<unknown>;
  state(name: string): Promise<string | undefined>;
}

/** The fake Helm stores a revision with the labels that it is given. */
const withController = (run: (world: World) => Promise<void>) =>
  withWholeCluster(async (cluster) => {
    const { client, store, clock } = cluster;
    const runs: string[] = [];
    const events: string[] = [];
    const helm = { fails: false, isDisabled: false };
    const controller = new HelmController({
      ...{ client, store, clock, logger: silentLogger, kubeconfig: async () => '' },
      events: { record: (_chart, _type, _reason, message) => void events.push(message) },
      isDisabled: () => helm.isDisabled,
      crashGuard: crashGuardOf(store, noCrashes),
      kinds: () => cluster.api.kinds(),
      async sandbox({ commands }) {
        const [, verb = '', ...args] = commands.at(-1)!;
        runs.push(verb);
        const given = args.find((one) => one.startsWith('--labels='))?.slice('--labels='.length);
        if (given) {
          const own = Object.fromEntries(given.split(',').map((pair) => pair.split('=')));
          const status = helm.fails ? 'failed' : 'deployed';
          const labels = { ...own, status, owner: 'helm', name: args[0], version: own['kontiki.io/revision'] };
          await client.create(r.secrets, { metadata: { name: `release-${runs.length}`, labels } }, { namespace });
        }
        if (helm.fails) throw new NodeError('ProgramFailed', 'a hook has failed: hunter2');
        return Buffer.alloc(0);
      },
    });
    controller.start();
    try {
      await run({
        ...cluster,
        ...{ runs, events, helm },
        async create(name, spec = {}, annotations = {}) {
          await client.create(
            helmCharts,
            { metadata: { name, annotations }, spec: { chart: 'oci://a/b', ...spec } },
            { namespace },
          );
          await clock.advance(1_000);
        },
        async state(name) {
          const chart = await ifFound(client.get(helmCharts, name, { namespace }));
          return chart ? chart.status?.conditions?.[0]?.reason : 'gone';
        },
      });
    } finally {
      await controller.stop();
    }
  });

test('all rights in a namespace are not enough to write a HelmChart or a HelmChartConfig', async () => {
  await withWholeCluster(async ({ api, client }) => {
    const rules = [{ apiGroups: ['*'], resources: ['*'], verbs: ['*'] }];
    await client.create(r.roles, { metadata: { name: 'all' }, rules }, { namespace });
    const roleRef = { apiGroup: r.roles.group, kind: 'Role', name: 'all' };
    await client.create(
      r.roleBindings,
      { metadata: { name: 'ann' }, roleRef, subjects: [{ kind: 'User', name: 'ann' }] },
      { namespace },
    );
    const ann = api.client({ name: 'ann', groups: [] });
    for (const resource of [helmCharts, helmChartConfigs]) {
      const object = () => ({ metadata: { name: 'a' }, spec: { valuesContent: 'a: 1' } });
      assert.match(await ann.create(resource, object(), { namespace }).then(String, errorMessage), 'only a cluster-admin');
      await client.create(resource, object(), { namespace });
      const patch = (change: object) => ann.patch(resource, 'a', 'merge', change, { namespace }).then(() => 'done', errorMessage);
      assert.match(await patch({ spec: { valuesContent: 'a: 2' } }), 'only a cluster-admin');
      assert.is(await patch({ metadata: { labels: { a: 'b' } } }), 'done');
    }
  });
});

test('Helm runs once for each configuration, and waits for a missing Secret', async () => {
  await withController(async ({ client, clock, runs, create, state }) => {
    await create('a', { valuesSecrets: [{ name: 'values', keys: ['v'] }] });
    assert.equal([runs, await state('a')], [[], 'Failed']);
    await client.create(r.secrets, { metadata: { name: 'values' }, stringData: { v: 'a: 1' } }, { namespace });
    await clock.advance(30_000);
    assert.equal([runs, await state('a')], [['upgrade'], 'Deployed']);
    await client.patch(r.secrets, 'values', 'merge', { stringData: { v: 'a: 2' } }, { namespace });
    await clock.advance(30_000);
    assert.equal(runs, ['upgrade', 'upgrade']);
  });
});

test('a disabled controller installs and uninstalls nothing, and lets charts be deleted', async () => {
  await withController(async ({ client, clock, runs, helm, create, state }) => {
    await create('old');
    helm.isDisabled = true;
    await client.delete(helmCharts, 'old', { namespace });
    await create('new');
    await clock.advance(30_000);
    assert.equal([runs, await state('old'), await state('new')], [['upgrade'], 'gone', undefined]);
  });
});

test('a failed release is retried or left, and never uninstalled', async () => {
  await withController(async ({ clock, runs, helm, create, state }) => {
    helm.fails = true;
    await create('left', { failurePolicy: 'abort' });
    await create('retried', { failurePolicy: 'reinstall' });
    await clock.advance(45_000);
    assert.equal(
      [runs, await state('left'), await state('retried')],
      [['upgrade', 'upgrade', 'install', 'install'], 'Aborted', 'Failed'],
    );
  });
});

test('an install is repeated with a bounded history, and a failed upgrade is retried as an upgrade', async () => {
  await withController(async ({ client, clock, runs, helm, create }) => {
    const change = async (version: number) => {
      await client.patch(helmCharts, 'a', 'merge', { spec: { version: `${version}` } }, { namespace });
      await clock.advance(1_000);
    };
    helm.fails = true;
    await create('a');
    for (let version = 1; version <= 12; version++) await change(version);
    helm.fails = false;
    await change(13);
    assert.equal(runs.slice(1), Array(13).fill('install'));
    assert.is((await client.list(r.secrets, { namespace })).items.length, 10);

    helm.fails = true;
    await change(14);
    await change(15);
    assert.equal(runs.slice(14), ['upgrade', 'upgrade']);
  });
});

test('a release stays with its HelmChart, and then goes to another one that describes it', async () => {
  await withController(async ({ client, clock, runs, create, state }) => {
    const other = { namespace: 'kube-system' };
    await client.create(helmCharts, { metadata: { name: 'a' }, spec: {} }, other);
    await clock.advance(2_000);
    await create('a');
    await client.patch(helmCharts, 'a', 'merge', { spec: { chart: 'oci://a/c', targetNamespace: namespace } }, other);
    await clock.advance(1_000);
    assert.equal([runs, await state('a')], [['upgrade'], 'Deployed']);

    await client.delete(helmCharts, 'a', { namespace });
    await clock.advance(1_000);
    assert.equal([runs, await state('a')], [['upgrade', 'upgrade'], 'gone']);
  });
});

test('an install waits for a terminating PVC of its release, with an alert', async () => {
  await withController(async ({ client, store, clock, runs, create, state }) => {
    const annotations = { 'meta.helm.sh/release-name': 'a', 'meta.helm.sh/release-namespace': namespace };
    const metadata = { name: 'data', annotations, finalizers: ['example.com/hold'] };
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
    const alerts = () => failingHelmCharts(failedHelmCharts(store)).map(({ id }) => id);
    await client.create(r.persistentVolumeClaims, { metadata, spec }, { namespace });
    await client.delete(r.persistentVolumeClaims, 'data', { namespace });
    await create('a');
    assert.equal([runs, alerts()], [[], ['helm-charts/default/a']]);

    await client.patch(r.persistentVolumeClaims, 'data', 'merge', { metadata: { finalizers: [] } }, { namespace });
    await clock.advance(30_000);
    assert.equal([await state('a'), alerts()], ['Deployed', []]);
  });
});

test('deleting uninstalls only a release that this HelmChart has installed and still manages', async () => {
  await withController(async ({ client, clock, runs, create, state }) => {
    const labels = { owner: 'helm', name: 'manual', version: '1' };
    await client.create(r.secrets, { metadata: { name: 'manual', labels } }, { namespace });
    await create('manual', { chart: '' });
    await create('foreign', {}, { 'helmcharts.cattle.io/managed-by': 'helm-controller' });
    for (const name of ['kept', 'own']) await create(name);
    await client.patch(
      helmCharts,
      'kept',
      'merge',
      { metadata: { annotations: { 'helmcharts.helm.cattle.io/unmanaged': '' } } },
      { namespace },
    );
    for (const name of ['manual', 'foreign', 'kept', 'own']) {
      await client.delete(helmCharts, name, { namespace });
      await clock.advance(1_000);
      assert.is(await state(name), 'gone', name);
    }
    assert.equal(runs, ['upgrade', 'upgrade', 'uninstall']);
  });
});

test('a release that a user of the namespace has written is left alone until a cluster-admin accepts it', async () => {
  await withController(async ({ api, client, clock, runs, create, state }) => {
    const roleRef = { apiGroup: r.roles.group, kind: 'ClusterRole', name: 'cluster-admin' };
    const subjects = [{ kind: 'User', name: 'ann' }];
    await client.create(r.roleBindings, { metadata: { name: 'ann' }, roleRef, subjects }, { namespace });
    const ann = api.client({ name: 'ann', groups: [] });
    const accept = { metadata: { annotations: { [untrustedWriter]: null } } };
    for (const name of ['adopted', 'dropped']) {
      await ann.create(r.secrets, { metadata: { name, labels: { owner: 'helm', name, version: '1' } } }, { namespace });
      await ann.patch(r.secrets, name, 'merge', accept, { namespace });
      await create(name);
      assert.equal([runs, await state(name)], [[], 'Failed']);
    }

    await client.patch(r.secrets, 'adopted', 'merge', accept, { namespace });
    await client.delete(helmCharts, 'dropped', { namespace });
    await clock.advance(30_000);
    assert.equal([runs, await state('adopted'), await state('dropped')], [['upgrade'], 'Deployed', 'gone']);
  });
});

test("Helm's error is reported without the values of Secrets", async () => {
  await withController(async ({ client, helm, create }) => {
    helm.fails = true;
    await client.create(r.secrets, { metadata: { name: 'values' }, stringData: { v: 'hook: [hunter2]' } }, { namespace });
    await create('a', { valuesSecrets: [{ name: 'values', keys: ['v'] }] });
    const { status } = await client.get(helmCharts, 'a', { namespace });
    assert.is(status?.conditions?.[0]?.message, 'a hook has failed: ***');
  });
});

test('an Event shows no value of the HelmChart, and its status does', async () => {
  await withController(async ({ client, helm, events, create }) => {
    helm.fails = true;
    await create('a', { valuesContent: 'password: hunter2' });
    await create('b', { set: { password: 'hunter2' }, failurePolicy: 'abort' });
    assert.equal(events, ['a hook has failed: ***', 'a hook has failed: ***']);
    const { status } = await client.get(helmCharts, 'a', { namespace });
    assert.is(status?.conditions?.[0]?.message, 'a hook has failed: hunter2');
  });
});

test('deleting the CRD uninstalls nothing', async () => {
  await withController(async ({ client, clock, runs, create }) => {
    await create('a');
    await client.delete(r.customResourceDefinitions, crd);
    await clock.advance(30_000);
    assert.equal([runs, await ifFound(client.get(r.customResourceDefinitions, crd))], [['upgrade'], undefined]);
  });
});

test('a controller that brings its own CRD gets the charts', async () => {
  await withController(async ({ client, clock, runs, create }) => {
    await create('a');
    const patch = [{ op: 'add', path: '/spec/names/shortNames', value: ['hc'] }];
    await client.patch(r.customResourceDefinitions, crd, 'json', patch, { fieldManager: 'helm-controller' });
    await create('b');
    await clock.advance(15_000);
    const { metadata } = await client.get(helmCharts, 'a', { namespace });
    assert.equal([runs, metadata.finalizers ?? [], metadata.annotations ?? {}], [['upgrade'], [], {}]);
  });
});

test('a PVC that another release declares leaves the manifest that Helm uninstalls', async () => {
  await withController(async ({ client, clock, runs, create }) => {
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    const claim = await client.create(r.persistentVolumeClaims, { metadata: { name: 'data' }, spec }, { namespace });
    await create('a');
    await create('b');
    const chart = await client.get(helmCharts, 'a', { namespace });
    const data = { release: encodeRelease(chart, { manifest: JSON.stringify(claim) }) };
    for (const name of ['release-1', 'release-2']) await client.patch(r.secrets, name, 'merge', { data }, { namespace });

    await client.delete(helmCharts, 'a', { namespace });
    await clock.until(() => runs.includes('uninstall'), 'Helm uninstalls');
    assert.is(decodeRelease(chart, await client.get(r.secrets, 'release-1', { namespace }))?.manifest, '');
  });
});

test('a chart that a daemon has crashed on is left alone, until it is changed or deleted', async () => {
  await withController(async ({ client, store, clock, runs, create, state }) => {
    await create('a', { valuesSecrets: [{ name: 'values', keys: ['v'] }] });
    await skip(store, objectInput(store.get(`/registry/${helmCharts.group}/helmcharts/${namespace}/a`)!));
    await client.create(r.secrets, { metadata: { name: 'values' }, stringData: { v: 'a: 1' } }, { namespace });
    await clock.advance(30_000);
    assert.equal(runs, []);
    await client.delete(helmCharts, 'a', { namespace });
    await clock.advance(30_000);
    assert.is(await state('a'), 'gone');
  });
});

test.run();
