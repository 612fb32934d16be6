/** Cordons the node whose turn it is. An annotation in the same write tells this cordon from its owner's. */

import type { Client } from '../../machinery/client/client.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { isEvacuating } from '../../machinery/nodes/evacuation.ts';
import { cordonAnnotation } from '../../machinery/nodes/reboot-cordon.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import { evacuatedNodesOf } from '../../machinery/volumes/replica-requests.ts';
import type { ClusterView } from './obstacles.ts';

/** Cordons `wanted`, and ends the other cordons of reboots. Rejects with a conflict if a Node has changed since `view`. */
export async function syncCordons(
  client: Client,
  wanted: string | undefined,
  view: ClusterView,
  signal: AbortSignal,
): Promise<void> {
  function patch({ metadata: { name, resourceVersion } }: Node, mark: 'true' | null, spec: object) {
    const metadata = { resourceVersion, annotations: { [cordonAnnotation]: mark } };
    return client.patch(nodes, name, 'merge', { metadata, spec }, { signal });
  }

  for (const node of view.nodes) {
    const { name, annotations } = node.metadata;
    if (name === wanted) {
      if (!node.spec?.unschedulable) await patch(node, 'true', { unschedulable: true });
    } else if (annotations?.[cordonAnnotation]) {
      // Uncordoning would cancel an evacuation that its owner has begun meanwhile.
      const isEvacuated = isEvacuating(node) || view.volumes.some((volume) => evacuatedNodesOf(volume).includes(name));
      await patch(node, null, isEvacuated ? {} : { unschedulable: null });
    }
  }
}
