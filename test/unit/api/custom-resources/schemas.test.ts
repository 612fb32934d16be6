/** CRD schemas without a server: what is valid, and their effect on objects. */

import * as assert from 'uvu/assert';
import { validateDefinition } from '../../../../src/api/custom-resources/definition-validation.ts';
import { definitionWarnings } from '../../../../src/api/custom-resources/definition-warnings.ts';
import { compileRules } from '../../../../src/api/custom-resources/rules.ts';
import { markSchemasValid, schemaErrors } from '../../../../src/api/custom-resources/schema-validation.ts';
import { validateCustom } from '../../../../src/api/custom-resources/value-validation.ts';
import { defaultCustom } from '../../../../src/api/custom-schemas/defaulting.ts';
import { parseJsonPath } from '../../../../src/api/custom-schemas/json-path.ts';
import { pruneCustom } from '../../../../src/api/custom-schemas/pruning.ts';
import { customShape } from '../../../../src/api/custom-schemas/shapes.ts';
import { gatewayDefinitions } from '../../../../src/api/gateway-api/definitions.ts';
import { helmDefinitions } from '../../../../src/api/helm-definitions.ts';
import { networkAttachmentDefinition } from '../../../../src/api/network-attachment-definition.ts';
import { objectErrors } from '../../../../src/api/objects/refused-object.ts';
import { snapshotDefinitions } from '../../../../src/api/snapshot-definitions.ts';
import { traefikDefinitions } from '../../../../src/api/traefik/definitions.ts';
import { runAtOnce } from '../../../../src/lib/async/pausing.ts';
import { type CustomResourceDefinition, compareVersions } from '../../../../src/machinery/custom/definition.ts';
import type { JsonSchema } from '../../../../src/machinery/custom/json-schema.ts';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { problemsOf } from '../../../../src/machinery/patches/apply/configuration.ts';
import { type FieldError, fieldErrorBody } from '../../../../src/machinery/values/status.ts';
import { suite } from '../../../support/uvu.ts';
import { kindsOf } from './kinds-of.ts';

const test = suite('schemas of user-defined kinds');
const lines = (errors: FieldError[]) => errors.map((error) => `${error.field}: ${fieldErrorBody(error)}`);
const of = (spec: JsonSchema): JsonSchema => ({ type: 'object', properties: { spec } });
function rulesOf(schema: JsonSchema) {
  const check = compileRules(schema);
  return check && ((object: KubeObject, previous?: KubeObject) => runAtOnce(check(object, previous)));
}
const text: JsonSchema = { type: 'string' };
const number: JsonSchema = { type: 'integer' };

// Runs before they are marked as trusted. Cluster startup does that, to spare each node this check.
test('the definitions that this program brings along are valid', () => {
  const brought = [
    ...gatewayDefinitions,
    ...helmDefinitions,
    ...snapshotDefinitions,
    networkAttachmentDefinition,
    ...traefikDefinitions.values(),
  ].flat();
  assert.ok(brought.length > 10);
  for (const { metadata, spec } of brought) {
    const definition = {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { ...metadata },
      spec,
    };
    const storedVersions = spec.versions.filter(({ storage }) => storage).map(({ name }) => name);
    const status = { conditions: [], acceptedNames: spec.names, storedVersions };
    assert.equal(lines(validateDefinition({ ...definition, status })), [], metadata.name);
  }
});

test('restrictions and rules name only fields that the schema declares', () => {
  const errors = (more: JsonSchema) =>
    lines(schemaErrors({ ...of({ type: 'object', additionalProperties: text }), ...more }, 's'));
  assert.equal(errors({ oneOf: [{ properties: { spec: {}, b: {} } }] }), [
    's.properties[b]: Required value: because it is defined in s.oneOf[0].properties[b]',
  ]);
  const ruleAt = (fieldPath: string) => errors({ 'x-kubernetes-validations': [{ rule: 'true', fieldPath }] });
  for (const path of ['.spec', '.spec.a', ".spec['a.b']"]) assert.equal(ruleAt(path), [], path);
  for (const path of ['spec', '.status', '.spec.a.b', '.spec[0]']) assert.match(ruleAt(path).join(), 'must be a valid path');
});

