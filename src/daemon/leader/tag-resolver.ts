/**
 * Caches the digests of image tags in the store. The leader's own agent queries the registry, because a compromised worker must not decide
 * what other nodes run.
 */

import type { Api } from '../../api/types.ts';
import { formatReference, parseReference } from '../../images/index.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { CachedTag } from '../../machinery/pods/tag-digests.ts';
import { keptTag, keptTagKey, keptTagPrefix } from '../../records/tag-record.ts';
import type { ClusterStore, Operation } from '../../store/types.ts';
import type { LeaderCalls } from './controller-protocol.ts';

export interface TagResolverOptions {
  store: ClusterStore;
  api: Pick<Api, 'callAgent'>;
  nodeName: string;
  logger: Logger;
}

/** A registry may be slow, and is queried only after its mirrors have failed. */
const registryTimeoutMs = 120_000;
/** Enough for years of images. Beyond it, the oldest is evicted. */
const cachedMax = 5_000;

export function tagResolver({ store, api, nodeName, logger }: TagResolverOptions): LeaderCalls['keepTag'] {
  return async (wanted) => {
    const name = formatReference(parseReference(wanted.image));
    if (keptTag(store, name).digest === wanted.digest) return true;
    const body = Buffer.from(JSON.stringify(wanted));
    let resolved: CachedTag;
    try {
      resolved = (await api.callAgent({ nodeName, path: '/tag-digest', body, timeoutMs: registryTimeoutMs })) as CachedTag;
    } catch (error) {
      logger.debug({ image: name, error: errorMessage(error) }, 'failed to resolve an image tag to a digest');
      return false;
    }
    if (keptTag(store, name).digest === resolved.digest) return true;
    const put = { type: 'put' as const, key: keptTagKey(name), value: Buffer.from(JSON.stringify(resolved)) };
    await store.write({ conditions: [], operations: [put, ...evictions(store, put.key)] });
    return true;
  };
}

function evictions(store: ClusterStore, added: string): Operation[] {
  const { records } = store.list(keptTagPrefix);
  if (records.length < cachedMax || store.get(added)) return [];
  const { key } = records.reduce((oldest, one) => (one.modRevision < oldest.modRevision ? one : oldest));
  return [{ type: 'delete', key }];
}
