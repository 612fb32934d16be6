/** Compares Kontiki's verdicts with the truth. Pure. */

export interface Verdict {
  view: 'why' | 'problem' | 'doctor' | 'alert';
  /** `RESOURCE/NAME` for an object. */
  about: string;
  /** The application or node that it belongs to, or `cluster`. */
  subject: string;
  says: 'healthy' | 'suspect' | 'broken';
  /** The field `state`, or the name of a problem or an alert. */
  state: string;
  /** Of the causes. For `doctor`, the check. */
  codes: string[];
  /** Only for people. */
  text: string;
}

/** What a step has broken on purpose. */
export interface Damage {
  /** Applications whose clients must fail. */
  down?: string[];
  /** Objects that `why` must call broken, as `RESOURCE/NAME`. */
  broken?: string[];
  /** Further applications and nodes that may be called broken, such as one that serves with fewer replicas. */
  impaired?: string[];
}

export interface Mismatch {
  type: 'false-alarm' | 'missed' | 'outage' | 'no-outage' | 'data-loss' | 'pod-lost' | 'repeated-warning' | 'changed';
  subject: string;
  text: string;
  verdict?: Verdict;
}

/** Under these checks, `doctor` repeats the cluster's problems, which have verdicts of their own. */
const problemChecks = ['cluster', 'backups'];

export const describe = ({ view, about, says, state, codes, text }: Verdict): string =>
  `${view} calls ${about} ${says} (${[state, ...codes].join('; ')}): ${text}`;

/** `errors` has what the clients of each failing application got. */
export function compare(verdicts: readonly Verdict[], errors: ReadonlyMap<string, string>, damage: Damage): Mismatch[] {
  const { down = [], broken = [], impaired = [] } = damage;
  const outages = [...errors].filter(([subject]) => !down.includes(subject));
  const survivors = down.filter((subject) => !errors.has(subject));

  return [
    ...outages.map(([subject, text]): Mismatch => ({ type: 'outage', subject, text })),
    ...survivors.map((subject): Mismatch => ({ type: 'no-outage', subject, text: 'the step did not break it' })),
    ...falseAlarms(verdicts, new Set([...errors.keys(), ...impaired])),
    ...[...errors.keys()].flatMap((subject) => missedOutage(verdicts, subject)),
    ...broken.flatMap((about) => missedObject(verdicts, about)),
  ];
}

export function falseAlarms(verdicts: readonly Verdict[], damaged: ReadonlySet<string>): Mismatch[] {
  const hasProblems = verdicts.some(({ view }) => view === 'problem');
  const repeatsProblem = ({ view, codes }: Verdict) => hasProblems && view === 'doctor' && problemChecks.includes(codes[0]!);

  return verdicts
    .filter((verdict) => verdict.says !== 'healthy' && !damaged.has(verdict.subject) && !repeatsProblem(verdict))
    .map((verdict) => ({ type: 'false-alarm', subject: verdict.subject, text: describe(verdict), verdict }));
}

/** An application that fails its clients is a problem of the cluster, and its Ingress is not healthy. */
function missedOutage(verdicts: readonly Verdict[], subject: string): Mismatch[] {
  const own = verdicts.filter((verdict) => verdict.subject === subject);
  const ingresses = own.filter(({ view, about }) => view === 'why' && about.startsWith('ingresses/'));
  const silent = ['why', 'problem'].filter((view) => !own.some((one) => one.view === view && one.says === 'broken'));

  return [
    ...ingresses.flatMap(({ about }) => missedObject(own, about)),
    ...silent.map((view): Mismatch => ({ type: 'missed', subject, text: `it is down, and the view "${view}" does not show it` })),
  ];
}

function missedObject(verdicts: readonly Verdict[], about: string): Mismatch[] {
  const verdict = verdicts.find((one) => one.view === 'why' && one.about === about);
  if (!verdict) return [{ type: 'missed', subject: about, text: 'it does not exist' }];
  return verdict.says === 'broken' ? [] : [{ type: 'missed', subject: verdict.subject, text: describe(verdict), verdict }];
}