test('a trusted schema is not validated again', () => {
  const wrong = { type: 'object', properties: { spec: { type: 'nonsense' } } } as JsonSchema;
  const version = { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: wrong } };
  assert.ok(schemaErrors(wrong, 'schema').length > 0);
  markSchemasValid([version]);
  assert.equal(schemaErrors(wrong, 'schema'), []);
  assert.ok(schemaErrors(wrong, 'schema', { hasStatus: true }).length > 0);
});

const values: [what: string, schema: JsonSchema, value: unknown, expected: string[]][] = [
  ['type', number, 'x', ['spec: Invalid value: "string": spec in body must be of type integer: "string"']],
  ['null', text, null, ['spec: Invalid value: "null": spec in body must be of type string: "null"']],
  ['nullable', { ...text, nullable: true }, null, []],
  [
    'nullable, with alternatives for other values',
    { nullable: true, 'x-kubernetes-int-or-string': true, anyOf: [{ type: 'integer' }, { type: 'string' }] },
    null,
    [],
  ],
  ['a whole number is a number', { type: 'number' }, 3, []],
  ['a fraction is no integer', number, 1.5, ['spec: Invalid value: "number": spec in body must be of type integer: "number"']],
  ['required', { type: 'object', required: ['a'], properties: { a: text } }, {}, ['spec.a: Required value']],
  ['enum', { ...text, enum: ['a', 'b'] }, 'c', ['spec: Unsupported value: "c": supported values: "a", "b"']],
  ['maximum', { ...number, maximum: 3 }, 4, ['spec: Invalid value: 4: spec in body should be less than or equal to 3']],
  [
    'exclusive',
    { ...number, minimum: 3, exclusiveMinimum: true },
    3,
    ['spec: Invalid value: 3: spec in body should be greater than 3'],
  ],
  [
    'a number beyond its format',
    { ...number, format: 'int32' },
    2 ** 31,
    ['<nil>: Invalid value: "": Checked value must be of type integer with format int32 in spec'],
  ],
  ['the largest number of a format', { ...number, format: 'int64' }, 2n ** 63n - 1n, []],
  ['pattern', { ...text, pattern: '^a+$' }, 'b', ['spec: Invalid value: "b": spec in body should match \'^a+$\'']],
  ['RE2 only', { ...text, pattern: '\\A[[:alpha:]]+\\z' }, 'abc', []],
  ['minLength', { ...text, minLength: 2 }, 'é', ['spec: Invalid value: "é": spec in body should be at least 2 chars long']],
  ['maxLength', { ...text, maxLength: 2 }, 'abc', ['spec: Too long: may not be more than 2 bytes']],
  [
    'format',
    { ...text, format: 'date-time' },
    'soon',
    ['spec: Invalid value: "soon": spec in body must be of type date-time: "soon"'],
  ],
  [
    'date',
    { ...text, format: 'date' },
    '2023-02-29',
    ['spec: Invalid value: "2023-02-29": spec in body must be of type date: "2023-02-29"'],
  ],
  ['unknown format', { ...text, format: 'flavour' }, 'soon', []],
  ['ipv6', { ...text, format: 'ipv6' }, '::1', []],
  ['an address without a host', { ...text, format: 'uri' }, 'https://', []],
  ['a duration in words', { ...text, format: 'duration' }, '1 day 12 hours', []],
  [
    'a fraction of a day',
    { ...text, format: 'duration' },
    '1.5d',
    ['spec: Invalid value: "1.5d": spec in body must be of type duration: "1.5d"'],
  ],
  ['a mail address with a name', { ...text, format: 'email' }, 'Ann Bee <ann@example.com>', []],
  ['multipleOf', { type: 'number', multipleOf: 0.1 }, 0.3, []],
  ['not a multiple', { ...number, multipleOf: 5 }, 7, ['spec: Invalid value: 7: spec in body should be a multiple of 5']],
  [
    'minItems',
    { type: 'array', items: text, minItems: 1 },
    [],
    ['spec: Invalid value: 0: spec in body should have at least 1 items'],
  ],
  ['maxItems', { type: 'array', items: text, maxItems: 1 }, ['a', 'b'], ['spec: Too many: 2: must have at most 1 item']],
  ['set', { type: 'array', items: text, 'x-kubernetes-list-type': 'set' }, ['a', 'b', 'a'], ['spec[2]: Duplicate value: "a"']],
  [
    'map',
    {
      type: 'array',
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['a'],
      items: { type: 'object', properties: { a: text, b: text } },
    },
    [{ a: 'x', b: '1' }, { a: 'y' }, { a: 'x', b: '2' }],
    ['spec[2]: Duplicate value: {"a":"x"}'],
  ],
  [
    'items',
    { type: 'array', items: { type: 'object', properties: { a: number } } },
    [{ a: 1 }, { a: 'x' }],
    ['spec[1].a: Invalid value: "string": spec[1].a in body must be of type integer: "string"'],
  ],
  [
    'maxProperties',
    { type: 'object', additionalProperties: text, maxProperties: 1 },
    { a: 'x', b: 'y' },
    ['spec: Too many: 2: must have at most 1 item'],
  ],
  [
    'additional',
    { type: 'object', additionalProperties: number },
    { a: 'x' },
    ['spec.a: Invalid value: "string": spec.a in body must be of type integer: "string"'],
  ],
  [
    'int or string',
    { 'x-kubernetes-int-or-string': true },
    true,
    ['spec: Invalid value: "boolean": spec in body must be of type integer,string: "boolean"'],
  ],
  [
    'anyOf',
    { ...text, anyOf: [{ pattern: '^a' }, { pattern: '^b' }] },
    'c',
    [
      '<nil>: Invalid value: "": "spec" must validate at least one schema (anyOf)',
      'spec: Invalid value: "c": spec in body should match \'^a\'',
    ],
  ],
  [
    'oneOf',
    { type: 'object', properties: { a: text, b: text }, oneOf: [{ required: ['a'] }, { required: ['b'] }] },
    { a: '1', b: '2' },
    ['<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found 2 valid alternatives'],
  ],
  ['not', { ...number, not: { enum: [5] } }, 5, ['<nil>: Invalid value: "": "spec" must not validate the schema (not)']],
];
for (const [what, schema, value, expected] of values) {
  test(`values: ${what}`, () => assert.equal(lines(validateCustom({ spec: value }, of(schema))), expected));
}

