/**
 * A transaction's author and time, encoded as a condition that always holds: that a key which no record ever has does not exist.
 * Every release checks it like any other condition, so daemons that predate origins reach the same state.
 */
import type { Condition, Origin } from './types.ts';

const prefix = '/origin/';
const programLengthMax = 64;
const userLengthMax = 512;

export function originCondition({ atMs, user, program }: Origin): Condition {
  const maker = program.replaceAll('/', ' ').slice(0, programLengthMax);
  return { key: `${prefix}${atMs}/${maker}/${user.slice(0, userLengthMax)}`.toWellFormed(), modRevision: 0 };
}

/** `key` is that of a transaction's last condition. Undefined when that is not an origin, as in log entries of early builds of 0.1.0. */
export function originOf(key: string): Origin | undefined {
  const atMs = originTimeOf(key);
  if (atMs === undefined) return undefined;
  const [program = '', ...user] = key.slice(key.indexOf('/', prefix.length) + 1).split('/');
  return { atMs, program, user: user.join('/') };
}

/** Like `originOf`, but only the time. */
export function originTimeOf(key: string): number | undefined {
  if (!key.startsWith(prefix)) return undefined;
  return Number(key.slice(prefix.length, key.indexOf('/', prefix.length))) || 0;
}
