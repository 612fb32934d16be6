/**
 * Escapes the characters with which a text could control a terminal or change how a line reads (CVE-2021-25743). The escapes are
 * those of JSON and of YAML's double quotes, so such documents keep their value. Pure.
 */

/** C0, DEL and C1; the line and paragraph separators; the bidirectional embeddings, overrides and isolates. */
const controls = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu;

const shortEscapes: Record<string, string> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

const escapeOf = (control: string): string =>
  shortEscapes[control] ?? `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Keeps newlines and tabs. */
export const printable = (text: string): string =>
  text.replace(controls, (control) => (control === '\n' || control === '\t' ? control : escapeOf(control)));

/** Also escapes newlines and tabs, which could forge a line or a column. */
export const printableLine = (text: string): string => text.replace(controls, escapeOf);

/** Exactly one line for each entry. */
export const linesText = (lines: readonly string[]): string => lines.map((line) => `${printableLine(line)}\n`).join('');