test('an update may leave a wrong value as it was, and not make another one wrong', () => {
  const schema = of({ type: 'object', properties: { a: { ...number, maximum: 3 }, b: { ...number, maximum: 3 } } });
  const before = { spec: { a: 9, b: 1 } };
  assert.equal(lines(validateCustom({ spec: { a: 9, b: 2 } }, schema, before)), []);
  assert.equal(lines(validateCustom({ spec: { a: 8, b: 2 } }, schema, before)).length, 1);
  assert.equal(lines(validateCustom({ spec: { a: 9, b: 2 } }, schema)).length, 1);
});

test('pruning removes unknown fields, and reports them', () => {
  const schema: JsonSchema = {
    type: 'object',
    properties: {
      spec: { type: 'object', properties: { list: { type: 'array', items: { type: 'object', properties: { a: text } } } } },
      any: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true, properties: { known: { type: 'object' } } },
      map: { type: 'object', additionalProperties: { type: 'object', properties: { a: text } } },
      pod: { type: 'object', 'x-kubernetes-embedded-resource': true, properties: { spec: { type: 'object' } } },
    },
  };
  const object = {
    apiVersion: 'a/v1',
    kind: 'A',
    metadata: { name: 'x', odd: 1 },
    spec: { list: [{ a: '1', b: '2' }], c: 1 },
    any: { free: { x: 1 }, known: { gone: 1 } },
    map: { one: { a: '1', b: 1 } },
    pod: { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'y' }, spec: { gone: 1 }, odd: 1 },
    constructor: { prototype: 1 },
  };
  const removed = pruneCustom(object, schema);
  assert.equal(removed.sort(), [
    'any.known.gone',
    'constructor',
    'map.one.b',
    'pod.odd',
    'pod.spec.gone',
    'spec.c',
    'spec.list[0].b',
  ]);
  assert.equal(object.any, { free: { x: 1 }, known: {} } as never);
  assert.equal(pruneCustom(object, schema), []);
});

