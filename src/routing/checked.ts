/**
 * The strings of the routing model. A plain string satisfies none of these types, so users' text reaches a proxy only through
 * the functions here. Each throws RoutingError for text that does not have its form. Pure.
 */
import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';
import { RoutingError } from './errors.ts';

declare const checked: unique symbol;
type Checked<Form extends string> = string & { readonly [checked]: Form };

/** Letters, digits, `_`, `.` and `-`: the name of an object, a host, a cookie or a method. It needs no escaping. */
export type Name = Checked<'Name'>;
/** Identifies a backend, a certificate, a user list or a scope within the proxy. It needs no escaping. */
export type Id = Checked<'Id'>;
/** A name; `*.NAME` for names with one more label; `**.NAME` with one or more; `*` for all. */
export type Host = Checked<'Host'>;
/** A name or an IP address, perhaps with a port, as in a Host header. */
export type Authority = Checked<'Authority'>;
/** URL-encoded. Empty, or with a leading slash. */
export type Path = Checked<'Path'>;
/** An IP address or a CIDR. */
export type Cidr = Checked<'Cidr'>;
/** A token of RFC 9110. It must be escaped. */
export type HeaderName = Checked<'HeaderName'>;
/** Anything but NUL, which no escape can express. It must be escaped. */
export type Text = Checked<'Text'>;
/** Text without control characters, short enough for a line of a map file. */
export type Line = Checked<'Line'>;
/** A regular expression. It must be escaped. Users' own expressions must also pass expressions.ts. */
export type Expression = Checked<'Expression'>;
/** Nothing but PEM blocks. */
export type Pem = Checked<'Pem'>;

/** Of a longer value, messages show the start. */
const shownLengthMax = 100;

function form<T extends string>(what: string, isValid: (text: string) => boolean): (text: string) => T {
  return (text) => {
    if (isValid(text)) return text as T;

    const shown = text.length > shownLengthMax ? `${text.slice(0, shownLengthMax)}…` : text;
    throw new RoutingError('InvalidValue', `${JSON.stringify(shown)} is not ${what}`);
  };
}

/** haproxy reads what exceeds its buffer as the next line of a map file. Few clients send longer URLs. */
export const lineLengthMax = 8_000;

export const isName = (text: string): text is Name => /^[\w.-]{1,253}$/.test(text);
export const isHeaderName = (text: string): text is HeaderName => /^[\w!#$%&'*+.^`|~-]+$/.test(text);
export const isLine = (text: string): text is Line => text.length <= lineLengthMax && !/\p{Cc}/u.test(text);

/** The library also accepts 10.1, 010.0.0.1 and fe80::1%eth0, which the proxy rejects or misreads. */
export const isCidr = (text: string): text is Cidr =>
  isIP(text.replace(/\/(0|[1-9]\d*)$/, '')) > 0 && !text.includes('%') && (ipaddr.isValid(text) || ipaddr.isValidCIDR(text));

function compiles(expression: string): boolean {
  try {
    return Boolean(new RegExp(expression));
  } catch {
    return false;
  }
}

export const asName = form<Name>('a valid name', isName);
export const asId = form<Id>('a valid name', (text) => /^[\w.:-]{1,600}$/.test(text));
export const asHost = form<Host>('a valid host', (text) => text === '*' || isName(text.replace(/^\*\*?\./, '')));
export const asAuthority = form<Authority>('a valid host', (text) =>
  /^([\w.-]{1,253}|\[[\da-f:.]{2,45}\])(:\d{1,5})?$/i.test(text),
);
export const asPath = form<Path>(
  `a URL path of at most ${lineLengthMax} characters`,
  (text) => text.length <= lineLengthMax && /^(\/[\w.~!$&'()*+,;=:@/%?#-]*)?$/.test(text),
);
export const asHeaderName = form<HeaderName>('a valid header name', isHeaderName);
export const asText = form<Text>('allowed: it contains NUL', (text) => !text.includes('\0'));
export const asLine = form<Line>(`one line of at most ${lineLengthMax} characters`, isLine);
export const asExpression = form<Expression>('a valid regular expression', (text) => !text.includes('\0') && compiles(text));

export const anyHost = asHost('*');

/** Its message shows nothing of the text, which may have a private key. */
export function asPem(text: string): Pem {
  if (/^(-----BEGIN [A-Z ]+-----\n[A-Za-z\d+/=\n]+-----END [A-Z ]+-----\n)+$/.test(text)) return text as Pem;
  throw new RoutingError('InvalidValue', 'a certificate is not in PEM format');
}
