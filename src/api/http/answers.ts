/** Encodes objects, lists and errors in the form that the client requested. Stored JSON is copied, not encoded again. */

import { stringify as stringifyYaml } from 'yaml';
import { asBuffer } from '../../lib/bytes.ts';
import type { Turns } from '../../lib/turns.ts';
import { readJson } from '../../machinery/bodies/exact-json.ts';
import { networkPart } from '../../machinery/network/network-part.ts';
import type { StatusError } from '../../machinery/status.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { apiVersionOf, isStorageVersion, type ResolvedKind } from '../objects/kind-table.ts';
import { fromStorage, metadataEnd, metadataStart, revisionMember, withRevision } from '../objects/stored-objects.ts';
import type { Entry, ListAnswer } from '../reads/read.ts';
import { columnDefinitions, type IncludeObject, partialObject, rowCells, shownAs, table, tableRow } from '../reads/table.ts';
import type { Exchange } from '../requests/exchange.ts';
import type { Outcome } from '../requests/types.ts';
import { ByteBuilder } from './byte-builder.ts';
import type { Form } from './negotiation.ts';
import { networkJson } from './network-json.ts';

/** Lists up to this size are sent in one piece, with a Content-Length. */
const wholeBytesMax = 256 * 1024;
const chunkBytes = 64 * 1024;
const yaml = 'application/yaml';

/** One object. `json` is its encoding in the form 'plain', and `stored` nearly so; with one of them `object` is used for other forms only. */
export interface ObjectAnswer extends Pick<Outcome, 'object' | 'stored'> {
  readonly json?: Buffer;
}

const plainJson = ({ stored, json }: ObjectAnswer) => (stored ? withRevision(stored.value, stored.revision) : json);

export async function sendObject(
  exchange: Exchange,
  options: { form: Form; resolved: ResolvedKind; code: number; answer: ObjectAnswer; nowMs: number },
): Promise<void> {
  const { form, resolved, code, answer, nowMs } = options;
  const json = form.view.type === 'plain' && form.encoding === 'json' && !form.pretty ? plainJson(answer) : undefined;
  if (json) return exchange.send(code, form.contentType, json);
  const { object } = answer;
  if (form.view.type === 'plain' || object.kind === 'Status') {
    return exchange.send(code, form.contentType, encode(object, form));
  }
  const one = object as KubeObject;
  if (form.view.type === 'partial') return exchange.send(code, form.contentType, encode(partialObject(one), form));
  if (form.view.type === 'network') {
    return exchange.send(code, form.contentType, encode(networkPart(one, form.view.namesOnly), form));
  }
  const { resourceVersion } = one.metadata;
  const as = shownAs(resolved, one);
  const shown = table(as.kind, { resourceVersion }, [tableRow(as, one, form.view.include, nowMs)]);
  return exchange.send(code, form.contentType, encode(shown, form));
}

interface ListSending {
  form: Form;
  resolved: ResolvedKind;
  answer: ListAnswer;
  nowMs: number;
  turns: Turns;
  lane?: string | undefined;
}

export async function sendList(exchange: Exchange, options: ListSending): Promise<void> {
  const { form } = options;
  const chunks = listChunks(options);
  if (form.encoding === 'yaml' || form.pretty) {
    const whole = readJson(Buffer.concat([...chunks]).toString('utf8'));
    return exchange.send(200, form.contentType, encode(whole, form));
  }
  const first: Buffer[] = [];
  let length = 0;
  for (let next = chunks.next(); !next.done; next = chunks.next()) {
    first.push(next.value);
    length += next.value.length;
    if (length > wholeBytesMax) return exchange.stream(200, form.contentType, politely(first, chunks, options));
  }
  return exchange.send(200, form.contentType, first.length === 1 ? (first[0] as Buffer) : Buffer.concat(first, length));
}

/** Sends the first buffers, then the rest, and yields to other work in between. */
async function* politely(first: Buffer[], rest: Iterator<Buffer>, { turns, lane }: ListSending): AsyncGenerator<Buffer> {
  yield* first;
  for (;;) {
    if (turns.over()) await turns.next(lane);
    const next = rest.next();
    if (next.done) return;
    yield next.value;
  }
}

