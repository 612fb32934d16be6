/** What made the cluster replace a workload's pods by itself. In a long rollout its steps push this out of the latest decisions. */
import { changeText } from '../../controllers/workload.ts';
import type { Resource } from '../../machinery/resources.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { sinceText } from '../../machinery/words.ts';
import type { Sources } from '../sources.ts';

/** Empty when people have made the latest rollout. */
export async function rolloutCause(
  resource: Resource,
  object: KubeObject,
  sources: Pick<Sources, 'decisions' | 'nowMs'>,
): Promise<string[]> {
  const records = await sources.decisions(resource, object);
  const at = records.findLastIndex(({ decision }) => decision.type === 'reconfigured');
  const { atMs, decision } = records[at] ?? {};
  if (decision?.type !== 'reconfigured') return [];
  // The first rollout that begins after it is its own.
  const begun = records.slice(at).filter((record) => record.decision.type === 'rollout' && record.decision.is === 'begun');
  if (begun.length > 1) return [];
  return [`its pods were last replaced because ${changeText(decision.changed)}, ${sinceText(atMs, sources.nowMs)} ago`];
}
