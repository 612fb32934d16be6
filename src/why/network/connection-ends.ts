/** Resolves a connection's source and destination from user-supplied names. */

import { isIP } from 'node:net';
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { Node, Pod, Service } from '../../machinery/kinds/types.ts';
import { serviceBehind } from '../../machinery/network/compose-services.ts';
import * as r from '../../machinery/resources/resources.ts';
import { notFound } from '../../machinery/values/status.ts';
import type { Packet, PolicyView } from '../../network/index.ts';
import type { End } from '../diagnosis/policy-verdict.ts';

export interface ConnectionRequest {
  from: string;
  to: string;
  port: string;
  protocol: Packet['protocol'];
  namespace: string;
}

export type Cluster = PolicyView & { all: Pod[]; nodes: Node[]; services: Service[] };

export const nodeOf = ({ node }: End, { nodes }: Cluster) => nodes.find(({ metadata }) => metadata.name === node);

/** Returns a message if the source cannot send. */
export function sourceOf({ from, namespace }: ConnectionRequest, cluster: Cluster): End | string {
  if (from === 'outside') return { name: 'outside' };
  const [kind, name] = prefixOf(from);
  const pod = kind === 'node' ? undefined : podNamed(name, namespace, cluster.all);
  if (pod) return endOf(pod, cluster);
  const node = kind === 'pod' ? undefined : cluster.nodes.find(({ metadata }) => metadata.name === name);
  if (node) return nodeEnd(node);
  throw kind === 'node' ? notFound(r.nodes, name) : notFound(r.pods, name);
}

export function serviceOf({ to, namespace }: ConnectionRequest, { services }: Cluster): Service | undefined {
  const [kind, name] = prefixOf(to);
  if (kind === 'pod' || kind === 'node') return undefined;
  const [own = '', other = namespace] = name.includes('/') ? name.split('/').reverse() : name.split('.');
  const found = services.find(({ metadata, spec, status }) => {
    const isNamed = metadata.name === own && metadata.namespace === other;
    const balanced = status?.loadBalancer?.ingress?.some(({ ip }) => ip === name);
    return isNamed || (spec?.clusterIPs ?? []).includes(name) || spec?.externalIPs?.includes(name) || balanced;
  });
  if (!found && kind === 'service') throw notFound(r.services, own);
  return found && serviceBehind(found, services);
}

export function targetOf({ to, namespace }: ConnectionRequest, cluster: Cluster): End | string {
  const [kind, name] = prefixOf(to);
  if (isIP(name)) return endAt(name, cluster);
  const pod = kind === 'node' ? undefined : podNamed(name, namespace, cluster.all);
  if (pod) return endOf(pod, cluster);
  const node = cluster.nodes.find(({ metadata }) => metadata.name === name);
  if (node) return nodeEnd(node);
  throw notFound(kind === 'node' ? r.nodes : kind === 'pod' ? r.pods : r.services, name);
}

const prefixes: Record<string, string> = {
  pod: 'pod',
  pods: 'pod',
  po: 'pod',
  node: 'node',
  nodes: 'node',
  no: 'node',
  service: 'service',
  services: 'service',
  svc: 'service',
};

/** `svc/web` names its kind; in `shop/web` the first part is the namespace. */
function prefixOf(text: string): [kind: string | undefined, name: string] {
  const at = text.indexOf('/');
  const kind = at < 0 ? undefined : ownProperty(prefixes, text.slice(0, at));
  return [kind, kind ? text.slice(at + 1) : text];
}

function podNamed(text: string, namespace: string, pods: readonly Pod[]): Pod | undefined {
  const [name = '', other = namespace] = text.split('/').reverse();
  return pods.find(({ metadata }) => metadata.name === name && metadata.namespace === other);
}

function endOf(pod: Pod, { pods, nodes }: Cluster): End | string {
  const { namespace, name } = pod.metadata;
  const placed = pods.find((each) => each.pod === pod);
  const node = pod.spec?.nodeName;
  if (placed) return { name: `${namespace}/${name}`, ip: placed.ip, pod, ...(node && { node }) };
  const host = nodes.find(({ metadata }) => metadata.name === node);
  if (pod.spec?.hostNetwork && host) return { ...nodeEnd(host), name: `${namespace}/${name}` };
  return `pod ${namespace}/${name} has no IP address: it is ${pod.status?.phase ?? 'Pending'} (kontiki why pod/${name} -n ${namespace})`;
}

function nodeEnd({ metadata, status }: Node): End {
  const ip = status?.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '';
  return { name: `node ${metadata.name}`, ip, node: metadata.name };
}

export function endAt(ip: string, { pods, nodes }: Cluster): End {
  const placed = pods.find((each) => each.ip === ip);
  if (placed) {
    const { metadata, spec } = placed.pod;
    return {
      name: `${metadata.namespace}/${metadata.name}`,
      ip,
      pod: placed.pod,
      ...(spec?.nodeName && { node: spec.nodeName }),
    };
  }
  const node = nodes.find(({ status }) => status?.addresses?.some(({ address }) => address === ip));
  return { name: node ? `node ${node.metadata.name}` : ip, ip, ...(node && { node: node.metadata.name }) };
}
