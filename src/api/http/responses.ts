/** Encodes objects, lists and errors in the form that the client requested. Stored JSON is copied, not encoded again. */

import type { TimeSlicer } from '../../lib/async/time-slicer.ts';
import { consumed } from '../../lib/collections/consumed.ts';
import { asBuffer } from '../../lib/text/bytes.ts';
import { readJson } from '../../machinery/bodies/exact-json.ts';
import { yamlAside } from '../../machinery/bodies/yaml-aside.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { sortedJson } from '../../machinery/values/same-json.ts';
import type { StatusError } from '../../machinery/values/status.ts';
import { apiVersionOf, type ResolvedKind } from '../objects/kind-table.ts';
import { fromStorage, metadataEnd, metadataStart, revisionMember, toStorage } from '../objects/stored-objects.ts';
import { protobufType } from '../protobuf/decoding.ts';
import { encodeProtobuf, encodeProtobufItem, protobufListFrame } from '../protobuf/encoding.ts';
import type { Entry, ListResponse } from '../reads/read.ts';
import { columnDefinitions, type IncludeObject, partialObject, rowCells, shownAs, table, tableRow } from '../reads/table.ts';
import type { Exchange } from '../requests/exchange.ts';
import type { Outcome } from '../requests/types.ts';
import { ByteBuilder } from './byte-builder.ts';
import { isIndentable, oneLine } from './indentation.ts';
import { acceptsOnlyProtobuf, type Form, type Reader } from './negotiation.ts';
import { networkJson } from './network-json.ts';
import { networkPart } from './network-part.ts';
import { copiesStored, editsFor, objectJson, storedJson } from './object-json.ts';

/** Lists up to this size are sent in one piece, with a Content-Length. */
const wholeBytesMax = 256 * 1024;
const chunkBytes = 64 * 1024;
/** Items of a Protobuf list beyond this size are encoded twice instead of being held. */
const keptProtobufBytesMax = 32 * 1024 * 1024;
const yaml = 'application/yaml';
const newline = Buffer.from('\n');

const parsed = (json: Buffer) => readJson(json.toString('utf8')) as KubeObject;

/** One object. If `stored` is set, `object` is read only for forms that cannot copy those bytes. */
export type ObjectResponse = Pick<Outcome, 'object' | 'stored'>;

export async function sendObject(
  exchange: Exchange,
  options: { form: Form; resolved: ResolvedKind; code: number; result: ObjectResponse; nowMs: number },
): Promise<void> {
  const { form, resolved, code, result, nowMs } = options;
  const { stored } = result;
  const send = async (value: unknown) => exchange.send(code, form.contentType, await encode(value, form));
  if (form.view.type === 'plain' || result.object.kind === 'Status') {
    const isCopy = stored && copiesStored(resolved, form.reader);
    const json = isCopy
      ? storedJson(resolved, form.reader, stored.record ?? stored, stored.revision)
      : Buffer.concat([objectJson(resolved, form.reader, result.object), newline]);
    const isReady = form.encoding === 'json' && !form.pretty;
    if (isReady) return exchange.send(code, form.contentType, json);

    // Kubernetes sorts the keys of YAML, so equal objects have equal texts. The dashboard's diffs rely on that.
    return send(form.encoding === 'yaml' ? sortedJson(parsed(json)) : parsed(json));
  }
  const { object } = result;
  const one = object as KubeObject;
  if (form.view.type === 'partial') return send(partialObject(one));
  if (form.view.type === 'network') return send(networkPart(one, form.view.namesOnly));
  const { resourceVersion } = one.metadata;
  const as = shownAs(resolved, one);
  // Columns read the storage version. A subresource may respond with another kind.
  const isServedForm = one.kind === resolved.kind.kind && one.apiVersion === apiVersionOf(resolved);
  const source = isServedForm ? toStorage(resolved, one) : one;
  const shown = table(as.kind, { resourceVersion }, [tableRow(as, source, form.view.include, nowMs)]);
  return send(shown);
}

interface ListSending {
  form: Form;
  resolved: ResolvedKind;
  result: ListResponse;
  nowMs: number;
  turns: TimeSlicer;
  lane?: string | undefined;
}

/** Consumes the entries: a record that is replaced meanwhile holds its value in memory. */
export async function sendList(exchange: Exchange, options: ListSending): Promise<void> {
  const { form, turns, lane } = options;
  const chunks = form.encoding === 'protobuf' ? await protobufChunks(options) : textChunks(options);
  const first: Buffer[] = [];
  let length = 0;
  for (let next = chunks.next(); !next.done; next = chunks.next()) {
    const chunk = await next.value;
    first.push(chunk);
    length += chunk.length;
    if (length > wholeBytesMax) return exchange.stream(200, form.contentType, withYields(first, chunks, options));
    if (turns.over()) await turns.next(lane);
  }
  return exchange.send(200, form.contentType, first.length === 1 ? (first[0] as Buffer) : Buffer.concat(first, length));
}

