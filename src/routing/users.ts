/** Parses user lists with hashed passwords in the formats of ingress controllers. Pure. */

import { createHash } from 'node:crypto';
import type { Secret } from '../machinery/kinds/types.ts';
import { asLine, isLine, type Line } from './checked.ts';

/**
 * `auth-file`: lines `USER:HASH` under the key `auth`. `auth-map`: each key is a user. `any`: such lines under any key, or one user with a
 * password, as in Secrets of the type kubernetes.io/basic-auth.
 */
export type UsersForm = 'auth-file' | 'auth-map' | 'any';

/** Hashes as `htpasswd` and `mkpasswd` write them: bcrypt, SHA-2, yescrypt, MD5 (Apache's and the old one), SHA-1. */
const hash = /^(\$(2[aby]|1|5|6|y|apr1)\$[\w./$=,-]+|\{SHA\}[\w+/]+=*)$/;
export const isUserName = (name: string): name is Line => isLine(name) && /^[^\s:"'\\\p{Cc}]+$/u.test(name);

/** The users with their hashes, or why the Secret is unusable. */
export function usersIn({ type, data = {} }: Secret, form: UsersForm): { users: Map<Line, Line> } | { why: string } {
  const decoded = (value: string) => Buffer.from(value, 'base64').toString('utf8');
  const text = (value: string) => decoded(value).trim();
  if (form === 'any' && type === 'kubernetes.io/basic-auth') {
    const { username = '', password = '' } = data;
    const user = decoded(username);
    if (!isUserName(user) || !password) return { why: 'its username or password is missing or invalid' };
    const sum = createHash('sha1').update(Buffer.from(password, 'base64')).digest('base64');
    return { users: new Map([[user, asLine(`{SHA}${sum}`)]]) };
  }
  if (form === 'auth-file' && !data.auth) return { why: 'it has no "auth" key' };
  const [only, ...more] = Object.values(data);
  const file = data.auth ?? data.users ?? (more.length === 0 ? only : undefined);
  if (form === 'any' && !file) return { why: 'it must have a "users" key, or exactly one key' };
  const lines = text(file ?? '').split(/\r?\n/);
  const entries = form === 'auth-map' ? Object.entries(data).map(([user, value]) => [user, text(value)]) : lines.map(parted);
  const users = new Map<Line, Line>();
  for (const [user = '', value = ''] of entries)
    if (isUserName(user) && isLine(value) && hash.test(value)) users.set(user, value);
  if (users.size === 0) return { why: 'it has no user with an htpasswd password hash' };
  return { users };
}

function parted(line: string): [string, string] {
  const colon = line.indexOf(':');
  return [line.slice(0, Math.max(colon, 0)), line.slice(colon + 1).trim()];
}
