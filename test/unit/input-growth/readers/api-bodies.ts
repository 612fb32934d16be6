/** JSON, Protobuf and the patches, as the API server reads them. */
import { decodeObject } from '../../../../src/api/http/decoding.ts';
import { applyJsonPatch, PatchError } from '../../../../src/api/patches/json-patch.ts';
import { applyMergePatch } from '../../../../src/api/patches/merge-patch.ts';
import { applyStrategicMerge } from '../../../../src/api/patches/strategic-merge.ts';
import { decodeProtobuf, magic } from '../../../../src/api/protobuf/decoding.ts';
import { encodeProtobuf } from '../../../../src/api/protobuf/encoding.ts';
import { bytesField } from '../../../../src/machinery/bodies/protobuf-wire.ts';
import { StatusError } from '../../../../src/machinery/values/status.ts';
import { depth, length, nested, type Reader, references, refused, repeated } from '../reader.ts';

const isRefusal = (error: unknown) => error instanceof StatusError;
const listOf = <T>(count: number, item: (index: number) => T) => Array.from({ length: count }, (_, index) => item(index));

const request = { header: () => 'application/json', signal: new AbortController().signal };
const json: Reader<string> = {
  name: 'JSON',
  read: (text) => decodeObject(Buffer.from(text), request, 'Pod', { fieldValidation: 'Warn', warnings: [] }),
  isRefusal,
  growths: [
    length('keys', 1_000, (n) => `{${repeated(n, (i) => `"k${i}":0`, ',')}}`, { sizeAtLimit: 250_000 }),
    length('empty objects', 100_000, (n) => `{"a":[${'{},'.repeat(n)}{}]}`, refused),
    length('digits in a string', 20_000, (n) => `{"a":"x${'1'.repeat(n)}"}`),
    length('digits of an integer', 300_000, (n) => `{"a":${'1'.repeat(n)}}`),
    length('long integers', 1_000, (n) => `{"a":[${'9007199254740993,'.repeat(n)}0]}`, { sizeAtLimit: 180_000 }),
    length('duplicate keys below a long key', 2_000, (n) => `{"${'k'.repeat(10 * n)}":{${'"a":0,'.repeat(n)}"a":0}}`),
    length('escapes before an error', 20_000, (n) => `{"a":"${'\\n'.repeat(n)}",}`, refused),
    depth('brackets', 100_000, (n) => '['.repeat(n), refused),
  ],
  samples: ['{"kind":"Pod","a":[1,-2.5e3,9007199254740993,true,null,{}],"b":{"c":"\\u00e9\\n","c":""}}'],
};

const envelope = (apiVersion: string, kind: string, content: Buffer) =>
  Buffer.concat([magic, bytesField(1, [bytesField(1, apiVersion), bytesField(2, kind)]), bytesField(2, content)]);
const revision = (data: Buffer) => envelope('apps/v1', 'ControllerRevision', bytesField(2, bytesField(1, data)));
const times = (count: number, field: Buffer) => Buffer.alloc(count * field.length, field);
const podWith = (spec: Buffer) => envelope('v1', 'Pod', bytesField(2, spec));
const web = { name: 'a', ports: [{ containerPort: 80 }], resources: { limits: { cpu: '1' } } };
const metadata = { name: 'a', labels: { b: 'c' }, creationTimestamp: '2020-01-02T03:04:05Z' };

const protobuf: Reader<Buffer> = {
  name: 'Protobuf',
  read: decodeProtobuf,
  isRefusal,
  growths: [
    length('list items', 3_000, (n) => podWith(times(n, bytesField(2, ''))), { sizeAtLimit: 499_000 }),
    length('one message many times', 3_000, (n) => envelope('v1', 'Pod', times(n, bytesField(1, bytesField(1, 'a'))))),
    length('packed numbers', 20_000, (n) => podWith(bytesField(14, bytesField(4, Buffer.alloc(n, 1))))),
    depth('embedded objects', 300, (n) => listOf(n, () => 0).reduce<Buffer>(revision, Buffer.from('{}')), refused),
    depth('embedded JSON', 5_000, (n) => revision(Buffer.from('['.repeat(n) + ']'.repeat(n))), refused),
  ],
  samples: [
    encodeProtobuf({ apiVersion: 'v1', kind: 'Pod', metadata, spec: { containers: [web] } } as never),
    revision(revision(Buffer.from('{"a":[1]}'))),
  ],
};

type Patching = [target: object, patch: unknown];
const pod = (container: object) => ({ spec: { containers: [{ name: 'a', ...container }] } });
const variables = (count: number) => listOf(count, (i) => ({ name: `v${i}` }));
const keys = (count: number, value: unknown) => Object.fromEntries(listOf(count, (i) => [`k${i}`, value]));

const jsonPatch: Reader<Patching> = {
  name: 'JSON patch',
  read: ([target, patch]) => applyJsonPatch(target, patch),
  isRefusal: (error) => isRefusal(error) || error instanceof PatchError,
  growths: [
    length(
      'moves in a list',
      1_000,
      (n): Patching => [{ a: variables(1_000) }, listOf(n, () => ({ op: 'move', from: '/a/0', path: '/a/1' }))],
      {
        sizeAtLimit: 10_000,
      },
    ),
    depth('a long pointer', 100_000, (n): Patching => [{}, [{ op: 'remove', path: '/'.repeat(n) }]], refused),
    depth(
      'copies that nest',
      100,
      (n): Patching => [{ a: {} }, listOf(n, () => ({ op: 'copy', from: '/a', path: '/a/a' }))],
      refused,
    ),
    nested(
      'copies that double',
      100,
      (n): Patching => [{ a: [] }, listOf(n, () => ({ op: 'copy', from: '/a', path: '/a/-' }))],
      refused,
    ),
  ],
};

const mergePatch: Reader<Patching> = {
  name: 'merge patch',
  read: ([target, patch]) => applyMergePatch(target, patch),
  isRefusal,
  growths: [length('keys', 500, (n): Patching => [keys(n, 'a'), keys(n, 'b')], { sizeAtLimit: 50_000 })],
};

const strategicMerge: Reader<Patching> = {
  name: 'strategic merge patch',
  read: ([target, patch]) => applyStrategicMerge(target, patch, 'v1.Pod'),
  isRefusal,
  growths: [
    references(
      'a new order',
      500,
      (n): Patching => [pod({ env: variables(n) }), pod({ '$setElementOrder/env': variables(n).reverse() })],
      {
        sizeAtLimit: 19_000,
      },
    ),
    references(
      'deleted values',
      2_000,
      (n): Patching => [{ a: listOf(n, (i) => `a${i}`) }, { '$deleteFromPrimitiveList/a': listOf(n, (i) => `b${i}`) }],
    ),
    references(
      'one item many times',
      300,
      (n): Patching => [pod({ env: variables(n) }), { spec: { containers: listOf(n, () => ({ name: 'a', env: [] })) } }],
      refused,
    ),
  ],
};

export const readers = [json, protobuf, jsonPatch, mergePatch, strategicMerge];