/** Sends the first buffers, then the rest, and yields to other work in between. */
async function* withYields(
  first: Buffer[],
  rest: Iterator<Buffer | Promise<Buffer>>,
  { turns, lane }: ListSending,
): AsyncGenerator<Buffer> {
  yield* first;
  for (;;) {
    if (turns.over()) await turns.next(lane);
    const next = rest.next();
    if (next.done) return;
    yield next.value;
  }
}

/** The list without its items. */
function listHead({ form: { view }, resolved, result }: ListSending) {
  const { revision, continue: next, remainingItemCount } = result;
  const metadata = { resourceVersion: String(revision), ...(next ? { continue: next } : {}), remainingItemCount };
  if (view.type === 'table') {
    return { kind: 'Table', apiVersion: 'meta.k8s.io/v1', metadata, columnDefinitions: columnDefinitions(resolved.kind) };
  }
  if (view.type === 'partial') return { kind: 'PartialObjectMetadataList', apiVersion: 'meta.k8s.io/v1', metadata };
  return { kind: `${resolved.kind.kind}List`, apiVersion: apiVersionOf(resolved), metadata };
}

/** Protobuf begins with the length of the whole, so all items are encoded first. Those that are not kept are encoded again. */
async function protobufChunks(options: ListSending): Promise<Iterator<Buffer>> {
  const { result, turns, lane } = options;
  const kept: Buffer[] = [];
  let itemBytes = 0;
  for (const entry of result.entries) {
    if (turns.over()) await turns.next(lane);
    const item = protobufItem(options, entry);
    itemBytes += item.length;
    if (itemBytes <= keptProtobufBytesMax) kept.push(item);
  }

  function* chunks(): Generator<Buffer> {
    const { head, tail } = protobufListFrame(listHead(options), itemBytes);
    const bytes = new ByteBuilder();
    bytes.copy(head, 0, head.length);
    const encoded = consumed(kept);
    for (const entry of consumed(result.entries)) {
      const item = encoded.next().value ?? protobufItem(options, entry);
      bytes.copy(item, 0, item.length);
      if (bytes.length >= chunkBytes) yield bytes.take();
    }
    bytes.copy(tail, 0, tail.length);
    yield bytes.take();
  }
  return chunks();
}

function protobufItem({ form, resolved }: ListSending, { object }: Entry): Buffer {
  if (form.view.type === 'partial') return encodeProtobufItem(partialObject(object) as KubeObject);
  return encodeProtobufItem(parsed(objectJson(resolved, form.reader, fromStorage(resolved, object))));
}

function textChunks(options: ListSending): Iterator<Buffer | Promise<Buffer>> {
  const { form, resolved, result } = options;
  const isTable = form.view.type === 'table';
  const { rowOrder } = resolved.kind;
  const entries = isTable && rowOrder ? result.entries.toSorted((a, b) => rowOrder(a.object, b.object)) : result.entries;

  const chunksOf = form.encoding === 'yaml' || form.pretty ? indentedChunks : compactChunks;
  return chunksOf(options, isTable ? 'rows' : 'items', entries);
}

/** JSON in chunks of slightly more than `chunkBytes`. A short list is one chunk. */
function* compactChunks(options: ListSending, member: string, entries: Entry[]): Generator<Buffer> {
  const bytes = new ByteBuilder();
  bytes.text(`${JSON.stringify(listHead(options)).slice(0, -1)},"${member}":[`);
  let comma = false;
  for (const entry of consumed(entries)) {
    if (comma) bytes.ascii(',');
    comma = true;
    addEntry(bytes, options, entry);
    // A short row may take long, because of a CRD's printer columns.
    if (bytes.length >= chunkBytes || (member === 'rows' && options.turns.over())) yield bytes.take();
  }
  bytes.text(']}\n');
  yield bytes.take();
}

/** YAML or pretty JSON. Each item is encoded as a list of one, for its indentation, and cut out of that. */
function* indentedChunks(options: ListSending, member: string, entries: Entry[]): Generator<Promise<Buffer>> {
  const { form } = options;
  const head = listHead(options);
  if (entries.length === 0) yield encode({ ...head, [member]: [] }, form);

  const [opening, separator, closing] =
    form.encoding === 'yaml' ? [`${member}:\n`, '', ''] : [`{\n  "${member}": [`, ',', '\n  ]\n}\n'];
  const bytes = new ByteBuilder();
  let isFirst = true;
  for (const entry of consumed(entries)) {
    addEntry(bytes, options, entry);
    const list = listOfOne(isFirst ? head : {}, member, parsed(bytes.take()), form);
    const text = isFirst ? list : list.then((all) => all.subarray(opening.length));
    isFirst = false;

    const isLast = entries.length === 0;
    yield isLast
      ? text
      : text.then((all) => Buffer.concat([all.subarray(0, all.length - closing.length), Buffer.from(separator)]));
  }
}

