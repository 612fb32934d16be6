/**
 * Assigns each node one pod CIDR per IP family, once. A single worker remembers its assignments until the cache shows them, so no
 * two nodes get the same CIDR.
 */

import { familyOf } from '../../lib/net/addresses.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { podAddresses } from '../../machinery/pods/addresses.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { ControllerError } from '../errors.ts';
import { objectController } from '../queue-controller.ts';
import { nextPodCidr, podCidrOf } from './plan.ts';

export function nodeIpamController(context: ControllerContext): Controller {
  const { client, nodes, pods, clusterCidr } = context;
  const clusterCidrs = clusterCidr.split(',');
  const recorder = context.recorder('cidrAllocator');
  const given = new Map<string, readonly string[]>();
  const rangesOf = ({ spec }: Node) => spec?.podCIDRs ?? (spec?.podCIDR ? [spec.podCIDR] : []);
  const isComplete = (node: Node) => rangesOf(node).length >= clusterCidrs.length;
  const controller = objectController(context, r.nodes, { name: 'node-ipam', concurrency: 1, reconcile });
  nodes.onChange(({ type, object }) => {
    const { name } = object.metadata;
    if (type === 'deleted' || isComplete(object)) given.delete(name);
    if (type === 'deleted') {
      // A CIDR was freed, so retry the nodes without one.
      for (const node of nodes.list()) if (!isComplete(node)) controller.queue.add(node.metadata.name);
    } else if (!isComplete(object)) controller.queue.add(name);
  });

  async function reconcile(node: Node, signal: AbortSignal): Promise<void> {
    const { name, uid, resourceVersion } = node.metadata;
    if (isComplete(node) || node.metadata.deletionTimestamp) return;
    // Only cluster members use the pod network; hundreds of virtual nodes would exhaust it.
    if (!(await context.isMember(name))) return;
    await pods.synced(signal);

    const used = new Set(nodes.list().flatMap(rangesOf));
    const former = formerRanges();
    for (const [nodeName, ranges] of [...given, ...former]) if (nodeName !== name) for (const range of ranges) used.add(range);
    const known = given.get(name) ?? [...rangesOf(node), ...(former.get(name) ?? []).filter((range) => !used.has(range))];
    const podCIDRs = clusterCidrs.map((range) => {
      const found = known.find((each) => familyOf(each) === familyOf(range)) ?? nextPodCidr(range, used);
      if (found) return found;
      recorder.record(node, 'Normal', 'CIDRNotAvailable', `Node ${name} status is now: CIDRNotAvailable`);
      throw new ControllerError('PodNetworkFull', `no free pod CIDR in ${range} for node ${name}`, { name, clusterCidr: range });
    });
    // Recorded before the write, which may succeed even if its response is lost.
    given.set(name, podCIDRs);
    const patch = { metadata: { uid, resourceVersion }, spec: { podCIDR: podCIDRs[0], podCIDRs } };
    await ifFound(client.patch(r.nodes, name, 'merge', patch, { signal }));
  }

  /** The CIDRs of deleted Nodes whose pods still exist, by node name. Those keep their addresses, and the node may register again. */
  function formerRanges(): Map<string, string[]> {
    const assigned = new Set(nodes.list().flatMap((node) => (rangesOf(node).length > 0 ? node.metadata.name : [])));
    const former = new Map<string, string[]>();
    for (const pod of pods.list()) {
      const nodeName = pod.spec?.nodeName;
      if (!nodeName || assigned.has(nodeName)) continue;

      const ranges = podAddresses(pod).flatMap((ip) => clusterCidrs.flatMap((range) => podCidrOf(range, ip) ?? []));
      former.getOrInsert(nodeName, []).push(...ranges);
    }
    return former;
  }

  // The first node of a cluster sets up its pod network while the other controllers start.
  return { ...controller, startsAfter: nodes };
}
