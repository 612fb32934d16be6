/** Two nodes share an ext4 or XFS disk, which fills while an overcommitted `mirrored` volume gets its second replica. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync, statfsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import { podsReady } from '../../support/api-objects.ts';
import { execute, Lab } from '../../support/lab.ts';
import { isLongForm } from '../../support/long-form.ts';
import { test } from '../../support/uvu.ts';
import { format, mebibyte, run } from './test-disk.ts';

const image = 'busybox:1';
/** The pod ends at the first write that fails. */
const script = `cd /data; dd if=/dev/urandom of=table bs=1M count=128; md5sum table >sum; sync
  while sleep 0.2; do echo | dd of=rounds oflag=append conv=notrunc,fsync 2>/dev/null; done`;
const claim = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'data' },
  spec: { storageClassName: 'mirrored', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '5Gi' } } },
};
const pod = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'writer' },
  spec: {
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: 0,
    containers: [{ name: 'main', image, command: ['sh', '-ec', script], volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
  },
};

async function withLab(type: string, body: (lab: Lab) => Promise<void>): Promise<void> {
  const [lab, outside] = [new Lab(), mkdtempSync(join(tmpdir(), 'kontiki-disk-'))];
  const file = join(outside, 'image');
  run('truncate', '--size', '6G', file);
  format(type, file);
  run('mount', '-o', 'loop', file, lab.dir);
  try {
    await lab.up(2);
    await body(lab);
  } finally {
    rmSync(join(lab.dir, 'other'), { force: true });
    await lab.kontiki('dev', 'down');
    run('umount', '--lazy', lab.dir);
    for (const dir of [lab.dir, outside]) rmSync(dir, { recursive: true });
  }
}

/** Another program takes all but `bytes`. */
function leave({ dir }: Lab, bytes: number): void {
  const [file, { bavail, bsize }] = [join(dir, 'other'), statfsSync(dir)];
  const size = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  // The nodes may have taken some meanwhile.
  spawnSync('fallocate', ['--offset', String(size), '--length', String(bavail * bsize - bytes), file]);
}

function isOvercommitted({ state }: Lab): boolean {
  const dirs = state.peers.map(({ dataDir }) => join(dataDir, 'agent', 'volumes.held')).filter(existsSync);
  return dirs.some((dir) => readdirSync(dir).some((name) => statSync(join(dir, name)).mode & 0o1000));
}

async function kontiki(lab: Lab, ...args: string[]): Promise<void> {
  const { code, stderr } = await execute('./kontiki', args, { env: lab.asAdministrator });
  assert.is(code, 0, stderr);
}

const hasReplicas = (lab: Lab, count: number) =>
  lab.eventually(`${count} replicas in sync`, () =>
    lab.request(async (client) => {
      const { spec } = await client.get(persistentVolumeClaims, 'data', { namespace: 'default' });
      return replicaRecordOf(await client.get(persistentVolumes, spec?.volumeName ?? ''))?.current.length === count || undefined;
    }),
  );

async function writesOn(lab: Lab): Promise<void> {
  const rounds = async () => (await lab.ok(['exec', 'writer', '--', 'cat', '/data/rounds'])).length;
  const before = await lab.eventually('the first write', rounds);
  await lab.eventually('another write', async () => (await rounds()) > before || undefined);
}

for (const type of isLongForm ? ['ext4', 'xfs'] : []) {
  test(`${type}: the pod writes on, and the replicas are equal once the disk has space again`, () =>
    withLab(type, async (lab) => {
      writeImageArchive(join(lab.dir, 'image.tar'), busyboxImage(image));
      await lab.dev('image', 'import', join(lab.dir, 'image.tar'));
      await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [claim, pod] }) });
      await podsReady(lab, 'writer');
      await writesOn(lab);

      for (const stepsMiB of [[400], [2_000, 1_600, 1_200, 800, 400]]) {
        await hasReplicas(lab, 2);
        await kontiki(lab, 'volume', 'mirror', 'data', '--replicas', '1');
        await hasReplicas(lab, 1);
        await lab.eventually('it is overcommitted', async () => isOvercommitted(lab) || undefined);

        await kontiki(lab, 'volume', 'mirror', 'data', '--replicas', '2');
        for (const left of stepsMiB) {
          leave(lab, left * mebibyte);
          await writesOn(lab);
        }
        await lab.eventually('it has its share', async () => !isOvercommitted(lab) || undefined);
        await writesOn(lab);
        rmSync(join(lab.dir, 'other'));
      }

      await hasReplicas(lab, 2);
      await kontiki(lab, 'volume', 'verify', 'data');
      await lab.ok([
        'exec',
        'writer',
        '--',
        'sh',
        '-c',
        'cd /data; dd if=table bs=1M iflag=direct | md5sum | cut -c -32 | grep -f - sum',
      ]);
    }));
}

test.run();
