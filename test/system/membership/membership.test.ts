/** Member administration on a real cluster: voters, removal, a node that lost its data, and a change of all addresses. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import * as assert from 'uvu/assert';
import type { PeerRow } from '../../../src/cli/dev/dev-commands.ts';
import { readTerm } from '../../../src/consensus/index.ts';
import type { Joining } from '../../../src/local-cluster/peers.ts';
import { isAlive, type LabPeer, peerPort, pidOf } from '../../../src/local-cluster/state/state.ts';
import type { MemberView } from '../../../src/rpc/messages/membership.ts';
import { execute, Lab, type Outcome } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';
import { addStolenTests } from './stolen.ts';
import { addWorkerTests } from './workers.ts';

const test = suite('membership');
const lab = new Lab();

/** Runs `kontiki …` on a peer's node. */
const kontikiOn = (peer: number, ...args: string[]): Promise<Outcome> =>
  execute('./kontiki', [...args, '--config', `${lab.dir}/peer-${peer}/config.yaml`], { env: lab.asAdministrator });

/** Returns standard output; throws if the command fails. */
async function ok(peer: number, ...args: string[]): Promise<string> {
  const outcome = await kontikiOn(peer, ...args);
  if (outcome.code !== 0) throw new Error(`kontiki ${args.join(' ')}: ${outcome.stderr}\n${lab.logs()}`);
  return outcome.stdout;
}

/** Returns the error of a command that must fail. */
async function refusal(peer: number, ...args: string[]): Promise<string> {
  const outcome = await kontikiOn(peer, ...args);
  assert.is(outcome.code, 1, outcome.stdout);
  return outcome.stderr;
}

/** Waits until the command fails for this reason. Before the peer has heard from all members it may give another. */
const refusesFor = (reason: RegExp, peer: number, ...args: string[]) =>
  lab.eventually(`${args.join(' ')} refused: ${reason}`, async () => {
    const message = await refusal(peer, ...args);
    if (!reason.test(message)) throw new Error(message);
    return true;
  });

const members = (peer: number) => lab.members(peer);

/** The members as a peer (1 by default) sees them, once `wanted` holds. */
function membersWhen(what: string, wanted: (by: Record<string, MemberView>) => boolean, peer = 1): Promise<MemberView[]> {
  return lab.eventually(what, async () => {
    const found = await members(peer);
    return wanted(Object.fromEntries(found.map((member) => [member.name, member]))) ? found : undefined;
  });
}

const votes = (member: MemberView | undefined) => member?.role === 'voter' || member?.role === 'leader';
const votersOf = (found: MemberView[]) =>
  found
    .filter(votes)
    .map(({ name }) => name)
    .sort();
const numberOf = (name: string) => Number(name.replace('peer-', ''));
/** Waits until this peer sees all members as alive. */
const allAlive = (peer = 1) =>
  membersWhen('everybody alive', (by) => Object.values(by).every(({ verdict }) => verdict === 'alive'), peer);
const nodeNames = async () => (await lab.ok(['get', 'nodes', '-o', 'name'], { peer: 1 })).trim().split('\n').sort();
const leaderName = (found: MemberView[]) => found.find(({ role }) => role === 'leader')?.name;

/** The number of a peer that is neither the leader nor in `except`. */
const aFollower = (found: MemberView[], except: number[] = []) =>
  Number(
    found
      .filter(({ name, role }) => role === 'voter' && !except.includes(Number(name.replace('peer-', ''))))[0]
      ?.name.replace('peer-', ''),
  );

test.before(() => lab.up(4));

addWorkerTests(test, lab);

