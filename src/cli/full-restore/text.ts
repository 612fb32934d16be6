/** The plan and the report of a full restore, for people. Pure. */

import { basename } from 'node:path';
import { type LeftOut, whyLeftOut } from '../../backup/choice/left-out.ts';
import { isBlobId } from '../../machinery/pods/imported-images.ts';
import { humanDuration } from '../../machinery/values/duration.ts';
import { counted, readableBytes } from '../../machinery/values/words.ts';
import type { RestoreReport } from '../../restore-engine/full/data.ts';
import { type Choices, choiceFor, type ExistingFile, filesOf } from '../../restore-engine/full/existing-files.ts';
import {
  hasBackups,
  imagesOf,
  leftOutOf,
  type PlannedVolume,
  type RestorePlan,
  titleOf,
} from '../../restore-engine/full/plan.ts';
import type { VolumeResult } from '../../restore-engine/full/volumes.ts';
import { textTable } from '../terminal/output.ts';

const ageOf = (savedAt: string, { startedMs }: RestorePlan) => humanDuration(startedMs - Date.parse(savedAt));

const table = (heads: string[], rows: string[][]) => (rows.length > 0 ? ['', textTable([heads, ...rows]).trimEnd()] : []);

export function fullPlanText(plan: RestorePlan): string {
  const { source, clusterId, savedAt, nodes, volumes, otherVolumes } = plan;
  const images = imagesOf(nodes);
  const blobs = images.filter(({ id }) => isBlobId(id)).length;
  const imported = `${images.length - blobs} imported${blobs > 0 ? ' on nodes, and those of namespaces' : ''}`;
  const imageBytes = images.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const rows = volumes.map((volume) => [titleOf(volume), volume.size, volume.formerNode, ...backupCells(volume, plan)]);

  return [
    source,
    `  cluster   ${clusterId}`,
    `  saved     ${savedAt}, ${ageOf(savedAt, plan)} ago`,
    `  nodes     ${nodes.map(({ name }) => name).join(', ')}`,
    `  images    ${imported} (${readableBytes(imageBytes)}); all others are pulled from their registries`,
    `  volumes   ${volumes.filter(({ backup }) => backup).length} of ${volumes.length} have a backup`,
    ...table(['PVC', 'SIZE', 'WAS ON', 'BACKUP', 'AGE'], rows),
    ...(volumes.every(hasBackups) ? [] : ['', 'A PVC without a backup keeps the file that its node may have, however old.']),
    ...(otherVolumes.length > 0
      ? ['', `No data is restored for these snapshots and external volumes: ${otherVolumes.join(', ')}`]
      : []),
    ...leftOutLines(leftOutOf(plan)),
    ...warningLines([...warningsOf(plan), ...(plan.imageProblems ?? [])]),
  ].join('\n');
}

export const warningLines = (warnings: readonly string[]): string[] => warnings.map((warning) => `\nWARNING: ${warning}`);

const choiceHelp = [
  "A file's time does not show the age of its data: a disk from an old image has a recent one.",
  'Choose with --use-backup PVC or --use-file PVC, where PVC is NAMESPACE/NAME, a Released PV, or all. Neither is deleted.',
];

/** `files`: those on this host. */
export function existingFileLines({ volumes }: RestorePlan, files: readonly ExistingFile[], choices: Choices): string[] {
  const rows = volumes.flatMap((volume) => {
    const choice = choiceFor(volume, choices);
    return filesOf(volume, files).map((file) => [...fileCells(volume, file), choice ? `the ${choice}` : 'NOT CHOSEN']);
  });
  const rule = 'If a node has the file of a PVC that has a backup, its pods wait until you choose one.';
  if (rows.length === 0) return volumes.some(hasBackups) ? ['', rule] : [];
  return [...table([...fileHeads, 'IT GETS'], rows), '', rule, ...choiceHelp];
}

const fileHeads = ['PVC', 'BACKUP', 'NODE', 'FILE', 'MODIFIED'];

function fileCells(volume: PlannedVolume, { node, file, modifiedAt = '-' }: ExistingFile): string[] {
  return [titleOf(volume), volume.backup?.savedAt ?? 'NONE USABLE', node, file, modifiedAt];
}

