/**
 * The differences from kube-apiserver 1.34 that the test accepts. Each has a pattern for the line of a finding, and most also a condition on
 * the requests that led to it. docs/reference/kubernetes.md and README.md give the reasons for those that are not version skew.
 */

import { messageName } from '../../../src/api/protobuf/decoding.ts';
import { isObject } from '../../../src/lib/collections/json.ts';
import { goForm } from '../../../src/machinery/go-form/go-json.ts';
import { canonicalQuantity, isQuantity } from '../../../src/machinery/values/quantity.ts';
import { sameJson } from '../../../src/machinery/values/same-json.ts';
import type { HttpResponse, Json, Request } from './servers.ts';

export interface Finding {
  /** The kind, the verb and the difference. */
  line: string;
  /** The requests of the story to Kubernetes. */
  story: Request[];
  /** The responses of Kontiki and Kubernetes to the last request. */
  answers: [HttpResponse, HttpResponse];
}

type Condition = (finding: Finding) => boolean;
type Entry = [why: string, pattern: RegExp, onlyIf?: Condition];

/** Every value that a request sends, with its field path. */
function* valuesOf({ body, type }: Request): Iterable<[names: string[], value: Json]> {
  function* walk(value: Json, names: string[]): Iterable<[string[], Json]> {
    if (names.at(-1) === 'managedFields') return;
    yield [names, value];
    if (Array.isArray(value)) for (const item of value) yield* walk(item, names);
    else if (isObject(value)) for (const [name, member] of Object.entries(value)) yield* walk(member, [...names, name]);
  }
  if (type !== 'application/json-patch+json') yield* walk(body, []);
  else
    yield* walk(
      body[0].value,
      body[0].path.split('/').filter((step: string) => !/^\d*$/.test(step)),
    );
}

const some = (requests: Request[], test: (names: string[], value: Json) => boolean) =>
  requests.some((request) => [...valuesOf(request)].some(([names, value]) => test(names, value)));

/** Whether the story has sent a field of this name with such a value. */
const sent =
  (name: RegExp, test: (value: Json) => boolean = () => true): Condition =>
  ({ story }) =>
    some(story, (names, value) => name.test(names.at(-1) ?? '') && value !== undefined && test(value));

const listsOneNameAtVersion: Condition = ({ story }) => {
  const {
    fieldSelector = '',
    limit,
    resourceVersion,
    resourceVersionMatch,
  } = Object.fromEntries(new URLSearchParams(story[0]!.path.split('?')[1]));
  return fieldSelector.includes('metadata.name=') && Number(limit) > 0 && Number(resourceVersion) > 0 && !resourceVersionMatch;
};

const differsOnlyByTerminating: Condition = ({ answers }) => {
  const [ours, theirs] = answers.map(({ body }) =>
    (body as Json[])
      .filter(({ type, object }) => type !== 'MODIFIED' || !object.metadata.deletionTimestamp)
      .map(({ type, object }) => [type, object.metadata.name, object.metadata.labels]),
  );
  return sameJson(ours, theirs);
};

const isEmpty = (value: Json) => value === null || (typeof value === 'object' && Object.keys(value).length === 0);
const isApply = ({ type }: Request) => type === 'application/apply-patch+yaml';

/** Whether the field whose owner or conflict differs was sent empty, or with an empty part. Go's own nulls in an update do not count. */
function isAboutEmptyField({ line, story }: Finding): boolean {
  const field = /\.([\w/-]+)(: conflict with|$)/.exec(line)?.[1] ?? '';
  const hasEmpty = (request: Request) =>
    some([request], (names, value) => names.includes(field) && isEmpty(value) && (isApply(request) || Array.isArray(value)));
  // Kubernetes compares an applied value with the nulls that Go writes into the stored one.
  const hasNullInGo = ({ body, ...request }: Request) =>
    some(
      [{ ...request, body: goForm(body, messageName(body.apiVersion, body.kind)) }],
      (names, value) => names.slice(0, -1).includes(field) && value === null,
    );
  return story.some((request) => hasEmpty(request) || (isApply(request) && hasNullInGo(request)));
}

