/** Builds user lists for basic auth. Pure. */
import { asId } from './checked.ts';
import type { FindSecret } from './finders.ts';
import type { Login, UserList } from './model.ts';
import type { RoutingProblem } from './problems.ts';
import type { LoginSpec } from './route-options.ts';
import { usersIn } from './users.ts';

const listName = ({ namespace, secret, form }: LoginSpec) => asId([namespace, secret, form].join('_'));

export const loginOf = (spec: LoginSpec): Login => ({
  users: listName(spec),
  realm: spec.realm,
  ...(spec.header ? { header: spec.header } : {}),
});

/** If no user can log in, the list is empty and `problem` gives the reason. */
export function usersFor(spec: LoginSpec, findSecret: FindSecret): { list: UserList; problem?: RoutingProblem } {
  const secret = findSecret(spec.namespace, spec.secret);
  const found = secret ? usersIn(secret, spec.form) : { why: 'it does not exist' };
  if ('users' in found) return { list: { name: listName(spec), users: found.users } };
  const message = `No client can authenticate with Secret ${spec.secret}: ${found.why}`;
  const cause = { type: 'visitors', secrets: [`${spec.namespace}/${spec.secret}`] } as const;
  return { list: { name: listName(spec), users: new Map() }, problem: { reason: 'UsersMissing', message, cause } };
}
