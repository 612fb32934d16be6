/** What a full restore brings back. The plan is stored, so that a resumed restore uses the same backups. It has no secrets. */

import { basename } from 'node:path';
import { ImageChoice } from '../../backup/choice/images.ts';
import { type LeftOut, whyLeftOut } from '../../backup/choice/left-out.ts';
import { mayBeEmpty, type VolumeChoice } from '../../backup/choice/moments.ts';
import { backupsOutsideState, type ChoiceOptions, chooseVolumeBackups } from '../../backup/choice/volumes.ts';
import { conflictMarkers } from '../../backup/hold.ts';
import type { PointVolume, RecoveryPoint } from '../../backup/points/point.ts';
import { readRecord } from '../../backup/points/record-file.ts';
import { backupOf } from '../../backup/state-names.ts';
import { type BackupTarget, diskErrors } from '../../backup/target.ts';
import { timedName } from '../../backup/timed-name.ts';
import { claimDir, type ListedVolumeBackup } from '../../backup/volumes/catalog.ts';
import { manifestKind } from '../../backup/volumes/manifest.ts';
import { dataBytesOf } from '../../backup/volumes/restore.ts';
import { type ArchivedImage, type Inventory, pointVolumes } from '../../cluster/backup/cli.ts';
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { backedUpMs } from '../../machinery/volumes/backups.ts';
import { claimKeyOf } from '../../machinery/volumes/last-replica.ts';
import { isProvisioned, localVolumeOf } from '../../machinery/volumes/local.ts';
import { claimKeysOf } from '../../machinery/volumes/pod-claims.ts';
import { type ReplicaRecord, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { isSnapshot } from '../../machinery/volumes/snapshots.ts';

export interface PlannedVolume {
  /** The PersistentVolume. */
  name: string;
  /** NAMESPACE/NAME. */
  claim: string;
  /** Its PVC was deleted, and another one may have that name now. A stored plan may lack it. */
  isReleased?: boolean;
  formerNode: string;
  size: string;
  /** A pod used it, so the scheduler will decide where it goes. */
  hadPod: boolean;
  backup?: ListedVolumeBackup;
  /** What its backup was chosen by. A stored plan may lack this field and those below. */
  point?: PointVolume;
  leftOut?: LeftOut[];
  /** It is excluded from backups, and comes back without data. */
  isEmpty?: boolean;
  /** Why it gets none of its backups. */
  problem?: string;
  isRaw?: boolean;
  /** In its backup. */
  dataBytes?: number;
  /** What it had in the state. Set if it has backups: it then gets a new handle, so that it uses no file unasked. */
  former?: { handle: string; replicas?: ReplicaRecord };
}

export interface RestorePlan {
  /** The backup target, and the backup of the state in it. */
  to: string;
  source: string;
  isEncrypted: boolean;
  clusterId: string;
  savedAt: string;
  startedMs: number;
  /** `images` is missing if the node has backed up none, or if their index has a `problem`. */
  nodes: { name: string; images?: ArchivedImage[]; problem?: string }[];
  /** Why image archives cannot be restored. */
  imageProblems?: string[];
  volumes: PlannedVolume[];
  /** The volumes whose data no backup of Kontiki has: snapshots, hostPath, NFS and CSI. */
  otherVolumes: string[];
  /** Original nodes that still responded. */
  alive: string[];
  /** The option --at. */
  at?: { text: string; ms: number };
  /** In addition to those of `volumes`. */
  leftOut?: LeftOut[];
}

const backupsAtOnce = 4;

/** Also if none of them is usable. */
export const hasBackups = ({ backup, problem }: Partial<PlannedVolume>): boolean => Boolean(backup ?? problem);

/** What --use-backup and --use-file call it. */
export const choiceNameOf = ({ name, claim, isReleased }: PlannedVolume): string => (isReleased ? name : claim);

export const titleOf = ({ name, claim, isReleased }: PlannedVolume): string =>
  isReleased ? `${name} (Released, was ${claim})` : claim;

const hasConflict = async (target: BackupTarget, clusterId: string) => (await conflictMarkers(target, clusterId)).length > 0;

export async function planRestore(
  target: BackupTarget,
  inventory: Inventory,
  known: Pick<RestorePlan, 'to' | 'source' | 'isEncrypted' | 'startedMs' | 'alive' | 'at' | 'leftOut'>,
  options: ChoiceOptions,
): Promise<RestorePlan> {
  const { clusterId, savedAt } = inventory.header;
  const live = inventory.volumes.filter(({ metadata }) => !metadata.deletionTimestamp);
  const others = live.filter((volume) => !localVolumeOf(volume) || isSnapshot(volume));
  const local = live.filter((volume) => !others.includes(volume) && isProvisioned(volume));
  const used = new Set(inventory.pods.filter(({ status }) => status?.phase === 'Running').flatMap(claimKeysOf));

  const points = pointVolumes({ ...inventory, volumes: local });
  const record = backupOf(basename(known.source)) && (await readRecord(target, basename(known.source)));
  const isShared = await hasConflict(target, clusterId);
  if (record) addRecordedBackups(points, record, { ...options, isShared });
  const choices = await chooseVolumeBackups(target, points, { ...options, isShared });
  const chosen = new Map(points.map((point, index) => [point.name, plannedChoice(point, choices[index]!)]));

  const volumes = local.map((volume): PlannedVolume => {
    const { node, handle } = localVolumeOf(volume)!;
    const choice = chosen.get(volume.metadata.name);
    const isReleased = volume.status?.phase === 'Released';
    return {
      name: volume.metadata.name,
      claim: claimKeyOf(volume),
      ...(isReleased && { isReleased }),
      formerNode: node,
      size: volume.spec?.capacity?.storage ?? '',
      isRaw: volume.spec?.volumeMode === 'Block',
      hadPod: !isReleased && used.has(claimKeyOf(volume)),
      ...choice,
      ...(choice && hasBackups(choice) && { former: { handle, replicas: replicaRecordOf(volume) } }),
    };
  });
  await forEachConcurrently(volumes, backupsAtOnce, async (volume) => {
    if (volume.backup) volume.dataBytes = await dataBytesOf(target, volume.backup.path);
  });
  const vanished = local.flatMap((volume, index) => vanishedBackup(volume, volumes[index]!, options) ?? []);
  volumes.sort((a, b) => a.claim.localeCompare(b.claim));

  const volumeUids = local.flatMap(({ metadata }) => metadata.uid ?? []);
  const state = { clusterId, savedMs: Date.parse(savedAt), volumes: points, volumeUids };
  const leftOut = [...(known.leftOut ?? []), ...vanished, ...(await backupsOutsideState(target, state, options.atMs))];

  const images = new ImageChoice(target, options, record);
  const nodes = await planNodes(images, inventory);
  const imageProblems = [...images.problems];
  return { ...known, clusterId, savedAt, nodes, imageProblems, volumes, leftOut, otherVolumes: others.map(claimKeyOf) };
}

/** So the time of a recovery point selects all of that point. */
function addRecordedBackups(points: PointVolume[], record: RecoveryPoint, { atMs, isShared }: ChoiceOptions): void {
  if (!isShared && (atMs === undefined || Date.parse(record.savedAt) > atMs)) return;

  const recorded = new Map(record.volumes.map(({ name, backup }) => [name, backup]));
  for (const point of points) point.backup = recorded.get(point.name);
}

/** Chooses again for the volumes that got none of their backups: the user may have brought a key or a file. False if there are none. */
export async function replanWithheld(target: BackupTarget, plan: RestorePlan, options: ChoiceOptions): Promise<boolean> {
  const withheld = plan.volumes.filter(({ problem }) => problem !== undefined);
  if (withheld.length === 0) return false;

  const settled = plan.volumes.filter(({ backup }) => backup);
  const points = withheld.map(({ point }) => point!);
  const isShared = await hasConflict(target, plan.clusterId);
  const choices = await chooseVolumeBackups(target, points, { ...options, atMs: plan.at?.ms, isShared });
  for (const [index, volume] of withheld.entries()) {
    const choice = plannedChoice(points[index]!, choices[index]!);
    const partners = settled.filter(({ point }) => point?.group === volume.point!.group);
    const fits = options.allowsMixed || partners.every(({ backup }) => backup!.savedAt === choice.backup?.savedAt);
    if (choice.backup && fits) Object.assign(volume, choice);
  }
  return true;
}

function plannedChoice(point: PointVolume, { backup, leftOut }: VolumeChoice): Partial<PlannedVolume> {
  const isEmpty = !backup && mayBeEmpty(point);
  const isWithheld = !backup && !isEmpty && leftOut.length > 0;
  const problem = isWithheld ? `no backup is usable: ${leftOut.map(whyLeftOut).join('; ')}` : undefined;
  return { point, backup, leftOut, isEmpty, problem };
}

/** The state remembers each volume's last backup, which the target may have lost. */
function vanishedBackup(volume: PersistentVolume, planned: PlannedVolume, { atMs }: ChoiceOptions): LeftOut | undefined {
  const { claim, point, backup, leftOut = [] } = planned;
  const rememberedMs = backedUpMs(volume);
  if (!point || !rememberedMs || rememberedMs > (atMs ?? rememberedMs)) return undefined;

  const found = [backup ?? [], leftOut.filter(({ reason }) => reason !== 'Later')].flat();
  if (found.some(({ savedAt }) => Date.parse(savedAt) + 1_000 > rememberedMs)) return undefined;

  const path = `${claimDir(point)}/${timedName(rememberedMs, point.series[0]![0]!, manifestKind)}`;
  return { claim, path, savedAt: new Date(rememberedMs).toISOString(), reason: 'Missing', isIntended: mayBeEmpty(point) };
}

/** `kept`: the volumes whose owner has chosen a file instead of their backups. */
export function leftOutOf({ leftOut = [], volumes }: RestorePlan, kept: readonly PlannedVolume[] = []): LeftOut[] {
  const isKept = (claim?: string) =>
    kept.some((volume) => volume.claim === claim) &&
    volumes.every((volume) => volume.claim !== claim || volume.isReleased || kept.includes(volume));
  return [
    ...leftOut.filter(({ claim, reason }) => reason === 'NotInState' || !isKept(claim)),
    ...volumes.flatMap((volume) => (kept.includes(volume) ? [] : (volume.leftOut ?? []))),
  ];
}

async function planNodes(choice: ImageChoice, { header, predecessors, nodes }: Inventory): Promise<RestorePlan['nodes']> {
  // A cluster that was just restored has not uploaded its images yet.
  const clusters = [{ clusterId: header.clusterId, untilMs: Date.parse(header.savedAt) }, ...predecessors.slice(0, 1)];

  const planned: RestorePlan['nodes'] = [];
  for (const { name } of nodes.map(({ metadata }) => metadata)) {
    if (!header.members.some(({ nodeName }) => nodeName === name)) continue;

    try {
      let images: ArchivedImage[] | undefined;
      for (const { clusterId, untilMs } of clusters) images ??= await choice.ofNode(clusterId, name, untilMs);
      planned.push({ name, images });
    } catch (error) {
      if (!['Damaged', ...diskErrors].includes(errorCode(error) ?? '')) throw error;
      planned.push({ name, problem: `the imported images of ${name} are unknown: ${errorMessage(error)}` });
    }
  }
  return planned;
}

/** Each archive once, at its last position: a later import takes over the name of an earlier one. */
export function imagesOf(nodes: RestorePlan['nodes']): ArchivedImage[] {
  const all = nodes.flatMap(({ images = [] }) => images);
  return [...new Map(all.map((image, index) => [image.path, index])).values()].sort((a, b) => a - b).map((index) => all[index]!);
}
