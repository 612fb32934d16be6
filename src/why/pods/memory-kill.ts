/** Describes a pod's memory growth before an OOM kill. */
import type { Pod } from '../../machinery/kinds/types.ts';
import type { UsageResponse } from '../../machinery/metrics/usage.ts';
import { amountText, durationText } from '../../machinery/values/words.ts';

/** A crash-looping container is killed soon after each start, so earlier usage counts too. */
const beforeMs = 6 * 3_600_000;

/** The time of the last OOM kill, if any. */
export function memoryKillOf({ status }: Pod): number | undefined {
  const kills = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]
    .flatMap(({ state, lastState }) => [state?.terminated, lastState?.terminated])
    .flatMap((end) => (end?.reason === 'OOMKilled' ? Date.parse(end.finishedAt ?? '') : []))
    .filter((endedMs) => !Number.isNaN(endedMs));
  return kills.length > 0 ? Math.max(...kills) : undefined;
}

export const windowOf = (killedMs: number) => ({ fromMs: killedMs - beforeMs, toMs: killedMs });

/** Undefined when it did not grow, as far as is known. */
export function memoryGrowthText({ metadata }: Pod, killedMs: number, { items }: UsageResponse): string | undefined {
  const { fromMs, toMs } = windowOf(killedMs);
  const own = items.find(({ uid }) => uid === metadata.uid);
  const before = (own?.at ?? []).flatMap((seconds, index) => {
    const bytes = own?.memory?.[index];
    return typeof bytes === 'number' && seconds * 1_000 >= fromMs && seconds * 1_000 <= toMs ? [{ seconds, bytes }] : [];
  });
  const [first] = before;
  const most = before.reduce((most, one) => (one.bytes > most.bytes ? one : most), first ?? { seconds: 0, bytes: 0 });
  if (!first || most.bytes === first.bytes) return undefined;
  const [from, to] = [first, most].map(({ bytes }) => amountText('memory', bytes));
  const shown = `kontiki top pod ${metadata.name} -n ${metadata.namespace}`;
  return `before it was killed, the pod's memory went from ${from} to ${to} in ${durationText(most.seconds - first.seconds)}: ${shown} shows the graph`;
}
