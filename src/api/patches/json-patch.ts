/**
 * JSON patch (RFC 6902) with JSON pointers (RFC 6901), like kube-apiserver: `replace` adds missing map members, and indexes may
 * be negative. Implemented here because its limits and errors are part of the API: neither many operations nor repeated copies
 * may exhaust the server.
 */

import { isDeepStrictEqual } from 'node:util';
import { setOwnProperty } from '../../lib/collections/own-property.ts';
import { checkDepth, jsonDepthMax, tooDeepText } from '../../machinery/bodies/depth.ts';
import { bodyValuesMax, countValues, overLimit } from '../../machinery/bodies/value-count.ts';
import { decoderWords } from '../../machinery/schemas/type-errors.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { badRequest, failure } from '../../machinery/values/status.ts';

/** A longer patch gets 413. */
const operationsMax = 10_000;
/** The total size of copied values as JSON, as large as a request body may be. More get 422. */
const copiedBytesMax = 3 * 1024 * 1024;

/** A longer pointer gets 400, since no object is that deep. */
const segmentsMax = jsonDepthMax + 1;

/** Inserting or removing a list item moves those behind it. A patch that moves more in all gets 413. */
const shiftedMax = 25_000_000;

type Container = Record<string, unknown> | unknown[];

/** Missing members are reported when the operation is applied. */
interface Operation {
  op?: string | null;
  path?: string | null;
  from?: string | null;
  value?: unknown;
}

const textFields = ['op', 'path', 'from'] as const;

function decode(operations: unknown): Operation[] {
  if (!Array.isArray(operations)) throw badRequest('a JSON patch is a list of operations');
  if (operations.length > operationsMax) {
    const message = `The allowed maximum operations in a JSON patch is ${operationsMax}, got ${operations.length}`;
    throw failure(413, 'RequestEntityTooLarge', message);
  }
  return operations.map((operation: unknown) => {
    const refuse = (value: unknown, goType: string, goPath: string) =>
      badRequest(
        `error decoding patch: ${decoderWords.mismatch({ value, goType, form: 'plain', struct: 'jsonPatchOp', goPath })}`,
      );
    if (operation === null) return {};
    if (typeof operation !== 'object' || Array.isArray(operation)) throw refuse(operation, 'handlers.jsonPatchOp', '');
    const fields = operation as Record<string, unknown>;
    for (const name of textFields) {
      if (fields[name] != null && typeof fields[name] !== 'string') throw refuse(fields[name], 'string', name);
    }
    return operation as Operation;
  });
}

/** An operation that cannot be applied, with kube-apiserver's message. */
export class PatchError extends Error {}

/** A `test` operation that found another value. */
export class FailedTest extends PatchError {}

const wrapped = (what: string, cause: string) => new PatchError(`${what}: ${cause}`);
const missing = (what: string) => wrapped(what, 'missing value');

/** A negative index counts from the end. Undefined when it is out of range. */
function indexIn({ length }: { length: number }, segment: string): number | undefined {
  const at = /^[+-]?\d{1,15}$/.test(segment) ? Number(segment) : length;
  if (at >= length || at < -length) return undefined;
  return at < 0 ? at + length : at;
}

function indexOf(list: { length: number }, segment: string): number {
  const at = indexIn(list, segment);
  if (at !== undefined) return at;
  if (!/^[+-]?\d+$/.test(segment)) throw wrapped(`strconv.Atoi: parsing ${JSON.stringify(segment)}`, 'invalid syntax');
  throw wrapped(`Unable to access invalid index: ${Number(segment)}`, 'invalid index referenced');
}

function getIn(container: Container, segment: string): unknown {
  if (Array.isArray(container)) return container[indexOf(container, segment)];
  return Object.hasOwn(container, segment) ? container[segment] : undefined;
}

function addTo(container: Container, segment: string, value: unknown): void {
  if (!Array.isArray(container)) setOwnProperty(container, segment, value);
  else if (segment === '-') container.push(value);
  else container.splice(indexOf({ length: container.length + 1 }, segment), 0, value);
}

function removeFrom(container: Container, segment: string): void {
  if (Array.isArray(container)) container.splice(indexOf(container, segment), 1);
  else if (!Object.hasOwn(container, segment)) throw missing(`Unable to remove nonexistent key: ${segment}`);
  else delete container[segment];
}

const unescaped = (segment: string) => (segment.includes('~') ? segment.replaceAll('~1', '/').replaceAll('~0', '~') : segment);

/** Runs `action` and adds `what` to its error. */
function during<T>(what: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw error instanceof PatchError ? wrapped(what, error.message) : error;
  }
}

class Document {
  root: object;
  #copiedBytes = 0;
  #copiedValues = 0;
  #shifted = 0;

  constructor(root: object) {
    this.root = root;
  }

