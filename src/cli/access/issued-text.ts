/** The output of `kontiki access` about the credentials that users have made. Pure. */

import { linesText } from '../../lib/text/printable.ts';
import type { IssuedList, IssuedView } from '../../machinery/access/user-access.ts';
import { humanDuration } from '../../machinery/values/duration.ts';
import { textTable } from '../terminal/output.ts';

const typeTexts: Record<IssuedView['type'], string> = {
  token: 'ServiceAccount token',
  tokens: 'ServiceAccount token',
  'token-secret': 'ServiceAccount token',
  'bootstrap-token': 'bootstrap token',
  'certificate-request': 'pending CSR',
  certificate: 'certificate',
  'join-token': 'join token',
};

function subjectText({ subjects, mayHaveOthers, secret }: IssuedView): string {
  return [subjects.join(', '), mayHaveOthers && 'and maybe others', secret && `in Secret ${secret}`].filter(Boolean).join(' ');
}

/** Credentials that differ only in their times share a row. */
function issuedTable(items: readonly IssuedView[], nowMs: number): string {
  const groups = Map.groupBy(items, (one) => JSON.stringify([one.madeBy, one.type, subjectText(one)]));
  const rows = [...groups.values()].map((all) => {
    const one = all[0] as IssuedView;
    const untilMs = Math.max(...all.map(({ untilMs = Number.POSITIVE_INFINITY }) => untilMs));
    return [
      one.madeBy.map((name) => name.replace(/:$/, ':*')).join(' → '),
      typeTexts[one.type],
      subjectText(one),
      one.type === 'tokens' ? 'many' : String(all.length),
      `${humanDuration(nowMs - Math.max(...all.map(({ madeMs }) => madeMs)))} ago`,
      Number.isFinite(untilMs) ? `${new Date(untilMs).toISOString().slice(0, 16)}Z` : 'never',
    ];
  });
  return textTable([['MADE BY', 'TYPE', 'FOR', 'COUNT', 'LAST MADE', 'EXPIRES'], ...rows]);
}

/** The table under `heading`, and what it cannot know. */
export function issuedText(heading: string, { items, olderNodes }: IssuedList, nowMs: number): string {
  const notes = [
    'Not listed: what was made with a release before 2.0.0, and tokens read from pods or Secrets.',
    ...(olderNodes.length > 0
      ? [`WARNING: until they are upgraded, these nodes record nothing and accept revoked tokens: ${olderNodes.join(', ')}`]
      : []),
  ];
  const list =
    items.length > 0 ? linesText([`${heading}:`]) + issuedTable(items, nowMs) : linesText([`${heading}: none recorded.`]);
  return list + linesText(notes);
}
