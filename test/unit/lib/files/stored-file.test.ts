import * as assert from 'uvu/assert';
import * as shape from '../../../../src/lib/files/shape.ts';
import {
  type FileFormat,
  parseDisposable,
  parseStored,
  StoredFileError,
  unlessDamaged,
} from '../../../../src/lib/files/stored-file.ts';
import { test } from '../../../support/uvu.ts';

const format: FileFormat = {
  shape: shape.object({ key: shape.string, ports: shape.optional(shape.map(shape.list(shape.integer))) }),
  fix: 'remove it',
  version: { field: 'format', max: 2 },
};
const parse = (text: string | undefined) => parseStored('/a.json', text, format);

function errorOf(text: string): StoredFileError {
  try {
    parse(text);
  } catch (error) {
    if (error instanceof StoredFileError) return error;
  }
  throw new Error(`no StoredFileError for ${text}`);
}

test('unknown fields are kept', () => {
  assert.equal(parse('{"key":"k",\r\n"later":[null]}\r\n'), { key: 'k', later: [null] });
});

test('only a missing file gives undefined', () => {
  assert.is(parse(undefined), undefined);
  for (const text of ['', '\0\0', 'null', '[]', '{}', '{"key":"k', '{"key":1}', '{"key":"k","ports":[]}']) {
    const { code, fields, fix } = errorOf(text);
    assert.equal([code, fields.file, fix], ['FileDamaged', '/a.json', 'remove it']);
    assert.is(parseDisposable(text, format.shape), undefined);
  }
});

test('the error names the field, and quotes no value', () => {
  assert.match(errorOf('{"key":"k","ports":{"tcp":[1,"2"]}}').message, '.ports.tcp[1]');
  for (const text of ['{"key":secret}', '{"key":["secret"]}']) assert.not.match(errorOf(text).message, 'secret');
});

test('a newer format is not damage, whatever its shape', () => {
  assert.is(errorOf('{"format":3}').code, 'NewerFormat');
  assert.throws(() => unlessDamaged(() => parse('{"format":3}')));
  assert.is(errorOf('{"format":2}').code, 'FileDamaged');
});

test('a later release can number a format that has no number yet', () => {
  const read = () => parseStored('/a.json', '{"format":2}', { shape: shape.list(shape.string), fix: 'remove it' });
  assert.throws(read, (error: StoredFileError) => error.code === 'NewerFormat');
});

test.run();
