/** What happens at the limits of CRDs and their objects. How costs grow below them is in test/unit/input-growth. */
import * as assert from 'uvu/assert';
import { validateDefinition } from '../../../../src/api/custom-resources/definition-validation.ts';
import type { CustomResourceDefinition } from '../../../../src/machinery/custom/definition.ts';
import type { JsonSchema } from '../../../../src/machinery/custom/json-schema.ts';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { type FieldError, isReason } from '../../../../src/machinery/values/status.ts';
import { test } from '../../../support/uvu.ts';
import { definitionOf, kindsOf } from './kinds-of.ts';

const kindOf = (spec: JsonSchema) => kindsOf(definitionOf(spec))[0]!;
const widget = (spec: unknown) => ({ apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'a' }, spec }) as KubeObject;
const places = (errors: FieldError[]) => errors.map(({ type, field }) => `${type} ${field}`);

test('an object to which defaults add too much is refused, and a stored one is read without them', () => {
  const item: JsonSchema = { type: 'object', properties: { a: { type: 'string', default: 'a'.repeat(10_000) } } };
  const kind = kindOf({ type: 'array', items: item });
  const large = () => widget(Array.from({ length: 500 }, () => ({})));
  assert.throws(
    () => kind.setDefaults!(large()),
    (error: unknown) => isReason(error, 'RequestEntityTooLarge'),
  );
  assert.equal(kind.storedForm!.complete(large()), large());
});

test('a value that takes too long to validate is refused, unless it is unchanged', () => {
  const kind = kindOf({ type: 'string', pattern: '1[01]{1000}b' });
  // No run of digits repeats, so the matcher cannot reuse a state.
  const digits = Array.from({ length: 10_000 }, (_, index) => index.toString(2)).join('');
  const slow = () => widget(`${digits}${'1'.repeat(1_001)}b`);
  assert.equal(places(kind.validate!(slow())), ['TooLong <nil>']);
  assert.equal(kind.validate!({ ...slow(), metadata: { name: 'a', labels: { b: 'c' } } }, slow()), []);
});

test('the rules for a large object pause, and those for a small one do not', () => {
  const kind = kindOf({ type: 'array', items: { type: 'integer', 'x-kubernetes-validations': [{ rule: 'self > 0' }] } });
  const pauses = (count: number) => [...kind.validatePausing!(widget(Array(count).fill(1)))].length;
  assert.is(pauses(100), 0);
  assert.ok(pauses(50_000) > 5);
});

test('a long name is not repeated in many errors', () => {
  const kind = kindOf({ type: 'object', additionalProperties: { type: 'array', items: { type: 'string' } } });
  assert.is(kind.validate!(widget({ ['a'.repeat(1 << 20)]: Array(100).fill(1) })).length, 1);
});

test('a duration of megabytes is invalid', () => {
  const errors = kindOf({ type: 'string', format: 'duration' }).validate!(widget(`${'1s'.repeat(1_500_000)}x`));
  assert.equal(places(errors), ['TypeInvalid spec']);
});

test('a CRD with too many versions is refused, and a stored one can be updated', () => {
  const withVersions = (count: number): CustomResourceDefinition => {
    const definition = definitionOf({ type: 'string' });
    const first = definition.spec.versions[0]!;
    for (let number = 2; number <= count; number++)
      definition.spec.versions.push({ ...first, name: `v${number}`, storage: false });
    return definition;
  };
  assert.equal(validateDefinition(withVersions(100)), []);
  assert.equal(places(validateDefinition(withVersions(101))), ['TooMany spec.versions']);
  assert.equal(validateDefinition(withVersions(101), withVersions(101)), []);
});

test.run();
