/** Whether NetworkPolicies allow a connection. Pure. */

import { remedy } from '../../machinery/diagnosis/advice.ts';
import type { Node, Pod } from '../../machinery/kinds/types.ts';
import { delegatesPoliciesToPlugins } from '../../machinery/network/policy-enforcement.ts';
import { listed } from '../../machinery/values/words.ts';
import { allows, isolationsOf, type Packet, type PodWithIp, type PolicyView } from '../../network/index.ts';
import type { Explanation } from '../explanation.ts';

/** Where packets come from or go to. */
export interface End {
  name: string;
  /** Undefined: anywhere outside. */
  ip?: string;
  /** A pod with its own IP address; policies apply only to these. */
  pod?: Pod;
  /** The node itself, or the one that hosts it. */
  node?: string;
}

/** The policies that isolate a pod in a direction, and whether each allows the packet. Policies are additive. */
function policiesOn(end: PodWithIp, direction: 'ingress' | 'egress', peer: string | undefined, packet: Packet, view: PolicyView) {
  return view.policies.flatMap((policy) => {
    const [isolation] = isolationsOf([end], { ...view, policies: [policy] });
    const allowances = isolation?.[direction];
    return allowances ? [{ name: policy.metadata.name, lets: allows(allowances, peer, packet) }] : [];
  });
}

interface Verdict extends Explanation {
  state: 'passes' | 'refused';
}

/** `to.ip` is the final address, after Service translation. */
export function judge(from: End, to: End, packet: Packet, view: PolicyView & { nodes?: readonly Node[] }): Verdict {
  const same = from.pod !== undefined && from.ip === to.ip;
  const byNode = !from.pod && from.node !== undefined && to.pod !== undefined;
  const always =
    (same && 'a pod can always reach itself') || (byNode && 'nodes can always reach pods, for probes and Ingress traffic');
  if (always) return { state: 'passes', why: [always], fixes: [] };
  const passedBy: string[] = [];
  for (const [end, peer, direction] of [
    [from, to, 'egress'],
    [to, from, 'ingress'],
  ] as const) {
    if (!end.pod || end.ip === undefined) continue;
    const policies = policiesOn({ pod: end.pod, ip: end.ip }, direction, peer.ip, packet, view);
    if (policies.length === 0) continue;
    const allowing = policies.filter((policy) => policy.lets).map(({ name }) => name);
    const { namespace } = end.pod.metadata;
    const side = direction === 'egress' ? 'out of' : 'into';
    if (allowing.length === 0) {
      const names = listed(policies.map(({ name }) => `${namespace}/${name}`));
      const several = policies.length > 1;
      const why = `${several ? 'NetworkPolicies' : 'NetworkPolicy'} ${names} ${several ? 'allow' : 'allows'} no ${packet.protocol.toUpperCase()} to port ${packet.port} ${side} ${end.name}${direction === 'egress' ? ` to ${peer.name}` : ` from ${peer.name}`}`;
      const text = `add an ${direction} rule for it to a NetworkPolicy in ${namespace}`;
      const fix = remedy('allow-traffic', text, { direction, port: packet.port });
      return { state: 'refused', why: [why], fixes: [fix] };
    }
    passedBy.push(`NetworkPolicy ${namespace}/${allowing[0]} allows it ${side} ${end.name}`);
  }
  const why = passedBy.length > 0 ? passedBy : ['no NetworkPolicy applies to it'];
  const left = view.nodes?.find(
    (node) => delegatesPoliciesToPlugins(node) && [from, to].some((end) => end.pod && end.node === node.metadata.name),
  );
  if (left) why.push(`${left.metadata.name} delegates network policy to its CNI plugins, which may enforce additional policies`);
  return { state: 'passes', why, fixes: [] };
}
