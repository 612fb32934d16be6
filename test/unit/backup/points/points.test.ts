/** Recovery points in a directory, with real volume backups and image archives. Times are hours. */
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import * as assert from 'uvu/assert';
import { ImageChoice } from '../../../../src/backup/choice/images.ts';
import { oneChunk } from '../../../../src/backup/chunks.ts';
import { newRecoveryKey } from '../../../../src/backup/encryption.ts';
import type { ArchiveVerification, VerificationOptions } from '../../../../src/backup/points/archive-verification.ts';
import { listPoints } from '../../../../src/backup/points/catalog.ts';
import { type CheckDepth, checkPoints } from '../../../../src/backup/points/check.ts';
import { markDeleted } from '../../../../src/backup/points/deletions.ts';
import { saveImages } from '../../../../src/backup/points/image-backups.ts';
import { type MaintenanceOptions, maintainPoints } from '../../../../src/backup/points/maintain.ts';
import { missingVolumeBackups } from '../../../../src/backup/points/missing-volumes.ts';
import { momentOf } from '../../../../src/backup/points/moments.ts';
import type { NodeImage, PointVolume } from '../../../../src/backup/points/point.ts';
import { recordPoint } from '../../../../src/backup/points/record.ts';
import { recordPath } from '../../../../src/backup/points/record-file.ts';
import { measured } from '../../../../src/backup/read-back.ts';
import { backupName } from '../../../../src/backup/state-names.ts';
import { type BackupTarget, TargetError } from '../../../../src/backup/target.ts';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import { readAll } from '../../../../src/backup/volumes/blobs.ts';
import { listVolumeBackups } from '../../../../src/backup/volumes/catalog.ts';
import { reportPoints } from '../../../../src/cluster/backup/point-report.ts';
import { test } from '../../../support/uvu.ts';
import { backUpImage, type ImageBackupOptions } from '../../../support/volume-backups.ts';
import { withDir } from '../../cluster/backup/recovery/cluster-files.ts';

const clusterId = 'aaaaaaaa';
const hourMs = 3_600_000;
const nameAt = (hour: number) => backupName(hour * hourMs, clusterId);
const volume = (claim: string, more: Partial<PointVolume> = {}): PointVolume => ({
  namespace: 'a',
  claim,
  series: [['01234567']],
  group: 'pod',
  ...more,
});

/** Without streams and fsync, which would take most of the time. */
function quickTarget(dir: string): BackupTarget {
  const target = new DirectoryTarget({ dir, onRootDisk: true });
  target.read = async function* (name) {
    if (!existsSync(`${dir}/${name}`)) throw new TargetError('NoSuchBackup', name);
    yield readFileSync(`${dir}/${name}`);
  };
  target.write = async (name, bytes, check) => {
    mkdirSync(dirname(`${dir}/${name}`), { recursive: true });
    writeFileSync(`${dir}/${name}`, await readAll(bytes));
    return check(target.read(name));
  };
  return target;
}

function repository(dir: string) {
  const target = quickTarget(dir);
  const about = { clusterId, groupClaims: 'data,wal' };
  const backUp = async (hour: number, claim: string, options?: ImageBackupOptions) =>
    (await backUpImage(target, hour * hourMs, randomBytes(4_096), { claim, about, ...options })).path;
  const image = { id: 'web', references: [], sizeBytes: 1, pinned: false, addedAtMs: 0 };

  return {
    dir,
    target,
    backUp,
    backUpPod: async (hour: number, options?: ImageBackupOptions) =>
      [await backUp(hour, 'data', options), await backUp(hour, 'wal', options)] as const,
    async record(hour: number, volumes = [volume('data'), volume('wal')], recipient?: string, images?: NodeImage[]) {
      const name = nameAt(hour);
      writeFileSync(`${dir}/${name}`, 'state');
      return recordPoint(target, { name, state: await measured(target.read(name)), volumes, recipient, images });
    },
    async saveImage(recipient?: string, hour = 0) {
      await saveImages(
        target,
        { clusterId, nodeName: 'one', recipient, images: [image] },
        () => oneChunk(Buffer.alloc(500)),
        hour * hourMs,
      );
      return globSync(`${dir}/images/*/*.image`)[0]!;
    },
    saveImagesAt(hour: number, ids: string[], recipient?: string) {
      const images = ids.map((id) => ({ ...image, id }));
      return saveImages(
        target,
        { clusterId, nodeName: 'one', recipient, images },
        (id) => oneChunk(Buffer.from(id)),
        hour * hourMs,
      );
    },
    dropChecksums: () => rmSync(`${dir}/image-checksums`, { recursive: true }),
    indexes: () => globSync(`${dir}/images/*/one/*`).sort(),
    async faults(depth: CheckDepth = 'data') {
      const points = await checkPoints(target, await listPoints(target), { depth });
      return points.map(({ faults }) => faults.map(({ reason, claim, part }) => `${claim ?? part} ${reason}`).join());
    },
    hours: async () =>
      (await listPoints(target)).map(({ volumes }) => volumes.map(({ backup }) => backup && momentOf(backup) / hourMs)),
    maintain: (keep: number, more?: Partial<MaintenanceOptions>) =>
      maintainPoints(target, { clusterId, retention: { keep }, ...more }),
  };
}