test('defaults fill in missing fields, also below other defaults and for an invalid null', () => {
  const schema: JsonSchema = {
    type: 'object',
    properties: {
      spec: {
        type: 'object',
        default: {},
        properties: { a: { ...number, default: 1 }, b: { ...text, nullable: true, default: 'x' }, c: text },
      },
      list: { type: 'array', items: { type: 'object', properties: { port: { ...number, default: 80 } } } },
    },
  };
  const object = { list: [{}, { port: 1 }] } as Record<string, unknown>;
  assert.ok(defaultCustom(object, schema));
  assert.equal(object, { list: [{ port: 80 }, { port: 1 }], spec: { a: 1, b: 'x' } });
  assert.not(defaultCustom(object, schema));
  const nulls = { spec: { a: null, b: null, c: null } } as Record<string, unknown>;
  defaultCustom(nulls, schema);
  assert.equal(nulls, { spec: { a: 1, b: null } });
});

const large: JsonSchema = {
  type: 'object',
  required: ['a', 'b'],
  properties: { a: { ...text, maxLength: 20 }, b: { ...text, maxLength: 20 } },
};

const schemas: [what: string, schema: unknown, expected: string[]][] = [
  ['no type at the root', {}, ['s.type: Required value: must not be empty at the root']],
  ['no type of a field', of({}), ['s.properties[spec].type: Required value: must not be empty for specified object fields']],
  [
    'no type of items',
    of({ type: 'array', items: {} }),
    ['s.properties[spec].items.type: Required value: must not be empty for specified array items'],
  ],
  ['array without items', of({ type: 'array' }), ['s.properties[spec].items: Required value: must be specified']],
  [
    'odd type',
    of({ type: 'text' }),
    [
      's.properties[spec].type: Unsupported value: "text": supported values: "array", "boolean", "integer", "number", "object", "string"',
    ],
  ],
  [
    'type inside anyOf',
    of({ type: 'object', anyOf: [{ type: 'string' }] }),
    ['s.properties[spec].anyOf[0].type: Forbidden: must be empty to be structural'],
  ],
  ['integer or string', of({ 'x-kubernetes-int-or-string': true, anyOf: [{ type: 'integer' }, { type: 'string' }] }), []],
  [
    'metadata',
    { type: 'object', properties: { metadata: { type: 'object', properties: { labels: { type: 'object' } } } } },
    [
      's.properties[metadata]: Forbidden: must not specify anything other than name and generateName, but metadata is implicitly specified',
    ],
  ],
  [
    'uniqueItems',
    of({ type: 'array', items: text, uniqueItems: true }),
    [
      's.properties[spec].uniqueItems: Forbidden: uniqueItems cannot be set to true since the runtime complexity becomes quadratic',
    ],
  ],
  [
    'both kinds of properties',
    of({ type: 'object', properties: { a: text }, additionalProperties: text }),
    ['s.properties[spec].additionalProperties: Forbidden: additionalProperties and properties are mutual exclusive'],
  ],
  ['reference', of({ ...text, $ref: '#/x' }), ['s.properties[spec].$ref: Forbidden: $ref is not supported']],
  [
    'wrong default',
    of({ ...number, default: 'x' }),
    ['s.properties[spec].default: Invalid value: "string": s.properties[spec].default in body must be of type integer: "string"'],
  ],
  [
    'default that breaks a rule of its place, and one inside that does',
    of({
      type: 'object',
      default: { min: 5, max: 3 },
      properties: {
        min: number,
        max: number,
        small: { ...number, default: 9, 'x-kubernetes-validations': [{ rule: 'self < 5', message: 'too large' }] },
      },
      'x-kubernetes-validations': [{ rule: 'self.min <= self.max', messageExpression: "'min %d > max'.format([self.min])" }],
    }),
    [
      's.properties[spec].default: Invalid value: "object": min 5 > max',
      's.properties[spec].default.small: Invalid value: "integer": too large',
      's.properties[spec].properties[small].default: Invalid value: "integer": too large',
    ],
  ],
  [
    'default that could never become or stay what it is',
    of({
      type: 'object',
      properties: {
        born: {
          ...number,
          default: 1,
          'x-kubernetes-validations': [{ rule: 'oldSelf.hasValue()', optionalOldSelf: true, message: 'cannot begin' }],
        },
        grown: { ...number, default: 1, 'x-kubernetes-validations': [{ rule: 'self > oldSelf', message: 'must grow' }] },
      },
    }),
    [
      's.properties[spec].properties[born].default: Invalid value: "integer": cannot begin',
      's.properties[spec].properties[grown].default: Invalid value: "integer": must grow',
    ],
  ],
  [
    'default with unknown fields',
    of({ type: 'object', default: { a: 1 } }),
    ['s.properties[spec].default: Invalid value: {"a":1}: must not have unknown fields'],
  ],
  [
    'pattern',
    of({ ...text, pattern: '(' }),
    [
      's.properties[spec].pattern: Invalid value: "(": must be a valid regular expression, but isn\'t: error parsing regexp: missing closing ): `(`',
    ],
  ],
  [
    'keys of a map',
    of({
      type: 'array',
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['a'],
      items: { type: 'object', properties: { a: text } },
    }),
    [
      's.properties[spec].items.properties[a].default: Required value: this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property',
    ],
  ],
  [
    'items as a list',
    of({ type: 'array', items: [text] as never }),
    ['s.properties[spec].items: Forbidden: items must be a schema object and not an array'],
  ],
  [
    'a rule of unknown fields',
    of({ type: 'object', 'x-kubernetes-validations': [{ rule: 'self.x' }] }),
    [
      's.properties[spec].x-kubernetes-validations[0].rule: Invalid value: {"rule":"self.x"}: compilation failed: ERROR: <input>:1:5: undefined field \'x\'\n | self.x\n | ....^',
    ],
  ],
  [
    'a rule that is no condition',
    of({ ...text, maxLength: 5, 'x-kubernetes-validations': [{ rule: 'self' }] }),
    [
      's.properties[spec].x-kubernetes-validations[0].rule: Invalid value: {"rule":"self"}: cel expression must evaluate to a bool',
    ],
  ],
  [
    'a rule on what a condition chose',
    of({
      type: 'object',
      properties: { hosts: { type: 'array', maxItems: 256, items: { ...text, maxLength: 64 } } },
      'x-kubernetes-validations': [{ rule: '!(has(self.hosts) ? self.hosts : []).exists(k, k.contains("/"))' }],
    }),
    [],
  ],
  [
    'a rule in a list without a bound, as often as a request holds its values',
    of({ type: 'array', items: { ...large, 'x-kubernetes-validations': [{ rule: 'self.a != self.b' }] } }),
    [],
  ],
  [
    'the same for values that are smaller',
    of({ type: 'array', items: { ...large, required: [], 'x-kubernetes-validations': [{ rule: 'self.a != self.b' }] } }),
    [
      's.properties[spec].items.x-kubernetes-validations[0].rule: Forbidden: estimated rule cost exceeds budget by factor of 1.258291x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)',
    ],
  ],
  [
    'the old state within an atomic map',
    of({
      type: 'object',
      'x-kubernetes-map-type': 'atomic',
      properties: { major: { ...number, 'x-kubernetes-validations': [{ rule: 'self == oldSelf' }] } },
    }),
    [],
  ],
  [
    'a message that costs too much',
    of({
      type: 'object',
      properties: { hosts: { type: 'array', items: text } },
      'x-kubernetes-validations': [{ rule: 'has(self.hosts)', messageExpression: 'self.hosts.map(h, h + "/").join(",")' }],
    }),
    [
      's.properties[spec].x-kubernetes-validations[0].messageExpression: Forbidden: estimated messageExpression cost exceeds budget by factor of more than 100x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)',
      's: Forbidden: x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema exceeds budget by factor of more than 100x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)',
    ],
  ],
];
for (const [what, schema, expected] of schemas) {
  test(`definitions: ${what}`, () => assert.equal(lines(schemaErrors(schema as JsonSchema, 's')), expected));
}

