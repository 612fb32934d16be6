/** Admission: one node is evacuated at a time, since the plan of each evacuation counts on the other nodes. */

import type { Node } from '../../../machinery/kinds/types.ts';
import { isEvacuating, otherEvacuation } from '../../../machinery/nodes/evacuation.ts';
import { storedList } from '../../objects/lookups.ts';
import { isAbout, refusal } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

/** Of two evacuations that begin at once, this key makes the second see the first. */
const lockKey = '/claims/evacuation';

export const evacuations: AdmissionPlugin = {
  name: 'Evacuations',
  handles: (request) => isAbout(request, '', 'nodes', ['UPDATE']),
  validate(request, { store }) {
    const node = request.object as Node;
    if (!isEvacuating(node) || isEvacuating(request.oldObject as Node)) return;

    const other = otherEvacuation(node.metadata.name, storedList<Node>(store, 'core/nodes'));
    if (other) throw refusal(request, other);

    request.with.conditions.push({ key: lockKey, modRevision: store.get(lockKey)?.modRevision ?? 0 });
    request.with.operations.push({ type: 'put', key: lockKey, value: Buffer.from(node.metadata.name) });
  },
};