const testPoints = (name: string, run: (repo: ReturnType<typeof repository>) => Promise<void>) =>
  test(name, () => withDir((dir) => run(repository(dir))));

function flipLastBit(file: string): void {
  const content = readFileSync(file);
  content[content.length - 1]! ^= 1;
  writeFileSync(file, content);
}

testPoints('a point has one moment of a pod, the keys that it needs, and what was left out', async (repo) => {
  const { recipient } = await newRecoveryKey();
  await repo.backUp(0, 'cache');
  await repo.backUpPod(1, { encryption: { recipient, salt: '' } });
  await repo.backUp(2, 'data');

  const point = await repo.record(3, [volume('data'), volume('wal'), volume('cache', { excluded: 'OptedOut' })], 'next');
  assert.equal([await repo.hours(), await repo.faults(), point.keys], [[[1, 1, undefined]], [''], [recipient, 'next']]);
});

testPoints("the dashboard's report has the time of each volume's data", async (repo) => {
  await repo.backUpPod(1);
  await repo.record(3);

  const [point] = (await reportPoints(repo.target, repo.dir, { damaged: [] })).items;
  assert.equal(
    point?.volumes.map(({ savedAt }) => Date.parse(savedAt) / hourMs),
    [1, 1],
  );
});

testPoints('a point that precedes the first common moment of a pod becomes complete with it', async (repo) => {
  await repo.backUp(1, 'data');
  await repo.record(2);
  await repo.backUp(3, 'wal');
  await repo.record(4);
  assert.equal(await repo.faults(), ['a/wal NoBackup', 'a/data MixedMoments,a/wal MixedMoments']);

  for (const hour of [5, 6, 7]) await repo.backUpPod(hour, { keep: 1 });
  assert.equal(
    [(await repo.hours()).flat(), await repo.faults()],
    [
      [5, 5, 5, 5],
      ['', ''],
    ],
  );
});

testPoints('the loss or corruption of any file that a point needs is found without a key', async (repo) => {
  await repo.backUpPod(1);
  await repo.saveImage((await newRecoveryKey()).recipient);
  await repo.record(2);

  const files = globSync(`${repo.dir}/{*.snapshot,images/**,volumes/**}`).filter((file) => statSync(file).isFile());
  assert.is(files.length, 9);
  for (const file of files) {
    const content = readFileSync(file);
    flipLastBit(file);
    assert.match((await repo.faults())[0]!, /Damaged$/, file);
    rmSync(file);
    assert.match((await repo.faults('sizes'))[0]!, /(Damaged|Missing)$/, file);
    writeFileSync(file, content);
  }
  assert.equal(await repo.faults(), ['']);
});

testPoints(
  "vanished backups are found by later ones and by the cluster's memory, until the user accepts the loss",
  async (repo) => {
    const [first] = await repo.backUpPod(1);
    await repo.backUpPod(2);
    const [data, wal] = await repo.backUpPod(3);
    const missing = async () => missingVolumeBackups(repo.target, await listVolumeBackups(repo.target), [data, wal]);
    assert.equal(await missing(), []);

    for (const path of [first, data, 'volumes/a/wal']) rmSync(`${repo.dir}/${path}`, { recursive: true });
    assert.equal(await missing(), [first, data, wal]);

    await repo.record(4, [volume('data', { backup: data }), volume('wal', { backup: wal })]);
    await markDeleted(repo.target, data);
    assert.equal([await missing(), await repo.faults()], [[first, wal], ['a/data Deleted,a/wal Missing']]);
  },
);

