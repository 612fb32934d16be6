/** Tells an agent whether a stored image may stand in for a container's tag. */
import { standInFor } from '../../controllers/tag-digests/stand-in.ts';
import { asBuffer, decodeJson } from '../../lib/text/bytes.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { StandIn } from '../../machinery/pods/stored-images.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import type { StoreReader } from '../../store/types.ts';

export function serveStandIn(store: Pick<StoreReader, 'get' | 'list'>, query: URLSearchParams): StandIn {
  const [namespace, pod = ''] = (query.get('pod') ?? '').split('/');
  const prefixOf = <T extends KubeObject>({ group, resource }: Resource<T>) =>
    `/registry/${group || 'core'}/${resource}/${namespace}/`;

  return standInFor(pod, query.get('container') ?? '', {
    get<T extends KubeObject>(resource: Resource<T>, name: string) {
      const record = store.get(prefixOf(resource) + name);
      return record && decodeJson<T>(record.value);
    },
    ownedBy<T extends KubeObject>(resource: Resource<T>, ownerUid: string) {
      // A byte search is far faster than parsing every pod.
      const found = store.list(prefixOf(resource)).records.filter(({ value }) => asBuffer(value).includes(ownerUid));
      return found
        .map(({ value }) => decodeJson<T>(value))
        .filter(({ metadata }) => metadata.ownerReferences?.some(({ uid }) => uid === ownerUid));
    },
  });
}
