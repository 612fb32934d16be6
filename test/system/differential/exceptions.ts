/** The differences from kube-apiserver 1.34 that the test accepts. Each pattern is matched against the line of a finding. */
import type { Json, Request } from './servers.ts';

export interface Finding {
  /** The kind, the verb and the difference. */
  line: string;
  /** The requests of the story to Kubernetes. */
  story: Request[];
}

type Entry = [pattern: RegExp, why: string, onlyIf?: (finding: Finding) => boolean];

/** Whether the story has named one finalizer, owner or condition twice in a list, or has added one to a list by its index. */
function repeatsKeys({ story }: Finding): boolean {
  const repeats = (value: Json): boolean => {
    if (typeof value !== 'object' || value === null) return false;
    if (/\/(finalizers|ownerReferences|conditions)\/\d+$/.test(value.path)) return true;
    const keys = (name: string): unknown[] =>
      Array.isArray(value[name]) ? value[name].map((item) => item?.uid ?? item?.type ?? item) : [];
    const isRepeated = ['finalizers', 'ownerReferences', 'conditions'].some(
      (name) => new Set(keys(name)).size < keys(name).length,
    );
    return isRepeated || Object.values(value).some(repeats);
  };
  return story.some(({ body }) => repeats(body));
}

const accepts = (rest: string) => new RegExp(`status 20[01] instead of 422 .*(${rest})`);