for (const [what, harm] of Object.entries({ intact: statSync, lost: rmSync, damaged: flipLastBit })) {
  testPoints(`a point whose record is ${what} keeps its volume backups until it expires`, async (repo) => {
    await repo.backUpPod(1);
    await repo.backUp(2, 'data');
    await repo.record(3);
    harm(`${repo.dir}/${recordPath(nameAt(3))}`);

    for (const hour of [5, 6, 7]) await repo.backUpPod(hour, { keep: 1 });
    assert.equal([await repo.hours(), await repo.faults()], [[[1, 1]], ['']]);

    await repo.record(8);
    await repo.maintain(1);
    await repo.backUpPod(9, { keep: 1 });
    assert.equal(
      (await listVolumeBackups(repo.target)).map(({ path }) => momentOf(path) / hourMs),
      [7, 9, 7, 9],
    );
  });
}

testPoints('a record does not name a backup that a node prunes at the same time', async ({ target, ...repo }) => {
  const [data, wal] = await repo.backUpPod(1);
  const write = target.write.bind(target);
  target.write = async (...args) => {
    target.write = write;
    await repo.backUpPod(2);
    for (const path of [data, wal]) await target.remove(path);
    return write(...args);
  };
  await repo.record(3);
  assert.equal(await repo.faults(), ['']);
});

testPoints('pruning works on a full target, and spares the last complete point', async (repo) => {
  const manifests: string[] = [];
  for (const hour of [1, 2, 3, 4, 5]) {
    manifests[hour] = (await repo.backUpPod(hour))[0];
    await repo.record(hour);
  }
  flipLastBit(`${repo.dir}/${nameAt(4)}`);
  flipLastBit(`${repo.dir}/${manifests[5]}`);
  repo.target.write = () => Promise.reject(new TargetError('Full', 'full'));

  const { removed, kept, losses } = await repo.maintain(1, { damaged: [manifests[3]!] });
  assert.equal([removed, kept], [[1, 3, 4].map(nameAt), [5, 2].map(nameAt)]);
  assert.equal(
    losses.map(({ file }) => file),
    [manifests[5]],
  );
});

/** Three points, each with its own pack for the PVC `data`. Returns the files of those packs. */
async function threePoints(repo: ReturnType<typeof repository>): Promise<string[]> {
  const packs = new Set<string>();
  for (const hour of [1, 2, 3]) {
    await repo.backUpPod(hour);
    await repo.record(hour);
    for (const file of globSync(`${repo.dir}/volumes/a/data/*/*`)) if (statSync(file).size > 4_096) packs.add(file);
  }
  return [...packs];
}

testPoints('points with a corrupt pack of the right size do not replace the last complete one', async (repo) => {
  flipLastBit((await threePoints(repo))[2]!);
  await repo.record(4);

  const { kept, losses } = await repo.maintain(1);
  assert.equal([kept, losses.map(({ point }) => point)], [[4, 2].map(nameAt), [nameAt(4)]]);
  assert.equal(await repo.faults(), ['', 'a/data Damaged']);
});

for (const corrupt of ['nothing', 'pack', 'image'] as const) {
  testPoints(
    `pruning a full target reads a replacement in rounds before it removes a point (corrupt: ${corrupt})`,
    async (repo) => {
      const walPacks = () => globSync(`${repo.dir}/volumes/a/wal/*/*`).filter((file) => statSync(file).size > 4_096);
      await repo.backUpPod(1);
      await repo.record(1);
      const [oldPack] = walPacks();
      await repo.backUpPod(2);
      const files = { pack: walPacks().find((file) => file !== oldPack)!, image: await repo.saveImage() };
      await repo.record(2);
      if (corrupt !== 'nothing') flipLastBit(files[corrupt]);
      repo.target.write = () => Promise.reject(new TargetError('Full', 'full'));

      let round = await repo.maintain(1, { readBytesMax: 1 });
      for (let left = corrupt === 'pack' ? 1 : 2; left > 0; left--) {
        assert.equal(round.removed, []);
        round = await repo.maintain(1, { readBytesMax: 1, progress: round.progress });
      }
      assert.is(round.progress, undefined);
      assert.equal([round.removed, round.losses.length], corrupt === 'nothing' ? [[nameAt(1)], 0] : [[], 1]);
    },
  );
}

testPoints('a new point does not restart the reading', async (repo) => {
  await threePoints(repo);
  const { progress } = await repo.maintain(1, { readBytesMax: 1 });
  await repo.backUpPod(4);
  await repo.record(4);
  assert.equal((await repo.maintain(1, { readBytesMax: 1, progress })).removed, [1, 2].map(nameAt));
});