test('rules that were accepted once stay so as long as their schema does', () => {
  const costly = { ...text, 'x-kubernetes-validations': [{ rule: 'self.matches("^([a-z]+,)*[a-z]+ with a longer pattern$")' }] };
  const definition = (items: JsonSchema): CustomResourceDefinition => ({
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'notes.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'notes', singular: 'note', kind: 'Note', listKind: 'NoteList' },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: of({ type: 'array', items }) } }],
    },
    status: { storedVersions: ['v1'] },
  });
  const problems = (next: CustomResourceDefinition, previous?: CustomResourceDefinition) =>
    lines(validateDefinition(next, previous)).filter((line) => line.includes('estimated rule cost exceeds'));
  assert.is(problems(definition(costly)).length, 1);
  assert.equal(problems(definition(costly), definition(costly)), []);
  assert.is(problems(definition({ ...costly, maxLength: 1_000_000 }), definition(costly)).length, 1);
});

test('a member of an atomic map is compared with what it was', () => {
  const major = { ...number, 'x-kubernetes-validations': [{ rule: 'self >= oldSelf', message: 'only up' }] };
  const check = rulesOf(of({ type: 'object', 'x-kubernetes-map-type': 'atomic', properties: { major } }));
  const object = (value: number) => ({
    apiVersion: 'example.com/v1',
    kind: 'Note',
    metadata: { name: 'n' },
    spec: { major: value },
  });
  assert.equal(lines(check?.(object(1), object(2)) ?? []), ['spec.major: Invalid value: "integer": only up']);
});

