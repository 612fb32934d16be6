/** A cluster's data, and the backup tasks of its nodes. The tasks call src/backup; their schedule and their memory are simulated. */
import { basename } from 'node:path';
import { oneChunk } from '../../../src/backup/chunks.ts';
import { encrypted, type RecoveryKey } from '../../../src/backup/encryption.ts';
import { type Hold, isOpen } from '../../../src/backup/hold.ts';
import type { ImportedImage } from '../../../src/backup/image-archive.ts';
import { saveImages } from '../../../src/backup/points/image-backups.ts';
import { maintainPoints } from '../../../src/backup/points/maintain.ts';
import type { PointVolume } from '../../../src/backup/points/point.ts';
import { recordPoint } from '../../../src/backup/points/record.ts';
import type { ReadProgress } from '../../../src/backup/points/replacement.ts';
import { backUpGroup, pruneSeries } from '../../../src/backup/points/volume-backups.ts';
import { sameBytes } from '../../../src/backup/read-back.ts';
import type { Retention } from '../../../src/backup/retention.ts';
import { backupName } from '../../../src/backup/state-names.ts';
import { type Acceptance, type BackupTarget, type PruneGuard, TargetError } from '../../../src/backup/target.ts';
import { timedName } from '../../../src/backup/timed-name.ts';
import { readAll, sha256 } from '../../../src/backup/volumes/blobs.ts';
import { chunkBytes } from '../../../src/backup/volumes/extents.ts';
import type { SeriesOptions } from '../../../src/backup/volumes/series.ts';
import { stateHold, stateMemory } from '../../../src/cluster/backup/foreign-states.ts';
import { acceptanceOf } from '../../../src/cluster/backup/holds.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { PointStatus } from '../../../src/rpc/messages/backup.ts';
import { volumeHold } from '../../../src/storage/capture/backup-holds.ts';
import { ManualClock } from '../../support/manual-clock.ts';

export const clusterId = 'c1c1c1c1-0000';
export const leader = 'leader';
export const pods = ['db', 'web'];
export const dayMs = 86_400_000;
const namespace = 'shop';
/** Pruning often needs several rounds. */
const readBytesMax = 2_000;
const chunksPerVolume = 4;
/** Spreads the chunks over two index pages. */
const chunkDistance = 256 * chunkBytes;

export interface Volume {
  claim: string;
  id: string;
  /** Also the name of its node. */
  pod: string;
  /** The start of each used chunk, by offset. */
  content: Map<number, string>;
  last?: { path: string; savedAt: string };
  knownDamaged: string[];
  attempt?: string;
  hold?: Hold;
}

export interface Task {
  name: string;
  node: string;
  run(target: BackupTarget): Promise<unknown>;
}

export const dirOf = ({ claim }: Volume) => `volumes/${namespace}/${claim}`;
export const archiveOf = (id: string) => Buffer.from(`the layers of ${id}`);

/** Like a real snapshot, a state carries its own checksum. */
const sealed = (text: string) => sha256(text) + text;
export async function verifyState(content: AsyncIterable<Uint8Array>): Promise<void> {
  const text = (await readAll(content)).toString();
  if (text !== sealed(text.slice(64))) throw new TargetError('Damaged', 'the state is corrupt');
}