testPoints('a point is incomplete, and replaces no other, until an image of the cluster is backed up', async (repo) => {
  await repo.record(1, []);
  await repo.record(2, [], undefined, [{ node: 'one', id: 'web' }]);
  await repo.maintain(1);
  assert.equal(await repo.faults(), ['', 'image NoBackup']);

  const archive = await repo.saveImage();
  assert.equal(await repo.faults(), ['', '']);
  rmSync(archive);
  assert.equal(await repo.faults(), ['', 'image Missing']);
});

testPoints('pruning reads only the packs that the next point has added', async ({ target, ...repo }) => {
  const packs = await threePoints({ target, ...repo });
  await repo.record(4);
  const read = target.read.bind(target);
  const readFiles: string[] = [];
  target.read = (name) => {
    readFiles.push(`${repo.dir}/${name}`);
    return read(name);
  };

  for (const keep of [4, 3, 2, 1]) await repo.maintain(keep);
  const readPacks = readFiles.filter((file) => packs.includes(file));
  assert.equal(readPacks, packs.slice(1));
});

testPoints('the last complete point stays while its volume backups are absent, as during a copy', async (repo) => {
  rmSync((await threePoints(repo))[2]!);
  await repo.maintain(1);

  renameSync(`${repo.dir}/volumes`, `${repo.dir}/away`);
  await repo.maintain(1);
  renameSync(`${repo.dir}/away`, `${repo.dir}/volumes`);
  assert.equal(await repo.faults(), ['', 'a/data Damaged']);
});

testPoints('a record and a state with a file system error do not block pruning', async (repo) => {
  for (const hour of [1, 2, 3]) await repo.record(hour, []);
  const codes = { [recordPath(nameAt(1))]: 'Unknown system error -117', [nameAt(3)]: 'Unknown system error -74' };
  const read = repo.target.read.bind(repo.target);
  repo.target.read = async function* (name) {
    if (codes[name]) throw Object.assign(new Error(name), { code: codes[name] });
    yield* read(name);
  };
  assert.equal((await repo.maintain(1)).removed, [nameAt(1)]);
});

testPoints('the backups of different PVCs are checked concurrently', async (repo) => {
  await repo.backUpPod(1);
  const point = await repo.record(2);
  const list = repo.target.list.bind(repo.target);
  const pending = { now: 0, most: 0 };
  repo.target.list = (dir) => {
    pending.most = Math.max(pending.most, ++pending.now);
    return list(dir).finally(() => pending.now--);
  };

  await checkPoints(repo.target, [point], { depth: 'sizes' });
  assert.is(pending.most, 2);
});

testPoints('a rebuilt point does not replace the last recorded one, and a vanished one displaces none', async (repo) => {
  for (const hour of [1, 2, 3]) await repo.record(hour, []);
  const { removed, losses } = await repo.maintain(3, { expected: [nameAt(4)] });
  assert.equal([removed, losses.map(({ point }) => point)], [[], [nameAt(4)]]);

  await repo.target.remove(recordPath(nameAt(3)));
  assert.equal((await repo.maintain(1)).removed, [nameAt(1)]);
});

testPoints('the files of the newest point are locked like its state, also if pruning is denied', async (repo) => {
  await repo.backUpPod(1);
  await repo.saveImage();
  for (const hour of [2, 3]) await repo.record(hour);
  const locked = new Map<string, string>();
  repo.target.remove = () => Promise.reject(new TargetError('Credentials', 'denied'));
  repo.target.extendLocks = async (names, like) => {
    for (const name of names) locked.set(`${repo.dir}/${name}`, like);
  };

  assert.is((await repo.maintain(1)).unremoved, 'denied');
  const files = globSync(`${repo.dir}/{image*,volumes}/**`).filter((file) => statSync(file).isFile());
  assert.equal(locked, new Map(files.map((file) => [file, nameAt(3)])));
});

testPoints('a truncated image archive is uploaded again, and an intact one of an earlier release is adopted', async (repo) => {
  const { recipient } = await newRecoveryKey();
  const archive = await repo.saveImage(recipient);
  const { dropChecksums } = repo;
  const index = repo.indexes()[0]!;
  const fieldsOfRelease1 = ['id', 'sizeBytes', 'pinned', 'addedAtMs', 'path'];
  writeFileSync(index, JSON.stringify(JSON.parse(readFileSync(index, 'utf8')), fieldsOfRelease1));
  const original = readFileSync(archive);
  dropChecksums();
  assert.ok(original.equals(readFileSync(await repo.saveImage(recipient, 1))));

  await repo.record(1, []);
  for (const hasChecksum of [true, false]) {
    truncateSync(archive, 100);
    assert.equal(await repo.faults('names'), ['image Damaged']);
    if (!hasChecksum) dropChecksums();
    await repo.saveImage(recipient);
    assert.equal([statSync(archive).size, await repo.faults()], [original.length, ['']]);
  }
});

