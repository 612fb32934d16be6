import * as assert from 'uvu/assert';
import { admitNode, recordConfirmation } from '../../../../src/cli/nodes/upgrade-confirmation.ts';
import { version } from '../../../../src/lib/version.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('confirmation of an upgrade');

function cluster() {
  const settings = { metadata: {} };
  const lists: Record<string, object[]> = { ClusterSettings: [settings] };
  const client = {
    list: async ({ kind }: { kind: string }) => ({ items: lists[kind] ?? [] }),
    patch: async (...args: object[]) => Object.assign(settings, args[3]),
  } as unknown as Client;

  function admit({ otherNode = '0.2.0', charts = ['app'], hasFirewall = false, nowMs = 0 } = {}) {
    lists.Node = ['0.2.0', otherNode].map((one) => ({
      metadata: {},
      status: { nodeInfo: { kubeletVersion: `v1+kontiki${one}` } },
    }));
    lists.HelmChart = charts.map((name) => ({ metadata: { name }, spec: {} }));
    return admitNode(client, { name: 'a', unmirroredRegistries: () => [], hasFirewall: async () => hasFirewall }, nowMs);
  }
  return { admit, confirm: (to = version) => recordConfirmation(client, to, 0) };
}

test('it covers a whole upgrade, but not the one after a rollback', async () => {
  const { admit, confirm } = cluster();
  await confirm();

  assert.equal(await admit(), []);
  assert.equal(await admit({ otherNode: version, charts: ['late'], hasFirewall: true, nowMs: 86_400_000 }), []);
  assert.equal(await admit({ charts: ['late'] }), ['HelmChart late']);
});

test('it expires unused, and covers no other version', async () => {
  const { admit, confirm } = cluster();
  await confirm();
  assert.equal(await admit({ nowMs: 86_400_000 }), ['HelmChart app']);

  await confirm('99.0.0');
  assert.equal(await admit(), ['HelmChart app']);
});

test('if the first node needed none, the others check only their hosts', async () => {
  const { admit } = cluster();
  assert.equal(await admit({ charts: [] }), []);
  assert.equal(await admit({ otherNode: version, hasFirewall: true }), ['Node a']);
});

test('a node that has joined with the new version does not replace it', async () => {
  assert.equal(await cluster().admit({ otherNode: version }), ['HelmChart app']);
});

test.run();
