/** CRDs, their objects, and the paths of printer columns. */
import { validateDefinition } from '../../../../src/api/custom-resources/definition-validation.ts';
import { parseJsonPath } from '../../../../src/api/custom-schemas/json-path.ts';
import { compilePolicy, type PolicySpec } from '../../../../src/api/expressions/expressions.ts';
import type { JsonSchema } from '../../../../src/machinery/custom/json-schema.ts';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { type FieldError, invalid, StatusError } from '../../../../src/machinery/values/status.ts';
import { definitionOf, kindsOf } from '../../api/custom-resources/kinds-of.ts';
import { depth, length, nested, type Reader, references, refused } from '../reader.ts';

const isRefusal = (error: unknown) => error instanceof StatusError;

const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, index) => make(index));
const names = (count: number) => times(count, (index) => `name${index}`);
const members = <T>(count: number, make: () => T) => Object.fromEntries(names(count).map((name) => [name, make()]));
const wrapped = <T>(count: number, inner: T, wrap: (inner: T) => T): T => times(count, () => 0).reduce(wrap, inner);

const text: JsonSchema = { type: 'string' };
const list = (items: JsonSchema, more: JsonSchema = {}): JsonSchema => ({ type: 'array', items, ...more });
const object = (properties: Record<string, JsonSchema>, more: JsonSchema = {}): JsonSchema => ({
  type: 'object',
  properties,
  ...more,
});
const rules = (...texts: string[]): JsonSchema => ({ 'x-kubernetes-validations': texts.map((rule) => ({ rule })) });

function refuse(errors: readonly FieldError[]): void {
  if (errors.length > 0) throw invalid('example.com', 'Widget', 'a', errors);
}

const schemas: Reader<JsonSchema> = {
  name: 'CRD schemas',
  read: (spec) => refuse(validateDefinition(definitionOf(spec))),
  isRefusal,
  growths: [
    length('properties', 300, (n) => object(members(n, () => text)), { sizeAtLimit: 100_000 }),
    length('rules', 30, (n) => ({ ...text, ...rules(...names(n).map((name) => `self != '${name}'`)) }), { sizeAtLimit: 12_000 }),
    length('mistakes', 300, (n) => object(members(n, () => ({}))), refused),
    length(
      'unknown keys',
      300,
      (n) => list(object({}), { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': names(n) }),
      refused,
    ),
    nested('lists with allOf', 8, (n) => wrapped(10 + n, text, (inner) => list(inner, { allOf: [{}, {}] })), refused),
    nested(
      'defaults',
      8,
      (n) =>
        wrapped(12 + n, object({ a: { ...text, default: 'a' } }, { required: ['a'] }), (inner) =>
          list(inner, { default: [null, null], minItems: 3 }),
        ),
      refused,
    ),
  ],
};

interface Write {
  schema: JsonSchema;
  spec: unknown;
  previous?: unknown;
}

const widget = (spec: unknown) => ({ apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'a' }, spec }) as KubeObject;
const formats = ['uri', 'email', 'hostname', 'duration', 'datetime', 'rgbcolor', 'cidr', 'byte', 'k8s-long-name'];
const nestedIn = (count: number, items: number, last: string) => wrapped<unknown>(count, [...names(items), last], (a) => ({ a }));

const objects: Reader<Write> = {
  name: 'custom resources',
  read({ schema, spec, previous }) {
    const kind = kindsOf(definitionOf(schema))[0]!;
    const next = widget(spec);
    kind.versions[0].decode!(next);
    refuse(kind.validate!(next, previous === undefined ? undefined : widget(previous)));
  },
  isRefusal,
  growths: [
    length('items', 5_000, (n) => ({ schema: list({ type: 'integer' }), spec: times(n, () => 0) }), { sizeAtLimit: 1_500_000 }),
    length('items with a rule', 1_000, (n) => ({ schema: list({ ...text, ...rules(`self != ''`) }), spec: names(n) }), {
      sizeAtLimit: 240_000,
    }),
    length(
      'duplicates',
      20_000,
      (n) => ({ schema: list(text, { 'x-kubernetes-list-type': 'set' }), spec: times(n, () => '') }),
      refused,
    ),
    length('violations', 10_000, (n) => ({ schema: list({ ...text, ...rules('false') }), spec: times(n, () => '') }), refused),
    length('an enum and its items', 1_000, (n) => ({ schema: list({ ...text, enum: names(n) }), spec: names(n) })),
    length('properties and items', 500, (n) => ({ schema: list(object(members(n, () => text))), spec: times(n, () => ({})) })),
    length(
      'formats',
      2_000,
      (n) => ({
        schema: list({ ...text, anyOf: formats.map((format) => ({ format })) }),
        spec: ['1', ' ', '1ms', '1 day', 'a.', ':', '@', '%'].flatMap((part) => [`${part.repeat(n)}"`, `a://${part.repeat(n)}]`]),
      }),
      refused,
    ),
    depth('a change at the bottom', 9, (n) => ({
      schema: wrapped(n, list(text), (a) => object({ a }, rules('true'))),
      spec: nestedIn(n, 500 * n, 'new'),
      previous: nestedIn(n, 500 * n, 'old'),
    })),
    references(
      'a default for each item',
      3_000,
      (n) => ({
        schema: list(object({ a: list(text, { default: names(n / 10) }) })),
        spec: times(n, () => ({})),
      }),
      refused,
    ),
    nested(
      'defaults within defaults',
      8,
      (n) => ({
        schema: wrapped(12 + n, object({}), (inner) => object({ a: list(inner, { default: [{}, {}] }) })),
        spec: {},
      }),
      refused,
    ),
  ],
};

const tree = wrapped<unknown>(100, [{ type: 'Ready' }], (a) => ({ a, b: names(100) }));

const paths: Reader<string> = {
  name: 'JSONPath',
  read: (path) => parseJsonPath(path)?.(tree),
  isRefusal,
  growths: [
    length('members', 400, (n) => '.a'.repeat(n)),
    length('an unclosed filter', 400, (n) => `.a[?(@${'"'.repeat(2 * n)}`),
    nested('descents', 20, (n) => `${'..a'.repeat(n)}..c`),
  ],
  samples: [`{$..a[?(@.type=="Ready")].b[*]}`, `.a['b']["c"][-1][0:2].d\\.e[?(@.f>=1.5)]`],
};

const policies: Reader<PolicySpec> = {
  name: 'admission policies',
  read: (spec) => refuse(compilePolicy(spec).errors),
  isRefusal,
  growths: [
    length('variables', 200, (n) => ({ variables: names(n).map((name) => ({ name, expression: '1' })) }), {
      sizeAtLimit: 20_000,
    }),
  ],
};

export const readers: Reader[] = [schemas, objects, paths, policies];
