/** Human-readable log lines. Pure. */
import { tryParse } from '../collections/json.ts';
import { printable, printableLine } from '../text/printable.ts';

const levels: Record<string, { name: string; colour: number }> = {
  debug: { name: 'DEBUG', colour: 90 },
  info: { name: 'INFO ', colour: 32 },
  warn: { name: 'WARN ', colour: 33 },
  error: { name: 'ERROR', colour: 31 },
};

/** Formats one JSON log line. Other lines, such as Node's crash output, are only escaped. */
export function logText(line: string, colours: boolean): string {
  const entry = parsed(line);
  const level = levels[String(entry?.level)];
  if (!entry || !level) return printable(line);
  const { level: _level, time, room, part, msg, error, ...fields } = entry;
  const paint = (text: string, colour: number) => (colours ? `\x1b[${colour}m${text}\x1b[0m` : text);
  const where = part === undefined ? String(room) : `${room}/${part}`;
  const details = printableLine(fieldsText(fields));
  const about = details === '' ? '' : `  ${paint(details, 90)}`;
  return `${clockTime(String(time))} ${paint(level.name, level.colour)} ${printableLine(`${where}: ${msg}`)}${about}${printable(errorText(error))}`;
}

/** Formats the lines of a daemon's log that a command quotes in its error. */
export function logExcerpt(lines: readonly string[]): string {
  return lines.map((line) => logText(line, false)).join('\n');
}

export function fieldsText(fields: Record<string, unknown>): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`)
    .join(' ');
}

function parsed(line: string): Record<string, unknown> | undefined {
  if (!line.startsWith('{')) return undefined;
  return tryParse(line) as Record<string, unknown> | undefined;
}

/** The local time of day. */
function clockTime(time: string): string {
  const date = new Date(time);
  return Number.isNaN(date.getTime()) ? time : `${date.toLocaleDateString('sv')} ${date.toLocaleTimeString('sv')}`;
}

function errorText(error: unknown): string {
  if (typeof error !== 'object' || error === null) return error === undefined ? '' : `\n  ${printableLine(String(error))}`;
  const { stack, message } = error as { stack?: string; message?: string };
  return `\n  ${(stack ?? message ?? JSON.stringify(error)).replaceAll('\n', '\n  ')}`;
}
