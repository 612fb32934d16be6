/** What `member add` and `install` say about the pod network. */
import * as assert from 'uvu/assert';
import { warnOfPodNetwork } from '../../../../src/cli/nodes/pod-network-warning.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { printedBy } from '../printed.ts';

async function warningFor(readMembers: Parameters<typeof warnOfPodNetwork>[1]): Promise<string | undefined> {
  const clock = new ManualClock();
  let text: string | undefined;
  void printedBy(() => warnOfPodNetwork(['b'], readMembers, clock), process.stderr).then((printed) => {
    text = printed;
  });
  await clock.until(() => text !== undefined, 'the check ends', 60_000);
  return text;
}

test('it waits for the report of the new node, and names each node that lacks WireGuard', async () => {
  const responses = [[], [{ name: 'b' }], ['a', 'b'].map((name) => ({ name, podNetworkProblem: `problem of ${name}` }))];
  assert.match((await warningFor(async () => responses.shift()!))!, /problem of a\n.*problem of b\n$/);
});

test('a working pod network ends the wait, and a silent one ends it later', async () => {
  const responses = [[{ name: 'b', paths: [{ to: 'a', path: 'direct', pods: 'wireguard' } as const] }]];
  assert.is(await warningFor(async () => responses.shift()!), '');
  assert.is(await warningFor(async () => [{ name: 'b' }]), '');
});

test('a failed check does not fail the command', async () => {
  assert.match((await warningFor(() => Promise.reject(new Error('no quorum'))))!, 'no quorum');
});

test.run();
