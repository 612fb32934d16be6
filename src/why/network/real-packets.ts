/** Verifies with real packets a connection that the configuration allows. */
import { hostPort } from '../../lib/net/addresses.ts';
import { type ConnectionResult, networkFix, probeCondition } from '../../machinery/network/network-probe.ts';
import { listed, withoutPeriod } from '../../machinery/values/words.ts';
import type { End } from '../diagnosis/policy-verdict.ts';
import type { Explanation } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { type Cluster, nodeOf } from './connection-ends.ts';

export interface Attempt {
  from: End;
  /** The address that the client uses. */
  ip: string;
  port: number;
  protocol: string;
  /** Where the packets may arrive. */
  backends: readonly End[];
}

/** More would not change the result. */
const backendNodesMax = 8;

/**
 * A TCP connection is opened from the client's network namespace. The probes of the nodes involved also send full-size packets, and stand in
 * for clients outside the cluster and for other protocols, whose response only the application knows.
 */
export async function confirmed(
  passing: Explanation,
  attempt: Attempt,
  cluster: Cluster,
  sources: Sources,
): Promise<Explanation> {
  const { from, ip, port, protocol, backends } = attempt;
  const nodes = [...new Set(backends.flatMap(({ pod, node }) => (pod && node) || []))].slice(0, backendNodesMax);
  const sender = from.node ?? nodes[0];
  if (passing.state !== 'passes' || sender === undefined) return passing;
  const note = (...more: string[]) => ({ ...passing, why: [...passing.why, ...more] });

  const obstacle =
    (from.node === undefined && 'the client is outside the cluster') ||
    (protocol !== 'tcp' && `only the application can respond to ${protocol.toUpperCase()}`) ||
    (!(await sources.maySendFrom(from.pod, sender)) && `you may not use ${from.pod ? 'pods/exec' : 'nodes/proxy'} on the client`);
  const { namespace = '', name = '' } = from.pod?.metadata ?? {};
  const connect = { ...(from.pod && { pod: { namespace, name } }), ip, port };
  const result = await sources.testConnection(sender, { ...(!obstacle && { connect }), nodes });
  if (result === undefined) return passing;
  if (typeof result === 'string') return note(`not tested with real packets: ${result}`);

  // A node that connects to another host does not use the pod network.
  const paths = from.pod || nodes.length > 0 ? result.paths : [];
  const lost = paths.filter(({ outcome }) => outcome !== 'ok');
  const lostTo = (some: typeof lost) => `from pods on ${sender} to pods on ${listed([...new Set(some.map(({ node }) => node))])}`;
  const target = hostPort(ip, port);
  const failed = (state: string, why: string) => withCauses({ state, why }, [sender, ...nodes], passing, cluster);
  if (result.connect === 'lost') return failed('times out', `a real connection from ${from.name} to ${target} got no response`);
  if (result.connect === 'refused') return failed('refused', `a real connection from ${from.name} to ${target} was refused`);
  // One connection reaches one backend, and its packets are small.
  const relevant = result.connect ? lost.filter(({ node, service }) => !service && nodes.includes(node)) : lost;
  const small = relevant.filter(({ outcome }) => outcome === 'small');
  if (small.length > 0 && !(result.connect && nodes.length === 1))
    return failed(result.connect ? 'times out for some pods' : 'times out', `real packets ${lostTo(small)} are lost`);
  if (relevant.length > small.length) return failed('loses large packets', `full-size packets ${lostTo(relevant)} are lost`);
  if (result.connect) return note(`tested: a real connection to ${target} was accepted`);
  return note(standIn(paths, [sender, ...nodes], result, obstacle || ''));
}

function standIn(
  paths: ConnectionResult['paths'],
  involved: readonly string[],
  { unprobed }: ConnectionResult,
  obstacle: string,
): string {
  const probed = [...new Set(paths.map(({ node }) => node))];
  const missing = [...new Set(involved)].filter((node) => !probed.includes(node));
  if (missing.length === 0)
    return `tested: probes pass the pod network of ${listed(probed)}; the connection itself was not, as ${obstacle}`;
  return `not tested with real packets: ${obstacle}, and no probe ran on ${listed(missing)}${unprobed ? ` (${unprobed})` : ''}`;
}

/** Adds what the nodes involved have diagnosed. */
function withCauses(
  found: { state: string; why: string },
  involved: readonly string[],
  passing: Explanation,
  cluster: Cluster,
): Explanation {
  const causes = [...new Set(involved)].flatMap((name) => {
    const node = nodeOf({ name, node: name }, cluster);
    const condition = node && probeCondition(node);
    return condition && condition.reason !== 'PodNetworkReady' ? { name, ...condition } : [];
  });
  const fixes = [...new Set(causes.map(({ reason }) => networkFix(reason)))];
  const unknown = `check that the target listens and that no firewall is in the way; run kontiki doctor on ${listed([...new Set(involved)])}`;
  return {
    state: found.state,
    why: [found.why, ...causes.map(({ name, message = '' }) => `node ${name}: ${withoutPeriod(message)}`), ...passing.why],
    fixes: fixes.length > 0 ? fixes : [unknown],
  };
}
