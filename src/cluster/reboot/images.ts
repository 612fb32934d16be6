/** Has the nodes to which a drain would move the pods get their images first. */

import { keyOf } from '../../machinery/client/informer-cache.ts';
import { type Placement, prefetchPatch } from '../../machinery/pods/standby-images.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { RebootSources } from './view.ts';

/** Resolves with the placements that the scheduler would choose now. */
export async function requestImages(sources: RebootSources, name: string, signal: AbortSignal): Promise<Placement[]> {
  const client = sources.api.client();
  const { pods: outcomes } = await sources.whatIf('drain', name, signal);
  const { items } = await client.list(r.pods, { fieldSelector: `spec.nodeName=${name}`, signal });

  const targets = new Map(outcomes.map(({ pod, to }) => [pod, to]));
  const placements = items.flatMap((pod) => {
    const node = targets.get(keyOf(pod));
    return node && node !== name ? { pod, node } : [];
  });
  await client.patch(r.nodes, name, 'merge', prefetchPatch(placements), { signal });
  return placements;
}

export async function withdrawImages({ api }: RebootSources, name: string, signal: AbortSignal): Promise<void> {
  await api.client().patch(r.nodes, name, 'merge', prefetchPatch([]), { signal });
}
