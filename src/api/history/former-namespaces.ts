/**
 * Authorization for earlier namespaces with the name of a current one. They may have had other owners, so only cluster-wide
 * permissions apply to them.
 */
import type { StoreReader, StoreRecord } from '../../store/types.ts';
import { namespaceKey, objectOf } from '../objects/stored-objects.ts';
import type { Authorizer } from '../requests/authorization.ts';
import type { User } from '../requests/user.ts';

const uidOf = (record: StoreRecord | undefined) => record && objectOf(record).metadata.uid;

type Reading = Pick<StoreReader, 'get'>;

/** Authorizes reads of `earlier` with the current permissions. */
export function withFormerNamespaces(
  authorizer: Authorizer,
  { earlier, present }: { earlier: Reading; present: Reading },
): Authorizer {
  return {
    decidePath: (attributes) => authorizer.decidePath(attributes),
    rulesFor: (user, namespace) => authorizer.rulesFor(user, namespace),
    decide(attributes) {
      const { namespace } = attributes;
      if (!namespace || uidOf(earlier.get(namespaceKey(namespace))) === uidOf(present.get(namespaceKey(namespace)))) {
        return authorizer.decide(attributes);
      }
      return authorizer.decide({ ...attributes, namespace: undefined });
    },
  };
}

/** Creation time of the current namespace of this name; 0 if there is none. */
export function namespaceSinceMs(present: Reading, namespace: string | undefined): number {
  const record = namespace === undefined ? undefined : present.get(namespaceKey(namespace));
  return record ? Date.parse(objectOf(record).metadata.creationTimestamp ?? '') || 0 : 0;
}

interface Asked {
  group: string;
  resource: string;
  namespace: string | undefined;
  name: string;
}

/** Whether the user may read an object as of a given time. */
export function historyRights(authorizer: Authorizer, present: Reading, user: User): (asked: Asked, atMs: number) => boolean {
  return ({ namespace, name, ...kind }, atMs) => {
    const everywhere = { user, verb: 'get', ...kind };
    if (authorizer.decide(everywhere).allowed) return true;
    return authorizer.decide({ ...everywhere, namespace, name }).allowed && atMs >= namespaceSinceMs(present, namespace);
  };
}
