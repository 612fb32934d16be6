/** The namespaces that the user can select. */
import { currentRoute, parameter } from '../router.ts';
import { currentUser } from './session.ts';

/** Those in which the user has a role, unless they may list the pods of all. */
export const ownNamespaces = (): readonly string[] => currentUser.value?.ownNamespaces ?? [];

/** Undefined: all. A user with own namespaces always has one selected, since lists across all would be forbidden. */
export function selectedNamespace(): string | undefined {
  const { path } = currentRoute.value;
  const own = ownNamespaces();
  const ofObject = path.length === 3 ? path[1] : undefined;

  return parameter('namespace') || (own.find((name) => name === ofObject) ?? own[0]);
}
