/** A peer whose log is corrupted or lost rejoins as a new member and becomes a voter again, automatically. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import type { Lab } from '../../support/lab.ts';

export function addCorruptionTests(test: Test, lab: Lab): void {
  const dataDirOf = (peer: number) => lab.state.peers[peer - 1]!.dataDir;
  const replacedIdentities = (peer: number) => lab.logged(peer, 'IdentityReplaced').map(({ former }) => former);
  const identityOf = (peer: number) =>
    JSON.parse(readFileSync(pathsOf(dataDirOf(peer)).identity, 'utf8')) as { id: string; founder: boolean };
  const idOf = (peer: number) => identityOf(peer).id;
  const membersAt = (peer: number) => callDaemon(pathsOf(dataDirOf(peer)).controlSocket, 'GET /members');

  /** The one member of that name, once it votes under an identity other than `former` and the others are voters too. */
  const newVoter = (peer: number, former: string, seenBy: number) =>
    lab.eventually(`peer-${peer} as a voter`, async () => {
      const members = await membersAt(seenBy);
      const own = members.find(({ name }) => name === `peer-${peer}`);
      const voting = members.filter(({ role, verdict }) => (role === 'voter' || role === 'leader') && verdict === 'alive');
      return members.length === 3 && voting.length === 3 && own && own.id !== former ? own : undefined;
    });

  /** Dead after the first test. */
  let founder = 0;

  test('a follower whose log is corrupted comes back under a new identity, and its vote counts again', async () => {
    const leader = await lab.leader();
    founder = [1, 2, 3].find((each) => identityOf(each).founder) ?? leader;
    const peer = [1, 2, 3].find((each) => each !== leader && each !== founder) as number;
    await lab.ok(['create', 'configmap', 'before-the-damage', '--from-literal=a=b']);
    const former = idOf(peer);
    await lab.dev('kill', String(peer));
    const { raft } = pathsOf(dataDirOf(peer));
    const file = join(raft, readdirSync(raft).find((name) => name.endsWith('.log')) as string);
    const bytes = readFileSync(file);
    bytes[20] = bytes[20]! ^ 1;
    writeFileSync(file, bytes);
    await lab.startPeer(String(peer));
    const member = await newVoter(peer, former, founder);
    assert.is(member.id, idOf(peer));
    assert.ok(replacedIdentities(peer).includes(former));
    const quarantined = readdirSync(dataDirOf(peer)).filter((name) => name.startsWith('damaged-'));
    assert.is(quarantined.length, 1);
    const kept = join(dataDirOf(peer), quarantined[0]!, 'raft', file.slice(raft.length + 1));
    assert.ok(readFileSync(kept).equals(bytes), 'the damaged log is kept as it was');
    // With one of the others down, every write needs this peer's vote.
    await lab.dev('kill', String(founder));
    await lab.createConfigMap('after-the-damage', peer);
    assert.match(await lab.ok(['get', 'configmap', 'before-the-damage', '-o', 'name'], { peer }), 'before-the-damage');
  });

  test('a wiped node that bootstrapped the cluster neither bootstraps another nor votes under its old name', async () => {
    const peer = founder;
    const former = idOf(peer);
    const { raft, store } = pathsOf(dataDirOf(peer));
    for (const dir of [raft, store]) rmSync(dir, { recursive: true });
    await lab.startPeer(String(peer));
    await newVoter(peer, former, (peer % 3) + 1);
    assert.ok(replacedIdentities(peer).includes(former));
    assert.ok(existsSync(raft));
    await lab.ok(['get', 'configmap', 'after-the-damage'], { peer });
    await lab.ok(['wait', '--for=condition=Ready', 'node', '--all', '--timeout=180s']);
  });
}
