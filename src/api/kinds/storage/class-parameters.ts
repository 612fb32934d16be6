/** Shared by StorageClasses and VolumeAttributesClasses: the driver name and its opaque parameters. */
import { isQualifiedName } from '../../../machinery/values/names.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { bytesOf, checkName, invalidValue, notPermitted, tooLong } from '../../objects/field-errors.ts';

const countMax = 512;
const sizeMax = 256 << 10;

export function validateDriver(path: string, name: string | undefined): FieldError[] {
  return checkName(path, name?.toLowerCase(), isQualifiedName);
}

export function validateParameters(parameters: Record<string, string> = {}): FieldError[] {
  const entries = Object.entries(parameters);
  if (entries.length > countMax) {
    return [{ type: 'TooLong', field: 'parameters', detail: `may not have more than ${countMax} entries` }];
  }
  const errors = '' in parameters ? [invalidValue('parameters', '', 'field can not be empty.')] : [];
  const size = entries.reduce((sum, [key, value]) => sum + bytesOf(key) + bytesOf(value), 0);
  return size > sizeMax ? [...errors, tooLong('parameters', sizeMax)] : errors;
}

/** An error for each of the fields that has changed. */
export function forbidUpdates<T extends object>(next: T, previous: T, fields: (keyof T & string)[]): FieldError[] {
  const fieldValue = (object: T, field: keyof T) => (field === 'parameters' ? (object[field] ?? {}) : object[field]);
  const changed = fields.filter((field) => !sameJson(fieldValue(next, field), fieldValue(previous, field)));
  return changed.map((field) => notPermitted(field, `updates to ${field} are forbidden.`));
}
