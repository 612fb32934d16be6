/** Formats object changes. Pure. */
import { authorText } from '../../history/client/author-text.ts';
import type { FieldChange, ObjectChange, ObjectHistory } from '../../history/client/responses.ts';
import { linesText } from '../../lib/text/printable.ts';

const valueLengthMax = 120;
const fieldsMax = 20;

export function historyText({ object, changes, more, missing = [] }: ObjectHistory): string {
  const gaps = missing.map(({ from, to }) => {
    const start = Date.parse(from) > 0 ? `from ${timeText(from)} ${to ? 'to ' : ''}` : to ? 'before ' : '';
    const why = 'this part of the history is corrupt, was never recorded, or was erased for lack of space';
    return `Changes ${start}${to ? timeText(to) : 'until now'} are missing: ${why}\n`;
  });
  if (changes.length === 0)
    return gaps.length > 0
      ? `${object} has no recorded change in this period.\n${gaps.join('')}`
      : `${object} has not changed in this period.\n`;
  const lines = changes.map((change) => linesText([headOf(change)]) + fieldLines(change.fields));
  return `${lines.join('')}${gaps.join('')}${more ? 'For older changes, raise --limit or pass an earlier --since\n' : ''}`;
}

function headOf({ at, revision, type, isUnreadable, ...author }: ObjectChange): string {
  const unreadable = isUnreadable ? ' (encrypted with a deleted key)' : '';
  return `${at ? timeText(at) : 'earlier'}  revision ${revision}  ${type}${authorText(author)}${unreadable}`;
}

export function fieldLines(fields: readonly FieldChange[], indent = '  '): string {
  const lines = fields.slice(0, fieldsMax).map((field) => indent + fieldText(field));
  const left = fields.length - lines.length;
  return `${linesText(lines)}${left > 0 ? `${indent}and ${left} more fields\n` : ''}`;
}

function fieldText(field: FieldChange): string {
  const { path } = field;
  if (!('before' in field)) return `${path}: added ${valueText(field.after)}`;
  if (!('after' in field)) return `${path}: removed ${valueText(field.before)}`;
  return `${path}: ${valueText(field.before)} → ${valueText(field.after)}`;
}

function valueText(value: unknown): string {
  const text = typeof value === 'string' && !/\s|^$/.test(value) ? value : JSON.stringify(value);
  return text.length > valueLengthMax ? `${text.slice(0, valueLengthMax)}…` : text;
}

/** Local time, to the second. */
export function timeText(iso: string): string {
  const at = new Date(iso);
  const two = (value: number) => String(value).padStart(2, '0');
  const day = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
  return `${day} ${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
}
