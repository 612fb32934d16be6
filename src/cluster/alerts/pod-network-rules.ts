/** Alerts for what the pod network probes of nodes have found. Pure. */
import { asBuffer } from '../../lib/bytes.ts';
import { currentProbeCondition, networkFix } from '../../machinery/network-probe.ts';
import type { Node } from '../../machinery/types.ts';
import type { Trouble } from '../../rpc/messages/alerts.ts';
import type { StoreEvent, StoreRecord } from '../../store/types.ts';

export const nodePrefix = '/registry/core/nodes/';

/** The field of a ProbeReport as the stored Node has it. Every write of a Node is searched, so none is parsed. */
const isUnavailable = (record: StoreRecord | undefined) => !!record && asBuffer(record.value).includes('\\"unavailable\\":true');

export const isNewlyCutOff = ({ record, previous }: StoreEvent): boolean => isUnavailable(record) && !isUnavailable(previous);

/** The faulty end of a path usually marks itself sooner, and gets the only alert. */
const pathMs = 20_000;

export function brokenPodNetworks(nodes: readonly Node[]): Trouble[] {
  return nodes.flatMap((node) => {
    const { status, reason, message } = currentProbeCondition(node) ?? {};
    if (reason === undefined || reason === 'PodNetworkReady') return [];
    const { name } = node.metadata;
    const isCutOff = status === 'True';
    return {
      // Another cause is another alert.
      id: `pod-network/${name}/${reason}`,
      name: isCutOff ? 'NetworkUnavailable' : 'PodPathBroken',
      about: `pod network of ${name}`,
      cause: `${isCutOff ? `node ${name} gets no new pods` : `node ${name}`}: ${message}`,
      cure: networkFix(reason),
      afterMs: isCutOff ? 0 : pathMs,
    };
  });
}
