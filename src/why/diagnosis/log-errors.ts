/** Errors in the recent log of a container that keeps running. Most programs log some, and work. */
import { adviceText } from '../../machinery/diagnosis/advice.ts';
import { lately, recentMs } from '../../machinery/diagnosis/counters.ts';
import { counted } from '../../machinery/values/words.ts';
import type { Cause, CauseCode, Diagnosis } from '../explanation.ts';
import { logExcerpt } from '../log-excerpt.ts';
import { logCause } from './log-causes.ts';
import type { Subject } from './subject.ts';
import { errorsIn, isWarning, type Symptom } from './symptoms.ts';

/** Earlier kinds of error are not checked. */
const symptomsMax = 4;
const repeatsMin = 3;
/** After this many lines without an error, there is no note. */
const quietLines = 20;

/** Servers also log these for the mistakes of their clients. */
const ambiguous: readonly Symptom['type'][] = ['no-file', 'login-failed', 'is-directory', 'carriage-return', 'locked'];
/** The state of the container confirms these even so. */
const certain: readonly CauseCode[] = [
  'hidden-by-mount',
  'trailing-newline',
  'password-changed',
  'sub-path-missing',
  'mount-is-directory',
];
/** The cluster's objects or the container's files show that the attempt fails now, and that its target is in use. */
const confirmed: readonly CauseCode[] = [
  ...certain,
  ...(['read-only-root', 'read-only-mount', 'file-permission', 'volume-full'] as const),
  ...(['policy-blocks', 'dns-policy', 'dependency-down', 'external-name-invalid'] as const),
  ...(['service-port-missing', 'wrong-port', 'listens-on-loopback', 'nothing-listens'] as const),
];

/** The latest first. */
function recentErrors({ evidence: { log = [], logAges = [] } }: Subject) {
  const errors = errorsIn(log).map((error) => ({ ...error, seconds: logAges[error.index] }));
  return errors.filter(({ seconds = 0 }) => seconds * 1_000 < recentMs);
}

/** `ages` are in seconds, the latest first. Retries that have ended are followed by a much longer pause. */
export function keepsRepeating(ages: readonly number[]): boolean {
  const [latest = 0, ...earlier] = ages;
  const longestGap = Math.max(1, ...earlier.map((age, index) => age - ages[index]!));
  return ages.length >= repeatsMin && latest <= repeatsMin * longestGap;
}

/** What the errors point to that keep repeating, or with which the log ends. */
async function explainedErrors(subject: Subject): Promise<{ found: Cause; repeats: boolean }[]> {
  const known = recentErrors(subject).filter(({ symptom, line }) => symptom && !isWarning(line));
  const kinds = Map.groupBy(known, ({ symptom }) => `${symptom?.type} ${symptom && 'host' in symptom ? symptom.host : ''}`);

  const explained = [];
  for (const same of [...kinds.values()].slice(0, symptomsMax)) {
    const { symptom, age } = same[0]!;
    const repeats = keepsRepeating(same.flatMap(({ seconds }) => seconds ?? []));
    if (!symptom || (!repeats && age > 0)) continue;

    const found = await logCause(subject, symptom);
    if (found && (!ambiguous.includes(symptom.type) || certain.includes(found.code))) explained.push({ found, repeats });
  }
  return explained;
}

/** For a container that is not ready. */
export async function recentLogCause(subject: Subject): Promise<Cause | undefined> {
  return (await explainedErrors(subject))[0]?.found;
}

/** For a ready container. Its log alone is no evidence of failure: what it cannot reach may be optional. */
export async function logFindings(subject: Subject): Promise<Diagnosis> {
  const { pod, container, evidence } = subject;
  if (!evidence.log) return { health: 'unknown' };

  const errors = recentErrors(subject);
  const explained = await explainedErrors(subject);
  if (explained.length === 0 && (errors[0]?.age ?? quietLines) >= quietLines) return {};

  const lines = [...new Set(errors.map(({ line }) => line))].reverse();
  const log = logExcerpt(pod.metadata.name, container.name, lines);
  const notes = [`container ${container.name} has logged ${counted(errors.length, 'error')} ${lately}`];
  const failure = explained.find(({ found, repeats }) => repeats && confirmed.includes(found.code))?.found;
  if (failure) return { causes: [{ ...failure, container: container.name }], notes, log };

  notes.push(...explained.map(({ found: { why, fix } }) => (fix ? `${why}; if it needs that, ${adviceText(fix)}` : why)));
  if (explained.length === 0) return { notes, log };
  return { health: 'unknown', notes, log, unchecked: ['whether it works in spite of its latest error'] };
}
