/** Prepares the error text of another program or server for a status, an Event, a log or a page. Pure. */

import { cutText } from './cut-text.ts';
import { printableLine } from './printable.ts';

const mask = '***';
const gap = ' ... ';

/** One printable line of at most `lengthMax` characters, without the `secrets`, and without the logins and queries of URLs. */
export function reasonText(text: string, lengthMax: number, secrets: Iterable<string> = []): string {
  const masked = redacted(text, secrets).replace(/:\/\/[^\s"]+/g, (url) =>
    url.replace(/^:\/\/[^/]*@/, `://${mask}@`).replace(/\?[^']*/, `?${mask}`),
  );
  return bothEnds(printableLine(masked.replace(/\s+/g, ' ').trim()), lengthMax).toWellFormed();
}

/**
 * Cuts the middle out of a long text: some programs begin with the cause, and Go's end with it. Only whole words stay, since a
 * part of a secret could no longer be recognized.
 */
export function bothEnds(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  const half = Math.floor((lengthMax - gap.length) / 2);
  const [head, tail] = [cutText(text, half), text.slice(-half)];
  const headEnd = Math.max(0, head.lastIndexOf(' '), head.lastIndexOf('\n'));
  return head.slice(0, headEnd) + gap + tail.replace(/^\S*\s?/, '');
}

/** Removes secret values, also line by line, in base64 and as Go prints bytes. */
export function redacted(message: string, secrets: Iterable<string>): string {
  const forms = new Set<string>();
  const add = (form: string) => {
    const text = form.trim();
    if (text.length > 3 && text.length <= message.length) forms.add(text).add(JSON.stringify(text).slice(1, -1));
  };
  let hasSecrets = false;
  for (const secret of secrets) {
    hasSecrets = true;
    add(secret);
    if (secret.length <= message.length) add(Buffer.from(secret).toString('base64'));
    if (secret.includes('\n')) secret.split('\n').forEach(add);
  }
  if (!hasSecrets) return message;

  const longestFirst = [...forms].sort((a, b) => b.length - a.length);
  return longestFirst.reduce((text, form) => text.replaceAll(form, mask), message).replace(/\[\d+(?: \d+){3,}\]/g, mask);
}
