/** Parses the JSON files that Kontiki stores. docs/contributing/stored-files.md lists them with their readers. Pure. */
import { isObject, tryParse } from '../collections/json.ts';
import { KontikiError, tolerating } from '../errors.ts';
import type { Shape } from './shape.ts';

export interface FileFormat {
  /** Must accept what every release has written. */
  shape: Shape;
  /** What the user does about a damaged file, or what Kontiki does without it. */
  fix: string;
  /** The field with the format's number, and the highest one that this release reads. Default: `format`, 1. */
  version?: { field: string; max: number };
  /** Replaces JSON.parse. */
  parse?: (text: string) => unknown;
}

export class StoredFileError extends KontikiError<'FileDamaged' | 'NewerFormat'> {
  readonly problem: string;
  readonly fix: string;

  constructor(code: StoredFileError['code'], file: string, problem: string, fix: string) {
    super(code, `${problem}; ${fix}`, { file });
    this.problem = problem;
    this.fix = fix;
  }
}

/** Throws StoredFileError. Only a missing file, whose `text` is undefined, gives undefined. */
export function parseStored<T>(file: string, text: string, format: FileFormat): T;
export function parseStored<T>(file: string, text: string | undefined, format: FileFormat): T | undefined;
export function parseStored<T>(file: string, text: string | undefined, format: FileFormat): T | undefined {
  if (text === undefined) return undefined;
  const { shape, fix, version = { field: 'format', max: 1 }, parse = JSON.parse } = format;
  const damaged = (why: string) => new StoredFileError('FileDamaged', file, `${file} is damaged: ${why}`, fix);

  let value: unknown;
  try {
    value = parse(text);
  } catch {
    // The parser's message is left out, since it may quote a private key.
    throw damaged(/^[\s\0]*$/.test(text) ? 'it is empty' : 'it is not valid JSON');
  }

  // A newer format may have any shape.
  const found = isObject(value) ? value[version.field] : undefined;
  if (typeof found === 'number' && found > version.max) {
    const problem = `${file} has format ${found}, but this version reads formats up to ${version.max}`;
    throw new StoredFileError('NewerFormat', file, problem, 'use the version of Kontiki that wrote it, or a newer one');
  }

  const mismatch = shape(value, '');
  if (mismatch) throw damaged(mismatch);
  return value as T;
}

/** For a file whose loss needs no action, such as one that is not synced: a damaged one counts as missing. */
export function parseDisposable<T>(text: string | undefined, shape: Shape): T | undefined {
  const value = text === undefined ? undefined : tryParse(text);
  return shape(value, '') === undefined ? (value as T) : undefined;
}

/** For callers that must work despite a damaged file. Say at the call why that is safe. */
export const unlessDamaged = <T>(read: () => T): T | undefined => tolerating(['FileDamaged'], read);
