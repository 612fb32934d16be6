/** Patches of every type that are malformed or do not apply. */
import { at, type BadInput, patch } from './case.ts';

const here = `${at.configMaps}/here`;
const web = `${at.deployments}/web`;
const applied = (more: object = {}) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'here' }, ...more });
const json = (operations: unknown) => patch(here, 'json', operations);
const mine = `${here}?fieldManager=me`;
/** The patched ConfigMap, as errors show it. */
const made = (changed: object) => {
  const metadata = {
    name: 'here',
    namespace: 'default',
    uid: '<uid>',
    creationTimestamp: '<time>',
    resourceVersion: '<version>',
  };
  return JSON.stringify(JSON.stringify({ apiVersion: 'v1', ...changed, kind: 'ConfigMap', metadata }));
};
const unfit = (value: string, why: string): BadInput[2] => [
  422,
  'Invalid',
  ` "" is invalid: patch: Invalid value: ${value}: ${why}`,
  ['patch FieldValueInvalid'],
];
const unfitStrategic = (what: string, spec: object, shown: string, why: string): BadInput => [
  what,
  patch(web, 'strategic', { spec }),
  unfit(`"map[spec:map[${shown}]]"`, why),
];

export const patches: BadInput[] = [
  [
    'a patch without a type',
    { method: 'PATCH', path: here, body: '{}' },
    [
      415,
      'UnsupportedMediaType',
      'the body of the request was in an unknown format - accepted media types include: application/json-patch+json, application/merge-patch+json, application/strategic-merge-patch+json, application/apply-patch+yaml',
    ],
  ],
  [
    'a patch that is called JSON',
    { method: 'PATCH', path: here, body: '{}', headers: { 'content-type': 'application/json' } },
    [
      415,
      'UnsupportedMediaType',
      'the body of the request was in an unknown format - accepted media types include: application/json-patch+json, application/merge-patch+json, application/strategic-merge-patch+json, application/apply-patch+yaml',
    ],
  ],
  ['an empty JSON patch body', json(''), [400, 'BadRequest', 'error decoding patch: unexpected end of JSON input']],
  [
    'a JSON patch that ends early',
    json('[{"op":"add"'),
    [400, 'BadRequest', 'error decoding patch: unexpected end of JSON input'],
  ],
  [
    'a JSON patch that is an object',
    json({ op: 'add', path: '/data/x', value: 'y' }),
    [400, 'BadRequest', 'error decoding patch: json: cannot unmarshal object into Go value of type []handlers.jsonPatchOp'],
  ],
  [
    'an operation without an op',
    json([{ path: '/data/x' }]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'an unknown operation',
    json([{ op: 'increment', path: '/data/x' }]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'an operation without a path',
    json([{ op: 'add', value: 'x' }]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'an operation that is a number',
    json([5]),
    [400, 'BadRequest', 'error decoding patch: json: cannot unmarshal number into Go value of type handlers.jsonPatchOp'],
  ],
  [
    'an operation whose path is a list',
    json([{ op: 'add', path: ['data', 'x'], value: 'x' }]),
    [
      400,
      'BadRequest',
      'error decoding patch: json: cannot unmarshal array into Go struct field jsonPatchOp.path of type string',
    ],
  ],
  [
    'a copy from nowhere',
    json([{ op: 'copy', path: '/data/x' }]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'a removal of nothing',
    json([{ op: 'remove', path: '/data/nothing' }]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'a replacement in nothing',
    json([{ op: 'replace', path: '/spec/nothing', value: 'x' }]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'a test that fails',
    json([
      { op: 'test', path: '/data/a', value: 'x' },
      { op: 'remove', path: '/data/a' },
    ]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'a path into nothing',
    json([{ op: 'add', path: '/spec/deep/er', value: 1 }]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'too many operations',
    json(Array.from({ length: 10_001 }, () => ({ op: 'test', path: '/kind', value: 'ConfigMap' }))),
    [413, 'RequestEntityTooLarge', 'The allowed maximum operations in a JSON patch is 10000, got 10001'],
  ],
  [
    'a result of a wrong type',
    json([{ op: 'replace', path: '/data', value: 5 }]),
    unfit(made({ data: 5 }), 'json: cannot unmarshal number into Go struct field ConfigMap.data of type map[string]string'),
  ],
  [
    'a result that has no kind of ours',
    json([{ op: 'replace', path: '/kind', value: 'Secret' }]),
    [
      400,
      'BadRequest',
      'Secret in version "v1" cannot be handled as a ConfigMap: converting (v1.Secret) to (core.ConfigMap): unknown conversion',
    ],
  ],
  [
    'a whole object that becomes a list',
    json([{ op: 'replace', path: '', value: [] }]),
    [422, 'Invalid', 'the server rejected our request due to an error in our request'],
  ],
  [
    'a merge patch that ends early',
    patch(here, 'merge', '{"data":'),
    [400, 'BadRequest', 'error decoding patch: unexpected end of JSON input'],
  ],
  [
    'a merge patch that is a list',
    patch(here, 'merge', []),
    [400, 'BadRequest', 'error decoding patch: json: cannot unmarshal array into Go value of type map[string]interface {}'],
  ],
  [
    'a merge patch that is text',
    patch(here, 'merge', '"x"'),
    [400, 'BadRequest', 'error decoding patch: json: cannot unmarshal string into Go value of type map[string]interface {}'],
  ],
  [
    'a merge patch of a wrong type',
    patch(here, 'merge', { data: { a: 1 } }),
    unfit(made({ data: { a: 1 } }), 'json: cannot unmarshal number into Go struct field ConfigMap.data of type string'),
  ],
  [
    'a merge patch with an old version',
    patch(here, 'merge', { metadata: { resourceVersion: '1' } }),
    [
      409,
      'Conflict',
      'Operation cannot be fulfilled on configmaps "here": the object has been modified; please apply your changes to the latest version and try again',
    ],
  ],
  [
    'a merge patch with a key twice, strictly',
    patch(`${here}?fieldValidation=Strict`, 'merge', '{"data":{"x":"1","x":"2"}}'),
    [
      422,
      'Invalid',
      ' "" is invalid: patch: Invalid value: "{\\"data\\":{\\"x\\":\\"1\\",\\"x\\":\\"2\\"}}": strict decoding error: duplicate field "data.x"',
      ['patch FieldValueInvalid'],
    ],
  ],
  [
    'a merge patch with an unknown field, strictly',
    patch(`${here}?fieldValidation=Strict`, 'merge', { dta: {} }),
    unfit(made({ data: { a: 'b' }, dta: {} }), 'strict decoding error: unknown field "dta"'),
  ],
  [
    'a merge patch that breaks a rule',
    patch(here, 'merge', { metadata: { labels: { a: 'b c' } } }),
    [
      422,
      'Invalid',
      "ConfigMap \"here\" is invalid: metadata.labels: Invalid value: \"b c\": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')",
      ['metadata.labels FieldValueInvalid'],
    ],
  ],
  [
    'a merge patch nested too deeply',
    patch(here, 'merge', `${'{"a":'.repeat(2_000)}1${'}'.repeat(2_000)}`),
    [400, 'BadRequest', 'error decoding patch: exceeded max depth of 500'],
  ],
  [
    'a strategic patch that is a list',
    patch(web, 'strategic', []),
    [400, 'BadRequest', 'json: cannot unmarshal array into Go value of type map[string]interface {}'],
  ],
  ['a strategic patch that ends early', patch(web, 'strategic', '{'), [400, 'BadRequest', 'unexpected end of JSON input']],
  [
    'an unknown directive',
    patch(web, 'strategic', { spec: { template: { spec: { $patch: 'explode' } } } }),
    [500, undefined, 'unknown patch type: explode in map: map[$patch:explode]'],
  ],
  [
    'an unknown directive in a list',
    patch(web, 'strategic', { spec: { template: { spec: { containers: [{ $patch: 'explode', name: 'app' }] } } } }),
    [500, undefined, 'unknown patch type: explode in map: map[$patch:explode name:app]'],
  ],
  [
    'a member of a list without its key',
    patch(web, 'strategic', { spec: { template: { spec: { containers: [{ image: 'x' }] } } } }),
    [500, undefined, 'map: map[image:x] does not contain declared merge key: name'],
  ],
  unfitStrategic('text for a number', { replicas: 'two' }, 'replicas:two', 'unrecognized type: int32'),
  unfitStrategic('half a replica', { replicas: 1.5 }, 'replicas:1.5', 'cannot convert float64 to int32'),
  unfitStrategic('a number for a switch', { paused: 1 }, 'paused:1', 'unrecognized type: bool'),
  unfitStrategic(
    'a number for text',
    { template: { spec: { hostname: 5 } } },
    'template:map[spec:map[hostname:5]]',
    'cannot convert int64 to string',
  ),
  unfitStrategic(
    'a switch for text',
    { template: { spec: { hostname: true } } },
    'template:map[spec:map[hostname:true]]',
    'unrecognized type: string',
  ),
  unfitStrategic('text for a struct', { strategy: 'fast' }, 'strategy:fast', 'cannot restore struct from: string'),
  unfitStrategic(
    'a list for a map',
    { template: { spec: { nodeSelector: ['a'] } } },
    'template:map[spec:map[nodeSelector:[a]]]',
    'cannot restore map from slice',
  ),
  unfitStrategic(
    'a map for a list',
    { template: { spec: { containers: { name: 'a' } } } },
    'template:map[spec:map[containers:map[name:a]]]',
    'cannot restore slice from map',
  ),
  [
    'a strategic patch with a key twice, strictly',
    patch(`${web}?fieldValidation=Strict`, 'strategic', '{"spec":{"replicas":1,"replicas":2}}'),
    [
      422,
      'Invalid',
      ' "" is invalid: patch: Invalid value: "map[spec:map[replicas:2]]": strict decoding error: duplicate field "spec.replicas"',
      ['patch FieldValueInvalid'],
    ],
  ],
  [
    'apply without a manager',
    patch(here, 'apply', applied()),
    [
      422,
      'Invalid',
      'PatchOptions.meta.k8s.io "" is invalid: fieldManager: Required value: is required for apply patch',
      ['fieldManager FieldValueRequired'],
    ],
  ],
  [
    'apply without an API version',
    patch(mine, 'apply', { kind: 'ConfigMap', metadata: { name: 'here' } }),
    [400, 'BadRequest', 'Incorrect version specified in apply patch. Specified patch version: , expected: v1'],
  ],
  [
    'apply of another kind',
    patch(mine, 'apply', applied({ kind: 'Secret' })),
    [400, 'BadRequest', 'the kind in the data (Secret) does not match the expected kind (ConfigMap)'],
  ],
  [
    'apply with another name',
    patch(mine, 'apply', applied({ metadata: { name: 'there' } })),
    [400, 'BadRequest', 'the name of the object (there) does not match the name on the URL (here)'],
  ],
  [
    'apply of what others own',
    patch(mine, 'apply', applied({ data: { a: 'mine' } })),
    [
      409,
      'Conflict',
      'Apply failed with 1 conflict: conflict with "unknown" using v1: .data.a',
      ['.data.a FieldManagerConflict'],
    ],
  ],
  [
    'apply with managed fields',
    patch(mine, 'apply', applied({ metadata: { name: 'here', managedFields: [{ manager: 'x' }] } })),
    [400, 'BadRequest', 'metadata.managedFields must be nil'],
  ],
  [
    'apply of an unknown field',
    patch(mine, 'apply', applied({ dta: {} })),
    [500, undefined, 'failed to create typed patch object (/here; /v1, Kind=ConfigMap): .dta: field not declared in schema'],
  ],
  [
    'apply of a list',
    patch(mine, 'apply', '- a\n'),
    [
      400,
      'BadRequest',
      'error decoding YAML: error unmarshaling JSON: while decoding JSON: json: cannot unmarshal array into Go value of type map[string]interface {}',
    ],
  ],
  [
    'apply of broken YAML',
    patch(mine, 'apply', 'data: [a\n'),
    [400, 'BadRequest', "error decoding YAML: error converting YAML to JSON: yaml: line 1: did not find expected ',' or ']'"],
  ],
  [
    'apply with a key twice, strictly',
    patch(
      `${mine}&fieldValidation=Strict`,
      'apply',
      'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: here\ndata:\n  z: "1"\n  z: "2"\n',
    ),
    [
      400,
      'BadRequest',
      'error strict decoding YAML: error converting YAML to JSON: yaml: unmarshal errors:\n  line 7: key "z" already set in map',
    ],
  ],
  [
    'apply of a member twice',
    patch(`${web}?fieldManager=me`, 'apply', {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      spec: { template: { spec: { containers: [{ name: 'x' }, { name: 'x' }] } } },
    }),
    [
      500,
      undefined,
      'failed to create typed patch object (/; apps/v1, Kind=Deployment): .spec.template.spec.containers: duplicate entries for key [name="x"]',
    ],
  ],
];
