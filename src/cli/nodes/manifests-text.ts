/** The GitOps section of `kontiki status`. */

import { counted, listed } from '../../machinery/values/words.ts';
import { type ManifestStatus, tooLargeText } from '../../rpc/messages/gitops.ts';

const pauses = {
  skip: 'is skipped because of its .skip file',
  unreadable: 'cannot be read; its objects are kept',
  large: `${tooLargeText}. The previous version stays applied`,
  open: 'is ignored because it is world-writable: chmod o-w the file and its directories',
  missing:
    'is missing, but so is its directory, or that was replaced: its objects are kept. To prune them, put an empty file there',
};

/** `-o json` lists more. */
const skippedMax = 10;

export function manifestLines(sources: readonly ManifestStatus[]): string[] {
  const skipped = sources.flatMap(({ kind, name, skipped = [] }) =>
    skipped.map((file) => (kind === 'git' ? `${name}:${file}` : file)),
  );
  const all = sources.filter(({ name, kind, skipped, pending }) => kind === 'git' || !skipped?.includes(name) || pending);
  const settled = all.filter(isSettled);
  const objects = settled.reduce((sum, one) => sum + one.objects, 0);
  const names = settled.map(({ name, title }) => (title ? `${name} at ${title}` : name));
  return [
    ...(settled.length > 0 ? [`manifests: ${listed(names)} applied, ${counted(objects, 'object')}`] : []),
    ...all.filter((one) => !isSettled(one)).flatMap(problemLines),
    ...(skipped.length > 0 ? [`manifests: skipped, not manifests: ${listed(skipped, 'and', skippedMax)}`] : []),
  ];
}

function isSettled({ isDone, objects, pause, differing, changed, problems, failure, unread, pending }: ManifestStatus): boolean {
  const needsAttention = pause || failure || differing || unread || pending || changed.length > 0 || problems.length > 0;
  return isDone && objects > 0 && !needsAttention;
}

function stateText({ kind, pause, problems, isDone, isRemoved, objects, failure }: ManifestStatus): string {
  if (kind === 'directory') return 'could not be read completely';
  if (pause) return pauses[pause];
  if (problems.length > 0) return 'is invalid; the previous version stays applied';
  if (isRemoved) return 'was removed';
  if (!isDone) return failure ? 'is not applied' : 'is being applied';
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

function problemLines(status: ManifestStatus): string[] {
  const { name, title, on, differing, problems, changed, failure, unread = [] } = status;
  const others = differing && `${listed(differing)} ${differing.length > 1 ? 'have' : 'has'} a different version`;
  const how = (fields: string[] | 'deleted') => (fields === 'deleted' ? 'deleted' : `changed manually: ${listed(fields)}`);
  return [
    `manifests: ${name}${title ? ` at ${title}` : ''} ${stateText(status)}`,
    ...(failure ? [`  cannot read the repository: ${failure}`] : []),
    ...unread.map((entry) => `  not read, so nothing is pruned: ${entry}`),
    ...problems.map((problem) => `  ${problem}`),
    ...(others ? [`  using the newest file, from ${listed(on ?? [])}; ${others}`] : []),
    ...changed.map(({ object, fields }) => `  ${object} was ${how(fields)}`),
    ...pruneLines(status),
  ];
}