  /** The container of `pointer` and the last segment. The whole document has no container. */
  #locate(pointer: string): { container: Container; segment: string } | undefined {
    const segments = pointer
      .split('/', segmentsMax + 2)
      .slice(1)
      .map(unescaped);
    if (segments.length > segmentsMax) throw badRequest(tooDeepText);
    const last = segments.pop();
    let container = this.root as Container;
    for (const segment of segments) {
      const found = !Array.isArray(container) || indexIn(container, segment) !== undefined;
      const next = found && getIn(container, segment);
      if (typeof next !== 'object' || next === null) return undefined;
      container = next as Container;
    }
    return last === undefined ? undefined : { container, segment: last };
  }

  #countShifted(container: Container, segment: string): void {
    if (!Array.isArray(container)) return;
    this.#shifted += container.length - (indexIn(container, segment) ?? container.length);
    if (this.#shifted > shiftedMax) throw overLimit('the patch', shiftedMax, 'moves of list items');
  }

  #addTo(container: Container, segment: string, value: unknown): void {
    this.#countShifted(container, segment);
    addTo(container, segment, value);
  }

  #removeFrom(container: Container, segment: string): void {
    this.#countShifted(container, segment);
    removeFrom(container, segment);
  }

  add(path: string, value: unknown): void {
    const location = this.#locate(path);
    if (!location) throw missing(`add operation does not apply: doc is missing path: ${JSON.stringify(path)}`);
    during(`error in add for path: '${path}'`, () => this.#addTo(location.container, location.segment, value));
  }

  remove(path: string): void {
    const location = this.#locate(path);
    if (!location) throw missing(`remove operation does not apply: doc is missing path: ${JSON.stringify(path)}`);
    during(`error in remove for path: '${path}'`, () => this.#removeFrom(location.container, location.segment));
  }

  /** A missing map member is added. */
  replace(path: string, value: unknown): void {
    if (path === '') {
      if (typeof value === 'object' && value !== null) this.root = value;
      return;
    }
    const location = this.#locate(path);
    if (!location) throw missing(`replace operation does not apply: doc is missing path: ${path}`);
    const { container, segment } = location;
    if (Array.isArray(container)) {
      const at = indexIn(container, segment);
      if (at === undefined) throw missing(`replace operation does not apply: doc is missing key: ${path}`);
      container[at] = value;
    } else setOwnProperty(container, segment, value);
  }

  move(from: string, path: string): void {
    const source = this.#locate(from);
    if (!source) throw missing(`move operation does not apply: doc is missing from path: ${from}`);
    const value = during(`error in move for path: '${source.segment}'`, () => {
      const moved = getIn(source.container, source.segment);
      this.#removeFrom(source.container, source.segment);
      return moved;
    });
    const target = this.#locate(path);
    if (!target) throw missing(`move operation does not apply: doc is missing destination path: ${path}`);
    during(`error in move for path: '${path}'`, () => this.#addTo(target.container, target.segment, value));
  }

  copy(from: string, path: string): void {
    const source = this.#locate(from);
    if (!source) throw missing(`copy operation does not apply: doc is missing from path: ${from}`);
    const value = during(`error in copy for from: '${from}'`, () => getIn(source.container, source.segment)) ?? null;
    const target = this.#locate(path);
    if (!target) throw missing(`copy operation does not apply: doc is missing destination path: ${path}`);
    checkDepth(value);
    this.#copiedValues += countValues(value).values;
    if (this.#copiedValues > bodyValuesMax) throw overLimit('the patch', bodyValuesMax, 'copied values');
    this.#copiedBytes += JSON.stringify(value).length;
    if (this.#copiedBytes > copiedBytesMax) {
      const size = `the accumulated size increase of copy is ${this.#copiedBytes}, exceeding the limit ${copiedBytesMax}`;
      throw new PatchError(`Unable to complete the copy, ${size}`);
    }
    during('error while adding value during copy', () => this.#addTo(target.container, target.segment, copyJson(value)));
  }

  test(path: string, wanted: unknown): void {
    const location = this.#locate(path);
    if (!location && path !== '') throw missing(`test operation does not apply: is missing path: ${path}`);
    const value = location
      ? during(`error in test for path: '${path}'`, () => getIn(location.container, location.segment))
      : this.root;
    if (!isDeepStrictEqual(value ?? null, wanted)) throw new FailedTest(`testing value ${path} failed: test failed`);
  }
}

function apply(document: Document, { op, path, from, value = null }: Operation): void {
  const needed = (pointer: string | null | undefined, name: string) => {
    if (pointer == null) throw missing(`${op} operation failed to decode ${name}`);
    return pointer;
  };
  switch (op) {
    case 'add':
      document.add(needed(path, 'path'), copyJson(value));
      break;
    case 'remove':
      document.remove(needed(path, 'path'));
      break;
    case 'replace':
      document.replace(needed(path, 'path'), copyJson(value));
      break;
    case 'copy':
      document.copy(needed(from, 'from'), needed(path, 'path'));
      break;
    case 'move':
      document.move(needed(from, 'from'), needed(path, 'path'));
      break;
    case 'test':
      document.test(needed(path, 'path'), value);
      break;
    default:
      throw new PatchError(`Unexpected kind: ${op ?? 'unknown'}`);
  }
}

/**
 * Returns a patched copy. Throws PatchError when the patch does not apply, StatusError 400 (malformed, nested too deeply) or 413 (too
 * large).
 */
export function applyJsonPatch(object: object, operations: unknown): object {
  const decoded = decode(operations);
  checkDepth(operations);
  const document = new Document(copyJson(object));
  for (const operation of decoded) apply(document, operation);
  if (Array.isArray(document.root)) throw new PatchError('the result is not an object');
  checkDepth(document.root);
  return document.root;
}
