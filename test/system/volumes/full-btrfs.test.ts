/** A real node on btrfs whose disk another program fills. Uses only the CLI and the API, so it also runs against earlier releases. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { format, run } from './test-disk.ts';

const lab = new Lab();
const outside = mkdtempSync(join(tmpdir(), 'kontiki-btrfs-'));
const fillers = join(lab.dir, 'others');

const manifests = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  containers: [{name: db, image: "busybox:test", command: [sleep, "9999"], volumeMounts: [{name: data, mountPath: /data}]}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
`;

test.before(async () => {
  const image = join(outside, 'image');
  run('truncate', '--size', '768M', image);
  format('btrfs', image);
  run('mount', '-o', 'loop', image, lab.dir);
  await lab.up(1);
  writeImageArchive(join(outside, 'image.tar'), busyboxImage('busybox:test'));
  await lab.dev('image', 'import', join(outside, 'image.tar'));
});

test.after(async () => {
  rmSync(fillers, { recursive: true, force: true });
  run('sync', '-f', lab.dir);
  await lab.kontiki('dev', 'down');
  // The kernel detaches the loop devices of volumes in the background.
  await until('the disk is unmounted', () => run('umount', lab.dir) !== undefined);
  for (const directory of [lab.dir, outside]) rmSync(directory, { recursive: true });
});

test('a pod overwrites its file while the disk is full and the daemon is stopped', async () => {
  await lab.ok(['apply', '-f', '-'], { input: manifests });
  await lab.ok(['wait', '--for=condition=Ready', 'pod/db', '--timeout=180s']);
  await lab.ok(['exec', 'db', '--', 'busybox', 'dd', 'if=/dev/urandom', 'of=/data/table', 'bs=1M', 'count=32', 'conv=fsync']);
  const uid = await lab.ok(['get', 'pod', 'db', '-o', 'jsonpath={.metadata.uid}']);
  const mounts = run('findmnt', '--raw', '--noheadings', '--types', 'ext4', '--output', 'TARGET').split('\n');
  const volume = mounts.find((path) => path.includes(`/${uid}/`) && path.endsWith('/data'));
  assert.ok(volume, mounts.join('\n'));
  await lab.dev('stop', '1');

  mkdirSync(fillers);
  // btrfs frees space at each commit.
  for (const round of [1, 2, 3]) {
    spawnSync('dd', ['if=/dev/zero', `of=${fillers}/${round}`, 'bs=256k']);
    run('sync', '-f', lab.dir);
  }
  const [table, wanted] = [join(volume, 'table'), join(outside, 'wanted')];
  run('dd', 'if=/dev/urandom', `of=${wanted}`, 'bs=1M', 'count=32');
  run('dd', `if=${wanted}`, `of=${table}`, 'bs=1M', 'conv=notrunc,fsync');
  run('sh', '-c', 'dd if="$1" iflag=direct bs=1M | cmp - "$2"', 'sh', table, wanted);
});

test.run();