test('rules see the old object, report path and reason, and do not repeat errors that were tolerated', () => {
  const check = rulesOf(
    of({
      type: 'object',
      properties: {
        min: number,
        max: { ...number, 'x-kubernetes-validations': [{ rule: 'self >= oldSelf', message: 'only up' }] },
      },
      'x-kubernetes-validations': [
        {
          rule: 'self.min <= self.max',
          messageExpression: "'min is ' + string(self.min)",
          fieldPath: '.min',
          reason: 'FieldValueForbidden',
        },
        { rule: 'self.max / self.min < 1000' },
      ],
    }),
  )!;
  const object = (min: number, max: number) => ({ metadata: { name: 'a' }, spec: { min, max } }) as unknown as KubeObject;
  assert.equal(lines(check(object(1, 2))), []);
  assert.equal(lines(check(object(3, 2))), ['spec.min: Forbidden: min is 3']);
  assert.equal(lines(check(object(3, 2), object(3, 2))), []);
  assert.equal(lines(check(object(1, 2), object(1, 3))), ['spec.max: Invalid value: "integer": only up']);
  assert.equal(lines(check(object(0, 2))), [
    'spec: Invalid value: "object": division by zero evaluating rule: self.max / self.min < 1000',
  ]);
});

test('a rule that forbids changes also compares what the schema preserves without types', () => {
  const free: JsonSchema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const rules = [{ rule: 'self == oldSelf', message: 'fixed' }];
  const check = rulesOf(of({ ...free, 'x-kubernetes-validations': rules }))!;
  const object = (spec: object) => ({ metadata: { name: 'a' }, spec }) as unknown as KubeObject;
  const [before, fixed] = [object({ a: { b: [1] } }), ['spec: Invalid value: "object": fixed']];
  assert.equal(lines(check(object({ a: { b: [1] } }), before)), []);
  assert.equal(lines(check(object({ a: { b: [2] } }), before)), fixed);
  assert.equal(lines(check(object({}), before)), fixed);
});

test('to a rule a nullable field that is null is missing', () => {
  const size: JsonSchema = { type: 'string', nullable: true };
  const rules = [{ rule: '!has(self.size) || self.size.size() > 2', message: 'short' }];
  const check = rulesOf(of({ type: 'object', properties: { size }, 'x-kubernetes-validations': rules }))!;
  const object = (spec: object) => ({ metadata: { name: 'a' }, spec }) as unknown as KubeObject;
  assert.equal(lines(check(object({ size: null }))), []);
  assert.equal(lines(check(object({ size: '' }))), ['spec: Invalid value: "object": short']);
});