async function listOfOne(head: object, member: string, item: unknown, form: Form): Promise<Buffer> {
  if (isIndentable(item)) return indented({ ...head, [member]: [item] }, form);

  const frame = await indented({ ...head, [member]: [0] }, form);
  const at = frame.lastIndexOf('0');
  return Buffer.concat([frame.subarray(0, at), Buffer.from(oneLine(item)), frame.subarray(at + 1)]);
}

function addEntry(bytes: ByteBuilder, { form: { view, reader }, resolved, nowMs }: ListSending, entry: Entry): void {
  if (view.type === 'table') addRow(bytes, resolved, entry, { include: view.include, reader, nowMs });
  else if (view.type === 'partial') addPartial(bytes, entry);
  else if (view.type === 'network') bytes.text(networkJson(entry, view.namesOnly));
  else addObject(bytes, resolved, reader, entry);
}

interface RowOptions {
  include: IncludeObject;
  reader: Reader;
  nowMs: number;
}

function addRow(bytes: ByteBuilder, resolved: ResolvedKind, entry: Entry, { include, reader, nowMs }: RowOptions): void {
  bytes.text(`{"cells":${JSON.stringify(rowCells(resolved, entry.object, nowMs))}`);
  if (include !== 'None') bytes.ascii(',"object":');
  if (include === 'Metadata') addPartial(bytes, entry);
  else if (include === 'Object') addObject(bytes, resolved, reader, entry);
  bytes.ascii('}');
}

/** The whole object, with its stored bytes copied where possible. */
function addObject(bytes: ByteBuilder, resolved: ResolvedKind, reader: Reader, entry: Entry): void {
  const { record } = entry;
  if (!record || !copiesStored(resolved, reader)) {
    const json = objectJson(resolved, reader, fromStorage(resolved, entry.object));
    bytes.copy(json, 0, json.length);
    return;
  }
  const value = asBuffer(record.value);
  let from = metadataStart(value);
  bytes.copy(value, 0, from);
  bytes.ascii(revisionMember(record.modRevision));
  for (const { start, end, text } of editsFor(resolved, reader, record)) {
    bytes.copy(value, from, start);
    bytes.ascii(text);
    from = end;
  }
  bytes.copy(value, from, value.length);
}

/** Only the metadata, cut out of the stored bytes: encoding it again took half the time of a Table. */
function addPartial(bytes: ByteBuilder, entry: Entry): void {
  const { record } = entry;
  if (!record) {
    bytes.text(JSON.stringify(partialObject(entry.object)));
    return;
  }
  const value = asBuffer(record.value);
  bytes.text(`{"kind":"PartialObjectMetadata","apiVersion":"meta.k8s.io/v1","metadata":{${revisionMember(record.modRevision)}`);
  bytes.copy(value, metadataStart(value), metadataEnd(value) + 1);
  bytes.ascii('}');
}

export async function encode(value: unknown, form: Pick<Form, 'encoding' | 'pretty'>): Promise<Buffer> {
  if (form.encoding === 'protobuf') return encodeProtobuf(value as KubeObject);
  if (form.encoding === 'json' && !form.pretty) return encodeJson(value);
  return isIndentable(value) ? indented(value, form) : Buffer.from(`${oneLine(value)}\n`);
}

async function indented(value: unknown, { encoding }: Pick<Form, 'encoding'>): Promise<Buffer> {
  return encoding === 'yaml' ? Buffer.from(await yamlAside(JSON.stringify(value))) : encodeJson(value, { pretty: true });
}

export const encodeJson = (value: unknown, { pretty = false } = {}): Buffer =>
  Buffer.from(`${JSON.stringify(value, undefined, pretty ? 2 : undefined)}\n`);

export async function sendJson(
  exchange: Exchange,
  code: number,
  value: unknown,
  contentType = 'application/json',
): Promise<void> {
  await exchange.send(code, contentType, encodeJson(value));
}

/** Errors are JSON unless the client requested YAML, or accepts only Protobuf. */
export async function sendStatus(exchange: Exchange, { status }: StatusError): Promise<void> {
  const retryAfter = status.details?.retryAfterSeconds;
  if (retryAfter !== undefined) exchange.setHeader('retry-after', String(retryAfter));
  if (acceptsOnlyProtobuf(exchange)) return exchange.send(status.code, protobufType, encodeProtobuf(status));
  if (!exchange.header('accept').startsWith(yaml)) return sendJson(exchange, status.code, status);
  await exchange.send(status.code, yaml, await encode(status, { encoding: 'yaml', pretty: false }));
}
