/**
 * The process with the bucket of bucket-backups.ts. Argument: the number of PVCs that have backups below `filled/`. It sends its
 * URL, and then responds to each message with the requests since the last one.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { writeRecord } from '../src/backup/points/record-file.ts';
import { measured } from '../src/backup/read-back.ts';
import { backupName, backupOf } from '../src/backup/state-names.ts';
import { Disk, MemoryTarget } from '../test/simulator/backups/target.ts';
import { startS3Server } from '../test/support/s3-server.ts';
import { backUpImage } from '../test/support/volume-backups.ts';

const roundTripMs = 30;
const points = 28;
const hourMs = 3_600_000;

/** Each backup has a manifest, an index page and a pack of its own. */
async function filledDisk(claimCount: number): Promise<Disk> {
  const disk = new Disk();
  const target = new MemoryTarget(disk);
  // A listing in memory visits all files, so each PVC gets a disk.
  const claims = Array.from({ length: claimCount }, (_, index) => ({ claim: `data-${index}`, own: new Disk() }));

  for (let hour = 1; hour <= points; hour++) {
    const volumes = [];
    for (const { claim, own } of claims) {
      const { path } = await backUpImage(new MemoryTarget(own), hour * hourMs, randomBytes(4_096), { claim, isHeld: true });
      volumes.push({ namespace: 'a', claim, series: [['01234567']], group: claim, backup: path });
    }
    const name = backupName(hour * hourMs, 'aaaaaaaa');
    disk.files.set(name, Buffer.from('state'));
    const [state, { savedAt, id: cluster }] = [await measured(target.read(name)), backupOf(name)!];
    await writeRecord(target, { name, savedAt, cluster, state, volumes, images: [], keys: [] });
  }
  for (const { own } of claims) for (const [path, file] of own.files) disk.files.set(path, file);
  return disk;
}

const s3 = await startS3Server({ hasLargePages: true, delay: () => delay(roundTripMs) });
for (const [path, file] of (await filledDisk(Number(process.argv[2]))).files) s3.objects.set(`backups/filled/${path}`, file);

process.on('message', () => process.send?.(s3.requests.splice(0)));
process.on('disconnect', () => void s3.close());
process.send?.(s3.url);
