/**
 * The formats that are checked; others are only documentation. Source: the list on the Kubernetes page "Extend the Kubernetes API
 * with CustomResourceDefinitions", section "Validation".
 */

import { isIP } from 'node:net';
import { urlProblem } from '../../cel/index.ts';
import { ownProperty } from '../../lib/collections/own-property.ts';
import { isBase64 } from '../../lib/text/bytes.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../machinery/values/names.ts';

const shape =
  (expression: RegExp) =>
  (value: string): boolean =>
    expression.test(value);

const uuid = (version: string) =>
  shape(new RegExp(`^[0-9a-f]{8}-?[0-9a-f]{4}-?${version}[0-9a-f]{3}-?[0-9a-f]{4}-?[0-9a-f]{12}$`, 'i'));
const daysOf = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

function isDate(value: string): boolean {
  const parsed = /^(\d{4})-(\d\d)-(\d\d)$/.exec(value);
  if (!parsed) return false;
  const [year, month, day] = parsed.slice(1).map(Number) as [number, number, number];
  const leap = (year % 4 === 0 && year % 100 !== 0) || year % 400 === 0;
  if (month < 1 || month > 12 || day < 1) return false;
  return day <= (month === 2 && !leap ? 28 : (daysOf[month - 1] ?? 0));
}

function isDateTime(value: string): boolean {
  const parsed = /^(\d{4}-\d\d-\d\d)[Tt ](\d\d):(\d\d):(\d\d)(\.\d+)?([Zz]|[+-]\d\d:?\d\d)?$/.exec(value);
  if (!parsed) return false;
  return isDate(parsed[1] ?? '') && Number(parsed[2]) < 24 && Number(parsed[3]) < 60 && Number(parsed[4]) <= 60;
}

export function isCidr(value: string): boolean {
  const [address = '', bits = '', ...more] = value.split('/');
  const family = isIP(address);
  return more.length === 0 && family !== 0 && /^\d{1,3}$/.test(bits) && Number(bits) <= (family === 4 ? 32 : 128);
}

/** Longer durations are invalid: megabytes would overflow the stack of these expressions. */
const durationLengthMax = 10_000;
const goDuration = /^[-+]?(0|((\d+(\.\d*)?|\.\d+)(ns|us|\u00b5s|\u03bcs|ms|s|m|h))+)$/;
/** A duration such as `1 day 12 hours`, without fractions. */
const durationInWords =
  /^\s*(\d+\s*(ns|us|\u00b5s|ms|[smhdw]|hr|wk|(nano|micro|milli|sec|min|hour|day|week)[a-z\u00b5]*)(?![a-z\u00b5])\s*)+$/i;

/** An address alone or `Name <address>`. */
const mailbox =
  /^([^<>@,;:\\"()]*|\s*"[^"\\]*"\s*)<[^\s@<>(),;:\\"]+@[^\s@<>(),;:\\"]+>\s*$|^[^\s@<>(),;:\\"]+@[^\s@<>(),;:\\"]+$/;

const hostname = shape(
  /^(?=.{1,255}$)([a-zA-Z0-9_]([a-zA-Z0-9_-]{0,61}[a-zA-Z0-9_])?)(\.[a-zA-Z0-9_]([a-zA-Z0-9_-]{0,61}[a-zA-Z0-9_])?)*\.?$/,
);

const checks: Record<string, (value: string) => boolean> = {
  bsonobjectid: shape(/^[0-9a-f]{24}$/i),
  uri: (value) => urlProblem(value) === undefined,
  email: shape(mailbox),
  hostname,
  ipv4: (value) => isIP(value) === 4,
  ipv6: (value) => isIP(value) === 6,
  cidr: isCidr,
  mac: shape(/^([0-9a-f]{2}[:-]){5}[0-9a-f]{2}$|^([0-9a-f]{2}[:-]){7}[0-9a-f]{2}$|^([0-9a-f]{4}\.){2,3}[0-9a-f]{4}$/i),
  uuid: uuid('[0-9a-f]'),
  uuid3: uuid('3'),
  uuid4: shape(/^[0-9a-f]{8}-?[0-9a-f]{4}-?4[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}$/i),
  uuid5: shape(/^[0-9a-f]{8}-?[0-9a-f]{4}-?5[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}$/i),
  hexcolor: shape(/^#?([0-9a-f]{3}|[0-9a-f]{6})$/i),
  rgbcolor: shape(/^rgb\(\s*(\d|[1-9]\d|1\d\d|2[0-4]\d|25[0-5])(\s*,\s*(\d|[1-9]\d|1\d\d|2[0-4]\d|25[0-5])){2}\s*\)$/),
  ssn: shape(/^\d{3}[- ]?\d{2}[- ]?\d{4}$/),
  byte: (text) => text !== '' && isBase64(text),
  date: isDate,
  duration: (value) => value.length <= durationLengthMax && (goDuration.test(value) || durationInWords.test(value)),
  datetime: isDateTime,
  'k8s-short-name': (value) => isDns1123Label(value).length === 0,
  'k8s-long-name': (value) => isDns1123Subdomain(value).length === 0,
};

/** `date-time` and `date_time` mean `datetime`. True for unchecked formats. */
export function fitsFormat(value: string, format: string): boolean {
  const name = format.replace(/[-_]/g, '');
  const check = ownProperty(checks, format) ?? ownProperty(checks, name);
  return check?.(value) ?? true;
}

const ranges: Record<string, readonly [number | bigint, number | bigint]> = {
  int32: [-(2 ** 31), 2 ** 31 - 1],
  uint32: [0, 2 ** 32 - 1],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0, 2n ** 64n - 1n],
  float: [-3.4028234663852886e38, 3.4028234663852886e38],
};

export function fitsNumberFormat(value: number | bigint, format: string): boolean {
  const range = ownProperty(ranges, format);
  return !range || (value >= range[0] && value <= range[1]);
}

/** Accepted without a check. */
const documented = new Set(['password', 'creditcard', 'isbn', 'isbn10', 'isbn13']);

/** Whether Kubernetes knows this string format. It warns about unknown formats and does not check them. */
export function isKnownFormat(format: string): boolean {
  const name = format.replaceAll('-', '');
  return [format, name].some((one) => Object.hasOwn(checks, one) || documented.has(one));
}
