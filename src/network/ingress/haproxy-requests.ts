/** Generates rules that bound, redirect or rewrite requests. Pure. */
import type { MovedAddress, PathChange } from '../../routing/model.ts';
import { bounded, format, word } from './haproxy-text.ts';

/** Replaces haproxy's own response when body-limit.lua rejects a body. */
export const tooLargeFile = 'too-large.http';
export const tooLargeText = [
  'HTTP/1.1 413 Content Too Large',
  ...['Content-Type: text/plain', 'Content-Length: 31', '', 'The request body is too large.\n'],
].join('\r\n');

/** Oversized bodies with a Content-Length are rejected at once. */
export const bodyLines = (most: number, dir: string) => [
  `errorfile 400 ${dir}/${tooLargeFile}`,
  'filter lua.body-limit',
  `http-request deny deny_status 413 if { req.hdr_val(content-length) gt ${most} }`,
  `http-request set-var(txn.body_max) int(${most})`,
];

const texts = 'text/html text/plain text/css text/xml text/javascript application/javascript application/json application/xml';

export const compressionLines = ['filter compression', 'compression algo gzip', `compression type ${texts} image/svg+xml`];

/** Inside a quoted argument, every character but the quote is literal. */
const quoted = (text: string) => `'${text.replaceAll("'", '\\x27')}'`;
export const replaced = (sample: string, match: string, to: string) =>
  word(`${sample},regsub(${quoted(bounded(match))},${quoted(to)})`);
const fits = (sample: string, match: string) => `{ ${sample} -m reg -- ${word(bounded(match))} }`;

export function redirectLines(all: readonly MovedAddress[]): string[] {
  if (all.length === 0) return [];
  return [
    'http-request set-var-fmt(txn.url) %[var(txn.scheme)]://%[req.hdr(host)]%[pathq]',
    ...all.flatMap(({ match, to, status }) => {
      const moves = `${fits('var(txn.url)', match)} !{ var(txn.moved),strcmp(txn.url) eq 0 }`;
      return [
        `http-request set-var(txn.moved) ${replaced('var(txn.url)', match, to)}`,
        `http-request redirect location %[var(txn.moved)] code ${status} if { method GET } ${moves}`,
        // After 301 or 302, clients would turn a POST into a GET.
        `http-request redirect location %[var(txn.moved)] code ${status === 301 ? 308 : 307} if ${moves}`,
      ];
    }),
  ];
}

export function pathLines({ match, to, query, forwardsPrefix, replacesPrefix }: PathChange): string[] {
  const change = [
    `http-request set-var(txn.changed) ${replaced('path', match, to)}`,
    ...(replacesPrefix
      ? ["http-request set-var(txn.changed) 'var(txn.changed),regsub(/$,)' if { var(txn.emptied) -m found }"]
      : []),
    'http-request set-path %[var(txn.changed)]',
    ...(query ? [`http-request set-query ${format(query)}%[query,regsub(^.,&\\0)]`] : []),
  ];
  if (!forwardsPrefix) return change;
  const inner = match.replace(/\/\?$/, '').replace(/^\^/, '');
  return [
    `http-request set-var(txn.gone) ${replaced('path', `^(${inner}).*$`, '\\1')}`,
    `http-request set-var(txn.emptied) bool(1) if { path,strcmp(txn.gone) eq 0 } ${fits('path', match)}`,
    `http-request set-header X-Forwarded-Prefix %[var(txn.gone)] if ${fits('path', match)}`,
    ...change,
  ];
}