/** Intended: later releases of Kubernetes behave like Kontiki, or docs/reference/kubernetes.md gives the reason. */
export const explained: Entry[] = [
  [/^Service .*extra warning .*spec.externalIPs is deprecated/, 'version skew: externalIPs are deprecated'],
  [/^CSIDriver .*object .metadata.generation/, 'version skew: CSIDrivers have a generation'],
  [/^ResourceSlice .*(devices: missing instead of null|f:devices: missing)/, 'version skew: devices has omitempty'],
  [
    /^ResourceSlice .*(only one of `sharedCounters` or `devices`|must reference a counterSet)/,
    'version skew: counters are in slices of their own',
  ],
  [/f:lifecycle.*f:stopSignal.*(: missing instead|\{\}\}$)/, 'the alpha field stopSignal is dropped before anybody owns it'],
  [/^Lease .*(strategy|preferredHolder)/, 'fields of a feature that is off by default are stored'],
  [/: object \S+: \[\] instead of null$/, 'an empty list stays a list'],
  [/^DaemonSet .*(deprecated\.daemonset\.template\.generation|f:annotations(\.\.: |":\{\}))/, 'a remnant of extensions/v1beta1'],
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
    accepts(
      'openAPIV3Schema.default.(apiVersion|kind): Required|status.extendedResourceClaimStatus|status.conditions..\\.type: Duplicate',
    ),
    'rules for defaults and statuses that are missing',
  ],
  [/^Job update: status 200 instead of 422 spec.template: /, 'some changes of a template are accepted; the cause is not known'],
  [/^EndpointSlice .*missing warning .*FQDN endpoints are deprecated/, 'a warning that is missing'],
  [
    /^(EndpointSlice|Role) create: .*f:(endpoints|rules): \{\} instead of missing/,
    'the creator owns a list that is empty by default',
  ],
  [
    /^Role (merge|strategic): object .metadata.managedFields: .* instead of missing/,
    'managedFields are kept where Kubernetes has none',
  ],
  [/^CertificateSigningRequest update\/status: .*"f:conditions"/, 'an update of the status owns conditions'],
  [
    /^ServiceAccount strategic: status 200 instead of 500 .*declared merge key/,
    'a stored secret without a name does not fail a patch',
  ],
  [
    accepts('Unsupported value: "":|Invalid value: "": (a lowercase|field is immutable)|updates to reclaimPolicy'),
    'some optional fields take "" as unset',
  ],
  [
    /^(EndpointSlice .*(conflict \.ports|f:ports: )|ResourceClaim .*\.spec\.devices\.requests: conflict|NetworkPolicy apply: object .metadata.generation|Secret apply: .*data: Forbidden: field is immutable|CSIStorageCapacity apply: .*f:nodeTopology: |(Role|ClusterRole|CSINode) \w+: object .metadata.managedFields.*"f:(rules|drivers)":\{\}|LimitRange .*"f:limits":\{\})/,
    'an empty list or map does not count as a change, or the reverse',
  ],
  [
    /^(Shape|Limit) apply\S*: status (409|422) instead of 500 .*expected (map|list|string|numeric|boolean)/,
    'both refuse a wrong type in an apply of a custom resource, with other codes',
  ],
  [
    /object .*(\.finalizers|ownerReferences|conditions)\b/,
    'lists with repeated keys are merged and owned differently',
    repeatsKeys,
  ],
  [/\.(f:)?rbd\.(f:)?(keyring|pool|user): missing/, 'volumes of removed drivers have no defaults in pods'],
  [/^CertificateSigningRequest apply\/status: object .metadata.managedFields/, 'an apply to the status owns conditions'],
  [/^Pod \w+\/status: object \S*hostIPs: /, 'hostIPs follows from hostIP'],
  [
    /^StatefulSet .*422 instead of 200 spec: Forbidden: updates to statefulset spec/,
    'the kind and apiVersion of a claim template count as a change',
  ],
  [accepts("OpenAPIV3Schema 'schema' is not supported"), 'a CRD may have $schema'],
  [
    accepts(
      'status.allocatedResource|status.hostIPs|inlineVolumeSpec|spec.metadata.\\w+: Forbidden: cannot be set|"Cluster": may only be set for externally|allowedTopologies.*Duplicate',
    ),
    'rules that are missing',
  ],
  [
    /spec\.dataSource|^PersistentVolumeClaim .*422 instead of 200 spec: Forbidden: spec is immutable/,
    'a dataSource of an unknown kind is kept',
  ],
  [/^StatefulSet .*(maxUnavailable|f:rollingUpdate\.\.): missing instead/, 'maxUnavailable has no default'],
  [
    /^HorizontalPodAutoscaler .*autoscaling\.alpha\.kubernetes\.io\//,
    'autoscaling/v1 lacks the annotations for the status of v2',
  ],
  [/^Pod \S+: object .status.phase: "Pending" instead of missing/, 'a pod always has a phase'],
  [/imagePullPolicy: "Always" instead of "IfNotPresent"/, 'the default for an image name that does not parse'],
  [/^EndpointSlice .*metadata.generation/, 'a dropped deprecatedTopology does not count as a change'],
  [/^ServiceCIDR .*(status.conditions|f:status): missing/, 'a write to a ServiceCIDR cannot change its status'],
  [
    /strategic\S*: status (500 instead of 422 .*does not contain declared merge key|422 instead of 500 list element types)/,
    'both refuse a null in a merged list, with other codes',
  ],
  [
    /^(Event|NetworkPolicy) apply: .* \.(regarding|involvedObject|spec.podSelector): conflict/,
    'a null inside an atomic struct causes no conflict',
  ],
  [
    /^ServiceAccount .*object .metadata.managedFields: .* instead of missing/,
    'Kubernetes drops all managedFields when a secret has no name',
  ],
];

const matches = (entries: Entry[], finding: Finding) =>
  entries.some(([pattern, , onlyIf]) => pattern.test(finding.line) && (onlyIf?.(finding) ?? true));

export const isAccepted = (finding: Finding): boolean => matches(explained, finding) || matches(known, finding);

export function classify(findings: Finding[]): Record<'explained' | 'known' | 'unexpected', Finding[]> {
  const classOf = (finding: Finding) =>
    matches(explained, finding) ? 'explained' : matches(known, finding) ? 'known' : 'unexpected';
  return { explained: [], known: [], unexpected: [], ...Object.groupBy(findings, classOf) };
}
