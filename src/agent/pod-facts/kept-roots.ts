/** The IDs of the roots that Compose containers keep between their runs. Pure. */
import { createHash } from 'node:crypto';
import type { Pod } from '../../machinery/kinds/types.ts';
import { composeKeyOf, isOfComposeService } from '../../machinery/pods/compose-kept-files.ts';

const keptPrefix = 'kept.';

export const keepsRoot = (pod: Pod, container: string): boolean =>
  isOfComposeService(pod) && pod.spec!.containers.some(({ name }) => name === container);

/** It names the namespace, project and service, so no record can lead another one's pod to these files. */
export function keptId(pod: Pod, container: string, uid = pod.metadata.uid): string {
  const hash = createHash('sha256')
    .update(`${composeKeyOf(pod)}/${container}`)
    .digest('hex');
  return `${keptPrefix}${pod.metadata.namespace}.${uid}.${hash.slice(0, 20)}`;
}

/** Those of `ids` that are kept roots, with their pods. */
export function keptRootsIn(ids: readonly string[]): { id: string; namespace: string; uid: string }[] {
  return ids
    .filter((id) => id.startsWith(keptPrefix))
    .map((id) => {
      const [, namespace = '', uid = ''] = id.split('.');
      return { id, namespace, uid };
    });
}