/** Whether the owner or conflict of a list item differs, and the last request applied an item of that list with a null member. */
function isAboutItemWithNull({ line, story }: Finding): boolean {
  const list = /\.(\w+)\[[^\]]*\](: conflict with|$)/.exec(line)?.[1] ?? '';
  return some(story.slice(-1).filter(isApply), (names, value) => names.at(-2) === list && value === null);
}

/** Whether a manager that has applied before now applies the field in question as `{}` or `[]`. */
function emptiesOwnField({ line, story }: Finding): boolean {
  const managerOf = ({ path }: Request) => /fieldManager=(\w+)/.exec(path)?.[1];
  const last = story.at(-1)!;
  const isAgain = story.slice(0, -1).some((earlier) => isApply(earlier) && managerOf(earlier) === managerOf(last));
  return isAgain && some([last], (names, value) => value !== null && isEmpty(value) && line.includes(names.at(-1) ?? '?'));
}

const listKeys: Record<string, string> = { conditions: 'type', secrets: 'name' };
/** In a patch, the key may also be what is removed. */
const hasItemWithoutKey: Condition = ({ story }) =>
  some(story, (names, value) => {
    const [last = '', list = ''] = names.toReversed();
    if (last in listKeys) return value === null || (isObject(value) && !value[listKeys[last]!]);
    return listKeys[list] === last && !value;
  });

function reordersRepeatedFinalizers(finding: Finding): boolean {
  const [ours, theirs] = finding.answers.map(({ body }) => body.metadata.finalizers?.toSorted());
  const repeats = (names: Json) => Array.isArray(names) && new Set(names).size < names.length;
  return sameJson(ours, theirs) && (repeats(theirs) || sent(/^finalizers$/, repeats)(finding));
}

/** The objects stay comparable after these, so the story continues. */
const harmless: Entry[] = [
  ['an empty number in a query counts as absent', / list: status \d+ instead of 400 strconv.ParseInt: parsing "":/],
  ['an unknown includeObject counts as Metadata', / (get|list): status 200 instead of 400 .*includeObject: Invalid value/],
  [
    'Events have the field selectors of both groups',
    /^Event list: status 200 instead of 400 field label not supported: (involvedObject\.|regarding\.|reporting|source$)/,
  ],
  [
    'of two errors in a query, another may be reported',
    / list: status 422 instead of 400 .* BUT (sendInitialEvents|resourceVersionMatch): /,
  ],
  ['Kubernetes documents this field selector', /^ReplicaSet list: status 200 instead of 400 "status.replicas" is not/],
  ['a list of label values may end in two commas', / list: status 200 instead of 400 .*found '\)', expected: ',', or identifier/],
  [
    'a malformed field selector is refused before any warning',
    / (list|get): missing warning .* is deprecated/,
    ({ answers }) => answers[0].code === 400,
  ],
  ['a limit makes the resource version exact, also for one name', / list: object \.objects/, listsOneNameAtVersion],
  ['a pod that is deleted at once is not modified first', /^Pod watch: object .events/, differsOnlyByTerminating],
  ['version skew: externalIPs are deprecated', /^Service .*extra warning .*spec.externalIPs is deprecated/],
  ['version skew: CSIDrivers have a generation', /^CSIDriver .*object .metadata.generation/],
  ['version skew: devices has omitempty', /^ResourceSlice .*object .spec.devices: missing instead of null$/],
  ['version skew: names of drivers should be lowercase', /^ResourceSlice .*extra warning .*driver names should be lowercase/],
  [
    'the path of an unknown field includes the keys of maps',
    /^ResourceSlice strategic: (extra|missing) warning .*unknown field \S*\.(attributes|capacity|counters)\./,
    ({ answers }) => answers[0].warnings.length === answers[1].warnings.length,
  ],
  ['an empty list stays a list', /: object \S+: \[\] instead of null$/],
  ['Kontiki warns about what it ignores', /^CSIDriver .*extra warning .*: has no effect here/],
  [
    'Kubernetes prunes silently in an apply, below a schema that preserves unknown fields',
    /^Shape apply: extra warning .*unknown field \S*spec\.partlyOpen\.known\./,
  ],
  [
    'a remnant of extensions/v1beta1',
    /^DaemonSet \S+ ((object|missing owner) .*deprecated\.daemonset\.template\.generation|\w+ owner .*\) \.metadata\.annotations$)/,
  ],
  [
    'Kubernetes warns about the old template of a ReplicationController, Kontiki about the new one',
    /^ReplicationController (?!create).*: (extra|missing) warning .*"(spec\.template\.|volume )/,
    ({ story }) => story.length > 1,
  ],
];

