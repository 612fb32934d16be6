/** Finds where Kontiki's responses differ from those of CoreDNS. Pure. */
import type { Observation } from './client.ts';
import type { Probe } from './generator.ts';

export interface Trial {
  probe: Probe;
  ours: Observation;
  theirs: Observation;
}

export interface Difference extends Trial {
  aspect: string;
}

const recordsIn = (section = ''): string[] => section.split('\n').filter(Boolean);

export const recordCount = ({ answers, additionals }: Observation): number =>
  recordsIn(answers).length + recordsIn(additionals).length;

function agree({ ours, theirs }: Trial, aspect: string): boolean {
  const isCut = theirs.tc === 'true';
  if (ours[aspect] === theirs[aspect]) return true;
  if (!isCut || !['answers', 'additionals'].includes(aspect)) return false;

  // Which records fit depends on their order, and so does their number if their names differ in length. An additional AAAA record
  // takes almost the space of two A records.
  const hasSrv = /^\S+ srv /.test(theirs.answers!);
  const tolerance = ours.tc === 'true' && hasSrv ? 2 + recordsIn(theirs.additionals).length / 2 : 0;
  return recordCount(ours) >= recordCount(theirs) - tolerance;
}

export function differencesIn(trial: Trial): Difference[] {
  const { ours, theirs } = trial;
  const hasAnswers = ({ answers }: Observation) => answers !== '';
  // After another code, or records against none, the other aspects say nothing new.
  const aspects =
    ours.code !== theirs.code ? ['code'] : hasAnswers(ours) !== hasAnswers(theirs) ? ['answers'] : Object.keys(ours);
  return aspects.filter((aspect) => !agree(trial, aspect)).map((aspect) => ({ ...trial, aspect }));
}

export function describe({ probe, aspect, ours, theirs }: Difference): string {
  const brief = (seen: Observation) => {
    const lines = recordsIn(seen[aspect]);
    const text = lines.length > 2 ? `${lines.length} records, such as ${lines[0]}` : lines.join('; ') || 'none';
    return seen.tc === 'true' && aspect !== 'tc' ? `${text}, truncated` : text;
  };
  const { sort, ...query } = probe;
  return `${sort}, ${aspect}: Kontiki: ${brief(ours)}; CoreDNS: ${brief(theirs)}\n  ${JSON.stringify(query)}`;
}
