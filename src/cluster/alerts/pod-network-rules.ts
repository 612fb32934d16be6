/** Alerts for the results of the nodes' pod network probes. Pure. */
import { asBuffer } from '../../lib/bytes.ts';
import { currentProbeCondition, networkFix } from '../../machinery/network-probe.ts';
import type { Node } from '../../machinery/types.ts';
import type { Problem } from '../../rpc/messages/alerts.ts';
import type { StoreEvent, StoreRecord } from '../../store/types.ts';

export const nodePrefix = '/registry/core/nodes/';

/** Searches the stored Node's bytes for the ProbeReport field, to avoid parsing every Node write. */
const isUnavailable = (record: StoreRecord | undefined) => !!record && asBuffer(record.value).includes('\\"unavailable\\":true');

export const isNewlyCutOff = ({ record, previous }: StoreEvent): boolean => isUnavailable(record) && !isUnavailable(previous);

/** The faulty end of a path usually marks itself sooner, and gets the only alert. */
const pathMs = 20_000;

export function brokenPodNetworks(nodes: readonly Node[]): Problem[] {
  return nodes.flatMap((node) => {
    const { status, reason, message } = currentProbeCondition(node) ?? {};
    if (reason === undefined || reason === 'PodNetworkReady') return [];
    const { name } = node.metadata;
    const isCutOff = status === 'True';
    return {
      // A different cause is a different alert.
      id: `pod-network/${name}/${reason}`,
      name: isCutOff ? 'NetworkUnavailable' : 'PodPathBroken',
      about: `pod network of ${name}`,
      cause: `${isCutOff ? `node ${name} gets no new pods` : `node ${name}`}: ${message}`,
      cure: networkFix(reason),
      afterMs: isCutOff ? 0 : pathMs,
    };
  });
}
