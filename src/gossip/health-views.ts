/** Builds each node's health view for the other threads, from its heartbeats and its verdict. Pure. */

import type { NodeHealthView } from '../machinery/nodes/node-health.ts';
import { isWitness } from '../records/cluster-records.ts';
import type { FailureDetector } from './failure-detector.ts';
import type { Heartbeat, Member } from './types.ts';

export interface HealthSources {
  own: Required<Pick<NodeHealthView, 'nodeName' | 'incarnation' | 'agentReady' | 'leaseMs' | 'diskLow' | 'syncMs'>> &
    Pick<Heartbeat, 'badLinks' | 'paths' | 'clone'>;
  self: string;
  members: readonly Member[];
  detector: Pick<FailureDetector, 'members' | 'verdict'>;
  /** Undefined for a node that is alive, or when this peer is not the leader. */
  fencedAtMs: (peer: string) => number | undefined;
  /** Monotonic. */
  nowMs: number;
  wallMs: number;
}

const reportedIn = ({ incarnation, leaseMs, diskLow, syncMs }: Heartbeat) => ({ incarnation, leaseMs, diskLow, syncMs });

export function healthViews({ own, self, members, detector, fencedAtMs, nowMs, wallMs }: HealthSources): NodeHealthView[] {
  const others = members.filter(({ id }) => id !== self);
  const viewsByPeer = new Map(detector.members().map((member) => [member.heartbeat.peer, member]));
  const names = new Map(members.map(({ id, nodeName }) => [id, nodeName]));
  const named = (links: Heartbeat['badLinks'] = {}) => {
    const badLinks = Object.entries(links).flatMap(([peer, link]) => {
      const to = names.get(peer);
      return to === undefined ? [] : { to, ...link };
    });
    return badLinks.length > 0 && { badLinks };
  };
  const namedPaths = (paths: Heartbeat['paths']) =>
    paths && {
      paths: Object.entries(paths).flatMap(([peer, relays]) => {
        const to = names.get(peer);
        return to === undefined ? [] : { to, via: relays.map((relay) => names.get(relay) ?? relay) };
      }),
    };
  const fencing = (peer: string) => {
    const atMs = fencedAtMs(peer);
    return atMs === undefined ? undefined : { fencedAtMs: Math.round(wallMs + atMs - nowMs), fenced: nowMs >= atMs };
  };
  const { nodeName, incarnation, agentReady, leaseMs, diskLow, syncMs, badLinks } = own;
  return [
    {
      nodeName,
      verdict: 'alive',
      agentReady,
      incarnation,
      lastHeartbeatMs: Math.round(wallMs),
      leaseMs,
      diskLow,
      syncMs,
      ...named(badLinks),
      ...namedPaths(own.paths),
      ...(own.clone && { clone: own.clone }),
    },
    ...others.map(({ id, nodeName, log }): NodeHealthView => {
      const member = viewsByPeer.get(id);
      const silenceMs = member ? nowMs - member.lastHeardMs : wallMs;
      return {
        nodeName,
        ...(isWitness({ log }) && { isWitness: true }),
        verdict: detector.verdict(id),
        agentReady: member?.heartbeat.agentReady,
        lastHeartbeatMs: Math.round(wallMs - silenceMs),
        ...(member && reportedIn(member.heartbeat)),
        ...(member?.heartbeat.version === undefined ? {} : { version: member.heartbeat.version }),
        ...named(member?.heartbeat.badLinks),
        ...namedPaths(member?.heartbeat.paths),
        ...(member?.heartbeat.clone && { clone: member.heartbeat.clone }),
        ...fencing(id),
      };
    }),
  ];
}