test('four nodes make three voters and a worker, and every peer reports the same', async () => {
  const found = await membersWhen('three voters and a worker, all alive', (by) => {
    const all = Object.values(by);
    const roleCounts = [all.filter(votes).length, all.filter(({ role }) => role === 'client').length];
    return roleCounts.join() === '3,1' && all.every(({ verdict }) => verdict === 'alive');
  });
  assert.ok(found.every(({ incarnation, addresses }) => (incarnation ?? 0) > 0 && addresses.length > 0));
  for (const peer of [2, 3, 4]) {
    const same = await lab.eventually(`the lags as peer ${peer} sees them`, async () => {
      const seen = await members(peer);
      return seen.every(({ role, lag }) => role === 'client' || (lag !== null && lag < 100)) ? seen : undefined;
    });
    assert.equal(votersOf(same), votersOf(found));
  }
  assert.match(await ok(2, 'member', 'list'), /^NAME +ROLE +HEALTH/);
  const listed = JSON.parse(await ok(2, 'member', 'list', '-o', 'json')) as MemberView[];
  assert.equal(votersOf(listed), votersOf(found));
  // A daemon that needs over a second to answer is shown without a role.
  const rows = await lab.eventually('a role for each peer', async () => {
    const shown = JSON.parse(await lab.kontiki('dev', 'status', '-o', 'json')) as PeerRow[];
    return shown.every(({ role }) => role) ? shown : undefined;
  });
  assert.equal(
    rows.map(({ name, role, alive }) => [name, role === 'client', alive]),
    found.map(({ name, role }) => [name, role === 'client', true]),
  );
});

addStolenTests(test, lab);

/** A node that was explicitly promoted. */
let promoted = '';

test('demote and promote move the vote, also that of the leader', async () => {
  const before = await members(1);
  const leader = leaderName(before) ?? '';
  const requested = numberOf(before.find(({ role }) => role === 'voter')?.name ?? '');
  await allAlive(requested);
  assert.match(await ok(requested, 'member', 'demote', leader), /is now a worker node/);
  const demoted = await membersWhen(`${leader} a worker`, (by) => by[leader]?.role === 'client', requested);
  assert.is(demoted.find(({ name }) => name === leader)?.wanted, 'client');
  assert.is(votersOf(demoted).length, 3, 'the worker took its place first');
  const labelled = ['get', 'nodes', '-o', 'name', '-l', `node-role.kubernetes.io/control-plane,kubernetes.io/hostname=${leader}`];
  await lab.prints('', labelled, { peer: requested });
  const data = `${lab.dir}/${leader}/data`;
  await lab.eventually('that it has dropped its log and its state', async () =>
    existsSync(`${data}/raft`) || existsSync(`${data}/store`) ? undefined : true,
  );
  assert.match(
    await ok(requested, 'member', 'promote', leader),
    /is now a control-plane node; 4 voters tolerate no more failures than 3/,
  );
  const four = await members(requested);
  assert.is(votersOf(four).length, 4);
  assert.is(four.find(({ name }) => name === leader)?.wanted, 'voter');
  await lab.prints(`node/${leader}\n`, labelled, { peer: requested });
  promoted = leader;
  // It votes as soon as it has the log, and responds a little later.
  await lab.eventually(`an answer of ${leader}`, () => members(numberOf(leader)));
});

test('a node is removed: its Node is deleted, it exits with the reason and does not start again; the leader decides about the others', async () => {
  const found = await members(1);
  // With four voters, so that it needs no replacement.
  const gone = aFollower(found, [1, numberOf(promoted)]);
  const served = gone === 2 ? 3 : 2;
  assert.match(await refusal(gone, 'member', 'remove', `peer-${gone}`), /cannot remove itself/);
  const before = await lab.eventually('four nodes', async () => {
    const names = await nodeNames();
    return names.length === 4 ? names : undefined;
  });
  await allAlive(served);
  assert.match(await ok(served, 'member', 'remove', `peer-${gone}`), /no longer a member/);
  assert.equal(
    await nodeNames(),
    before.filter((name) => name !== `node/peer-${gone}`),
  );
  assert.not.ok((await members(served)).some(({ name }) => name === `peer-${gone}`));
  await lab.eventually('the end of its daemon', async () =>
    (await lab.status()).some(({ name, alive }) => name === `peer-${gone}` && !alive) ? true : undefined,
  );
  const status = JSON.parse(await ok(gone, 'status')) as { removed: boolean; message: string };
  assert.is(status.removed, true);
  assert.match(status.message, /kontiki reset --yes.*kontiki member add/);
  assert.match(await refusal(gone, 'up'), /was removed from its cluster.*kontiki reset --yes/);

  assert.match(await ok(served, 'member', 'auto', promoted), /is assigned automatically again/);
  assert.is((await members(served)).find(({ name }) => name === promoted)?.wanted, 'auto');

  // After the suggested reset it can join like any other node.
  await ok(gone, 'reset', '--yes');
  const offer = JSON.parse(await ok(served, 'member', 'add', '-o', 'json')) as Joining;
  await lab.startPeer(String(gone), offer);
  await lab.eventually('its Node', async () => ((await nodeNames()).length === 4 ? true : undefined));
  const [, id = ''] = /\.(\w{8})\.\w+$/.exec(offer.token) ?? [];
  assert.match(await ok(served, 'token', 'list'), new RegExp(`${id} .* used +0\n`));
});