for (const ids of [['new'], []]) {
  testPoints(`after a clock was ahead, points have only the node's ${ids.length} current images and key`, async (repo) => {
    const [old, { recipient, secret }] = [await newRecoveryKey(), await newRecoveryKey()];
    await repo.saveImagesAt(50, ['removed'], old.recipient);
    await repo.saveImagesAt(1, ids, recipient);

    for (const hour of [2, 51]) {
      const point = await repo.record(hour, [], recipient);
      const choice = new ImageChoice(repo.target, { secrets: async () => [secret] }, point);
      const restored = await choice.ofNode(clusterId, 'one', hour * hourMs);
      assert.equal([point.keys, restored?.map(({ id }) => id), [...choice.problems]], [[recipient], ids, []]);
    }

    await repo.saveImagesAt(52, ids, recipient);
    await repo.record(53, []);
    await repo.maintain(1);
    assert.equal([repo.indexes().length, await repo.faults()], [1, ['']]);
  });
}

testPoints('after a clock was ahead, a restore still finds the archive for a new key', async (repo) => {
  const [old, { recipient, secret }] = [await newRecoveryKey(), await newRecoveryKey()];
  for (const hour of [50, 1]) await repo.saveImagesAt(hour, ['web'], old.recipient);
  const point = await repo.record(2, [], recipient);
  await repo.saveImagesAt(3, ['web'], recipient);

  const choice = new ImageChoice(repo.target, { secrets: async () => [secret] }, point);
  assert.is((await choice.ofNode(clusterId, 'one', 2 * hourMs))?.[0]?.recipient, recipient);
});

testPoints('a point has the last volume backups, not earlier ones that a wrong clock has dated after them', async (repo) => {
  await repo.backUpPod(5);
  const [data, wal] = await repo.backUpPod(2);
  const remembered = [volume('data', { backup: data }), volume('wal', { backup: wal })];
  await repo.record(6, remembered);
  await repo.backUpPod(7);
  await repo.record(8, remembered);
  assert.equal((await repo.hours()).flat(), [2, 2, 7, 7]);
});

for (const keep of [2, 1]) {
  testPoints(`a point has the new backups of a node whose clock is ahead (keep: ${keep})`, async (repo) => {
    const [data, wal] = await repo.backUpPod(1);
    await repo.backUpPod(50, { keep });
    await repo.record(2, [volume('data', { backup: data }), volume('wal', { backup: wal })]);
    assert.equal(await repo.hours(), [[50, 50]]);
  });
}

testPoints('beside a copy of the cluster, a point names the backups that the cluster remembers', async (repo) => {
  const [data, wal] = await repo.backUpPod(1);
  await repo.backUpPod(2);
  const volumes = [volume('data', { backup: data }), volume('wal', { backup: wal })];
  await recordPoint(repo.target, { name: nameAt(3), state: { bytes: 0, sha256: '' }, volumes, isShared: true });
  assert.equal(await repo.hours(), [[1, 1]]);
});

testPoints('a misdated point is the oldest once a later backup supersedes it, and expires first', async (repo) => {
  for (const hour of [50, 1, 2]) await repo.record(hour, []);
  assert.equal((await repo.maintain(1, { isHeld: true })).removed, []);
  assert.equal((await repo.maintain(2)).removed, [nameAt(50)]);
});

testPoints("another cluster's states and a person's files are never removed, nor the last state", async (repo) => {
  const others = [backupName(0, 'abcdef01'), 'monday.snapshot', `${nameAt(1)}.old`];
  for (const name of others) writeFileSync(`${repo.dir}/${name}`, 'state');
  for (const hour of [1, 2]) await repo.record(hour, []);
  assert.equal((await repo.maintain(0)).removed, [nameAt(1)]);
});

testPoints('a rebuilt point has one moment of a pod whose first backup with another PVC has failed halfway', async (repo) => {
  await repo.backUpPod(1);
  await repo.backUp(2, 'data', { about: { clusterId, groupClaims: 'data,logs,wal' } });
  writeFileSync(`${repo.dir}/${nameAt(3)}`, 'state');
  assert.equal(await repo.hours(), [[1, 1]]);
});

