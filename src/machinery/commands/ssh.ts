/** The arguments and the output of ssh. Pure. */

import { singleQuoted } from '../../lib/text/command-line.ts';
import { usageError } from './errors.ts';

/** The number of lines, from the end, that an error quotes. */
const quotedLinesMax = 10;

/** The arguments of ssh for a destination. Besides what ssh takes, that may be `[user@]host:port` or `[user@][IPv6]:port`. Pure. */
export function sshDestination(target: string): string[] {
  const [, user = '', ipv6, host = ipv6, port] = /^(?!ssh:\/\/)(.*@)?(?:\[([^\]]+)\]|([^:@]+))(?::([^:]*))?$/.exec(target) ?? [];
  if (host === undefined) return ['--', target];
  if (port !== undefined && !(/^\d+$/.test(port) && Number(port) >= 1 && Number(port) <= 65_535))
    throw usageError(`${target}: the SSH port must be a number from 1 to 65535`);
  return [...(port === undefined ? [] : ['-p', port]), '--', `${user}${host}`];
}

/** One word for sh, fish and csh alike. Inside single quotes fish still interprets backslashes, and csh exclamation marks. */
export function quoted(word: string): string {
  if (/\p{Cc}/u.test(word)) throw usageError(`${JSON.stringify(word)} contains a control character`);
  return singleQuoted(word, /['\\!]/g);
}

/** The end of a remote text, without empty lines. */
export function lastLines(text: string): string {
  const lines = text.split('\n').map((line) => line.trim());
  return lines.filter(Boolean).slice(-quotedLinesMax).join('\n');
}
