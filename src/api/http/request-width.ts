import type { StoreReader } from '../../store/types.ts';
import { widthOfList } from '../flow-control/width.ts';
import { prefixOf } from '../objects/stored-objects.ts';
import { isTrue } from './negotiation.ts';
import type { ResourceRoute } from './routes.ts';

export function requestWidth(
  store: StoreReader,
  { resolved, namespace, name }: ResourceRoute,
  verb: string,
  query: () => URLSearchParams,
): number {
  if ((verb !== 'list' && verb !== 'watch') || !resolved || name !== undefined) return 1;
  const requested = query();
  if (verb === 'watch' && !beginsWithAll(requested)) return 1;
  const fields = requested.get('fieldSelector') ?? '';
  if (/(^|,)metadata\.name=/.test(fields)) return 1;
  const { records, remaining } = store.list(prefixOf(resolved.kind, namespace), { limit: 1 });
  const selects = fields !== '' || Boolean(requested.get('labelSelector'));
  return widthOfList({ stored: records.length + remaining, limit: Number(requested.get('limit')) || undefined, selects });
}

function beginsWithAll(query: URLSearchParams): boolean {
  const initial = query.get('sendInitialEvents');
  const after = query.get('resourceVersion') ?? '';
  return initial === null ? after === '' || after === '0' : isTrue(initial);
}
