/**
 * Builds user lists from per-consumer Secrets with passwords, keys and groups. Pure. Source: Kong's documentation, "Consumers"
 * and "Credentials".
 */
import { createHash } from 'node:crypto';
import type { Secret } from '../machinery/kinds/types.ts';
import { asLine, type Id, isLine, type Line } from './checked.ts';
import { type FindSecret, referenceKey } from './finders.ts';
import type { UserList } from './model.ts';
import { isUserName } from './users.ts';

export interface Consumer {
  name: Line;
  namespace: string;
  secrets: readonly string[];
}

export interface ConsumersSpec {
  /** The list's name. */
  list: Id;
  all: readonly Consumer[];
  /** Allowed groups. */
  groups?: readonly string[];
  /** Denied groups. */
  denied?: readonly string[];
}

/** The Secrets, as `NAMESPACE/NAME`. */
export const secretsOfConsumers = ({ all }: ConsumersSpec) =>
  all.flatMap(({ namespace, secrets }) => secrets.flatMap((name) => referenceKey(namespace, name)));

export function listOfConsumers({ list: name, all, groups, denied = [] }: ConsumersSpec, findSecret: FindSecret): UserList {
  const [users, owners, keys] = [new Map<Line, Line>(), new Map<Line, Line>(), new Map<Line, Line>()];
  const [takenUsers, takenKeys] = [new Set<Line>(), new Set<Line>()];
  for (const { name: owner, namespace, secrets } of all) {
    const found = secrets.flatMap((secret) => findSecret(namespace, secret) ?? []);
    const secretsOfKind = (kind: string) => found.filter((secret) => kindOf(secret) === kind);
    const own = secretsOfKind('acl').map((secret) => textOf(secret, 'group'));
    if (own.some((group) => denied.includes(group)) || (groups && !own.some((group) => groups.includes(group)))) continue;
    for (const secret of secretsOfKind('basic-auth')) {
      const [user, password] = [textOf(secret, 'username'), textOf(secret, 'password')];
      if (!isUserName(user) || !password) continue;
      if (owners.has(user)) takenUsers.add(user);
      owners.set(user, owner);
      users.set(user, asLine(`{SHA}${createHash('sha1').update(password).digest('base64')}`));
    }
    for (const secret of secretsOfKind('key-auth')) {
      const key = textOf(secret, 'key');
      if (!isLine(key) || !/^[^\s#]\S*$/.test(key)) continue;
      if (keys.has(key)) takenKeys.add(key);
      keys.set(key, owner);
    }
  }
  // Duplicate credentials are ambiguous, so drop them.
  for (const user of takenUsers) for (const map of [users, owners]) map.delete(user);
  for (const key of takenKeys) keys.delete(key);
  return { name, users, owners, keys };
}

const textOf = ({ data = {} }: Secret, key: string) => Buffer.from(data[key] ?? '', 'base64').toString('utf8');
/** The kind is in a label, or for Kong 2 in a key. */
const kindOf = (secret: Secret) => secret.metadata.labels?.['konghq.com/credential'] ?? textOf(secret, 'kongCredType');