test('tokens are listed and revoked, and a revoked one is worth nothing', async () => {
  const token = (await ok(2, 'token', 'create')).trim();
  const id = token.split('.')[2] ?? '';
  await lab.eventually('the token on another peer', async () => ((await ok(3, 'token', 'list')).includes(id) ? true : undefined));
  assert.match(await ok(3, 'token', 'revoke', id), `revoked ${id}`);
  assert.not.match(await ok(3, 'token', 'list'), new RegExp(id));
  assert.match(await refusal(2, 'token', 'revoke', id), `join token ${id} not found`);
});

test('a node that lost its data is rejected under its name until the old member is removed; the old identity is invalid', async () => {
  const found = await allAlive();
  assert.is(found.length, 4);
  const lost = aFollower(found, [1]);
  const name = `peer-${lost}`;
  const old = found.find((member) => member.name === name)?.id;
  const peer = lab.state.peers[lost - 1] as LabPeer;
  const data = peer.dataDir;
  const kept = `${lab.dir}/kept`;
  await lab.dev('kill', String(lost));
  spawnSync('mkdir', ['-p', kept]);
  for (const part of ['identity.json', 'members.json', 'raft', 'store']) spawnSync('cp', ['-a', `${data}/${part}`, kept]);
  await ok(lost, 'reset', '--yes');
  const alone = await lab.startPeer(String(lost)).then(
    () => '',
    (error: Error) => error.message,
  );
  assert.match(alone, /refusing to bootstrap a cluster: until kontiki reset, .*, and peer-\d is still reachable/);

  const offer = JSON.parse(await ok(1, 'member', 'add', '-o', 'json'));
  const start = () => lab.startPeer(String(lost), offer);
  const refused = await start().then(
    () => '',
    (error: Error) => error.message,
  );
  assert.match(refused, new RegExp(`node named ${name} is already a member.*kontiki member remove ${name}, then join again`));
  await ok(1, 'member', 'remove', name);
  await start();
  const joined = await membersWhen(`${name} with another identity`, (by) => (by[name]?.incarnation ?? 0) > 0);
  const fresh = joined.find((member) => member.name === name)?.id;
  assert.is.not(fresh, old);

  // Restores the old disk: its log would let it vote, but no peer accepts its key.
  await lab.dev('stop', String(lost));
  spawnSync('mv', [data, `${lab.dir}/fresh`]);
  spawnSync('mv', [kept, data]);
  const term = await readTerm(`${data}/raft`);
  await lab.startPeer(String(lost)).catch((error: Error) => assert.match(error.message, /ended|was removed/));
  await lab.eventually('the end of the old identity', async () => {
    const outcome = await kontikiOn(lost, 'status');
    return /"removed": true/.test(outcome.stdout) && !isAlive(peer) ? true : undefined;
  });
  assert.is(await readTerm(`${data}/raft`), term, 'nobody let it stand for election, nor told it of a later one');
  assert.not.ok((await members(1)).some(({ id }) => id === old));
  await ok(lost, 'reset', '--yes');
  spawnSync('mv', [`${lab.dir}/fresh`, data]);
});

