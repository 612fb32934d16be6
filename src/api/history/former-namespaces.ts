/**
 * Namespaces that have had the name of a present one before. They may have belonged to others, so whoever has rights in the present one has none in
 * them; rights in all namespaces count there, too.
 */
import type { StoreReader, StoreRecord } from '../../store/types.ts';
import { objectOf } from '../objects/stored-objects.ts';
import type { Authorizer } from '../requests/authorization.ts';
import type { User } from '../requests/user.ts';

const keyOf = (namespace: string) => `/registry/core/namespaces/${namespace}`;
const uidOf = (record: StoreRecord | undefined) => record && objectOf(record).metadata.uid;

type Reading = Pick<StoreReader, 'get'>;

/** Decides what may be read of `past` with the rights of today. */
export function withFormerNamespaces(
  authorizer: Authorizer,
  { earlier, present }: { earlier: Reading; present: Reading },
): Authorizer {
  return {
    decidePath: (attributes) => authorizer.decidePath(attributes),
    rulesFor: (user, namespace) => authorizer.rulesFor(user, namespace),
    decide(attributes) {
      const { namespace } = attributes;
      if (!namespace || uidOf(earlier.get(keyOf(namespace))) === uidOf(present.get(keyOf(namespace)))) {
        return authorizer.decide(attributes);
      }
      return authorizer.decide({ ...attributes, namespace: undefined });
    },
  };
}

/** When the present namespace of this name was made, in milliseconds; 0 if there is none. */
export function namespaceSinceMs(present: Reading, namespace: string | undefined): number {
  const record = namespace === undefined ? undefined : present.get(keyOf(namespace));
  return record ? Date.parse(objectOf(record).metadata.creationTimestamp ?? '') || 0 : 0;
}

interface Asked {
  group: string;
  resource: string;
  namespace: string | undefined;
  name: string;
}

/** Whether the user may know what an object was at a time. */
export function historyRights(authorizer: Authorizer, present: Reading, user: User): (asked: Asked, atMs: number) => boolean {
  return ({ namespace, name, ...kind }, atMs) => {
    const everywhere = { user, verb: 'get', ...kind };
    if (authorizer.decide(everywhere).allowed) return true;
    return authorizer.decide({ ...everywhere, namespace, name }).allowed && atMs >= namespaceSinceMs(present, namespace);
  };
}
