/** Faults under running pods: damaged blocks, deleted files, a read-only file system, a blocked port, a disk or a mirror process that hangs. */
import { execFileSync, spawnSync } from 'node:child_process';
import { closeSync, existsSync, openSync, rmSync, statSync, writeSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { trySignal } from '../../../src/local-cluster/peers.ts';
import { standbyState } from '../../../src/machinery/pods/standby-images.ts';
import { nodes as nodeObjects, pods } from '../../../src/machinery/resources/resources.ts';
import { ioFaultFix, ioFaultOf } from '../../../src/machinery/volumes/io-fault.ts';
import { mirrorPort } from '../../../src/machinery/volumes/replica-status.ts';
import type { WhatIfResponse } from '../../../src/what-if/what-if-response.ts';
import { assertBulkWrites, bulkWriterScript, stopBulkWriter } from '../../support/bulk-writer.ts';
import { imageOrigins, sharedHost } from '../../support/image-origins.ts';
import { forbidIoUring } from '../../support/io-uring.ts';
import { Node as Host } from '../../support/lab-node.ts';
import { exampleAccount } from '../../support/registry.ts';
import { test } from '../../support/uvu.ts';
import { Cluster, type Node, nodes } from './cluster.ts';
import { Database } from './database.ts';

const cluster = new Cluster();
const { lab } = cluster;
const local = new Database(cluster, 'local', 'peer-1');
const flipped = new Database(cluster, 'flipped', 'peer-1', 'peer-2');
const trimmed = new Database(cluster, 'trimmed', 'peer-1', 'peer-3');
const hung = new Database(cluster, 'hung', 'peer-3', 'peer-2');

test.before(async () => {
  await cluster.up({ agent: { insecureRegistries: [sharedHost] } });

  // Only the thread pool's I/O can be made to hang here. The other nodes keep io_uring.
  await cluster.powerOff('peer-3');
  forbidIoUring();
  // Otherwise its Ready condition from before the power cut could count as its return.
  await cluster.untilUnreachable('peer-3');
  await cluster.powerOn('peer-3');
  await cluster.untilSchedulable('peer-3');

  await Promise.all([trimmed.create('256Mi'), ...[local, flipped, hung].map((database) => database.create())]);
});
test.after(() => lab.vanish());

/** The IDs of the processes that have files in this directory open. */
function holdersOf(dir: string): Set<string> {
  // It fails for processes that end meanwhile, and still lists the others.
  const { stdout } = spawnSync('sh', ['-c', 'find /proc/[0-9]*/fd -lname "$0/*"', dir], { encoding: 'utf8' });
  return new Set(stdout.match(/(?<=^\/proc\/)\d+/gm));
}

test("a deleted file's space returns on the other replica, and the writer keeps its share", async () => {
  const mebibytesOn = (node: Node) => statSync(trimmed.replica(node)).blocks / 2_048;
  const untilFollower = (holds: (mebibytes: number) => boolean) =>
    lab.eventually("the follower's size", async () => holds(mebibytesOn('peer-3')) || undefined);
  await trimmed.exec('dd', 'if=/dev/urandom', 'of=/data/dump', 'bs=1M', 'count=150', 'conv=fsync');
  await untilFollower((mebibytes) => mebibytes > 150);

  await trimmed.exec('rm', '/data/dump');
  await untilFollower((mebibytes) => mebibytes < 80);
  await lab.eventually('no hole on the writer', async () => mebibytesOn('peer-1') >= 256 || undefined);
  await trimmed.assertIntact();
  await trimmed.assertEqualReplicas();
});

test('only the daemons have files of their stores open', async () => {
  for (const node of nodes) {
    const { store } = pathsOf(cluster.dataPath(node));
    // A new child has its parent's descriptors for a moment.
    await lab.eventually(`one process holds ${store}`, async () => holdersOf(store).size === 1 || undefined);
  }
});

/** Overwrites one block in the middle of the table, as a failing disk would. */
function damageTable(file: string): void {
  const send = (request: string) => execFileSync('debugfs', ['-R', request, file], { encoding: 'utf8', stdio: 'pipe' });
  const blockBytes = Number(/^Block size: +(\d+)$/m.exec(send('stats -h'))?.[1]);
  const descriptor = openSync(file, 'r+');
  writeSync(descriptor, Buffer.alloc(blockBytes, 'damaged'), 0, blockBytes, Number(send('bmap /table 5000')) * blockBytes);
  closeSync(descriptor);
}

test('verify finds a damaged block, an alert fires, and resolve repairs it from the chosen replica', async () => {
  await cluster.kontiki('volume', 'verify', flipped.claim);
  await flipped.stop();
  damageTable(flipped.replica('peer-1'));
  await flipped.start();

  const { code, stdout, stderr } = await cluster.attempt('volume', 'verify', flipped.claim, '-o', 'json');
  assert.is(code, 1, stderr);
  const { differing } = JSON.parse(stdout) as { differing: Record<string, number> };
  assert.ok(
    Object.values(differing).some((bytes) => bytes > 0),
    stdout,
  );
  await cluster.alert('ReplicasDiffer', flipped.claim);

  await cluster.kontiki('volume', 'resolve', flipped.claim, '--keep', 'peer-2', '--yes');
  await flipped.assertIntact();
  await flipped.inSync();
  await cluster.kontiki('volume', 'verify', flipped.claim);
  await flipped.assertEqualReplicas();
});

test('the files of both replicas are deleted at once, and are saved while the pod writes', async () => {
  await flipped.start();
  await flipped.inSync();
  const files = [flipped.replica('peer-1'), flipped.replica('peer-2')];
  for (const file of files) for (const suffix of ['', '.json', '.marks']) rmSync(file + suffix);

  await flipped.event('ReplicaFileDeleted');
  await lab.eventually('the saved files', async () => files.every(existsSync) || undefined);
  await flipped.assertIntact();
  await flipped.assertEqualReplicas();
});

test('a file system that turns read-only is reported, and works again after a restart of its pod', async () => {
  const { metadata } = await lab.request((client) => client.get(pods, local.pod, { namespace: 'default' }));
  const targets = execFileSync('findmnt', ['--raw', '--noheadings', '--types', 'ext4', '--output', 'TARGET'], {
    encoding: 'utf8',
  });
  const target = targets.split('\n').find((path) => path.includes(`/${metadata.uid}/`) && path.endsWith('/data'));
  assert.ok(target, targets);
  // This aborts the journal, as a failed write does.
  execFileSync('mount', ['-o', 'remount,abort', target]);

  await local.event('VolumeReadOnly');
  const fix = ioFaultFix({ type: 'ReadOnly', node: 'peer-1' });
  for (const object of [`pvc/${local.claim}`, `pod/${local.pod}`]) assert.match(await cluster.kontiki('why', object), fix);
  await cluster.alert('VolumeReadOnly', local.claim);

  // ext4 can report success for the fsync that is in flight when `abort` stops its journal, and still lose that record.
  local.forgetLastRecord();
  await lab.ok(['delete', 'pod', local.pod]);
  await local.assertIntact();
  await lab.eventually('the end of the fault', async () => (ioFaultOf(await local.volume()) ? undefined : true));
});

test('bulk writes go on when the replication port is blocked, and why names the port', async () => {
  const script = bulkWriterScript({ fileMiB: 10, pauseSeconds: 0 });
  await lab.ok(['exec', hung.pod, '--', 'sh', '-c', `(${script}) > /dev/null 2>&1 &`]);
  await assertBulkWrites(lab, hung.pod);

  await new Host(lab, 'peer-2').withBlockedReplication(async () => {
    await hung.until('a replica out of sync', ({ behind }) => 'peer-2' in behind);
    await assertBulkWrites(lab, hung.pod);
    await stopBulkWriter(lab, hung.pod);
    await lab.eventually('the port in the answer', async () => {
      assert.match(await cluster.kontiki('why', `pvc/${hung.claim}`), String(mirrorPort));
      return true;
    });
  });
  await hung.inSync();
});

test('a writer whose disk hangs is reported and fails over', async () => {
  const node = new Host(lab, 'peer-3');
  await node.slow(600_000);
  try {
    await hung.event('VolumeStalled');
    await hung.writes(3, 'peer-2');
    await hung.assertIntact();
  } finally {
    await node.heal();
  }
  await hung.inSync();
});

test('a writer whose mirror process does not answer fails over', async () => {
  const { writer, term } = await hung.inSync();
  const pid = cluster.mirrorPid(writer as Node);
  process.kill(pid, 'SIGSTOP');
  try {
    // The timeout is short because no process on this host can set up a loop device while the mirror process is stopped.
    await hung.until('a new term', (copies) => copies.term > term, 120_000);
  } finally {
    trySignal(pid, 'SIGCONT');
  }
  await hung.assertIntact();
  await hung.assertEqualReplicas();
});

test('a pod fails over to its standby images while the registry is silent, and no other pod may use them', async () => {
  const { start, push, reportsOrigin } = imageOrigins(lab);
  const { name, password, line } = exampleAccount;
  const [image, archive] = [`${sharedHost}/team/database:latest`, `${lab.dir}/init.tar`];
  const kept = new Database(cluster, 'kept', 'peer-1', 'peer-2');
  const read = () => lab.request((client) => client.get(pods, kept.pod, { namespace: 'default' }));
  const registry = await start(sharedHost, 'registry', line);
  try {
    await push(registry, 'team/database:latest', `${name}:${password}`);
    writeImageArchive(archive, busyboxImage('init:1', { files: { name: { text: 'init' } } }));
    await cluster.kontiki('image', 'import', archive, '-n', 'default');
    const account = [`--docker-server=${sharedHost}`, `--docker-username=${name}`, `--docker-password=${password}`];
    await lab.ok(['create', 'secret', 'docker-registry', 'team', ...account]);
    await kept.create(undefined, (spec) => {
      spec.imagePullSecrets = [{ name: 'team' }];
      spec.initContainers = [{ name: 'init', image: 'kontiki.internal/default/init:1', command: ['true'] }];
      Object.assign(spec.containers[0]!, { image, imagePullPolicy: 'Always' });
    });
    await lab.eventually('the standby images', async () => {
      const state = standbyState(await read(), await lab.request((client) => client.get(nodeObjects, 'peer-2')));
      assert.equal(state, { state: 'ready' });
      return true;
    });

    await lab.ok([
      'run',
      'stranger',
      `--image=${image}`,
      '--image-pull-policy=Never',
      '--overrides={"spec":{"nodeName":"peer-2"}}',
    ]);
    await lab.prints('ErrImageNeverPull', [
      'get',
      'pod',
      'stranger',
      '-o',
      'jsonpath={.status.containerStatuses[0].state.waiting.reason}',
    ]);

    const whatIf = JSON.parse(await cluster.kontiki('what-if', 'peer-1', 'fails', '-o', 'json')) as Pick<WhatIfResponse, 'pods'>;
    const { to, pulls } = whatIf.pods.find(({ pod }) => pod === `default/${kept.pod}`) ?? {};
    assert.equal([to, pulls], ['peer-2', undefined]);

    registry.freeze();
    await cluster.powerOff('peer-1');
    await kept.writes(3, 'peer-2');
    await reportsOrigin(kept.pod, /already on this node.* is slow to respond/);
  } finally {
    await registry.stop();
  }
});

test.run();