/** A list in chunks of slightly more than `chunkBytes`. A short list is one chunk. */
function* listChunks(options: {
  form: Form;
  resolved: ResolvedKind;
  answer: ListAnswer;
  nowMs: number;
}): Generator<Buffer, undefined> {
  const { form, resolved, answer, nowMs } = options;
  const { view } = form;
  const { revision, continue: next, remainingItemCount } = answer;
  const metadata = { resourceVersion: String(revision), ...(next ? { continue: next } : {}), remainingItemCount };
  const tables = view.type === 'table';
  const head = tables
    ? { kind: 'Table', apiVersion: 'meta.k8s.io/v1', metadata, columnDefinitions: columnDefinitions(resolved.kind) }
    : view.type === 'partial'
      ? { kind: 'PartialObjectMetadataList', apiVersion: 'meta.k8s.io/v1', metadata }
      : { kind: `${resolved.kind.kind}List`, apiVersion: apiVersionOf(resolved), metadata };
  const stored = isStorageVersion(resolved);
  const bytes = new ByteBuilder();
  bytes.text(`${JSON.stringify(head).slice(0, -1)},"${tables ? 'rows' : 'items'}":[`);
  let comma = false;
  const { rowOrder } = resolved.kind;
  const entries = tables && rowOrder ? answer.entries.toSorted((a, b) => rowOrder(a.object, b.object)) : answer.entries;
  for (const entry of entries) {
    if (comma) bytes.ascii(',');
    comma = true;
    if (view.type === 'table') addRow(bytes, resolved, entry, { include: view.include, nowMs });
    else if (view.type === 'partial') addPartial(bytes, entry);
    else if (view.type === 'network') bytes.text(networkJson(entry, view.namesOnly));
    else if (stored) addStored(bytes, entry);
    else bytes.text(JSON.stringify(fromStorage(resolved, entry.object)));
    if (bytes.length >= chunkBytes) yield bytes.take();
  }
  bytes.text(']}\n');
  yield bytes.take();
}

interface RowOptions {
  include: IncludeObject;
  nowMs: number;
}

function addRow(bytes: ByteBuilder, resolved: ResolvedKind, entry: Entry, { include, nowMs }: RowOptions): void {
  bytes.text(`{"cells":${JSON.stringify(rowCells(resolved, entry.object, nowMs))}`);
  if (include !== 'None') bytes.ascii(',"object":');
  if (include === 'Metadata') addPartial(bytes, entry);
  else if (include === 'Object') {
    if (isStorageVersion(resolved)) addStored(bytes, entry);
    else bytes.text(JSON.stringify(fromStorage(resolved, entry.object)));
  }
  bytes.ascii('}');
}

/** The object, with its stored bytes copied. */
function addStored(bytes: ByteBuilder, { record, made }: Entry): void {
  if (!record) {
    bytes.text(JSON.stringify(made));
    return;
  }
  const value = asBuffer(record.value);
  const cut = metadataStart(value);
  bytes.copy(value, 0, cut);
  bytes.ascii(revisionMember(record.modRevision));
  bytes.copy(value, cut, value.length);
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

export function encode(value: unknown, form: Pick<Form, 'encoding' | 'pretty'>): Buffer {
  // Clients read YAML 1.1, where a plain `yes` is a boolean and a plain date is not a string. So strings are quoted.
  if (form.encoding === 'yaml') return Buffer.from(stringifyYaml(value, { aliasDuplicateObjects: false, compat: 'yaml-1.1' }));
  return Buffer.from(`${form.pretty ? JSON.stringify(value, undefined, 2) : JSON.stringify(value)}\n`);
}

export async function sendJson(
  exchange: Exchange,
  code: number,
  value: unknown,
  contentType = 'application/json',
): Promise<void> {
  await exchange.send(code, contentType, encode(value, { encoding: 'json', pretty: false }));
}

/** Errors are JSON unless the client asked for YAML. */
export async function sendStatus(exchange: Exchange, { status }: StatusError): Promise<void> {
  const retryAfter = status.details?.retryAfterSeconds;
  if (retryAfter !== undefined) exchange.setHeader('retry-after', String(retryAfter));
  if (!exchange.header('accept').startsWith(yaml)) return sendJson(exchange, status.code, status);
  await exchange.send(status.code, yaml, encode(status, { encoding: 'yaml', pretty: false }));
}
