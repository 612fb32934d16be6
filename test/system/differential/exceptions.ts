/** The differences from kube-apiserver 1.34 that the test accepts. Each pattern is matched against the line of a finding. */
import type { Request } from './servers.ts';

export interface Finding {
  /** The kind, the verb and the difference. */
  line: string;
  /** The requests of the story to Kubernetes. */
  story: Request[];
}

type Entry = [pattern: RegExp, why: string];

const accepts = (rest: string) => new RegExp(`status 20[01] instead of 422 .*(${rest})`);

/** Intended: later releases of Kubernetes behave like Kontiki, or docs/reference/kubernetes.md gives the reason. */
export const explained: Entry[] = [
  [/^CSIDriver .*object .metadata.generation/, 'version skew: CSIDrivers have a generation'],
  [/^ResourceSlice .*(devices: missing instead of null|f:devices: missing)/, 'version skew: devices has omitempty'],
  [/^Lease .*(strategy|preferredHolder)/, 'fields of a feature that is off by default are stored'],
  [/: object \S+: \[\] instead of null$/, 'an empty list stays a list'],
  [/^DaemonSet .*deprecated\.daemonset\.template\.generation/, 'a remnant of extensions/v1beta1'],
  [/^HorizontalPodAutoscaler .*apiVersion must specify API group/, 'scaleTargetRef works without an API group'],
  [/^CSIDriver .*extra warning .*seLinuxMount: has no effect/, 'Kontiki warns about what it ignores'],
  [/^CSINode .*instead of 422 spec.drivers: .*field is immutable/, 'agents update the entry of a driver in place'],
  [
    /apply\S*: status 500 instead of (409|422) .* BUT failed to create typed patch.*: (json:|quantities|illegal base64|parsing time)/,
    'both refuse; of two faults, a bad value comes first',
  ],
  [
    /^(ControllerRevision .*422 data: .*immutable|(DeviceClass|Resource\w+) .*metadata.generation)/,
    'Kubernetes compares embedded JSON by its bytes, so that any patch can change it',
  ],
  [
    /^PersistentVolume .*422 instead of 20. spec.flexVolume: Forbidden: may not specify more/,
    'Kubernetes overlooks a second source if it is a flexVolume',
  ],
];

/** Faults of Kontiki that are not fixed yet. */
export const known: Entry[] = [
  [
    accepts('Unsupported value: "":|Invalid value: "": (a lowercase|field is immutable)|updates to reclaimPolicy'),
    'some optional fields take "" as unset',
  ],
  [accepts("OpenAPIV3Schema 'schema' is not supported"), 'a CRD may have $schema'],
  [accepts('status.allocatedResource|status.hostIPs|allowedTopologies.*Duplicate'), 'rules that are missing'],
  [
    /spec\.dataSource|^PersistentVolumeClaim .*422 instead of 200 spec: Forbidden: spec is immutable/,
    'a dataSource of an unknown kind is kept',
  ],
  [/^StatefulSet .*maxUnavailable: missing instead/, 'maxUnavailable has no default'],
  [
    /^HorizontalPodAutoscaler .*autoscaling\.alpha\.kubernetes\.io\//,
    'autoscaling/v1 lacks the annotations for the status of v2',
  ],
  [/^Pod \w+\/status: object .status.phase: "Pending" instead of missing/, 'a pod always has a phase'],
  [/imagePullPolicy: "Always" instead of "IfNotPresent"/, 'the default for an image name that does not parse'],
  [/^EndpointSlice .*metadata.generation/, 'a dropped deprecatedTopology does not count as a change'],
  [/^ServiceCIDR .*(status.conditions|f:status): missing/, 'a write to a ServiceCIDR cannot change its status'],
  [/strategic\S*: object .metadata.finalizers/, 'a strategic merge patch drops repeated finalizers'],
  [
    /strategic\S*: status (500 instead of 422 .*does not contain declared merge key|422 instead of 500 list element types)/,
    'both refuse a null in a merged list, with other codes',
  ],
  [
    /^(Event|NetworkPolicy) apply: .*conflict.* \.(regarding|spec.podSelector): conflict/,
    'a null inside an atomic struct causes no conflict',
  ],
  [
    /^ServiceAccount .*object .metadata.managedFields: .* instead of missing/,
    'Kubernetes drops all managedFields when a secret has no name',
  ],
];

const matches = (entries: Entry[], { line }: Finding) => entries.some(([pattern]) => pattern.test(line));

export const isAccepted = (finding: Finding): boolean => matches(explained, finding) || matches(known, finding);

export function classify(findings: Finding[]): Record<'explained' | 'known' | 'unexpected', Finding[]> {
  const classOf = (finding: Finding) =>
    matches(explained, finding) ? 'explained' : matches(known, finding) ? 'known' : 'unexpected';
  return { explained: [], known: [], unexpected: [], ...Object.groupBy(findings, classOf) };
}
