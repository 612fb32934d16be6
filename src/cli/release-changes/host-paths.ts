/** Finds the pods that lose their fast failover, since they write to a host path. */
import { exemptionOf } from '../../machinery/pods/lease-loss.ts';
import * as r from '../../machinery/resources/resources.ts';
import { listedLookup } from '../../machinery/volumes/outside-lookups.ts';
import { outsideWriteOf } from '../../machinery/volumes/outside-writers.ts';
import { type Finder, objects } from './survey.ts';

/** Leaves out the pods that never fail over. */
export const writingToHostPaths: Finder = async (survey) => {
  if ((await survey.list(r.nodes)).length < 2) return [];

  const find = await listedLookup(survey.list);
  return objects(r.pods, (pod) => {
    const hasEnded = pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed';
    return !hasEnded && exemptionOf(pod) !== 'TiedToNode' && outsideWriteOf(pod, find)?.hostPath;
  })(survey);
};
