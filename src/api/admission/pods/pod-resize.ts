/** PodResizeValidator: rejects a resize beyond the node's allocatable resources. Other resizes may be deferred. */

import type { Node, Pod, PodSpec } from '../../../machinery/kinds/types.ts';
import { measuresOf, podAmounts } from '../../../machinery/pods/pod-resources.ts';
import { storedObject } from '../../objects/lookups.ts';
import { isPodResize, refusal } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

export const podResize: AdmissionPlugin = {
  name: 'PodResizeValidator',
  handles: isPodResize,
  validate(request, { store }) {
    const [next, previous] = [request.object as Pod, request.oldObject as Pod];
    const { nodeName } = next.spec ?? {};
    const allocatable = nodeName && storedObject<Node>(store, 'core/nodes', nodeName)?.status?.allocatable;
    if (!allocatable) return;
    const available = measuresOf(allocatable);
    const [wanted, before] = [next, previous].map(({ spec }) =>
      measuresOf(podAmounts(spec as PodSpec, 'requests', { overhead: true })),
    ) as [typeof available, typeof available];
    const missing = (
      [
        ['cpu', 'cpuMilli'],
        ['memory', 'memoryBytes'],
      ] as const
    ).filter(([, unit]) => wanted[unit] !== before[unit] && wanted[unit] > available[unit]);
    if (missing.length === 0) return;
    const amounts = missing.map(([name, unit]) => `${name}, requested: ${wanted[unit]}, allocatable: ${available[unit]}`);
    const error = refusal(request, `node didn't have enough allocatable resources: ${amounts.join('; ')}`);
    error.status.details = { ...error.status.details, causes: [{ reason: 'NodeCapacity' }] };
    throw error;
  },
};