export class Cluster {
  readonly clock = new ManualClock();
  /** How wrong each node's clock is. */
  readonly clockErrorsMs = new Map<string, number>();
  /** The last one is in use. */
  readonly keys: RecoveryKey[] = [];
  readonly volumes: Volume[] = [];
  /** What each backup must contain, by path. It is noted before the upload. */
  readonly savedVolumes = new Map<string, { volume: Volume; moment: number; content: Map<number, string> }>();
  readonly savedStates = new Map<string, { text: string; volumes: Volume[]; images: string[] }>();
  retention: Retention = { keep: 3 };
  /** Volume backups read all stored data. */
  verifies = false;
  /** The points that the cluster remembers. */
  expected: string[] = [];
  lastPoint = '';
  /** The leader has noticed that the clocks differ. */
  clocksDiffer: true | undefined;
  #accepted: Acceptance | undefined;
  #last: { name: string; sha256: string; points?: PointStatus } | undefined;
  #images: ImportedImage[] = [];
  #progress: ReadProgress | undefined;
  #serial = 0;
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
    for (const pod of ['db', ...pods]) this.addVolume(pod);
  }

  addVolume(pod: string): void {
    const number = this.volumes.length;
    this.volumes.push({ claim: `${pod}-${number}`, id: `0000000${number}`, pod, content: new Map(), knownDamaged: [] });
  }

  /** Some writes bring back earlier content, whose pack may be about to expire. */
  write(): void {
    const random = this.#random;
    for (const { content } of this.volumes) {
      for (let count = random.int(3); count > 0; count--) {
        const version = random.int(3) === 0 ? random.int(2) : this.#serial++;
        content.set(random.int(chunksPerVolume) * chunkDistance, String(version).padEnd(16));
      }
    }

    if (random.int(8) > 0 && this.#images.length > 0) return;
    const id = `image-${this.#serial++}`;
    this.#images = [
      ...this.#images.slice(-1),
      { id, references: [id], sizeBytes: 1, pinned: false, addedAtMs: this.nowMs(leader) },
    ];
  }

  nowMs(node: string): number {
    return this.clock.wallMs() + (this.clockErrorsMs.get(node) ?? 0);
  }

  /** In the order of `kontiki backup create --volumes`, and then the pruning. */
  tasks(): Task[] {
    return [
      ...pods.map((pod): Task => ({ name: `back up ${pod}`, node: pod, run: (target) => this.#saveVolumes(target, pod) })),
      { name: 'back up images', node: leader, run: (target) => this.#saveImages(target) },
      { name: 'back up the state', node: leader, run: (target) => this.#saveState(target) },
      { name: 'prune points', node: leader, run: (target) => this.#prunePoints(target) },
      ...this.volumes.map(
        (volume): Task => ({
          name: `prune ${volume.claim}`,
          node: volume.pod,
          run: (target) => this.#pruneVolume(target, volume),
        }),
      ),
    ];
  }

  pointVolumes(): PointVolume[] {
    return this.volumes.map(({ claim, id, pod, last }) => ({
      namespace,
      claim,
      name: id,
      series: [[id]],
      group: pod,
      backup: last?.path,
    }));
  }

  /** What `kontiki backup verify` tells the cluster. */
  noteDamage(manifests: readonly string[]): void {
    for (const volume of this.volumes) {
      volume.knownDamaged = manifests.filter((path) => path.startsWith(`${dirOf(volume)}/`)).map((path) => basename(path));
    }
  }

  /** The causes of the alert BackupPruningPaused. */
  holds(): Hold[] {
    const reported = [this.#last?.points?.hold, ...this.volumes.map(({ hold }) => hold)].filter((hold) => hold !== undefined);
    return reported.filter((hold) => isOpen(hold, this.#accepted, this.nowMs(leader)));
  }

  /** `kontiki backup resume`. */
  resume(): void {
    this.#accepted = acceptanceOf(this.holds(), this.#accepted, this.nowMs(leader));
  }

  get #guard(): PruneGuard {
    return { clusterId, accepted: this.#accepted };
  }

  #holdOf(target: BackupTarget, volume: Volume): Promise<Hold | undefined> {
    const { id, last, attempt, hold, pod } = volume;
    const memory = { volumeUid: id, savedAt: last?.savedAt, attempt, hold };
    return volumeHold(target, this.#guard, { series: this.#seriesOf(volume), memory }, this.nowMs(pod));
  }

  async #pruneVolume(target: BackupTarget, volume: Volume): Promise<void> {
    volume.hold = await this.#holdOf(target, volume);
    if (!volume.hold && !this.clocksDiffer) await pruneSeries(target, this.#seriesOf(volume), this.retention);
  }

  get #recipient(): string | undefined {
    return this.keys.at(-1)?.recipient;
  }

  #seriesOf({ claim, id, knownDamaged, last, attempt }: Volume): SeriesOptions {
    const encryption = this.#recipient ? { recipient: this.#recipient, salt: 'salt' } : undefined;
    return {
      namespace,
      claim,
      ids: [id],
      encryption,
      verifies: this.verifies,
      knownDamaged,
      lastSavedAt: last?.savedAt,
      attempt,
    };
  }

  async #saveVolumes(target: BackupTarget, pod: string): Promise<void> {
    const members = this.volumes.filter((volume) => volume.pod === pod);
    const moment = this.#serial++;
    const holds: (Hold | undefined)[] = [];
    for (const volume of members) {
      volume.attempt ??= String(moment);
      holds.push(await this.#holdOf(target, volume));
    }

    const groupClaims = members.map(({ claim }) => claim).join();
    const volumes = members.map((volume) => ({
      series: this.#seriesOf(volume),
      about: {
        namespace,
        claim: volume.claim,
        node: pod,
        volumeMode: 'Block',
        clusterId,
        volumeUid: volume.id,
        group: String(moment),
        groupClaims,
      },
    }));
    const pathOf = (volume: Volume, savedMs: number) => `${dirOf(volume)}/${timedName(savedMs, volume.id, 'volume')}`;
    const group = { retention: this.retention, volumes, isHeld: this.clocksDiffer || holds.some(Boolean) };

    const { savedMs, backups } = await backUpGroup(target, group, async (sinks) => {
      const savedMs = this.nowMs(pod);
      for (const [index, volume] of members.entries()) {
        const sink = sinks[index]!;
        for (const [offset, text] of volume.content)
          await sink.chunk({ offset, data: Buffer.from(text) }, sha256(sink.fingerprintKey + text));

        // The pod writes during the backup.
        if (moment % 5 === 0) {
          volume.content.set(0, `patch ${moment}`.padEnd(16));
          await sink.patch({ offset: 0, data: Buffer.from(volume.content.get(0)!) });
        }
        this.savedVolumes.set(pathOf(volume, savedMs), { volume, moment, content: new Map(volume.content) });
      }
      return { savedMs, sizes: members.map(() => chunksPerVolume * chunkDistance) };
    });

    await reportTo(target);
    for (const [index, volume] of members.entries()) {
      volume.last = { path: pathOf(volume, savedMs), savedAt: new Date(savedMs).toISOString() };
      volume.knownDamaged = backups[index]!.damaged ?? [];
      volume.attempt = undefined;
      volume.hold = holds[index];
    }
  }

  async #saveImages(target: BackupTarget): Promise<void> {
    const images = { clusterId, nodeName: leader, recipient: this.#recipient, images: this.#images };
    await saveImages(target, images, (id) => oneChunk(archiveOf(id)), this.nowMs(leader));
  }

  async #saveState(target: BackupTarget): Promise<void> {
    await stateHold(target, this.#guard, stateMemory(this.#last), this.nowMs(leader));

    const recipient = this.#recipient;
    const name = backupName(this.nowMs(leader), clusterId);
    const text = sealed(`state ${this.#serial++}`);
    const volumes = this.pointVolumes();
    const images = this.#images.map(({ id }) => ({ node: leader, id }));
    this.savedStates.set(name, { text, volumes: [...this.volumes], images: images.map(({ id }) => id) });

    const plain = oneChunk(Buffer.from(text));
    const { passed, check } = sameBytes(recipient ? encrypted(plain, recipient) : plain);
    const state = await target.write(name, passed, check);
    await reportTo(target);
    this.#last = { name, sha256: state.sha256, points: this.#last?.points };

    const hold = await stateHold(target, this.#guard, stateMemory(this.#last, false), this.nowMs(leader));
    await recordPoint(target, { name, state, recipient, volumes, images, isShared: hold?.reason === 'Foreign' });

    await reportTo(target);
    this.expected.push(name);
    this.lastPoint = name;
  }

  async #prunePoints(target: BackupTarget): Promise<void> {
    const { retention, expected } = this;
    const damaged = this.volumes.flatMap((volume) => volume.knownDamaged.map((name) => `${dirOf(volume)}/${name}`));
    const reading = { progress: this.#progress, readBytesMax };
    const hold = await stateHold(target, this.#guard, stateMemory(this.#last), this.nowMs(leader));
    const isHeld = this.clocksDiffer || hold !== undefined;
    const { kept, progress } = await maintainPoints(target, { clusterId, retention, expected, damaged, isHeld, ...reading });

    await reportTo(target);
    this.expected = kept;
    if (this.#last) this.#last.points = { kept, damaged: [], hold };
    this.#progress = progress;
    if (progress) await this.#prunePoints(target);
  }
}

/** A killed task only sees its calls fail, and may go on. This call keeps its result from the cluster. */
const reportTo = (target: BackupTarget) => target.checkWritable();
