import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { LabNetwork, type LabPeerNetwork } from '../../../src/local-cluster/network.ts';
import { test } from '../../support/uvu.ts';

const name = `t${process.pid}`;
const lab = new LabNetwork(name);
const [one, two, three, four] = [1, 2, 3, 4].map((number) => lab.peer(number));
const all = [1, 2, 3, 4];

const isMounted = () => / \/run\/netns /.test(readFileSync('/proc/self/mountinfo', 'utf8'));
const wasMounted = isMounted();

// `ip netns` bind-mounts its directory on itself at first use. Busy means that another process uses it by now.
test.after(() => {
  if (!wasMounted && isMounted()) spawnSync('umount', ['/run/netns']);
});

test.before.each(() => lab.up(all));
test.after.each(async () => {
  await lab.down();
  await lab.down();
  const left = existsSync('/run/netns') ? readdirSync('/run/netns').filter((entry) => entry.startsWith(`ktk-${name}-`)) : [];
  assert.equal(left, []);
  assert.not(readFileSync('/proc/self/mountinfo', 'utf8').includes(`ktk-${name}-`));
  assert.not(lab.exists());
});

const ping = ['busybox', 'ping', '-q', '-c', '1', '-W', '1'];

/** Whether one packet comes back. */
function reaches(from: LabPeerNetwork | undefined, to: LabPeerNetwork | undefined): boolean {
  try {
    execFileSync('nsenter', [`--net=${from!.netnsFile}`, ...ping, to!.address], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

/** Like `reaches`, but allows time for address resolution after a partition. */
async function willReach(from: LabPeerNetwork | undefined, to: LabPeerNetwork | undefined): Promise<boolean> {
  for (let tries = 0; tries < 30; tries++) if (reaches(from, to)) return true;
  return false;
}

test('peers reach each other, and nothing of it is in the root namespace', async () => {
  assert.ok(lab.exists());
  for (const [from, to] of [
    [one, two],
    [two, three],
    [four, one],
    [one, one],
  ])
    assert.ok(await willReach(from, to));
  assert.not.match(execFileSync('ip', ['-4', '-o', 'address', 'show'], { encoding: 'utf8' }), '10.77.0.');
});

test('cut isolates some from the rest, not from each other; heal ends it', async () => {
  await lab.cut([1, 2], all);
  assert.ok((await willReach(one, two)) && (await willReach(three, four)));
  assert.not(reaches(one, three) || reaches(four, two));
  await lab.heal();
  assert.ok((await willReach(one, three)) && (await willReach(four, two)));
});

test('cutPair leaves both in touch with the others', async () => {
  await lab.cutPair(1, 2);
  assert.not(reaches(one, two) || reaches(two, one));
  assert.ok((await willReach(one, three)) && (await willReach(two, three)));
  await lab.heal();
  assert.ok(await willReach(one, two));
});

/** Whether `one` has a neighbor entry for `other`. */
function knows(one: LabPeerNetwork | undefined, other: LabPeerNetwork | undefined): boolean {
  const words = [`--net=${one!.netnsFile}`, 'ip', 'neigh', 'show', other!.address];
  return execFileSync('nsenter', words, { encoding: 'utf8' }).includes('lladdr');
}

test("a node that changed its address is not sought at that address's previous location", async () => {
  assert.ok((await willReach(one, two)) && knows(one, two));
  await lab.readdress(2, '10.77.0.9');
  await lab.readdress(3, two!.address);
  assert.not(knows(one, two));
  assert.ok(await willReach(one, two));
  await lab.readdress(3, three!.address);
  await lab.readdress(2, two!.address);
  assert.ok((await willReach(one, two)) && (await willReach(one, three)));
});

/** Whether `speaker`'s ARP request reached `listener`, even if no reply came back. */
function hears(listener: LabPeerNetwork | undefined, speaker: LabPeerNetwork | undefined): boolean {
  reaches(speaker, listener);
  return knows(listener, speaker);
}

test('a cut of one way: the one no longer hears the other, but is heard', async () => {
  await lab.cutPair(1, 2, true);
  await lab.cut([3], all, true);
  assert.ok(hears(one, two) && hears(three, four));
  assert.not(hears(two, one) || hears(four, three));
  assert.not(reaches(one, two) || reaches(two, one) || reaches(three, four) || reaches(four, three));
  await lab.heal();
  assert.ok((await willReach(one, two)) && (await willReach(three, four)));
});

test('the last namespace can be removed while others use the namespace directory', () => {
  const source = new URL('../../../src/local-cluster/network.ts', import.meta.url).href;
  const program = `
    const { LabNetwork } = await import(${JSON.stringify(source)});
    const lab = new LabNetwork('busy');
    await lab.up([]);
    process.chdir('/run/netns');
    await lab.down();`;
  // Uses a private directory without other namespaces.
  const script = 'mount -t tmpfs tmpfs /run && exec "$0" --disable-warning=ExperimentalWarning --input-type=module -e "$1"';
  execFileSync('unshare', ['--mount', '--propagation=private', 'sh', '-c', script, process.execPath, program]);
});

test.run();
