/** Commands read and print the keys of earlier releases. */
import * as assert from 'uvu/assert';
import { nodeStatusCodec, upgradeStatusCodec } from '../../../src/cli/nodes/codecs.ts';
import { listedVolumeCodec } from '../../../src/cli/volumes/codecs.ts';
import { findingCodec } from '../../../src/doctor/codecs.ts';
import { problem } from '../../../src/doctor/finding.ts';
import { releasedLogFields } from '../../../src/lib/logging/codecs.ts';
import { test } from '../../support/uvu.ts';
import { kubeconfigOf, withMockApi } from '../machinery/commands/kubeconfig/mock-api.ts';
import { printed } from './printed.ts';

async function outputOf(command: string, response: object): Promise<string> {
  let output = '';
  await withMockApi(response, async ({ cluster, write }) => {
    output = await printed(...command.split(' '), '--kubeconfig', write('config', kubeconfigOf('a', cluster, { token: 'a' })));
  });
  return output;
}

const jsonOf = async (command: string, response: object) => JSON.parse(await outputOf(`${command} -o json`, response));

test('lists show a released field as text, and keep its key in JSON', async () => {
  // The mock gives the same response to both calls of `alert list`.
  const noProblems = { items: [], more: 0, unknown: [] };
  const responses = {
    'alert list': { alerts: [{ id: 'a', sinceMs: 1, cause: 'down', cure: '4711' }], receivers: [], by: 'a', ...noProblems },
    'token list': [{ id: 't', expiresMs: 1, expired: false, machinesLeft: 4711 }],
    'access list': [
      { id: 'c', name: 'ada', groups: [], purpose: 'machine', machine: '4711', untilMs: 1, state: 'good', rights: [] },
    ],
  };
  for (const [command, response] of Object.entries(responses)) {
    assert.match(await outputOf(command, response), '4711', command);
    assert.equal(await jsonOf(command, response), response, command);
  }
});

test('why and what-if print `cures`, `troubles` and `machine`', async () => {
  const response = { cures: ['x'], troubles: [{ cures: ['y'] }], failures: [{ machine: 'a' }] };
  assert.equal(await jsonOf('why cluster', response), response);
  assert.equal(await jsonOf('what-if a fails', { cures: ['x'] }), { cures: ['x'] });
});

test('versions are printed with `machines`', async () => {
  const members = [{ name: 'a', version: '1' }];
  assert.equal((await jsonOf('version', members)).machines, members);
  assert.equal(await jsonOf('upgrade status', members), { newest: '1', versions: [{ version: '1', machines: ['a'] }] });
});

test('volumes are printed with `machine`', async () => {
  const trash = { items: [{ machine: 'a', bytes: 1 }], unreachable: [] };
  assert.is((await jsonOf('volume list --deleted', trash))[0].machine, 'a');

  const volume = { node: 'a', copies: { behind: [{ node: 'b' }] } };
  assert.equal(listedVolumeCodec.encode(volume as never), { machine: 'a', copies: { behind: [{ machine: 'b' }] } });
});

test('status, findings and logs keep their keys', () => {
  const upgrade = { failure: { node: 'a' } };
  const released = { trouble: { machine: 'a' } };
  assert.equal(upgradeStatusCodec.encode({ upgrade } as never), { upgrade: released });
  assert.equal(nodeStatusCodec.encode({ upgrade, losses: [{ node: 'b' }] } as never), {
    upgrade: released,
    losses: [{ machine: 'b' }],
  });

  assert.equal(findingCodec.encode([problem('a', 'b', 'c')]), [{ about: 'a', state: 'problem', message: 'b', cure: 'c' }]);
  assert.equal(releasedLogFields({ node: 'a', nodes: ['b'], failure: 'c' }), { machine: 'a', machines: ['b'], trouble: 'c' });
});

test.run();
