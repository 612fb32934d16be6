/** Checks the types of a custom resource's fields. Each reader returns its input unless it has to change it. Pure. */
import { RoutingError } from './errors.ts';
import { isMapping, textIn } from './values.ts';

/** Throws RoutingError, which names `path`. Undefined leaves the field out. */
export type FieldType = (value: unknown, path: string) => unknown;

function refuse(path: string, wanted: string): never {
  throw new RoutingError('InvalidValue', `${path} must be ${wanted}`);
}

export const anything: FieldType = (value) => value;

/** YAML reads a name of digits as a number. */
export const text: FieldType = (value, path) => textIn(value) ?? refuse(path, 'a string');

export const flag: FieldType = (value, path) => (typeof value === 'boolean' ? value : refuse(path, 'true or false'));

export const oneOf =
  (...allowed: unknown[]): FieldType =>
  (value, path) =>
    allowed.includes(value) ? value : refuse(path, `one of ${allowed.join(', ')}`);

export const whole =
  (min = 0, max = 2 ** 31 - 1): FieldType =>
  (value, path) =>
    typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
      ? value
      : refuse(path, `a whole number from ${min} to ${max}`);

export const listOf =
  (item: FieldType): FieldType =>
  (value, path) => {
    // A template that renders nothing.
    if (value === '') return undefined;
    if (!Array.isArray(value)) return refuse(path, 'a list');

    const items = value.map((one, index) => item(one, `${path}[${index}]`));
    return items.every((one, index) => one === value[index]) ? value : items;
  };

export const mapOf =
  (item: FieldType): FieldType =>
  (value, path) => {
    if (!isMapping(value)) return refuse(path, 'a mapping');

    const entries = Object.entries(value).map(([key, one]) => [key, item(one, `${path}.${key}`)] as const);
    return entries.every(([key, one]) => one === value[key]) ? value : Object.fromEntries(entries);
  };

/** Fields whose name ends in `!` are required. Null is unset. Other fields stay as they are. */
export function mapping(fields: Record<string, FieldType>): FieldType {
  const known = Object.entries(fields).map(([key, read]) => ({
    name: key.replace(/!$/, ''),
    isRequired: key.endsWith('!'),
    read,
  }));

  return (value, path) => {
    if (!isMapping(value)) return refuse(path, 'a mapping');

    let result = value;
    for (const { name, isRequired, read } of known) {
      const at = path ? `${path}.${name}` : name;
      const found = value[name] == null ? undefined : read(value[name], at);
      if (found === undefined && isRequired) refuse(at, 'set');
      if (found !== value[name]) result = { ...result, [name]: found };
    }
    return result;
  };
}
