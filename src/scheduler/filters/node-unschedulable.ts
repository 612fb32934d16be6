import { toleratesAll } from '../../machinery/pods/tolerations.ts';
import type { Failure, Filter } from '../types.ts';

/** The taint of cordoned nodes. */
export const cordonTaint = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };
const failure: Failure = { filter: 'NodeUnschedulable', reasons: ['node(s) were unschedulable'], unresolvable: true };

/** Excludes cordoned nodes, unless the pod tolerates the corresponding taint. */
export const nodeUnschedulable: Filter = {
  name: 'NodeUnschedulable',
  retryOn: ['node-opened'],
  prepare({ pod }) {
    if (toleratesAll(pod.spec?.tolerations, cordonTaint)) return undefined;
    return { test: ({ unschedulable }) => (unschedulable ? failure : undefined) };
  },
};