testPoints('a rebuilt point has one moment of a pod that got another PVC after a misdated backup', async (repo) => {
  await repo.backUpPod(50);
  const about = { clusterId, groupClaims: 'data,logs,wal' };
  for (const claim of ['data', 'logs', 'wal']) await repo.backUp(2, claim, { about });
  writeFileSync(`${repo.dir}/${nameAt(60)}`, 'state');
  assert.equal(await repo.hours(), [[2, 2, 2]]);
});

testPoints('damage to the image index that has completed a point is a loss', async (repo) => {
  await repo.record(1, [], undefined, [{ node: 'one', id: 'web' }]);
  await repo.saveImagesAt(2, ['web']);
  flipLastBit(repo.indexes()[0]!);
  assert.equal(await repo.faults(), ['image Damaged,image NoBackup']);
});

testPoints('the loss of its checksum file hides neither damage to an image archive nor its loss', async (repo) => {
  const archive = await repo.saveImage();
  const point = await repo.record(1, []);
  repo.dropChecksums();
  assert.equal(await repo.faults(), ['']);

  flipLastBit(archive);
  const choice = new ImageChoice(repo.target, { secrets: async () => [] }, point);
  await choice.ofNode(clusterId, 'one', hourMs);
  assert.equal([await repo.faults(), choice.problems.size], [['image Damaged'], 1]);
  rmSync(archive);
  assert.equal(await repo.faults('names'), ['image Missing']);
});

for (const isEncrypted of [false, true]) {
  testPoints(
    `a corrupt image archive is a loss from its verification until it is replaced (encrypted: ${isEncrypted})`,
    async (repo) => {
      const recipient = isEncrypted ? (await newRecoveryKey()).recipient : undefined;
      const archive = await repo.saveImage(recipient);
      await repo.record(1, [], recipient);
      let earlier: ArchiveVerification | undefined;
      const lossesAt = async (hour: number, rechecks = true) => {
        const verification = { earlier, everyMs: 10 * hourMs, nowMs: hour * hourMs, rechecks };
        const { losses, archives } = await repo.maintain(9, { verification });
        earlier = archives;
        return losses.map(({ part, reason }) => `${part} ${reason}`).join();
      };

      assert.is(await lossesAt(1), '');
      flipLastBit(archive);
      assert.is(await lossesAt(10), '', 'nothing is read before the period is over');
      assert.equal([await lossesAt(11), await lossesAt(12, false), await lossesAt(13)], Array(3).fill('image Damaged'));
      const last = { nodeName: 'one', points: { kept: [], damaged: [], archives: earlier } };
      assert.is((await reportPoints(repo.target, 'nas', { last, damaged: [] })).items[0]?.faults.length, 1);

      rmSync(archive);
      await repo.saveImage(recipient);
      assert.is(await lossesAt(14), '');
    },
  );
}

testPoints('the rounds of a verification read each image archive once', async (repo) => {
  await repo.saveImagesAt(0, ['a', 'b', 'c']);
  await repo.record(1, []);
  for (const archive of globSync(`${repo.dir}/images/*/*.image`)) flipLastBit(archive);

  let earlier: ArchiveVerification | undefined = { startedMs: 0, damaged: [] };
  const rounds = [];
  for (let round = 0; round < 4; round++) {
    const verification: VerificationOptions = { earlier, everyMs: hourMs, nowMs: 2 * hourMs, rechecks: false };
    earlier = (await repo.maintain(9, { verification, readBytesMax: 1 })).archives;
    rounds.push(`${earlier?.damaged.length} ${earlier?.after === undefined ? 'done' : 'more'}`);
  }
  assert.equal(rounds, ['1 more', '2 more', '3 done', '3 done']);
});

for (const isRecorded of [true, false]) {
  testPoints(`a corrupt encrypted archive without a checksum file is not adopted (recorded: ${isRecorded})`, async (repo) => {
    const { recipient, secret } = await newRecoveryKey();
    const archive = await repo.saveImage(recipient);
    if (isRecorded) await repo.record(1, []);
    repo.dropChecksums();
    flipLastBit(archive);

    await repo.saveImage(recipient);
    const [point] = await checkPoints(repo.target, [await repo.record(2, [])], { depth: 'data', secrets: async () => [secret] });
    assert.equal(point?.faults, []);
  });
}

test.run();
