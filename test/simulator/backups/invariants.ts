/** Compares what verification, pruning and the choice of a restore do with what the oracle finds. */
import assert from 'node:assert/strict';
import { chooseVolumeBackups } from '../../../src/backup/choice/volumes.ts';
import { imageDirOf } from '../../../src/backup/image-archive.ts';
import { imageChecksums } from '../../../src/backup/image-checksums.ts';
import { listPoints } from '../../../src/backup/points/catalog.ts';
import { checkPoints } from '../../../src/backup/points/check.ts';
import { type CheckedPoint, isLoss, type RecoveryPoint } from '../../../src/backup/points/point.ts';
import { readRecord } from '../../../src/backup/points/record-file.ts';
import { Audit } from '../../../src/backup/volumes/audit.ts';
import { listVolumeBackups } from '../../../src/backup/volumes/catalog.ts';
import { type Cluster, dirOf, pods, verifyState } from './cluster.ts';
import { Oracle } from './oracle.ts';
import { type Disk, MemoryTarget } from './target.ts';

export class Invariants {
  /** How often a point was complete, and how many points faults have destroyed. */
  readonly counts = { completePoints: 0, lostPoints: 0, unrecordedLosses: 0 };
  hadWrongClock = false;
  readonly #cluster: Cluster;
  readonly #disk: Disk;
  readonly #target: MemoryTarget;
  readonly #oracle: Oracle;
  /** The recorded points that restored at the last check. */
  #restorable: RecoveryPoint[] = [];
  #hasLostFiles = false;

  constructor(cluster: Cluster, disk: Disk) {
    this.#cluster = cluster;
    this.#disk = disk;
    this.#target = new MemoryTarget(disk);
    this.#oracle = new Oracle(cluster, disk);
  }

  /** Only faults may destroy a point that stays, or the last one. */
  async afterTasks(): Promise<void> {
    for (const point of this.#restorable.filter(({ name }) =>
      this.#disk.files.has(`points/${name.replace('snapshot', 'point')}`),
    )) {
      const flaw = await this.#oracle.flaw(point);
      assert.ok(!flaw, `the tasks have destroyed ${point.name}: ${flaw}`);
    }

    if (!this.hadWrongClock) assert.deepEqual(this.#cluster.holds(), [], 'pruning has stopped without a cause');

    const last = this.#restorable.at(-1);
    await this.#findRestorable();
    assert.ok(!last || this.#restorable.length > 0, `the last complete point is gone: ${last?.name}`);
  }

  /** Each point that the fault has destroyed is reported. */
  async afterDamage(): Promise<void> {
    this.#hasLostFiles = true;
    const checked = await this.verify();
    for (const point of this.#restorable) {
      const found = checked.find(({ name }) => name === point.name);
      const flaw = await this.#oracle.flaw(point);
      if (!flaw || found?.rebuilt || (!found && !this.#cluster.expected.includes(point.name))) continue;

      this.counts.lostPoints++;
      if (found?.faults.some(isLoss)) continue;

      // `verify` has asserted that the point is incomplete or unverified, or else restores from other files.
      assert.ok(found && (await this.#hasLostUnrecorded(point)), `the loss of ${point.name} is not reported: ${flaw}`);
      this.counts.unrecordedLosses++;
    }
    await this.#findRestorable();
  }

  /** Verifies without a key, as `kontiki backup verify` does. What it accepts must restore, and it raises no false alarm. */
  async verify(): Promise<CheckedPoint[]> {
    const target = this.#target;
    const audit = new Audit(target, { reads: () => true });
    const damaged: string[] = [];
    for (const { path } of await listVolumeBackups(target)) {
      const isValid = await audit.check(path);
      assert.equal(isValid, (await this.#oracle.volume(path)) !== undefined, `the verdict on ${path} is wrong`);
      if (!isValid) damaged.push(path);
    }
    this.#cluster.noteDamage(damaged);

    const points = await listPoints(target, { expected: this.#cluster.expected });
    const checked = await checkPoints(target, points, { depth: 'data', depthOf: { volume: 'names' }, damaged, verifyState });
    for (const point of checked) {
      const loss = point.faults.find(isLoss);
      assert.ok(!loss || this.#hasLostFiles || point.rebuilt, `${point.name} has lost ${loss?.file} without a fault`);
      if (point.faults.length > 0 || point.unverified) continue;

      this.counts.completePoints++;
      const flaw = await this.#oracle.flaw(point);
      assert.ok(!flaw, `${point.name} is called complete, but ${flaw}`);
    }
    return checked;
  }

  /** A restore gives each pod the newest moment at which all its volumes restore. */
  async checkChoice(): Promise<void> {
    const { volumes, keys, savedVolumes } = this.#cluster;
    const secrets = async () => keys.map(({ secret }) => secret).reverse();
    const choices = await chooseVolumeBackups(this.#target, this.#cluster.pointVolumes(), { secrets });
    const intact = await this.#oracle.volumes();
    const momentOf = (path: string) => savedVolumes.get(path)!.moment;

    for (const pod of pods) {
      const members = volumes.filter((volume) => volume.pod === pod);
      const moments = members.map((volume) => intact.filter((path) => path.startsWith(`${dirOf(volume)}/`)).map(momentOf));
      const common = moments[0]!.filter((moment) => moments.every((others) => others.includes(moment)));
      const chosen = members.flatMap((volume) => choices[volumes.indexOf(volume)]!.backup?.path ?? []);

      for (const path of chosen) assert.ok(intact.includes(path), `a restore chooses the damaged ${path}`);
      assert.ok(new Set(chosen.map(momentOf)).size <= 1, `a restore mixes ${chosen}`);
      if (common.length === 0) continue;

      assert.equal(chosen.length, members.length, `a restore chooses only ${chosen}`);
      // Only a manifest says that it is newer than a misdated backup.
      const isOrderKnown = !this.hadWrongClock || !this.#hasLostFiles;
      assert.ok(!isOrderKnown || momentOf(chosen[0]!) === Math.max(...common), `a restore chooses the older ${chosen}`);
    }
  }

  /** After rounds without faults, the last point is complete, has the current data, and needs only the current key. */
  async checkRecovered(): Promise<void> {
    const { lastPoint, volumes, keys } = this.#cluster;
    const point = (await this.verify()).find(({ name }) => name === lastPoint);
    assert.deepEqual(point?.faults, [], `${lastPoint} is incomplete: ${JSON.stringify(point?.faults)}`);

    const backups = point.volumes.map(({ backup }) => backup).sort();
    assert.deepEqual(backups, volumes.map(({ last }) => last?.path).sort(), `${lastPoint} has the old data of ${backups}`);
    assert.deepEqual(
      point.keys,
      keys.slice(-1).map(({ recipient }) => recipient),
      `${lastPoint} needs an old key`,
    );
  }

  /** Whether an image index or checksum is absent that the record could not name, since that upload had not ended. */
  async #hasLostUnrecorded({ name, cluster, images }: RecoveryPoint): Promise<boolean> {
    const record = (await readRecord(this.#target, name))!;
    const checksums = await imageChecksums(this.#target, imageDirOf(cluster));
    return images.some((path) =>
      path.endsWith('.image')
        ? !checksums.has(path) && !record.imageChecksums?.some(({ archive }) => archive === path)
        : !this.#disk.files.has(path) && !record.images.includes(path),
    );
  }

  async #findRestorable(): Promise<void> {
    this.#restorable = [];
    for (const point of await listPoints(this.#target)) {
      if (!point.rebuilt && !(await this.#oracle.flaw(point))) this.#restorable.push(point);
    }
  }
}
