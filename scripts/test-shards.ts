/** Orders and divides suites by the measured times of their files. Pure. */
import { type Suite, withFiles } from './suites.ts';

/** Seconds by test file, as in test/times.json. */
export type FileTimes = Readonly<Record<string, number>>;

export interface Shard {
  /** From 1 to `count`. */
  number: number;
  count: number;
}

/** For a file that is new, or too quick to be recorded. */
const unrecordedSeconds = 0.5;

const secondsOf = (files: readonly string[], times: FileTimes): number =>
  files.reduce((sum, file) => sum + (times[file] ?? unrecordedSeconds), 0);

/** A long suite that started late would end alone, beside an idle CPU. The kinds keep their order. */
export function longestFirst(suites: readonly Suite[], times: FileTimes): Suite[] {
  const kinds = Map.groupBy(suites, ({ kind }) => kind);
  return [...kinds.values()].flatMap((ofKind) =>
    ofKind.toSorted((a, b) => secondsOf(b.files, times) - secondsOf(a.files, times)),
  );
}

/** Each file, the longest first, goes to the shard that has the least so far. The first shard also has the static checks. */
export function suitesOfShard({ number, count }: Shard, suites: readonly Suite[], times: FileTimes): Suite[] {
  const files = [...new Set(suites.flatMap((suite) => suite.files))].sort();
  files.sort((a, b) => secondsOf([b], times) - secondsOf([a], times));

  const totals = new Array<number>(Math.min(count, files.length)).fill(0);
  const own = new Set<string>();
  for (const file of files) {
    const least = Math.min(...totals);
    const index = totals.indexOf(least);
    totals[index] = least + secondsOf([file], times);
    if (index === number - 1) own.add(file);
  }

  return suites.flatMap((suite) => {
    if (suite.files.length === 0) return number === 1 ? [suite] : [];
    const kept = suite.files.filter((file) => own.has(file));
    return kept.length > 0 ? [withFiles(suite, kept)] : [];
  });
}
