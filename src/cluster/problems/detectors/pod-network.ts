/** Broken and unencrypted paths of the pod network. */
import { asBuffer } from '../../../lib/text/bytes.ts';
import { type Problem, problemObject } from '../../../machinery/diagnosis/problems.ts';
import type { Node } from '../../../machinery/kinds/types.ts';
import { networkFix, probeCondition } from '../../../machinery/network/network-probe.ts';
import { podPathsOf } from '../../../machinery/network/pod-paths.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { listed } from '../../../machinery/values/words.ts';
import type { StoreEvent, StoreRecord } from '../../../store/types.ts';
import type { Detector } from '../detector.ts';

export const podNetworkDetector: Detector = {
  name: 'pod paths',
  area: 'pod-network',
  resources: [r.nodes],
  async detect(facts) {
    const unencrypted = await facts.derive(r.nodes, ifUnencrypted, ['\\"unencrypted\\":']);
    return [...(await facts.derive(r.nodes, brokenPaths)), ...unencryptedPodTraffic(unencrypted)];
  },
};

const brokenPaths = (node: Node) => brokenPodNetworks([node]);
const ifUnencrypted = (node: Node) => (podPathsOf(node)?.unencrypted ? [node] : []);

export const nodePrefix = '/registry/core/nodes/';

/** Searches the stored Node's bytes for the ProbeReport field, to avoid parsing every Node write. */
const isUnavailable = (record: StoreRecord | undefined) => !!record && asBuffer(record.value).includes('\\"unavailable\\":true');

export const isNewlyCutOff = ({ record, previous }: StoreEvent): boolean => isUnavailable(record) && !isUnavailable(previous);

/** The faulty end of a path usually marks itself sooner, and gets the only alert. */
const pathMs = 20_000;

export function unencryptedPodTraffic(nodes: readonly Node[]): Problem[] {
  const ends = nodes.flatMap((node) => {
    const peers = podPathsOf(node)?.unencrypted;
    return Array.isArray(peers) ? [node.metadata.name, ...peers.map(String)] : [];
  });
  if (ends.length === 0) return [];

  return [
    {
      id: 'pod-network/unencrypted',
      name: 'PodTrafficUnencrypted',
      severity: 'warning',
      about: 'pod network',
      cause: `pod traffic crosses a public network unencrypted, on paths between ${listed([...new Set(ends)].sort())}`,
      fix: 'open UDP 8473 between these nodes and check kontiki member list; or accept it with agent.allowUnencryptedPodTraffic on each',
      afterMs: pathMs,
    },
  ];
}

export function brokenPodNetworks(nodes: readonly Node[]): Problem[] {
  return nodes.flatMap((node) => {
    const { status, reason, message } = probeCondition(node) ?? {};
    if (reason === undefined || reason === 'PodNetworkReady') return [];
    const { name } = node.metadata;
    const isCutOff = status === 'True';
    return {
      // A different cause is a different alert.
      id: `pod-network/${name}/${reason}`,
      name: isCutOff ? 'NetworkUnavailable' : 'PodPathBroken',
      severity: 'critical',
      about: `pod network of ${name}`,
      object: problemObject(r.nodes, name),
      isExplained: true,
      cause: `${isCutOff ? `node ${name} gets no new pods` : `node ${name}`}: ${message}`,
      fix: networkFix(reason),
      afterMs: isCutOff ? 0 : pathMs,
    };
  });
}