test('all addresses change while the cluster is down, and one of them is enough to find the others', async () => {
  const peers = [1, 2, 3, 4];
  const idsOf = (found: MemberView[]) => found.map(({ name, id }) => `${name} ${id}`).sort();
  // One peer is already down, and has not rejoined since its old disk was restored.
  const running = lab.state.peers.filter(isAlive);
  assert.is(running.length, 3);
  const before = idsOf(await members(1));
  const marker = (await ok(1, 'token', 'create')).trim().split('.')[2] ?? '';
  await Promise.all(running.map(({ name }) => lab.dev('stop', name)));
  // Rotates the addresses: each peer's old address now belongs to another, which must not be mistaken for it.
  for (const peer of peers) await lab.dev('move', String(peer), `10.77.0.${peer === 4 ? 101 : peer + 1}`);
  const join = `10.77.0.2:${peerPort}`;
  await Promise.all(peers.map((peer) => lab.startPeer(String(peer), { address: join })));
  const moved = await membersWhen(
    'every new address in the records',
    (by) =>
      Object.values(by).every(({ verdict }) => verdict === 'alive') &&
      by['peer-1']?.addresses[0] === `/ip4/10.77.0.2/tcp/${peerPort}` &&
      by['peer-4']?.addresses[0] === `/ip4/10.77.0.101/tcp/${peerPort}`,
  );
  assert.equal(idsOf(moved), before);
  // On a busy host a voter may return so late that the worker has replaced it.
  await membersWhen('three voters', (by) => Object.values(by).filter(votes).length === 3);
  assert.match(await ok(1, 'token', 'list'), new RegExp(marker), 'what was written before is there');
  assert.match(await ok(3, 'token', 'create'), /^kontiki\./, 'and writing goes on');
});

test('a change that would break quorum is rejected with the vote count, and nodes without a quorum report that', async () => {
  // Reduces to three voters, then one of them dies.
  const found = await members(1);
  const spare = aFollower(found, [1]);
  await ok(1, 'member', 'remove', `peer-${spare}`);
  const three = await membersWhen('the worker in its place', (by) => Object.values(by).filter(votes).length === 3);
  const [second, third] = [2, 3, 4].filter((peer) => peer !== spare) as [number, number];
  const fragile = /leaves 2 voters, 2 of them reachable; quorum requires 2.*use --force/;
  await refusesFor(fragile, 1, 'member', 'remove', `peer-${third}`);
  assert.is(votersOf(three).length, 3);
  await lab.dev('kill', String(third));
  await membersWhen('its death', (by) => by[`peer-${third}`]?.verdict === 'dead');
  const fatal = `removing peer-${second} leaves 2 voters, 1 of them reachable; quorum requires 2, so all writes would stop`;
  await refusesFor(new RegExp(fatal), 1, 'member', 'remove', `peer-${second}`);
  assert.match(await ok(1, 'member', 'remove', `peer-${third}`), /no longer a member/);
  assert.equal(votersOf(await members(1)), ['peer-1', `peer-${second}`].sort());
});

test('a node that is being promoted again, and whose peers are gone meanwhile, stops on request', async () => {
  const name = votersOf(await members(1)).find((voter) => voter !== 'peer-1')!;
  await ok(1, 'member', 'demote', name, '--force');
  await membersWhen('a worker', (by) => by[name]?.role === 'client');
  const promotions = () => lab.logged(numberOf(name), 'Promoted').length;
  const before = promotions();
  const promoted = kontikiOn(1, 'member', 'promote', name);
  const peer = () => lab.state.peers[numberOf(name) - 1] as LabPeer;
  await lab.eventually('its promotion', async () => promotions() > before || undefined);
  await lab.dev('kill', '1');
  await promoted;
  process.kill(pidOf(peer()) as number, 'SIGTERM');
  await lab.eventually('it has ended', async () => (isAlive(peer()) ? undefined : true));
});

test('dev down leaves nothing behind', () => lab.vanish());

test.run();
