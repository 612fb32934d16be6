/** Writes a decrypted tree as sops does with its default settings, or throws UnsupportedForm. Pure. */
import { isUtf8 } from 'node:buffer';
import { type Collection, type Entry, isCollection, isComment, type Scalar, UnsupportedForm } from './tree.ts';
import { doubleQuoted, stringLines } from './yaml-strings.ts';

/** go-yaml writes longer keys in another syntax. */
const keyBytesMax = 128;
/** YAML allows no longer key without a question mark. */
const implicitKeyMax = 1024;
const yamlIndent = 4;

function textOf({ bytes }: Scalar): string {
  if (!isUtf8(bytes)) throw new UnsupportedForm('a value that is not UTF-8');
  return bytes.toString();
}

/** A binary file is stored like a JSON file whose only key is `data`. Undefined for JSON. */
export function binaryOutput({ entries }: Collection, file: string): Buffer | undefined {
  const [only] = entries;
  if (entries.length > 1 || only?.key !== 'data' || isCollection(only.value)) return undefined;
  const { type, bytes } = only.value;
  if (type !== 'str' && type !== 'bytes') return undefined;
  // Without options, sops also goes by the last extension.
  return file.endsWith('.json') ? undefined : bytes;
}

export function dotenvOutput({ entries }: Collection): Buffer {
  const lines = entries.flatMap(({ key, value }) => {
    const { type, bytes } = value as Scalar;
    const text = type === 'str' || type === 'comment' ? bytes.toString('latin1') : yamlLiteral({ type, bytes });
    return [Buffer.from(key === undefined ? '#' : `${key}=`), Buffer.from(`${text.replaceAll('\n', '\\n')}\n`, 'latin1')];
  });
  return Buffer.concat(lines);
}

export const jsonOutput = (root: Collection): Buffer => Buffer.from(`${jsonValue(root, '')}\n`);

function jsonValue(value: Entry['value'], indent: string): string {
  if (!isCollection(value)) return jsonScalar(value);

  const inner = `${indent}\t`;
  const lines = value.entries
    .filter((entry) => !isComment(entry))
    .map((entry) => inner + (entry.key === undefined ? '' : `${jsonString(entry.key)}: `) + jsonValue(entry.value, inner));
  const body = lines.length === 0 ? '' : `\n${lines.join(',\n')}\n${indent}`;
  return value.isList ? `[${body}]` : `{${body}}`;
}

function jsonScalar(value: Scalar): string {
  const text = textOf(value);
  if (value.type === 'str' || value.type === 'time') return jsonString(text);
  return value.type === 'float' && text !== '-0' ? String(Number(text)) : yamlLiteral(value);
}

/** Go also escapes what is unsafe in HTML. */
const jsonString = (text: string) =>
  JSON.stringify(text).replace(/[<>&\u2028\u2029]/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** Unless `isExact`, all strings are quoted, which works for any string. */
export const yamlOutput = (root: Collection, isExact: boolean): string => `${yamlLines(root, 0, isExact).join('\n')}\n`;

function yamlLines({ isList, entries }: Collection, column: number, isExact: boolean): string[] {
  const margin = ' '.repeat(column);
  if (entries.length === 0) return [margin + (isList ? '[]' : '{}')];
  if (entries.every(isComment)) throw new UnsupportedForm('a map or list with nothing but comments');
  // sops may turn it into an item.
  if (isList && entries.some((one) => isComment(one) && textOf(one.value as Scalar) === ''))
    throw new UnsupportedForm('an empty comment in a list');

  const inner = isList ? column + 2 : column + yamlIndent - (column % yamlIndent);
  return entries.flatMap(({ key, value, isInline }, index) => {
    if (isInline) return [];
    if (isComment({ value })) return [`${margin}#${textOf(value as Scalar)}`];

    const start = margin + (key === undefined ? '-' : keyPrefix(yamlKey(key, isExact), margin));
    if (isCollection(value)) {
      const lines = yamlLines(value, inner, isExact);
      if (!isList && value.entries.length > 0) return [start, ...lines];

      // The comments at the start of an item go before its dash.
      const count = value.entries.findIndex((one) => one.isInline || !isComment(one));
      if (count > 0 && index > 0 && isComment(entries[index - 1]!))
        throw new UnsupportedForm('comments both before a list item and on its first entry');
      const comments = lines.splice(0, count).map((line) => margin + line.slice(inner));
      return [...comments, `${start} ${lines[0]?.slice(inner)}`, ...lines.slice(1)];
    }

    const before = entries[index - 1];
    const comment = before?.isInline ? ` #${textOf(before.value as Scalar)}` : '';
    const [first, ...rest] = yamlScalar(value, inner - column !== yamlIndent, isExact);
    return [`${start} ${first}${comment}`, ...rest.map((line) => line && ' '.repeat(inner) + line)];
  });
}

const keyPrefix = (key: string, margin: string) => (key.length < implicitKeyMax ? `${key}:` : `? ${key}\n${margin}:`);

function yamlKey(key: string, isExact: boolean): string {
  if (key === '<<') return '!!merge <<';
  if (!isExact) return doubleQuoted(key);

  const isSimple = Buffer.byteLength(key) <= keyBytesMax && !/[\n\r\x85]/.test(key);
  const text = isSimple ? stringLines(key, false)?.[0] : undefined;
  if (text === undefined) throw new UnsupportedForm(`a key of several lines or more than ${keyBytesMax} bytes`);
  return text;
}

function yamlScalar(value: Scalar, isInList: boolean, isExact: boolean): string[] {
  if (value.type !== 'str') return [yamlLiteral(value)];
  const lines = isExact ? stringLines(textOf(value), isInList) : [doubleQuoted(textOf(value))];
  if (!lines) throw new UnsupportedForm('a string with unusual whitespace, such as several lines that start with a tab');
  return lines;
}

function yamlLiteral(value: Scalar): string {
  const text = textOf(value);
  // Neither the cipher nor the MAC covers the type.
  if (!/^[\w.:+-]*$/.test(text)) throw new UnsupportedForm('a value that does not match its type');

  switch (value.type) {
    case 'null':
      return 'null';
    case 'bool':
      return text.toLowerCase();
    case 'int':
    case 'time':
      return text;
    case 'float':
      return yamlFloat(text);
    default:
      throw new UnsupportedForm('a value of an unknown type');
  }
}

/** Go's format `g`. */
function yamlFloat(text: string): string {
  const number = Number(text);
  if (!Number.isFinite(number)) return text.toLowerCase().replace(/\+?(inf|nan)/, '.$1');
  const isShort = number === 0 || (Math.abs(number) >= 1e-4 && Math.abs(number) < 1e6);
  return isShort ? text : number.toExponential().replace(/(?<=e[-+])\d$/, '0$&');
}
