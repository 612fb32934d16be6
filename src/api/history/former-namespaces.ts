/**
 * Authorization for earlier namespaces with the name of a current one. They may have had other owners, so only cluster-wide
 * permissions apply to them.
 */
import type { StoreReader, StoreRecord } from '../../store/types.ts';
import { namespaceKey, objectOf } from '../objects/stored-objects.ts';
import { type Authorizer, authorizingNamespace } from '../requests/authorization.ts';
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

interface HistoryRequest {
  group: string;
  resource: string;
  namespace: string | undefined;
  name: string;
}

/**
 * The first revision of an object's history that the user may read: 0 for all, Infinity for none. A namespace has had its UID
 * since the revision that created it. Dates cannot show that, since they are rounded and clocks differ.
 */
export function firstReadableRevision(authorizer: Authorizer, present: Reading, user: User, object: HistoryRequest): number {
  const everywhere = { user, verb: 'get', ...object, namespace: undefined };
  if (authorizer.decide(everywhere).allowed) return 0;

  const namespace = authorizingNamespace(object);
  if (!namespace || !authorizer.decide({ ...everywhere, namespace }).allowed) return Number.POSITIVE_INFINITY;
  return present.get(namespaceKey(namespace))?.createRevision ?? Number.POSITIVE_INFINITY;
}
