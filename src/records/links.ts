/**
 * Which members have links to each other. In a small cluster all have, and tell what they hear of each other. Among a thousand machines that would
 * be half a million links, so workers of a larger one have links only to machines that hold the log. A witness has none to workers in any
 * cluster: a thousand would need more memory than it has.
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

/** Names those that should have a link to a member, which may be among them itself. */
export function linksAmong(members: readonly Placed[]): (peer: string) => readonly string[] {
  // Who holds what decides alone, so there are few different answers.
  const places = new Map(members.map((member) => [member.id, member.log]));
  const linked = new Map<MemberRecord['log'], string[]>();
  for (const member of members) {
    if (linked.has(member.log)) continue;
    const others = members.filter((other) => areLinked(member, other, members.length));
    linked.set(
      member.log,
      others.map(({ id }) => id),
    );
  }
  return (peer) => (places.has(peer) ? linked.get(places.get(peer))! : []);
}

/**
 * Names the members that one of them must know: those with which it has links, and itself. One that was just removed is told of the others as a
 * worker is: from them it learns what has become of it. An answer for a worker costs the same in a cluster of any size.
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

/** Names the members whose paths one of them reports: all with which it has links, but in a large cluster no workers. */
export function reportedPaths<M extends Placed>(members: readonly M[]): (own: Placed) => M[] {
  const listed = members.length > meshMax ? members.filter((member) => !isWorker(member)) : members;
  return (own) => listed.filter((member) => member.id !== own.id && areLinked(own, member, members.length));
}

/**
 * The members to which the service `kubernetes` leads pods. Workers of a large cluster are left out: every machine follows that service, so each
 * one that comes or goes would send a list of all of them to all of them.
 */
export function servingApi<M extends Placed>(members: readonly M[]): M[] {
  return members.filter((member) => !isWitness(member) && (members.length <= meshMax || !isWorker(member)));
}

/**
 * The workers of a large cluster for which a member answers when others ask about them. Each has one such member among those that hold the state and
 * are `alive`.
 */
export function answeredFor(self: string, members: readonly Placed[], alive: (id: string) => boolean): string[] {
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

/** Spreads members evenly: the end of an id is as good as random. */
const numberOf = (id: string) => id.charCodeAt(id.length - 1) * 64 + id.charCodeAt(id.length - 2);
