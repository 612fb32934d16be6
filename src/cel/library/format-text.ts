/** `"%s has %d".format([name, count])`, with the clauses s, d, f, e, b, x, X and o. */
import { countSteps } from '../../lib/step-limit.ts';
import { costExceeded } from '../budget.ts';
import { CelError, evaluationError } from '../errors.ts';
import {
  CelDuration,
  CelList,
  CelMap,
  CelOpaque,
  CelOptional,
  CelTimestamp,
  CelUint,
  type CelValue,
  typeNameOf,
} from '../values.ts';
import { textOf } from './text-forms.ts';

/** The longest string that a call can create, in UTF-16 units. */
export const textSizeMax = 10 * 1024 * 1024;
const precisionMax = 1000;
const precisionUsual = 6;

export const tooLarge = () => new CelError('CallCost', costExceeded);

export function bounded(text: string): string {
  if (text.length > textSizeMax) throw tooLarge();
  return text;
}

/** Throws CelError when a value does not match its clause. */
export function formatted(format: string, values: readonly CelValue[]): string {
  let text = '';
  let index = 0;
  let at = 0;
  while (at < format.length) {
    const percent = format.indexOf('%', at);
    if (percent < 0) return bounded(text + format.slice(at));
    text += format.slice(at, percent);
    if (format[percent + 1] === '%') {
      text += '%';
      at = percent + 2;
      continue;
    }
    if (percent + 1 >= format.length) throw evaluationError('unexpected end of string');
    if (index >= values.length) throw evaluationError(`index ${index} out of range`);
    const clause = /^(?:\.(\d*))?(.)/u.exec(format.slice(percent + 1, percent + 24));
    const letter = clause?.[2] ?? '';
    const precision = clause?.[1] === undefined ? precisionUsual : Number(clause[1] || 0);
    if (precision > precisionMax) {
      throw evaluationError(
        `could not parse formatting clause: error while parsing precision: precision ${precision} exceeds maximum allowed precision ${precisionMax}`,
      );
    }
    const added = clauseText(letter, precision, values[index++] as CelValue);
    countSteps(200 + added.length);
    text = bounded(text + added);
    at = percent + 1 + (clause?.[0].length ?? 1);
  }
  return bounded(text);
}

function refused(problem: string, value: CelValue): never {
  throw evaluationError(`error during formatting: ${problem}, was given ${typeNameOf(value)}`);
}

const integer = (value: CelValue) => (typeof value === 'bigint' ? value : value instanceof CelUint ? value.value : undefined);

function clauseText(letter: string, precision: number, value: CelValue): string {
  const whole = integer(value);
  switch (letter) {
    case 's':
      return plain(value);
    case 'd':
      return String(whole ?? refused('decimal clause can only be used on integers', value));
    case 'f':
      return floating(value, 'fixed-point', (number) =>
        number.toFixed(Math.min(precision, 100)).replace(/^(-?\d+)/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ',')),
      );
    case 'e':
      return floating(value, 'scientific', (number) => scientific(number.toExponential(Math.min(precision, 100))));
    case 'b':
      if (typeof value === 'boolean') return value ? '1' : '0';
      return whole?.toString(2) ?? refused('only integers and bools can be formatted as binary', value);
    case 'x':
    case 'X': {
      const hex = hexadecimal(value);
      return letter === 'X' ? hex.toUpperCase() : hex;
    }
    case 'o':
      return whole?.toString(8) ?? refused('octal clause can only be used on integers', value);
    default:
      throw evaluationError(`could not parse formatting clause: unrecognized formatting clause "${letter}"`);
  }
}

function hexadecimal(value: CelValue): string {
  if (typeof value === 'string' || value instanceof Uint8Array) return Buffer.from(value as string).toString('hex');
  return integer(value)?.toString(16) ?? refused('only integers, byte buffers, and strings can be formatted as hex', value);
}

function floating(value: CelValue, clause: string, write: (number: number) => string): string {
  if (value === 'NaN' || value === 'Infinity' || value === '-Infinity')
    return value === 'NaN' ? value : value.replace('Infinity', '∞');
  if (typeof value !== 'number') return refused(`${clause} clause can only be used on doubles`, value);
  if (Number.isNaN(value)) return 'NaN';
  if (!Number.isFinite(value)) return value > 0 ? '∞' : '-∞';
  return write(value);
}

/** Scientific notation for English: `1.5 × 10⁰³`, with narrow spaces. */
function scientific(text: string): string {
  const [digits = '', exponent = ''] = text.split('e');
  const raised = [...exponent.slice(1).padStart(2, '0')].map((digit) => '⁰¹²³⁴⁵⁶⁷⁸⁹'[Number(digit)]).join('');
  return `${digits}\u202f×\u202f10${exponent.startsWith('-') ? '⁻' : ''}${raised}`;
}

const onlyPlain =
  'string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, types, durations, and timestamps';

/** `%s`: scalars like `string()`, lists and maps as expressions, with sorted keys. */
function plain(value: CelValue): string {
  if (value === null) return 'null';
  if (value instanceof CelList) return bounded(`[${value.items.map(literal).join(', ')}]`);
  if (value instanceof CelMap) {
    const members = value.keys().map((key) => [literal(key), literal(value.get(key) as CelValue)] as const);
    members.sort(([a], [b]) => (a < b ? -1 : 1));
    return bounded(`{${members.map((member) => member.join(':')).join(', ')}}`);
  }
  if (value instanceof Uint8Array) return Buffer.from(value).toString('utf8');
  if (value instanceof CelOpaque || value instanceof CelOptional) return refused(onlyPlain, value);
  return textOf(value) ?? refused(onlyPlain, value);
}

/** A value inside a list or map. */
function literal(value: CelValue): string {
  const text = plain(value);
  countSteps(50 + text.length);
  if (typeof value === 'string') return JSON.stringify(text);
  if (typeof value === 'number') return Number.isFinite(value) ? value.toFixed(precisionUsual) : JSON.stringify(text);
  if (value instanceof Uint8Array) return `b${JSON.stringify(text)}`;
  if (value instanceof CelTimestamp) return `timestamp(${JSON.stringify(text)})`;
  return value instanceof CelDuration ? `duration(${JSON.stringify(text)})` : text;
}
