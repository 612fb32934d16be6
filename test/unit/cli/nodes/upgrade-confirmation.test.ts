import * as assert from 'uvu/assert';
import { admitNode, recordConfirmation } from '../../../../src/cli/nodes/upgrade-confirmation.ts';
import { objects } from '../../../../src/cli/release-changes/survey.ts';
import { version } from '../../../../src/lib/version.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import { helmCharts } from '../../../../src/machinery/helm/helm-charts.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('confirmation of an upgrade');

function cluster() {
  const settings = { metadata: {} };
  const lists: Record<string, object[]> = { ClusterSettings: [settings] };
  const client = {
    list: async ({ kind }: { kind: string }) => ({ items: lists[kind] ?? [] }),
    patch: async (...args: object[]) => Object.assign(settings, args[3]),
  } as unknown as Client;

  function admit({ otherNode = '1.3.0', charts = ['app'], nowMs = 0 } = {}) {
    lists.Node = ['1.3.0', otherNode].map((one) => ({
      metadata: {},
      status: { nodeInfo: { kubeletVersion: `v1+kontiki${one}` } },
    }));
    lists.HelmChart = charts.map((name) => ({ metadata: { name }, spec: {} }));
    return admitNode(client, nowMs, [{ name: 'a', change: 'b', fix: 'c', affected: objects(helmCharts, () => true) }]);
  }
  return { admit, confirm: (to = version) => recordConfirmation(client, to, 0) };
}

test('it covers a whole upgrade, but not the one after a rollback', async () => {
  const { admit, confirm } = cluster();
  await confirm();

  assert.equal(await admit(), []);
  assert.equal(await admit({ otherNode: version, charts: ['late'], nowMs: 86_400_000 }), []);
  assert.equal(await admit({ charts: ['late'] }), ['HelmChart late']);
});

test('it expires unused, and covers no other version', async () => {
  const { admit, confirm } = cluster();
  await confirm();
  assert.equal(await admit({ nowMs: 86_400_000 }), ['HelmChart app']);

  await confirm('99.0.0');
  assert.equal(await admit(), ['HelmChart app']);
});

test('if the first node needed none, neither do the others', async () => {
  const { admit } = cluster();
  assert.equal(await admit({ charts: [] }), []);
  assert.equal(await admit({ otherNode: version }), []);
});

test('a node that has joined with the new version does not replace it', async () => {
  assert.equal(await cluster().admit({ otherNode: version }), ['HelmChart app']);
});

test.run();