test('rules see the metadata that the schema of an embedded resource describes', () => {
  const properties = { name: text, generateName: text, namespace: text };
  const inner = { kind: text, apiVersion: text, metadata: { type: 'object', properties } };
  const rules = [{ rule: "self.metadata.namespace == 'a'", message: 'elsewhere' }];
  const embedded = { type: 'object', 'x-kubernetes-embedded-resource': true, properties: inner };
  const check = rulesOf(of({ ...embedded, 'x-kubernetes-validations': rules }))!;
  const object = (namespace: string) => ({ metadata: { name: 'a' }, spec: { metadata: { namespace } } }) as unknown as KubeObject;
  assert.equal(lines(check(object('a'))), []);
  assert.equal(lines(check(object('b'))), ['spec: Invalid value: "object": elsewhere']);
});

const kindWith = (spec: JsonSchema, subresources = {}) => {
  const names = { plural: 'sets', singular: 'set', kind: 'Set' };
  const versions = [{ name: 'v1', served: true, storage: true, subresources, schema: { openAPIV3Schema: of(spec) } }];
  const definition = { metadata: { name: 'sets.a.example' }, spec: { group: 'a.example', scope: 'Cluster', names, versions } };
  return kindsOf(definition as unknown as CustomResourceDefinition)[0]!;
};

test('the number behind /scale must fit there, but an old one may stay', () => {
  const scale = { specReplicasPath: '.spec.replicas', statusReplicasPath: '.status.replicas' };
  const kind = kindWith({ type: 'object', properties: { replicas: number } }, { scale });
  const object = (replicas: number) => ({ metadata: { name: 'a' }, spec: { replicas } }) as unknown as KubeObject;
  assert.equal(lines(objectErrors(kind, object(3))), []);
  assert.equal(lines(objectErrors(kind, object(-1))), ['.spec.replicas: Invalid value: -1: should be a non-negative integer']);
  assert.equal(lines(objectErrors(kind, object(2 ** 31))).length, 1);
  assert.equal(lines(objectErrors(kind, object(-1), object(-1))), []);
});

test('an object from before its list became a set may keep what is repeated', () => {
  const kind = kindWith({ type: 'array', 'x-kubernetes-list-type': 'set', items: text });
  const object = (...spec: string[]) => ({ metadata: { name: 'a' }, spec }) as unknown as KubeObject;
  assert.equal(lines(objectErrors(kind, object('a', 'a', 'b'), object('a', 'a'))), []);
  assert.equal(lines(objectErrors(kind, object('a', 'a'), object('a'))), ['spec[1]: Duplicate value: "a"']);
});

test('rules run despite value errors, but not after type and size errors, which is reported', () => {
  const schema = of({
    type: 'object',
    properties: { min: { ...number, minimum: 1 }, max: number },
    'x-kubernetes-validations': [{ rule: 'self.min <= self.max', message: 'too large' }],
  });
  const names = { plural: 'ranges', singular: 'range', kind: 'Range' };
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: schema } }];
  const definition = { metadata: { name: 'ranges.a.example' }, spec: { group: 'a.example', scope: 'Cluster', names, versions } };
  const [kind] = kindsOf(definition as unknown as CustomResourceDefinition);
  const problems = (spec: object) => lines(objectErrors(kind!, { metadata: { name: 'a' }, spec } as unknown as KubeObject));
  assert.equal(problems({ min: 0, max: -1 }), [
    'spec.min: Invalid value: 0: spec.min in body should be greater than or equal to 1',
    'spec: Invalid value: "object": too large',
  ]);
  assert.equal(problems({ min: 'x', max: 1 }), [
    'spec.min: Invalid value: "string": spec.min in body must be of type integer: "string"',
    '<nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation',
  ]);
});

