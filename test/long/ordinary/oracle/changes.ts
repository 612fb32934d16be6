/** Compares what two releases answer about the same working cluster. Pure. */
import type { Mismatch, Verdict } from './comparison.ts';

export interface Behavior {
  /** By command. */
  exitCodes: Record<string, number>;
  verdicts: Verdict[];
}

/** Their names or states change with time. Their owners' and targets' verdicts are compared. */
const transient = /^(pods|replicasets|jobs|cronjobs|horizontalpodautoscalers)\//;

/** Counts follow a comma, and the autoscaler changes them. */
const stateOf = ({ state }: Verdict) => state.split(', ')[0];

/** A false alarm that has ended is a corrected result. Every other difference is a break. */
export function changesBetween(before: Behavior, after: Behavior): { changed: Mismatch[]; corrected: string[] } {
  const changed: Mismatch[] = [];
  const corrected: string[] = [];

  for (const [subject, code] of Object.entries(before.exitCodes)) {
    const now = after.exitCodes[subject];
    if (now !== code) changed.push({ type: 'changed', subject, text: `exit code ${code}, now ${now}` });
  }

  for (const old of before.verdicts.filter(({ view, about }) => view !== 'problem' && !transient.test(about))) {
    const same = after.verdicts.filter(({ view, about }) => view === old.view && about === old.about);
    if (same.some((one) => stateOf(one) === stateOf(old))) continue;

    const [verdict] = same;
    const text = `${old.view} on ${old.about}: ${old.state}, now ${verdict?.state ?? 'nothing'}`;
    if (old.says !== 'healthy' && verdict?.says !== 'broken') corrected.push(text);
    else changed.push({ type: 'changed', subject: old.subject, text, verdict });
  }
  return { changed, corrected };
}
