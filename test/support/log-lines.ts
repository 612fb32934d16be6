/** Reads JSON logs. Tests find a line by its field `code`, never by its message. */
import { readFileSync } from 'node:fs';

export interface LogLine {
  code?: string;
  level?: string;
  time?: string;
  [field: string]: unknown;
}

/** Skips what is not a complete JSON line: the output of other programs, and a line that a crash has cut. */
export function parseLog(text: string): LogLine[] {
  return text
    .split('\n')
    .filter((line) => line.startsWith('{') && line.endsWith('}'))
    .map((line) => JSON.parse(line) as LogLine);
}

export const readLog = (file: string): LogLine[] => parseLog(readFileSync(file, 'utf8'));