test('an unchecked format gives one warning', () => {
  const withFormats = (generation: number, ...formats: string[]) => {
    const properties = Object.fromEntries(formats.map((format, index) => [`p${index}`, { ...text, format }]));
    const schema = { openAPIV3Schema: of({ type: 'object', properties }) };
    return {
      metadata: { name: 'a', generation },
      spec: { versions: [{ name: 'v1', schema }] },
    } as unknown as CustomResourceDefinition;
  };
  const first = withFormats(1, 'date-time', 'password', 'colour', 'colour');
  assert.equal(definitionWarnings(first, undefined), ['unrecognized format "colour"']);
  assert.equal(definitionWarnings(withFormats(2, 'colour', 'taste'), first), ['unrecognized format "taste"']);
});

test('a set of objects or lists gives a warning: nothing compares them', () => {
  const item = { type: 'object', 'x-kubernetes-map-type': 'atomic' };
  const set = (items: object) => ({ type: 'array', 'x-kubernetes-list-type': 'set', items });
  const schema = { openAPIV3Schema: of({ type: 'object', properties: { names: set(text), pairs: set(item) } }) };
  const definition = {
    metadata: { name: 'a' },
    spec: { versions: [{ name: 'v1', schema }] },
  } as unknown as CustomResourceDefinition;
  assert.equal(definitionWarnings(definition, undefined), [
    'x-kubernetes-list-type: set for items of type "object" is not supported by server-side apply or CEL validation rules',
  ]);
});

test('rules see what defaults have filled in', () => {
  const schema = of({
    type: 'object',
    default: {},
    properties: { min: { ...number, default: 3 }, max: { ...number, default: 10 } },
    'x-kubernetes-validations': [
      { rule: 'self.min <= self.max', messageExpression: "string(self.min) + ' > ' + string(self.max)" },
    ],
  });
  const check = rulesOf(schema)!;
  const problems = (fields: object) => {
    const object = fields as KubeObject;
    defaultCustom(object, schema);
    return check(object).map(({ field, detail }) => `${field}: ${detail}`);
  };
  assert.equal(problems({}), []);
  assert.equal(problems({ spec: { max: 3 } }), []);
  assert.equal(problems({ spec: { max: 2 } }), ['spec: 3 > 2']);
  assert.equal(problems({ spec: { min: 11 } }), ['spec: 11 > 10']);
});

test('paths of columns find members, items and what a filter lets through', () => {
  const object = {
    spec: {
      'a.b': 1,
      list: [
        { n: 'x', v: 1 },
        { n: 'y', v: 2 },
      ],
    },
    m: { k: { d: 'e' } },
  };
  const find = (path: string) => parseJsonPath(path)?.(object);
  assert.equal(find('.spec.a\\.b'), [1]);
  assert.equal(find(".spec['a.b']"), [1]);
  assert.equal(find('.spec.list[1].n'), ['y']);
  assert.equal(find('.spec.list[-1].v'), [2]);
  assert.equal(find('.spec.list[*].n'), ['x', 'y']);
  assert.equal(find('.spec.list[?(@.n=="y")].v'), [2]);
  assert.equal(find('.spec.list[?(@.v>1)].n'), ['y']);
  assert.equal(find('..d'), ['e']);
  assert.equal(find('.spec.none.deeper'), []);
  assert.is(parseJsonPath('spec'), undefined);
  assert.is(parseJsonPath('.spec['), undefined);
});

test('versions are ordered as Kubernetes does', () => {
  const versions = ['foo10', 'v1beta2', 'v10', 'v2', 'v1alpha1', 'v11beta2', 'foo1', 'v1'];
  assert.equal(versions.sort(compareVersions), ['v10', 'v2', 'v1', 'v11beta2', 'v1beta2', 'v1alpha1', 'foo1', 'foo10']);
});

test('applying a field that is not in the schema is reported', () => {
  const shape = customShape(of({ type: 'object', properties: { a: text } }));
  assert.equal(problemsOf({ spec: { a: 'x', b: 1 }, metadata: { labels: { c: 'd' } } }, shape), [
    '.spec.b: field not declared in schema',
  ]);
});

test.run();
