/** The differences from kube-apiserver 1.34 that the test accepts. Each pattern is matched against the line of a finding. */
import type { Request } from './servers.ts';

export interface Finding {
  /** The kind, the verb and the difference. */
  line: string;
  /** The requests of the story to Kubernetes. */
  story: Request[];
}

type Entry = [pattern: RegExp, why: string];

/** Intended: later releases of Kubernetes behave like Kontiki, or docs/reference/kubernetes.md gives the reason. */
export const explained: Entry[] = [
  [/: object \S+: \[\] instead of null$/, 'an empty list stays a list'],
  [/^DaemonSet .*deprecated\.daemonset\.template\.generation/, 'a remnant of extensions/v1beta1 that Kontiki does not keep'],
  [
    /apply\S*: status 500 instead of (409|422) .* BUT failed to create typed patch/,
    'of two faults in an apply, a bad value comes first',
  ],
  [/^HorizontalPodAutoscaler .*apiVersion must specify API group/, 'scaleTargetRef works without an API group'],
  [/^CSIDriver .*extra warning .*seLinuxMount: has no effect/, 'Kontiki warns about what it ignores'],
  [/^CSIDriver .*object .metadata.generation/, 'version skew: CSIDrivers have a generation'],
  [/^Lease .*(strategy|preferredHolder)/, 'Kontiki stores the fields of coordinated leader election, which is off by default'],
  [/^ResourceSlice .*(devices: missing instead of null|f:devices: missing)/, 'version skew: devices has omitempty'],
];

/** Faults of Kontiki that are not fixed yet. */
export const known: Entry[] = [];

const matches = (entries: Entry[], { line }: Finding) => entries.some(([pattern]) => pattern.test(line));

export const isAccepted = (finding: Finding): boolean => matches(explained, finding) || matches(known, finding);

export function classify(findings: Finding[]): Record<'explained' | 'known' | 'unexpected', Finding[]> {
  const classOf = (finding: Finding) =>
    matches(explained, finding) ? 'explained' : matches(known, finding) ? 'known' : 'unexpected';
  return { explained: [], known: [], unexpected: [], ...Object.groupBy(findings, classOf) };
}
