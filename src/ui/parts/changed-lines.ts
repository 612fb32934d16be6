/** The lines of a diff. Pure. */
import { diffArrays } from 'diff';

export interface Line {
  type: 'added' | 'removed' | 'same';
  text: string;
}

/** Context lines around a change. */
const around = 3;
/** Larger diffs would be too slow; the whole text then counts as replaced. */
const changesMax = 2_000;

const linesOf = (text: string) => (text === '' ? [] : text.replace(/\n$/, '').split('\n'));

/** `masked` changes how a text is shown, but not what is compared. It must keep the number of lines. */
export function changedLines(before: string, after: string, masked = (text: string) => text): Line[] {
  const [a, b] = [linesOf(masked(before)), linesOf(masked(after))];
  const runs = diffArrays(linesOf(before), linesOf(after), { maxEditLength: changesMax }) ?? [
    { added: false, removed: true, count: a.length },
    { added: true, removed: false, count: b.length },
  ];
  let [i, j] = [0, 0];
  const all = runs.flatMap(({ added, removed, count }) => {
    const texts = added ? b.slice(j, j + count) : a.slice(i, i + count);
    if (!added) i += count;
    if (!removed) j += count;
    return texts.map((text): Line => ({ type: added ? 'added' : removed ? 'removed' : 'same', text }));
  });
  return all.filter((_, at) => all.slice(Math.max(0, at - around), at + around + 1).some(({ type }) => type !== 'same'));
}
