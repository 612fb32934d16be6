/** A pod's record is not synced, so it may be outdated after a power failure. The first version from the API decides. */

import type { Pod } from '../../machinery/kinds/types.ts';
import type { PodRecord } from '../pod-facts/record.ts';
import { hasFinalPhase } from '../pod-facts/status.ts';

/** 'finished': the pod has reached a final phase that the record does not have. */
export type RecordCheck = 'pending' | 'passed' | 'finished';

export function checkRecord({ failed, ended, status }: PodRecord, pod: Pod): RecordCheck {
  // Until it has ended, an evicted pod reports Running.
  const phase = failed && ended ? 'Failed' : status?.phase;
  return hasFinalPhase(pod) && pod.status?.phase !== phase ? 'finished' : 'passed';
}
