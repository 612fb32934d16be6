/** What `kontiki status` says of the manifests that the cluster follows. */
import { counted, listed } from '../../machinery/words.ts';
import type { ManifestStatus } from '../../node/manifests/report.ts';

const pauses = {
  skip: 'is left alone, since there is a file with the ending .skip',
  unreadable: 'cannot be read; what it has made stays',
  large: 'is too large (3 MiB compressed); what was there before stays',
  open: 'can be written by every user of its machine, so it does not count: chmod o-w the file and its folders',
  missing: 'is missing, but its folder is missing or another one: what it has made stays. To prune that, put an empty file there',
};

export function manifestLines(all: readonly ManifestStatus[]): string[] {
  const calm = all.filter(isCalm);
  const objects = calm.reduce((sum, one) => sum + one.objects, 0);
  const names = calm.map(({ name, title }) => (title ? `${name} at ${title}` : name));
  return [
    ...(calm.length > 0 ? [`manifests: ${listed(names)} applied, ${counted(objects, 'object')}`] : []),
    ...all.filter((one) => !isCalm(one)).flatMap(troubleLines),
  ];
}

const isCalm = ({ isDone, objects, pause, differing, changed, problems, trouble, unread, pending }: ManifestStatus) =>
  isDone &&
  objects > 0 &&
  !pause &&
  !trouble &&
  !differing &&
  !unread &&
  !pending &&
  changed.length === 0 &&
  problems.length === 0;

function stateText({ kind, pause, problems, isDone, isRemoved, objects, trouble }: ManifestStatus): string {
  if (kind === 'directory') return 'is not read in full';
  if (pause) return pauses[pause];
  if (problems.length > 0) return 'is wrong; what was there before stays';
  if (isRemoved) return 'was removed';
  if (!isDone) return trouble ? 'is not applied' : 'is being applied';
  return objects > 0 ? `applied, ${counted(objects, 'object')}` : 'has no objects, so nothing is pruned without a confirmation';
}

function pruneLines({ pending = [], pruneErrors = [] }: ManifestStatus): string[] {
  const groups = Map.groupBy(
    pending,
    ({ action, why }) => `${action === 'stay' ? 'not pruned' : 'waiting for kontiki manifests prune'} (${why})`,
  );
  return [
    ...[...groups].map(([state, all]) => `  ${state}: ${listed(all.map(({ object }) => object))}`),
    ...pruneErrors.map((error) => `    ${error}`),
  ];
}

function troubleLines(status: ManifestStatus): string[] {
  const { name, title, on, differing, problems, changed, trouble, unread = [] } = status;
  return [
    `manifests: ${name}${title ? ` at ${title}` : ''} ${stateText(status)}`,
    ...(trouble ? [`  the repository cannot be read: ${trouble}`] : []),
    ...unread.map((entry) => `  not read, so nothing is pruned: ${entry}`),
    ...problems.map((problem) => `  ${problem}`),
    ...(differing
      ? [
          `  the file of ${listed(on ?? [])} counts, which was written last; ${listed(differing)} ${differing.length > 1 ? 'have' : 'has'} another one`,
        ]
      : []),
    ...changed.map(
      ({ object, fields }) => `  ${object} was ${fields === 'deleted' ? 'deleted' : `changed by hand: ${listed(fields)}`}`,
    ),
    ...pruneLines(status),
  ];
}