/** These end a story, since all later differences could follow from them. */
const diverging: Entry[] = [
  [
    'version skew: devices has omitempty',
    /^ResourceSlice .*missing owner .* \.spec\.devices$/,
    ({ answers }) => !answers[1].body.spec.devices,
  ],
  [
    'version skew: counters are in slices of their own',
    /^ResourceSlice .*status .*(only one of `sharedCounters` or `devices`|must reference a counter(Set)? defined)/,
  ],
  [
    'version skew: a swap capacity must be positive',
    /^Node .*422 instead of 20. metadata.nodeSwapStatus.capacity: Invalid value: 0:/,
  ],
  ['version skew: a sidecar may have restart rules', /status 20. instead of 422 .*restartPolicyRules are not allowed for init/],
  [
    'version skew: the resources of a suspended Job can change',
    /^Job .*status 200 instead of 422 spec.template: /,
    (finding) => sent(/^suspend$/, Boolean)(finding) && sent(/^(limits|requests|resources)$/)(finding),
  ],
  [
    'the alpha field stopSignal is dropped before anybody owns it',
    /missing owner .*\.lifecycle(\.stopSignal)?$/,
    sent(/^stopSignal$/),
  ],
  [
    'both drop the configSource of a Node, but give other parts of it a manager',
    /^Node apply: (missing owner \(.*\)|extra conflict) \.spec\.configSource\./,
  ],
  ['the file of a variable needs a relative path', /422 instead of 20. \S*fileKeyRef.path: .* must be a relative path/],
  [
    'a fraction of a second is dropped before it counts as a change',
    /: object .metadata.generation|^Job .*status 200 instead of 422 spec.template: .*Timestamp/,
    sent(/Timestamp$|Time$|^timeAdded$/, (time) => /\.\d+Z$/.test(time)),
  ],
  [
    'scaleTargetRef works without an API group',
    /^HorizontalPodAutoscaler .*Invalid value: "": apiVersion must specify API group/,
  ],
  ['agents update the entry of a driver in place', /^CSINode .*status 200 instead of 422 spec.drivers: .*field is immutable/],
  [
    'a cluster can become dual-stack',
    /^Node .*status 200 instead of 422 spec.podCIDRs: Forbidden/,
    ({ answers }) => answers[0].body.spec.podCIDRs?.length === 2,
  ],
  [
    'only an apply owns a new null in a custom resource',
    /^Limit \S+: missing owner \(\w+ Update .* \.spec\.optional$/,
    ({ answers }) => answers[1].body.spec.optional === null,
  ],
  [
    'a map that has a manager stays when an apply empties it',
    /^CSINode apply: object \S+\.allocatable: \{\} instead of missing$/,
  ],
  [
    'an empty list stays a list, so a patch merges repeated items into it',
    /^CSINode strategic: status 200 instead of 422 spec.drivers\[\].name: Duplicate value/,
    ({ answers }) => answers[0].body.spec.drivers.length === 1,
  ],
  [
    'an ignored status gives no manager to its annotation in autoscaling/v1',
    /^HorizontalPodAutoscaler \w+: missing owner .* \.metadata\.annotations(\.autoscaling\S+\/current-metrics)?$/,
    ({ story }) => some(story.slice(-1), (names) => names.at(-1) === 'currentCPUUtilizationPercentage'),
  ],
  [
    'the template generation of extensions/v1beta1 is an annotation like any other',
    /^DaemonSet \S+: status 20. instead of (400|422) /,
    (finding) =>
      finding.answers[1].body.message.includes('strconv.ParseInt') &&
      sent(/^deprecated\.daemonset\.template\.generation$/)(finding),
  ],
  [
    'with OnDelete, a missing limit of the rolling update stays missing',
    /^DaemonSet \S+: (object|missing owner) .*\.rollingUpdate\.max(Unavailable|Surge)(: missing instead of 0)?$/,
    ({ answers }) => answers[1].body.spec.updateStrategy.type === 'OnDelete',
  ],
  ['volumes can move', /^PersistentVolume .*status 200 instead of 422 nodeAffinity: Invalid value/],
  [
    'a pod has a phase also in the writes after its status was cleared',
    /^Pod \S+: object .status.phase: "Pending" instead of missing/,
    ({ story }) => story.some(({ path }) => path.includes('/status?')),
  ],
  [
    'a pod always has a phase',
    /^Pod \S+\/status: (object .status.phase: "Pending" instead of missing|.* owner .* \.status\.phase$)/,
  ],
  [
    'a source that Kubernetes would drop is kept, so that the volume is not silently empty',
    /^PersistentVolumeClaim .*(object .spec.dataSource(Ref)?: .* instead of missing|status 422 instead of 20. spec(\.dataSource|: ))/,
    (finding) =>
      sent(/^dataSourceRef$/, (source) => source?.namespace)(finding) ||
      sent(/^dataSource$/, (source) => source?.kind === 'PersistentVolumeClaim' && source.apiGroup)(finding),
  ],
  [
    'only the status subresource changes the status of a ServiceCIDR',
    /^ServiceCIDR .*(object .status.conditions: missing|missing owner .* \.status)/,
    sent(/^conditions$/),
  ],
  [
    'Kubernetes overlooks a second source if it is a flexVolume',
    /^PersistentVolume .*422 instead of 20. spec.\w+: Forbidden: may not specify more/,
    sent(/^flexVolume$/),
  ],
  [
    'apply refuses a value that does not fit its field: Kubernetes first checks other things, or lets an integer overflow',
    /apply\S*: status 500 instead of ((409|422) .* BUT failed to create typed patch.*: (json:|quantities|illegal base64|parsing time)|20. .*number 2147483648 into)/,
  ],
  [
    'both refuse a wrong type in an apply of a custom resource, Kubernetes as an internal error',
    /^(Shape|Limit) apply\S*: status (409|422) instead of 500 .*expected (map|list|string|numeric|boolean)/,
  ],
  [
    'both refuse a wrong type in an embedded resource, Kubernetes already when it decodes',
    /^Shape \S+: status 422 instead of 400 .*cannot be handled as a Shape: spec.embedded.(metadata|kind|apiVersion): /,
  ],
  [
    'both refuse a plain value in a merged list of objects, Kubernetes as an internal error',
    /strategic\S*: status 422 instead of 500 list element types are not identical/,
  ],
  [
    'an applied null removes a field of a custom resource',
    /^(Shape|Limit) apply\S*: status 20. instead of 422 \S+ Invalid value: "null": .* must be of type/,
    ({ story }) => some(story.slice(-1), (names, value) => names.length > 0 && value === null),
  ],
  [
    'both refuse an applied list item whose key is null; only Kubernetes takes it for a new item',
    /apply\S*: status (409|500) instead of 422 .*(omits all key fields|\[\w+=""\]\S*: conflict with)/,
    ({ story }) => some(story.slice(-1), (names, value) => value === null && /^(name|uid|type)$/.test(names.at(-1) ?? '')),
  ],
  [
    'an applied list item needs its key, also where the kind does not',
    /^ServiceAccount apply: status 500 instead of 20. .*\.secrets: .*omits all key fields/,
    sent(/^name$/, (name) => name === null),
  ],
  [
    'the variables of a policy need names of their own',
    /^ValidatingAdmissionPolicy .*status 422 instead of 20. spec\.variables\[\]\.name: Duplicate value/,
  ],
  [
    'an applied port whose protocol is null is the TCP port, also for ownership',
    /apply\S*: (extra|missing) owner .*\.ports\[\w+=\d+,protocol=("TCP"|null)\]/,
    ({ story }) => some(story.filter(isApply), (names, value) => names.at(-1) === 'protocol' && value === null),
  ],
  [
    'Kubernetes cannot merge a nested object into embedded JSON',
    /strategic\S*: status 200 instead of 500 unable to find api field in struct RawExtension /,
  ],
  [
    'Kubernetes lets an integer overflow',
    /strategic\S*: status 422 instead of 200 .*:2147483648\b.*cannot convert int64 to int32/,
  ],
  [
    'a merge into a list that repeats a finalizer gives another order',
    /(apply|strategic)\S*: object .metadata.finalizers\[\]: "/,
    reordersRepeatedFinalizers,
  ],
  ['both refuse a repeated node port, Kubernetes as an internal error', /^Service .*422 instead of 500 duplicate nodePort/],
  [
    'an apply of the status gives no manager to the metadata',
    /^(Shape|Limit) apply\/status: missing owner \(before-first-apply .* \.metadata\./,
  ],
  ['Kontiki refuses what makes Kubernetes panic', /: status (422|500) instead of 599 /],
  [
    'Kubernetes compares embedded JSON by its bytes, so that any patch can change it',
    /^(DeviceClass|Resource\w+) .*(object .metadata.generation|(owner|conflict) .*\.config\b|200 instead of 422 (spec|status.allocation): Invalid)/,
    sent(/^b$/, (value) => value === '<c>'),
  ],
  [
    'Kubernetes compares the data of revisions by its bytes, so that a patch of another field can change it',
    /^ControllerRevision .*status 200 instead of 422 data: .*immutable/,
    ({ story, answers }) =>
      some(story.slice(0, 1), (names, value) => names.join() === 'data' && sameJson(value, answers[0].body.data)),
  ],
  [
    'an empty list or map is the same as none; Kubernetes sometimes counts it as a change',
    /^(NetworkPolicy .*object .metadata.generation|(Secret|ConfigMap|StorageClass) .*200 instead of 422 (data|binaryData|parameters): Forbidden)/,
    sent(/^(?!metadata|status)/, (value) => value !== null && isEmpty(value)),
  ],
  [
    'another notation of a quantity is no change',
    /^ResourceSlice \S+: (extra|missing) owner \(\w+ Update .* \.spec\.(devices|sharedCounters)$/,
    ({ story }) =>
      some(
        story.slice(-1),
        (names, value) => names.at(-1) === 'value' && isQuantity(value) && canonicalQuantity(value) !== value,
      ),
  ],
  ['a dropped field is no change', /^EndpointSlice .*object .metadata.generation/, sent(/^deprecatedTopology$/)],
  [
    'a pruned field is no change',
    /^(Shape|Limit) apply: object .metadata.generation/,
    ({ story }) => some(story.slice(-1), (names) => /^(misspelled|Not Valid!)$/.test(names.at(-1) ?? '')),
  ],
  [
    'null, an empty list or map, and no value are the same for ownership and conflicts',
    /(extra|missing) owner |: conflict with /,
    (finding) => isAboutEmptyField(finding) || isAboutItemWithNull(finding),
  ],
  [
    'an applied `{}` or `[]` stays; Kubernetes turns it into null if its manager had set members before',
    / apply\S*: (object|status)/,
    emptiesOwnField,
  ],
  [
    'a repeated owner reference is dropped before anybody owns it',
    /(json|merge|strategic)\S*: \w+ owner .* \.metadata\.ownerReferences/,
    ({ answers }) => answers[1].warnings.some((text) => text.includes('ownerReferences contains duplicate entries')),
  ],
  [
    'a list item without its key makes Kubernetes forget all owners, and fail later patches of the list',
    /: (extra managedFields$|extra owner .* \.secrets$|status \d+ instead of 500 .*(does not contain declared merge key|omits all key fields))/,
    hasItemWithoutKey,
  ],
];

const matches = (entries: Entry[], finding: Finding) =>
  entries.some(([, pattern, onlyIf]) => pattern.test(finding.line) && (onlyIf?.(finding) ?? true));

export const isHarmless = (finding: Finding): boolean => matches(harmless, finding);
export const isExplained = (finding: Finding): boolean => isHarmless(finding) || matches(diverging, finding);
