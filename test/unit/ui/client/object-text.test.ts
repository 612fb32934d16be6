import * as assert from 'uvu/assert';
import { parse, stringify } from 'yaml';
import {
  resourceVersionIn,
  withoutSecretValues,
  withoutServerFields,
  withResourceVersion,
} from '../../../../src/ui/client/object-text.ts';
import { changedLines } from '../../../../src/ui/parts/changed-lines.ts';
import { test } from '../../../support/uvu.ts';

test("only the server's own fields are left out, not users' fields or texts of the same names", () => {
  const metadata = { name: 'a', labels: { uid: 'x' }, finalizers: ['f'] };
  const own = { kind: 'Widget', spec: { uid: 'x', status: 'x', text: 'status:\n\nmetadata:\n  uid: x\n' } };
  const server = { uid: 'u', generation: 2, managedFields: [{ manager: 'm', fieldsV1: { 'f:spec': {} } }] };
  const text = stringify({ metadata: { ...server, ...metadata }, status: { conditions: [{ type: 'Ready' }] }, ...own });

  assert.equal(parse(withoutServerFields(text, true)), { metadata, ...own });
  assert.ok(parse(withoutServerFields(text, false)).status);
});

test("a write gets the object's own resourceVersion, and keeps large integers", () => {
  const other = { resourceVersion: '1' };
  const metadata = { annotations: { ...other, note: 'a\n\nb\n' }, resourceVersion: '7' };
  assert.is(resourceVersionIn(stringify({ data: other, metadata, spec: other })), '7');
  assert.is(
    withResourceVersion('{"metadata":{},"n":9007199254740993}', '7'),
    '{"metadata":{"resourceVersion":"7"},"n":9007199254740993}',
  );
});

const secretWith = (value: string) => {
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': value, note: 'kept' };
  return stringify({ data: { '-key': value, other: value }, kind: 'Secret', metadata: { annotations, name: 'login' } });
};

test("a Secret's values are masked in each style of YAML, and all else stays", () => {
  for (const value of ['hunter2', '{"a": "hunter2"}\n', 'hunter2: '.repeat(40), 'hunter2\n\n  hunter2\n', '| hunter2']) {
    const masked = withoutSecretValues(secretWith(value));
    assert.not.match(masked, 'hunter2');
    const { data, metadata } = parse(masked);
    assert.equal([Object.keys(data), metadata.annotations.note, metadata.name], [['-key', 'other'], 'kept', 'login']);
  }
});

test('a masked diff still shows which values change', () => {
  const lines = changedLines(secretWith('hunter2'), secretWith('hunter3'), withoutSecretValues);
  assert.is(lines.filter(({ type }) => type === 'added').length, 3);
  assert.not.match(JSON.stringify(lines), 'hunter');
});

test.run();
