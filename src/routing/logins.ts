/** Builds user lists for basic auth. Pure. */
import type { FindSecret } from './finders.ts';
import type { Login, UserList } from './model.ts';
import type { RoutingProblem } from './problems.ts';
import { usersIn } from './users.ts';
import type { LoginWish } from './wishes.ts';

const listName = ({ namespace, secret, form }: LoginWish) => [namespace, secret, form].join('_');

export const loginOf = (wish: LoginWish): Login => ({
  users: listName(wish),
  realm: wish.realm,
  ...(wish.header ? { header: wish.header } : {}),
});

/** If no user can log in, the list is empty and `problem` gives the reason. */
export function usersFor(wish: LoginWish, findSecret: FindSecret): { list: UserList; problem?: RoutingProblem } {
  const secret = findSecret(wish.namespace, wish.secret);
  const found = secret ? usersIn(secret, wish.form) : { why: 'it does not exist' };
  if ('users' in found) return { list: { name: listName(wish), users: found.users } };
  const message = `No client can authenticate with Secret ${wish.secret}: ${found.why}`;
  const cause = { type: 'visitors', secrets: [`${wish.namespace}/${wish.secret}`] } as const;
  return { list: { name: listName(wish), users: new Map() }, problem: { reason: 'UsersMissing', message, cause } };
}
