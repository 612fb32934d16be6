/** Formats a restore plan: warnings first, then changes, then new objects. Pure. */
import type { Restoration, RestoreStep } from '../../history/client/restore-plan.ts';
import { clashText, countedKinds, shownUpdates, skippedLines } from '../../history/client/restore-text.ts';
import { linesText } from '../../lib/text/printable.ts';
import { fieldLines, timeText } from './history-text.ts';

/** Further new objects are only counted. */
const namedMax = 20;

export function restorePlanText(
  { object, at, revision, steps, notes, clashes = [], skipped = [] }: Restoration,
  isFull: boolean,
): string {
  const when = `${timeText(at)} (revision ${revision})`;
  const conflicts = clashes.map((clash) => `Conflict: ${clashText(clash)}`);
  const omissions = skippedLines(skipped, isFull ? skipped.length : namedMax);
  const first = linesText([...conflicts, ...notes.map((note) => `Note: ${note}`), ...omissions]);
  if (steps.length === 0) return `${first ? 'Nothing would be changed' : `${object} is unchanged since ${when}`}\n${first}`;
  const changed = shownUpdates(steps);
  const changes = changed.map(({ title, changes }) => linesText([`  change ${title}`]) + fieldLines(changes, '    ')).join('');
  const created = steps.filter(({ verb }) => verb === 'create');
  return `${first}To restore ${object} as of ${when}:\n${changes}${creations(created, isFull)}`;
}

function creations(steps: readonly RestoreStep[], isFull: boolean): string {
  if (isFull || steps.length <= namedMax) return linesText(steps.map(({ title }) => `  create ${title}`));
  return `  create ${countedKinds(steps)} (--full lists them)\n`;
}
