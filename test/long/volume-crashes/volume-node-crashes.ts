/**
 * Kills node daemons while volumes are moved, backed up and restored with the CLI. Each command succeeds or can be repeated, no
 * data is lost, and no node leaks a file, mount or device. `VOLUME_SEED=S npm run test:long -- volume-crashes` runs it after
 * volume-crashes.ts.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, watch } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { daemonTree } from '../../../src/daemon/linux/process-tree.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { type LabPeer, pidOf } from '../../../src/local-cluster/state/state.ts';
import { execute, Lab } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('volumes and nodes that crash');
/** One round takes as long as three of volume-crashes.ts. */
const rounds = Math.ceil(Number(process.env.VOLUME_ROUNDS ?? 1) / 3);
const seed = Number(process.env.VOLUME_SEED ?? 1);
const random = seededRandom(seed);
const lab = new Lab();
const attemptsMax = 10;
/** A daemon is killed after between 1 and 2^changesPower disk changes. */
const changesPower = 9;
let kills = 0;

test.before(async () => {
  await lab.up();
  const archive = `${lab.dir}/image.tar`;
  writeImageArchive(archive, busyboxImage('busybox:1'));
  await lab.kontiki('dev', 'image', 'import', archive);
  for (const peer of lab.state.peers) mkdirSync(dirOf(peer), { recursive: true, mode: 0o700 });
});
test.after(() => lab.down());

/** Writes consecutive numbers, and resumes where it stopped. */
const writer = 'i=$(wc -l < /data/log || echo 0); while i=$((i+1)); do echo $i >> /data/log; done';
const database = `apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  serviceName: db
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - { name: db, image: "busybox:1", command: [sh, -c, "${writer}"], volumeMounts: [{ name: data, mountPath: /data }] }
  volumeClaimTemplates:
  - metadata: { name: data }
    spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 64Mi } } }
`;
/** Prints how many numbers are out of order, and how many there are. The last one may be half written. */
const count = `sed '$d' /data/log | awk '$1 != NR { gaps++ } END { print gaps + 0, NR }'`;
const reader = (claimName: string) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'reader' },
  spec: {
    restartPolicy: 'Never',
    containers: [
      { name: 'main', image: 'busybox:1', command: ['sh', '-c', count], volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    ],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
  },
});

const dirOf = ({ dataDir }: LabPeer) => join(dataDir, 'agent', 'volumes');
const ready = () => lab.ok(['rollout', 'status', 'statefulset/db', '--timeout=180s'], { timeoutMs: 190_000 });
const numbersIn = (counted: string): number => {
  const [gaps, lines] = counted.split(' ').map(Number);
  assert.is(gaps, 0, 'every number is there, in order');
  return lines!;
};
const written = () =>
  lab.eventually('it writes', async () => numbersIn(await lab.ok(['exec', 'db-0', '--', 'sh', '-c', count])) || undefined);

/** Kills a daemon, usually with its agent, after some disk changes; then restarts it. */
function strike(): () => Promise<void> {
  const victim = lab.state.peers[random.int(lab.state.peers.length)]!;
  const takesAgent = random.int(4) > 0;
  let left = 2 ** random.int(changesPower);
  let work: Promise<void> | undefined;
  const watchers = lab.state.peers.map((peer) =>
    watch(dirOf(peer), () => {
      if (--left > 0 || work) return;
      work = crash(victim, takesAgent);
      // A failure is reported at the end.
      work.catch(() => undefined);
    }),
  );
  return async () => {
    for (const watcher of watchers) watcher.close();
    await work;
  };
}

async function crash(peer: LabPeer, takesAgent: boolean): Promise<void> {
  const tree = await daemonTree(pidOf(peer)!);
  for (const pid of takesAgent ? tree : tree.slice(0, 1)) kill(pid);
  kills++;
  await lab.kontiki('dev', 'start', String(peer.number));
}

/** The agent's child processes may already have exited. */
function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if (errorCode(error) !== 'ESRCH') throw error;
  }
}

/** Runs `kontiki volume …` while a daemon is killed, and retries until it succeeds. */
async function volume(...words: string[]): Promise<void> {
  const end = strike();
  const problems: string[] = [];
  try {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const env = { KUBECONFIG: `${lab.dir}/kubeconfig` };
      const { code, stderr } = await execute('./kontiki', ['volume', ...words], { env, timeoutMs: 200_000 });
      if (code === 0) return;
      problems.push(stderr);
      console.log(`volume ${words.join(' ')}: ${stderr.trim()}`);
      await ready();
    }
  } finally {
    await end();
  }
  throw new Error(`kontiki volume ${words.join(' ')} does not succeed: ${problems.join('')}`);
}

for (let round = 0; round < rounds; round++) {
  test(`round ${round} of seed ${seed}: what is killed meanwhile does not matter`, async () => {
    if (round === 0) await lab.ok(['apply', '-f', '-'], { input: database });
    await ready();
    const before = await written();
    const names = lab.state.peers.map(({ name }) => name);
    const node = await lab.ok(['get', 'pod', 'db-0', '-o', 'jsonpath={.spec.nodeName}']);
    const to = names[(names.indexOf(node) + 1 + random.int(names.length - 1)) % names.length]!;
    await volume('move', 'data-db-0', '--to', to);
    await ready();
    assert.is(await lab.ok(['get', 'pod', 'db-0', '-o', 'jsonpath={.spec.nodeName}']), to);
    const moved = await written();
    assert.ok(moved >= before, `${moved} numbers are there after the move, and ${before} were before`);

    const file = `${lab.dir}/volume.zst`;
    await volume('backup', 'create', 'data-db-0', file);
    await volume('backup', 'restore', 'copy', file, '--to', names[random.int(names.length)]!);
    await lab.ok(['apply', '-f', '-'], { input: JSON.stringify(reader('copy')) });
    await lab.ok(['wait', 'pod/reader', '--for=jsonpath={.status.phase}=Succeeded', '--timeout=120s'], { timeoutMs: 130_000 });
    const saved = numbersIn(await lab.ok(['logs', 'reader']));
    assert.ok(saved >= moved, `${saved} numbers are in the backup, and ${moved} were there before`);
    await lab.ok(['delete', 'pod/reader', 'pvc/copy', '--timeout=120s'], { timeoutMs: 130_000 });
    await ready();
    assert.ok((await written()) >= saved);

    const name = await lab.ok(['get', 'pvc', 'data-db-0', '-o', 'jsonpath={.spec.volumeName}']);
    await lab.eventually('nothing is left behind', async () => {
      await execute('./kontiki', ['volume', 'purge', '--all', '--yes'], { env: lab.asAdministrator });
      const files = lab.state.peers.flatMap((peer) => readdirSync(dirOf(peer)).map((each) => `${peer.name}/${each}`));
      const loops = execFileSync('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE'], { encoding: 'utf8' });
      const devices = loops.split('\n').filter((line) => line.includes(lab.dir));
      const volumes = (await lab.ok(['get', 'pv', '-o', 'name'])).trim();
      const found = { files, devices: devices.length, volumes };
      assert.equal(found, {
        files: [`${to}/${name}.ext4`, `${to}/${name}.ext4.lineage`],
        devices: 1,
        volumes: `persistentvolume/${name}`,
      });
      return true;
    });
  });
}

test('daemons were killed', () => assert.ok(kills > 0));

test.run();
