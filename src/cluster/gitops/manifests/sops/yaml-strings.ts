/** How go-yaml v3, the library of sops, quotes strings. Pure. */

const keyword = /^(?:~|null|Null|NULL|true|True|TRUE|false|False|FALSE|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)|)$/;
/** Booleans and base 60 numbers of YAML 1.1. They are read as strings, but written in quotes. */
const legacy = /^(?:[yYnN]|yes|Yes|YES|no|No|NO|on|On|ON|off|Off|OFF|[-+]?\d[\d_]*(?::[0-5]?\d)+(?:\.[\d_]*)?)$/;
const time = String.raw`(?:[01]?\d|2[0-3]):[0-5]?\d:[0-5]?\d(?:[.,]\d+)?`;
const timestamp = new RegExp(String.raw`^(\d{4})-(\d\d?)-(\d\d?)(?: +${time}|[Tt]${time}(?:Z|[-+](?:[01]\d|2[0-4]):[0-5]\d))?$`);
const indicator = /^(?:---|\.\.\.|[ #,[\]{}&*!|>'"%@`]|[?-](?: |$))|:(?: |$)| #| $/;
const unprintable = /[^\t\n -~\u00a0-\ud7ff\ue000-\ufefe\uff00-\ufffd]/u;
const escaped = new RegExp(String.raw`${unprintable.source}|["\\\t\n\u2028\u2029]`, 'gu');
const escapes = new Map([...'\0\x07\b\t\n\v\f\r\x1b"\\\x85\u2028\u2029'].map((one, index) => [one, '0abtnvfre"\\NLP'[index]]));

/** Whether the text, without quotes, is something other than a string. */
export const isTyped = (text: string): boolean => keyword.test(text) || isNumber(text) || isTimestamp(text);

function isNumber(text: string): boolean {
  const digits = text.replace(/^[-+\d]/.test(text) ? /_/g : /(?<=\d)_(?=\d)/g, '');
  if (/^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i.test(digits)) return Number.isFinite(Number(digits));

  // go-yaml also accepts the sign after these two prefixes.
  const signFirst = digits.replace(/^(0[ob])([-+])/, '$2$1');
  const [, sign, integer] = /^([-+]?)(0x[\da-f]+|0o[0-7]+|0b[01]+)$/i.exec(signFirst) ?? [];
  return integer !== undefined && BigInt(integer) < (sign ? 2n ** 63n : 2n ** 64n);
}

function isTimestamp(text: string): boolean {
  const [, year, month = 0, day] = timestamp.exec(text)?.map(Number) ?? [];
  return year !== undefined && new Date(Date.UTC(year, month - 1, day)).getUTCMonth() === month - 1;
}

export function doubleQuoted(text: string): string {
  const sequence = (character: string) => {
    const hex = character.codePointAt(0)!.toString(16).toUpperCase();
    if (hex.length <= 2) return `x${hex.padStart(2, '0')}`;
    return hex.length <= 4 ? `u${hex.padStart(4, '0')}` : `U${hex.padStart(8, '0')}`;
  };
  return `"${text.replace(escaped, (one) => `\\${escapes.get(one) ?? sequence(one)}`)}"`;
}

/** The lines of a string, not indented. Undefined where go-yaml's output is irregular, or does not read back as the same string. */
export function stringLines(text: string, isInList: boolean): string[] | undefined {
  if (/^\ufeff|[\u2028\u2029]|^<<$/.test(text)) return undefined;
  if (unprintable.test(text)) return [doubleQuoted(text)];

  if (!text.includes('\n')) {
    if (text.includes('\t') || isTyped(text) || legacy.test(text)) return [doubleQuoted(text)];
    return [indicator.test(text) ? `'${text.replaceAll("'", "''")}'` : text];
  }

  if (/ $/m.test(text)) return [doubleQuoted(text)];
  const hasIndentHint = /^[ \n]/.test(text);
  if (text.startsWith('\t') || (hasIndentHint && isInList)) return undefined;

  const header = hasIndentHint ? '|4' : '|';
  if (!text.endsWith('\n')) return [`${header}-`, ...text.split('\n')];
  return [/(?:^|\n)\n$/.test(text) ? `${header}+` : header, ...text.slice(0, -1).split('\n')];
}
