/**
 * Two nodes and a witness with 100 ms latency: it costs little, slows nothing down, and the cluster survives the loss of any one
 * of the three.
 */
import { copyFileSync, readFileSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { daemonTree } from '../../../src/daemon/linux/process-tree.ts';
import { namedArguments } from '../../../src/host/linux/perl/programs.ts';
import { namedCalls } from '../../../src/host/linux/perl/system-call-table.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { peerOf, pidOf } from '../../../src/local-cluster/state/state.ts';
import { configMaps, nodes } from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';
import { delayMs, delays } from '../chaos/conditions.ts';

const test = suite('two nodes and a witness');
const lab = new Lab();
const witness = 3;
const memoryMbMax = 70;
let near = async () => {};

test.before(async () => void (await lab.kontiki('dev', 'up', '--no-ports', '--nodes', '3', '--witness')));

test.after(async () => {
  await near();
  await lab.vanish();
});

const witnessRow = async (through = 1) => (await lab.members(through)).find((member) => member.witness);
const configOf = (peer: number) => peerOf(lab.state, String(peer)).configFile;

/** The latencies of some writes through the leader, sorted. */
async function writesMs(): Promise<number[]> {
  const took: number[] = [];
  await lab.request(
    async (client) => {
      for (let n = 0; n < 20; n++) {
        const startedMs = systemClock.monotonicMs();
        await client.create(configMaps, { metadata: { generateName: 'quick-' } } as never, { namespace: 'default' });
        took.push(systemClock.monotonicMs() - startedMs);
      }
    },
    await lab.leader(),
  );
  return took.sort((a, b) => a - b);
}

test('it votes, and is not a Node; every node lists it', async () => {
  await lab.eventually('three voters', async () => {
    const members = await lab.members(1);
    return members.every(({ role }) => role === 'leader' || role === 'voter') || undefined;
  });
  assert.is((await witnessRow())?.name, 'peer-3');
  assert.equal(
    await lab.request(async (client) => (await client.list(nodes)).items.map(({ metadata }) => metadata.name).sort()),
    ['peer-1', 'peer-2'],
  );
  const shown = await execute('./kontiki', ['member', 'list', '--config', configOf(witness)]);
  assert.match(shown.stdout, /peer-3 +witness +alive/);
  await lab.eventually('its version', async () => {
    const versions = new Set((await lab.members(1)).map(({ version }) => version));
    return (versions.size === 1 && !versions.has(null)) || undefined;
  });
  const status = await execute('./kontiki', ['status', '-o', 'text', '--config', configOf(witness)]);
  assert.match(status.stdout, /^peer-3: process \d+, witness, term \d+\n/);
});

test('with 100 ms latency it slows no write down', async () => {
  near = await delays(new LabNetwork(lab.state.id), [witness]);
  // A write that waits for the witness takes longer. On a busy host other writes may take as long, but not forever.
  await lab.eventually('writes that do not wait for it', async () => {
    const took = await writesMs();
    if (took[took.length / 2]! < delayMs) return true;
    throw new Error(`they took ${took.map(Math.round)} ms`);
  });
});

for (const lost of [1, 2, witness]) {
  test(`without peer-${lost} writes go on, and the witness does not lead`, async () => {
    const left = lost === 1 ? 2 : 1;
    await lab.dev('kill', String(lost));
    await lab.createConfigMap(`without-${lost}`, left);
    assert.is.not(await lab.leader(), witness);
    await lab.startPeer(String(lost));
    await lab.eventually(`peer-${lost} is back`, async () => {
      const members = await lab.members(left);
      return members.every(({ verdict, lag }) => verdict === 'alive' && lag !== null && lag < 100) || undefined;
    });
  });
}

test('it relays between the two while their own link is cut, and the direct path returns', async () => {
  const pathIs = (wanted: string) =>
    lab.eventually(`a path that is ${wanted}`, async () => {
      const { paths = [] } = (await lab.members(1)).find(({ name }) => name === 'peer-1') ?? {};
      return paths.some(({ to, path }) => to === 'peer-2' && path === wanted) || undefined;
    });
  await lab.dev('cut', '1:2');
  await pathIs('relayed');
  for (const peer of [1, 2]) await lab.createConfigMap(`relayed-${peer}`, peer);
  await lab.dev('heal');
  await pathIs('direct');
});

test('entries that only the witness and a lost node have are not lost', async () => {
  // The witness would relay between the two if only their own link were cut.
  const [leader, other] = [1, 2];
  await lab.dev('cut', String(other));
  const name = 'seen-by-the-witness';
  await lab.createConfigMap(name, leader);
  await lab.dev('kill', String(leader));
  await lab.dev('heal');
  await lab.eventually('the write', () => lab.request((client) => client.get(configMaps, name, { namespace: 'default' }), other));
  assert.is(await lab.leader(), other);
  await lab.startPeer(String(leader));
});

test('without a quorum, the commands name it on the witness, and on a node that starts alone', async () => {
  async function namesLostQuorum(peer: number, unreachable: string[]): Promise<void> {
    const run = async (...words: string[]) =>
      JSON.parse((await execute('./kontiki', [...words, '-o', 'json', '--config', configOf(peer)])).stdout);
    await lab.eventually('the lost quorum', async () => {
      assert.equal((await run('status')).noQuorum?.unreachable, unreachable);
      return true;
    });

    assert.is((await run('alert', 'list')).alerts[0].name, 'QuorumLost');
    assert.is((await run('why', 'cluster')).state, 'no quorum');
    assert.equal((await run('member', 'list'))[peer - 1].noQuorum.unreachable, unreachable);
    assert.is((await run('doctor'))[0].about, 'quorum');
  }

  for (const peer of ['1', '2']) await lab.dev('kill', peer);
  await namesLostQuorum(witness, ['peer-1', 'peer-2']);

  await lab.dev('kill', String(witness));
  await lab.startPeer('1');
  await namesLostQuorum(1, ['peer-2', 'peer-3']);

  for (const peer of ['2', String(witness)]) await lab.startPeer(peer);
  await lab.createConfigMap('quorum-is-back', 1);
});

test(`it takes less than ${memoryMbMax} MB of memory`, async () => {
  const pid = pidOf(peerOf(lab.state, String(witness)));
  // A short-lived helper may end between the list and the reading.
  const kilobytes = await lab.eventually('the memory of all its processes', async () =>
    (await daemonTree(pid as number)).map((one) =>
      Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${one}/smaps_rollup`, 'utf8'))?.[1]),
    ),
  );
  const used = kilobytes.reduce((sum, one) => sum + one, 0) / 1_000;
  assert.ok(used > 10 && used < memoryMbMax, `it takes ${used} MB`);
});

test(`it takes less than ${memoryMbMax} MB from its start on, where nothing else uses Node.js`, async () => {
  const node = join(lab.dir, 'node');
  copyFileSync(process.execPath, node);
  await lab.dev('stop', String(witness));
  await lab.startPeer(String(witness), {}, [node, '--disable-warning=ExperimentalWarning', resolve('dist/main.js')]);
  const pid = pidOf(peerOf(lab.state, String(witness)));
  const most = Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1_000;
  // Some kernels do not let a process return memory for another one.
  const { code: refused } = await execute('perl', [
    'dist/return-pages.pl',
    ...namedArguments({ pid: String(pid), ...namedCalls('pidfd_open', 'process_madvise') }),
  ]);
  assert.ok(most > 10 && most < memoryMbMax + (refused ? 10 : 0), `it has taken ${most} MB`);
});

test('with a wiped disk it joins anew, and a removed one leaves', async () => {
  const peer = peerOf(lab.state, String(witness));
  const former = (await witnessRow())?.id;
  await lab.dev('stop', String(witness));
  rmSync(peer.dataDir, { recursive: true });
  await lab.startPeer(String(witness));
  await lab.eventually('a new witness votes', async () => {
    const row = await witnessRow();
    return (row?.role === 'voter' && row.id !== former) || undefined;
  });

  const { controlSocket } = pathsOf(peerOf(lab.state, '1').dataDir);
  await callDaemon(controlSocket, 'POST /members/remove', { name: 'peer-3', force: true }, 100_000);
  // The leader removes the witness's former identity asynchronously.
  await lab.eventually('only the two nodes are members', async () => {
    assert.equal((await lab.members(1)).map(({ name }) => name).sort(), ['peer-1', 'peer-2']);
    return true;
  });
  await lab.eventually('the removed witness ends', async () => pidOf(peer) === undefined || undefined);
});

test.run();
