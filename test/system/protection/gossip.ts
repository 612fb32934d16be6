/** A follower that is killed, and its pod; and a follower whose state changed on disk meanwhile. */
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Lab } from '../../support/lab.ts';
import { NodeOutage } from './absence.ts';
import { colourAt, damageSettings, goodColour } from './settings.ts';
import { scheduleSolePod, solePodMoves } from './sole-pod.ts';

/** Tests for a three-node cluster with a ConfigMap `settings` created a while ago. */
export function addGossipTests(test: Test, lab: Lab): void {
  let killed: NodeOutage;

  test('kill of a follower: it is declared dead, and its pod stops there before it runs elsewhere', async () => {
    const peer = ((await lab.leader()) % 3) + 1;
    await scheduleSolePod(lab, `peer-${peer}`);
    const hasMoved = solePodMoves();
    hasMoved.catch(() => undefined); // Awaited below.
    killed = await NodeOutage.begin(lab, peer);
    await killed.isFound();
    await hasMoved;
  });

  test('a record that changed on its disk meanwhile is noticed at the start, and the state is fetched anew', async () => {
    const { peer } = killed;
    await damageSettings(lab, peer, false);
    await lab.startPeer(String(peer));
    assert.is(await colourAt(lab, peer), goodColour);
    for (const code of ['StateCorrupt', 'StateRepaired']) assert.ok(lab.logged(peer, code).length > 0, code);
    await killed.isOver();
  });
}
