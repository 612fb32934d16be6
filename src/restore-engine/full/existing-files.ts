/**
 * Files that nodes still have of a volume with a backup. Nothing proves which is newer: a disk may come from an old image, and its
 * times from any clock. So the owner chooses. See docs/adr/0120-restored-pvcs.md.
 */

import { randomUUID } from 'node:crypto';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { newSeries } from '../../machinery/volumes/backup-series.ts';
import type { TrashedVolume } from '../../machinery/volumes/deleted-volumes.ts';
import { localVolumeOf, onNode } from '../../machinery/volumes/local.ts';
import { missingFile } from '../../machinery/volumes/lost.ts';
import { noMove } from '../../machinery/volumes/moving.ts';
import {
  changedReplicaRecord,
  replicaNodesOf,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../machinery/volumes/replica-record.ts';
import { formerHandle, restoredFrom, restoreOn } from '../../machinery/volumes/restoring.ts';
import { agentTrashPath } from '../../machinery/volumes/trash.ts';
import type { StoredVolume } from '../../storage/index.ts';
import { RestoreError, type Session } from '../session.ts';
import { choiceNameOf, hasBackups, type PlannedVolume } from './plan.ts';

export interface ExistingFile extends Pick<StoredVolume, 'handle' | 'file' | 'modifiedAt'> {
  node: string;
}

export type Content = 'backup' | 'file';

/** The options --use-backup and --use-file: PVCs as NAMESPACE/NAME, names of Released PVs, or `all`. */
export type Choices = Record<Content, readonly string[]>;

const contents = ['backup', 'file'] as const;

/** The files that no volume uses, and the trash. */
export async function filesOnNode(api: Session, node: string): Promise<ExistingFile[]> {
  const left = await api.request<StoredVolume[]>('GET', `/api/v1/nodes/${node}/proxy/volumes`);
  const trash = await api.request<TrashedVolume[]>('GET', `/api/v1/nodes/${node}/proxy${agentTrashPath}`);
  return existingFiles(node, [...left, ...trash]);
}

export const existingFiles = (node: string, stored: readonly Omit<ExistingFile, 'node'>[]): ExistingFile[] =>
  stored.map(({ handle, file, modifiedAt }) => ({ node, handle, file, modifiedAt }));

export const filesOf = ({ former }: PlannedVolume, files: readonly ExistingFile[]): ExistingFile[] =>
  files.filter(({ handle }) => handle === former?.handle);

/** Throws RestoreError 'Usage'. */
export function checkChoices(choices: Choices, volumes: readonly PlannedVolume[]): void {
  const twice = choices.file.find((claim) => choices.backup.includes(claim));
  if (twice) throw new RestoreError('Usage', `--use-backup and --use-file both name ${twice}: choose one`);

  const known = ['all', ...volumes.filter(hasBackups).flatMap((volume) => [volume.claim, choiceNameOf(volume)])];
  const unknown = [...choices.backup, ...choices.file].find((claim) => !known.includes(claim));
  if (unknown !== undefined)
    throw new RestoreError('Usage', `the plan has no PVC ${unknown} with a backup: pass NAMESPACE/NAME, a Released PV, or all`);
}

const firstChoice = (names: readonly string[], choices: Choices): Content | undefined =>
  names.flatMap((name) => contents.filter((content) => choices[content].includes(name)))[0];

const namedChoice = (planned: PlannedVolume, choices: Choices) => firstChoice([choiceNameOf(planned)], choices);

/** The name of its former PVC covers a Released volume as `all` does. */
export const choiceFor = (planned: PlannedVolume, choices: Choices): Content | undefined =>
  firstChoice([choiceNameOf(planned), planned.claim, 'all'], choices);

export const hasFormerHandle = ({ former }: PlannedVolume, volume: PersistentVolume): boolean =>
  localVolumeOf(volume)?.handle === former?.handle;

export interface VolumeFacts {
  volume: PersistentVolume;
  /** Its node has data under its present handle. */
  isStored: boolean;
  files: readonly ExistingFile[];
}

/** What a volume with backups has, or is to get. Undefined until the owner chooses. Pure. */
export function contentOf(planned: PlannedVolume, facts: VolumeFacts, choices: Choices): Content | undefined {
  const { volume, isStored, files } = facts;
  const named = namedChoice(planned, choices);
  const choice = choiceFor(planned, choices);
  const isSent = planned.backup !== undefined && volume.metadata.annotations?.[restoredFrom] === planned.backup.path;

  if (hasFormerHandle(planned, volume)) return 'file';
  if (isStored && isSent) return 'backup';
  // It was imported by hand.
  if (isStored) return choice === 'file' ? 'file' : undefined;
  if (files.length === 0) return 'backup';
  return isSent ? (named ?? 'backup') : choice;
}

/** Why a volume with backups gets no data. `contents`: its own, and those of the volumes that must be of its moment. Pure. */
export function refusalOf(
  planned: PlannedVolume,
  { volume, isStored, files }: VolumeFacts,
  contents: ReadonlyMap<PlannedVolume, Content | undefined>,
  choices: Choices,
): string | undefined {
  const { problem } = planned;
  const claim = choiceNameOf(planned);
  const content = contents.get(planned);
  const named = namedChoice(planned, choices);
  const isSettled = isStored || hasFormerHandle(planned, volume);

  if (!content && isStored) return `it has other data than its backup; to accept that, add --use-file ${claim}`;
  if (!content) return `a node still has its file; add --use-backup ${claim} or --use-file ${claim}`;
  if (named && named !== content) return isSettled ? `it already has the data of its ${content}` : 'no node has its file';
  if (isSettled) return undefined;
  if (content === 'backup' && problem) return problem;

  const [other, ofOther] = [...contents].find(([, each]) => each !== content) ?? [];
  if (other && !ofOther) return `it waits for the choice for ${other.claim} of the same pod`;
  if (other)
    return `${other.claim} of the same pod gets its ${ofOther}, which is of another moment; to mix them, add --allow-mixed`;

  if (content === 'file' && !files.some(({ node }) => formerNodesOf(planned).includes(node)))
    return 'its file is on another node than the state says: run kontiki volume import there, and then this command again';
  return undefined;
}

const formerNodesOf = ({ former, formerNode }: PlannedVolume): string[] =>
  former?.replicas ? replicaNodesOf(former.replicas) : [formerNode];

/** The merge patch that gives a volume its former files. Replicas are then compared, as after any restore of the state. */
export function reattachment({ former, formerNode }: PlannedVolume, volume: PersistentVolume): object {
  const { handle, replicas } = former!;
  const record = replicas && (changedReplicaRecord(replicas, { type: 'restore' }) ?? replicas);
  const step = (replicaRecordOf(volume)?.step ?? 0) + 1;

  const annotations = {
    ...noMove,
    // The file may be older than the backups, which its own must not displace.
    ...newSeries(volume, randomUUID()),
    [formerHandle]: null,
    [restoreOn]: null,
    [restoredFrom]: null,
    [missingFile]: null,
    ...(record && { [replicaRecordAnnotation]: replicaRecordText({ ...record, step }) }),
  };
  const nodeAffinity = onNode(...(record?.current ?? [formerNode]));
  return { metadata: { annotations }, spec: { csi: { volumeHandle: handle }, nodeAffinity } };
}
