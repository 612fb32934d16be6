/** Finds the probe that killed a container. Only the event records it, not the status. */
import type { Client } from '../../machinery/client/client.ts';
import type { Restarted } from '../../machinery/diagnosis/decisions.ts';
import { findingOn, type ProbeKind } from '../../machinery/diagnosis/findings.ts';
import type { Event, Pod } from '../../machinery/kinds/types.ts';
import { events } from '../../machinery/resources/resources.ts';

/** Exit codes after SIGKILL and SIGTERM. */
const endedByOthers = [137, 143];

export function failedProbe(events: readonly Event[], container: string): ProbeKind | undefined {
  for (const event of events) {
    const finding = findingOn(event);
    if (finding?.type === 'probe-gave-up' && finding.container === container) return finding.probe;
  }
  return undefined;
}

/** Whether a probe may be the cause, which makes the lookup worthwhile. */
export function mayHaveFailed({ spec }: Pod, { container, exitCode, reason }: Restarted): boolean {
  const all = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
  const { livenessProbe, startupProbe } = all.find(({ name }) => name === container) ?? {};
  return Boolean(livenessProbe ?? startupProbe) && endedByOthers.includes(exitCode ?? 0) && reason !== 'OOMKilled';
}

export async function requestProbe(client: Client, { metadata }: Pod, container: string, signal: AbortSignal) {
  const fieldSelector = `involvedObject.kind=Pod,involvedObject.name=${metadata.name}`;
  const { items } = await client.list(events, { namespace: metadata.namespace ?? '', fieldSelector, signal });
  return failedProbe(items, container);
}
