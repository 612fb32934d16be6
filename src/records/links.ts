/**
 * The link topology. A small cluster is a full mesh, whose members report what they hear of each other. A thousand nodes would
 * need half a million links, so in a larger cluster workers link only to nodes that hold the log. A witness never links to
 * workers: a thousand would exceed its memory.
 */
import { holdsState, isWitness, type MemberRecord } from './cluster-records.ts';

type Placed = Pick<MemberRecord, 'id' | 'log'>;

/** Workers of a cluster with more members have no links to each other. */
export const meshMax = 16;

export const isWorker = ({ log }: Pick<MemberRecord, 'log'>): boolean => log === 'none';

/** `members`: how many the cluster has. */
export function areLinked(one: Placed, other: Placed, members: number): boolean {
  if (!isWorker(one) && !isWorker(other)) return true;
  return isWorker(one) && isWorker(other) ? members <= meshMax : !isWitness(one) && !isWitness(other);
}

/** Returns the members that should have a link to a given one, possibly including itself. */
export function linksAmong(members: readonly Placed[]): (peer: string) => readonly string[] {
  // Only the log role matters, so there are few distinct results.
  const logRoles = new Map(members.map((member) => [member.id, member.log]));
  const linked = new Map<MemberRecord['log'], string[]>();
  for (const member of members) {
    if (linked.has(member.log)) continue;
    const others = members.flatMap((other) => (areLinked(member, other, members.length) ? [other.id] : []));
    linked.set(member.log, others);
  }
  return (peer) => (logRoles.has(peer) ? linked.get(logRoles.get(peer))! : []);
}

/**
 * Returns the members that a given one must know: its links, and itself. A just-removed member gets a worker's list, from which
 * it learns of its removal. A worker's list costs the same in a cluster of any size.
 */
export function knownAmong<M extends Placed>(members: readonly M[]): (id: string) => M[] {
  const byId = new Map(members.map((member) => [member.id, member]));
  const holders = members.filter((member) => !isWorker(member));
  return (id) => {
    const own = byId.get(id);
    const self = own ?? { id, log: 'none' as const };
    const candidates = isWorker(self) && members.length > meshMax ? holders.concat(own ?? []) : members;
    return candidates.filter((member) => member.id === id || areLinked(self, member, members.length));
  };
}

/** Returns the members whose paths a given one reports: all its links, but no workers in a large cluster. */
export function reportedPaths<M extends Placed>(members: readonly M[]): (own: Placed) => M[] {
  const listed = members.length > meshMax ? members.filter((member) => !isWorker(member)) : members;
  return (own) => listed.filter((member) => member.id !== own.id && areLinked(own, member, members.length));
}

/**
 * The endpoints of the `kubernetes` Service. Workers of a large cluster are excluded: every node watches that Service, so each
 * join or leave would send the whole list to all nodes.
 */
export function servingApi<M extends Placed>(members: readonly M[]): M[] {
  return members.filter((member) => !isWitness(member) && (members.length <= meshMax || !isWorker(member)));
}

/** The workers of a large cluster on whose behalf a member responds. Each is assigned to one control-plane node that is `alive`. */
export function representedBy(self: string, members: readonly Placed[], alive: (id: string) => boolean): string[] {
  if (members.length <= meshMax) return [];
  const holders = members
    .filter((member) => holdsState(member) && (member.id === self || alive(member.id)))
    .map(({ id }) => id)
    .sort();
  const own = holders.indexOf(self);
  if (own < 0) return [];
  return members.flatMap((member) =>
    isWorker(member) && alive(member.id) && numberOf(member.id) % holders.length === own ? member.id : [],
  );
}

/** Spreads members evenly: the end of an ID is effectively random. */
const numberOf = (id: string) => id.charCodeAt(id.length - 1) * 64 + id.charCodeAt(id.length - 2);
