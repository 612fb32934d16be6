/**
 * Finds a peer's connections that are bad but not broken. Pure: the caller brings what the kernel counts about each of them, which a busy node
 * does not change, unlike the time of arrival of messages.
 */
import { canonical, hostPort } from '../lib/addresses.ts';
import type { BadLink } from './types.ts';

/** A connection, as its two ends name it, and what the kernel has counted since it was made; undefined: nobody could count. */
export interface MeasuredLink {
  id: string;
  counted: Counted | undefined;
}

export interface Counted {
  /** Packets with data. */
  sent: number;
  /** Packets that had to be sent again. */
  lost: number;
  /** The shortest of late. */
  roundTripMs: number;
}

/** Each measurement weighs less by a fifth with the next one. With one in 30 s, half of the weight is on the last minute and a half. */
const keptShare = 0.8;
/** Healthy networks lose less than a tenth of this. */
const lossMin = 0.02;
/** Fewer lost packets are chance. */
const lostMin = 3;
/** Reached when three measurements in a row find no connection, or another one than before. */
const awayMin = 0.4;
/** Nodes that were not alive for so many measurements are forgotten. One that comes and goes is not. */
const absentMax = 10;
/** Writes and elections wait for the way there and back, some of them twice. */
const roundTripMinMs = 80;

/** Heartbeats have room for so many. With more, this node's own network is bad. */
const badMax = 32;

interface Link {
  last: MeasuredLink | undefined;
  sent: number;
  lost: number;
  /** How often it was not there, or made anew, from 0 to 1. */
  away: number;
  /** Measurements for which the node was not alive. */
  absent: number;
}

export class SlowLinks {
  #links: ReadonlyMap<string, Link> = new Map();

  /** Must be called every 30 seconds with all living peers; undefined: there is no connection. */
  measured(living: ReadonlyMap<string, MeasuredLink | undefined>): void {
    const links = new Map<string, Link>();
    for (const [peer, link] of this.#links) {
      if (!living.has(peer) && link.absent < absentMax) links.set(peer, { ...link, absent: link.absent + 1 });
    }
    for (const [peer, now] of living) {
      const { last, sent, lost, away } = this.#links.get(peer) ?? { last: now, sent: 0, lost: 0, away: 0 };
      const isSame = now !== undefined && now.id === last?.id;
      const before = (isSame && last?.counted) || { sent: 0, lost: 0 };
      const counted = now?.counted ?? before;
      links.set(peer, {
        last: now,
        sent: sent * keptShare + counted.sent - before.sent,
        // A packet that counted as lost may turn out to have come late.
        lost: lost * keptShare + Math.max(0, counted.lost - before.lost),
        away: away * keptShare + (isSame ? 0 : 1 - keptShare),
        absent: 0,
      });
    }
    this.#links = links;
  }

  /** What is worst about each bad connection, of at most `badMax`. */
  bad(): Record<string, BadLink> {
    const found: Record<string, BadLink> = {};
    let left = badMax;
    for (const [peer, { last, sent, lost, away }] of this.#links) {
      const loss = lost < lostMin ? 0 : lost / sent;
      const roundTripMs = last?.counted?.roundTripMs ?? 0;
      if (away >= awayMin) found[peer] = { trouble: 'away', amount: rounded(away) };
      else if (loss >= lossMin) found[peer] = { trouble: 'loss', amount: rounded(loss) };
      else if (roundTripMs >= roundTripMinMs) found[peer] = { trouble: 'delay', amount: Math.round(roundTripMs) };
      if (peer in found && --left === 0) break;
    }
    return found;
  }
}

const rounded = (share: number) => Math.round(share * 100) / 100;

/** HOST:PORT of a multiaddr such as /ip4/10.0.0.2/tcp/7420. */
export function endOf(address: string): string {
  const [, , host = '', , port = ''] = address.split('/');
  return hostPort(canonical(host.replace('::ffff:', '')), port);
}
