/** What a node finds when it runs the new binary, before it installs it. */
import * as assert from 'uvu/assert';
import type { Api } from '../../../../src/cli/client/api-access.ts';
import { admitNode, recordConfirmation } from '../../../../src/cli/nodes/upgrade-confirmation.ts';
import { obstacleText } from '../../../../src/cli/release-changes/impact.ts';
import { objects } from '../../../../src/cli/release-changes/survey.ts';
import { version } from '../../../../src/lib/version.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import { helmCharts } from '../../../../src/machinery/helm/helm-charts.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('confirmation of an upgrade');
const changes = [{ name: 'charts', change: '', fix: '', affected: objects(helmCharts, () => true) }];

const usual = {
  otherNode: '1.3.0',
  witness: '1.3.0',
  charts: ['app'],
  pending: [] as string[],
  replicating: [] as string[],
  nowMs: 0,
};
type State = Partial<typeof usual>;

function cluster() {
  const settings = { metadata: {} };
  const lists: Record<string, object[]> = { ClusterSettings: [settings] };
  const client = {
    list: async ({ kind }: { kind: string }) => ({ items: lists[kind] ?? [] }),
    patch: async (...args: object[]) => Object.assign(settings, args[3]),
  } as unknown as Client;

  function obstacles(state: State) {
    const { otherNode, witness, charts, pending, replicating, nowMs } = { ...usual, ...state };
    lists.Node = Object.entries({ a: '1.3.0', b: otherNode }).map(([name, release]) => ({
      metadata: { name },
      status: { nodeInfo: { kubeletVersion: `v1+kontiki${release}` } },
    }));
    lists.HelmChart = charts.map((name) => ({ metadata: { name }, spec: {} }));
    lists.Event = replicating.map((name) => ({ involvedObject: { name } }));

    const request = async (_method: string, _path: string, { call }: { call: string }) =>
      call === 'GET /defaults' ? { pending } : [{ name: 'w', version: witness }];
    return admitNode({ client, request } as unknown as Api, nowMs, changes);
  }

  return {
    obstacles,
    admit: async (state: State = {}) => (await obstacles(state)).flatMap((one) => one.objects),
    confirm: (to = version) => recordConfirmation(client, to, 0),
  };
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

const refused: [state: State, found: string][] = [
  [{ otherNode: '1.2.0' }, 'Node b (1.2.0)'],
  [{ witness: '1.0.0' }, 'Node w (1.0.0)'],
  [{ pending: ['no-swap'] }, 'no-swap'],
  [{ replicating: ['a', 'a'] }, 'Node a'],
];
for (const [state, found] of refused) {
  test(`${found} refuses a confirmed upgrade, but none that is under way`, async () => {
    const { obstacles, admit, confirm } = cluster();
    await confirm();

    const [refusal] = await obstacles(state);
    assert.equal([refusal?.isRefusal, refusal?.objects], [true, [found]]);
    assert.ok(`kontiki: ${obstacleText([refusal!])}`.slice(0, 300).includes(found), 'a daemon shows all of it');

    assert.equal(await admit(), []);
    assert.equal(await admit({ ...state, otherNode: version }), []);
  });
}

test.run();
