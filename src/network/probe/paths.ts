/** Which paths a node probes, and how long each has been broken. Pure. */

import { familyOf } from '../../lib/net/addresses.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { type ProbeReport, probeAnnotation, probeReportOf } from '../../machinery/network/network-probe.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { contains } from '../pod/addresses/ranges.ts';
import type { Round } from './probe-process.ts';

export interface Peer extends ProbeReport {
  name: string;
  /** Its internal and external IP addresses. */
  nodeIps: readonly string[];
}

/** An address that the probe's client connects to. Without `peer` that is the probe's server on this node, or its ClusterIP. */
export interface Target {
  ip: string;
  service?: boolean;
  peer?: Peer;
}

export interface Path extends Target {
  /** Consecutive rounds in which this node's probe failed. */
  lostRounds: number;
  /** Only full-size packets were lost in the last round. */
  onlyLarge: boolean;
  /** The peer reports that it cannot reach this node. */
  reported: boolean;
  /** Consecutive rounds in which either direction was broken. */
  brokenRounds: number;
}

/** A path that has failed in so many rounds is reported to its peer, and diagnosed. */
export const suspectRounds = 2;

/** Undefined for a node that is not Ready or runs no probe, as with CNI plugins. */
export function peerOf(node: Node): Peer | undefined {
  const report = responds(node) ? probeReportOf(node) : undefined;
  const addresses = (node.status?.addresses ?? []).filter(({ type }) => type === 'InternalIP' || type === 'ExternalIP');
  // They become Service rules, so a node may name only addresses of its own.
  const serviceIps = report?.serviceIps?.filter((ip) => node.spec?.podCIDRs?.some((cidr) => contains(cidr, ip)));
  return (
    report && {
      ...report,
      ...(serviceIps && { serviceIps }),
      name: node.metadata.name,
      nodeIps: addresses.map(({ address }) => address),
    }
  );
}

const responds = ({ metadata, status }: Node) => metadata.annotations?.[probeAnnotation] !== undefined && isReady({ status });

/**
 * Chooses at most four peers: on a ring of all names, the neighbours and the nodes a third of the ring away. The choice is mutual, so each path is
 * probed from both ends, and no node is probed by more than four.
 */
export function choosePeers(nodes: readonly Node[], ownName: string): Peer[] {
  const others = new Map(nodes.filter(responds).map((node) => [node.metadata.name, node]));
  others.delete(ownName);
  const ring = [ownName, ...others.keys()].sort();
  const at = ring.indexOf(ownName);
  const far = Math.max(2, Math.floor(ring.length / 3));
  const names = new Set([1, -1, far, -far].map((offset) => ring.at((at + offset) % ring.length)!));
  return [...names].sort().flatMap((name) => {
    const node = others.get(name);
    return (node && peerOf(node)) ?? [];
  });
}

export function targetsOf(ownIps: readonly string[], serviceIps: readonly string[], peers: readonly Peer[]): Target[] {
  return [
    ...ownIps.map((ip) => ({ ip })),
    ...serviceIps.map((ip) => ({ ip, service: true })),
    ...peers.flatMap((peer) =>
      ownIps.flatMap((own) => {
        const ip = peer.ips.find((each) => familyOf(each) === familyOf(own));
        return ip ? [{ ip, peer }] : [];
      }),
    ),
  ];
}

/** A Service on this node that masquerades its clients, as a NodePort does, and forwards them to the probe of a peer. */
export interface ForwardedTarget {
  ip: string;
  backend: string;
  peerName: string;
}

export function forwardedTargetsOf(targets: readonly Target[]): ForwardedTarget[] {
  return targets.flatMap(({ ip: backend, peer }) => {
    const ip = peer?.serviceIps?.find((each) => familyOf(each) === familyOf(backend));
    return peer && ip ? [{ ip, backend, peerName: peer.name }] : [];
  });
}

export const isReported = ({ ip, peer }: Target, ownIps: readonly string[]): boolean =>
  ownIps.some((own) => familyOf(own) === familyOf(ip) && peer?.unreachable.includes(own));

/** The paths after a round. A target that is newer than the round has lost nothing. */
export function afterRound(before: readonly Path[], targets: readonly Target[], round: Round, ownIps: readonly string[]): Path[] {
  return targets.map((target) => {
    const known = before.find(({ ip }) => ip === target.ip);
    const outcome = round.get(target.ip) ?? 'ok';
    const lostRounds = outcome === 'ok' ? 0 : (known?.lostRounds ?? 0) + 1;
    const reported = isReported(target, ownIps);
    const rounds = (known?.brokenRounds ?? 0) + 1;
    const brokenRounds = reported ? Math.max(rounds, suspectRounds) : lostRounds > 0 ? rounds : 0;
    return { ...target, lostRounds, onlyLarge: outcome === 'large', reported, brokenRounds };
  });
}