function unusedFileLines(results: readonly VolumeResult[], { volumes }: RestorePlan): string[] {
  const rows = results.flatMap(({ files = [] }, index) => files.map((file) => fileCells(volumes[index]!, file)));
  if (rows.length === 0) return [];

  const isOpen = results.some(({ state, files }) => state === 'failed' && files);
  return [
    '',
    'These files are not in use, and stay on their nodes:',
    ...table(fileHeads, rows),
    ...(isOpen ? ['', ...choiceHelp] : []),
  ];
}

function backupCells({ backup, isEmpty, problem }: PlannedVolume, plan: RestorePlan): string[] {
  if (backup) return [backup.savedAt, ageOf(backup.savedAt, plan)];
  if (isEmpty) return ['excluded: empty, unless its node has it', '-'];
  return [problem ? 'NONE USABLE' : 'NONE', '-'];
}

function leftOutLines(leftOut: readonly LeftOut[]): string[] {
  if (leftOut.length === 0) return [];

  const lines = leftOut.map((one) => `  ${one.claim ?? 'the cluster state'}, ${basename(one.path)}: ${whyLeftOut(one)}`);
  if (leftOut.some(({ reason }) => reason === 'NotInState'))
    lines.push('To restore a newer volume afterwards: kontiki volume backup restore NEW-PVC BACKUP --of PVC -n NAMESPACE');
  return ['', 'These newer backups are LEFT OUT:', ...lines];
}

function warningsOf({ volumes, nodes, at, savedAt, startedMs }: RestorePlan): string[] {
  const restored = volumes.filter(({ backup }) => backup);
  const claimsOf = (some: readonly PlannedVolume[]) => some.map(titleOf).join(', ');
  const warnings = nodes.flatMap(({ problem }) => problem ?? []);

  for (const pod of Map.groupBy(restored, ({ point, name }) => point?.group ?? name).values()) {
    if (new Set(pod.map(({ backup }) => backup!.savedAt)).size > 1)
      warnings.push(`${claimsOf(pod)} share a pod, but their backups are from different moments`);
  }

  const late = restored.filter(({ backup }) => Date.parse(backup!.savedAt) > (at?.ms ?? startedMs));
  if (at && late.length > 0) warnings.push(`${claimsOf(late)}: the backup that belongs to this state is later than --at`);
  if (!at && (late.length > 0 || Date.parse(savedAt) > startedMs))
    warnings.push('some backups are dated in the future, and may not be the newest: check the clock, or skip them with --at 0s');
  return warnings;
}

export function reportText({ seconds, images, volumes, workloads, leftOut }: RestoreReport, plan: RestorePlan): string {
  const rows = workloads.map(({ kind, name, ready, desired, dataSavedAt, problem = '' }) => [
    ...[kind, name, `${ready}/${desired}`],
    dataSavedAt ? ageOf(dataSavedAt, plan) : '-',
    problem,
  ]);
  const titled = volumes.map((result, index) => ({ ...result, claim: titleOf(plan.volumes[index]!) }));
  const inState = (wanted: string) => titled.filter(({ state }) => state === wanted);

  return [
    ...table(['KIND', 'WORKLOAD', 'READY', 'DATA AGE', 'PROBLEM'], rows),
    '',
    `Ready: ${workloads.filter(({ problem }) => !problem).length} of ${counted(workloads.length, 'workload')}`,
    `Volumes: ${inState('restored').length} of ${volumes.length} restored, ${inState('kept').length} found on their nodes`,
    ...inState('empty').map(({ claim }) => `  ${claim} is empty: it was excluded from backups`),
    ...inState('no-backup').map(({ claim }) => `  ${claim} is LOST: it has no backup`),
    ...inState('failed').map(({ claim, problem }) => `  ${claim} FAILED: ${problem}`),
    ...images.flatMap(({ id, node, problem }) => (problem ? `Image ${id} FAILED on ${node}: ${problem}` : [])),
    `Age of the cluster state: ${ageOf(plan.savedAt, plan)}`,
    `Time taken: ${humanDuration(seconds * 1_000)}`,
    ...unusedFileLines(volumes, plan),
    ...leftOutLines(leftOut),
    ...warningLines(warningsOf(plan)),
  ].join('\n');
}
