/** Reads the constants that the manual states. Most are private to their module, so they are read from its source. */
import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { periodMs } from '../../src/machinery/settings/schema-check.ts';

/** A reference: `FILE:NAME`, `FILE:OBJECT.NAME` or `FILE:"TEXT"`. */
const reference = /([a-z][\w/-]*):(?:"([^"]+)"|([\w.]+))/g;
const arithmetic = /^[\d\s.+\-*/()<]+$/;

function calculate(expression: string): number {
  const value: unknown = arithmetic.test(expression) ? runInNewContext(expression) : undefined;
  if (typeof value !== 'number' || !Number.isFinite(value)) throw new Error(`not a number: ${expression}`);
  return value;
}

/** The value of a constant or property, which may use other constants of the same source. It must be defined exactly once. */
export function constantIn(source: string, path: string): number {
  const [name = '', ...properties] = path.split('.');
  const definition = properties.length
    ? `const ${name}\\b[^=\\n]*= \\{${properties.map((property) => `[^;]*?\\b${property}: `).join('')}([^,}\\n]+)`
    : `(?:const|readonly) ${name}(?:: number)? = ([^;]+);`;
  const found = [...source.matchAll(new RegExp(definition, 'g'))];
  if (found.length !== 1) throw new Error(`${found.length} definitions of ${path}`);
  const expression = (found[0]?.[1] ?? '').replace(/(?<=\d)_(?=\d)/g, '');
  return calculate(expression.replace(/\b[a-z]\w*/gi, (other) => `(${constantIn(source, other)})`));
}

/** The first number after a text, for a value without a name, such as a line of HAProxy's configuration. */
export function numberAfter(source: string, text: string): number {
  const parts = source.split(text);
  if (parts.length !== 2) throw new Error(`${parts.length - 1} occurrences of "${text}"`);
  return calculate((/\d[\d_]*(?: \* \d+ \*\* \d+)?/.exec(parts[1] ?? '')?.[0] ?? '').replaceAll('_', ''));
}

interface Schema {
  properties?: Record<string, Schema>;
  items?: Schema;
  default?: number | string;
  maximum?: number;
}

/** The default or maximum of a configuration key. A period such as `7d` is in milliseconds, and a CIDR gives its prefix length. */
function configured(key: string, field: 'default' | 'maximum'): number {
  let schema = JSON.parse(readFileSync('cluster-config/schema.json', 'utf8')) as Schema | undefined;
  for (const part of key.split('.')) schema = (schema?.items ?? schema)?.properties?.[part];
  const value = schema?.[field];
  const number = typeof value === 'string' ? (periodMs(value) ?? Number(value.split('/')[1])) : value;
  if (!number) throw new Error(`the key has no numeric ${field}`);
  return number;
}

function resolve(file: string, text: string | undefined, path: string): number {
  if (file === 'default' || file === 'maximum') return configured(path, file);
  const source = readFileSync(`src/${file}.ts`, 'utf8');
  return text === undefined ? constantIn(source, path) : numberAfter(source, text);
}

/** Evaluates arithmetic over references. FILE is below src and has no extension; `default:KEY` and `maximum:KEY` name configuration keys. */
export function evaluate(expression: string): number {
  if (!expression.match(reference)) throw new Error(`${expression} names no constant`);
  return calculate(
    expression.replace(reference, (whole: string, file: string, text: string | undefined, path: string) => {
      try {
        return `(${resolve(file, text, path)})`;
      } catch (cause) {
        throw new Error(`cannot read ${whole}: ${(cause as Error).message}`, { cause });
      }
    }),
  );
}
