/** What is bad and not broken in a simulated cluster, for as long as it runs. */
import type { PeerId } from '../../../src/consensus/types.ts';
import type { Quality } from './links.ts';

export interface BadCondition {
  quality: (from: PeerId, to: PeerId, nowMs: number) => Quality;
  /** How long a sync of this machine's disk takes, on average. */
  syncMs: (peer: PeerId) => number;
  /** How long this machine stands still now; 0: it does not. */
  standsMs: (peer: PeerId, nowMs: number) => number;
  /** A machine that only votes and holds the log. */
  witness?: PeerId;
  /** How often in an hour machines may lose their lease, and with it pods. Left out: never. */
  leasesLostMax?: number;
}

const good: Quality = { loss: 0, delayMs: 1, isCut: false };
const healthy: BadCondition = { quality: () => good, syncMs: () => 2, standsMs: () => 0 };
const network = (quality: BadCondition['quality']): BadCondition => ({ ...healthy, quality });
const flapEveryMs = 20_000;
/** p1 leads at first. */
const victim = 'p1';

const isDown = (nowMs: number, forMs: number) => nowMs % flapEveryMs < forMs;

export const badConditions = {
  none: healthy,
  loss: network(() => ({ ...good, loss: 0.05 })),
  delay: network(() => ({ ...good, delayMs: 100 })),
  /** Now and then packets that are lost three times in a row stop all ways at once for longer than a lease lasts. */
  'loss and delay': { ...network(() => ({ ...good, loss: 0.05, delayMs: 100 })), leasesLostMax: 12 },
  /** Two machines side by side, with a witness far away. */
  'far witness': {
    ...network((from, to) => ({ ...good, delayMs: [from, to].includes('p3') ? 100 : good.delayMs })),
    witness: 'p3',
  },
  /** What one machine sends gets lost often. */
  'one-way loss': network((from) => ({ ...good, loss: from === victim ? 0.2 : 0 })),
  /** One of two machines does not hear the other. */
  'one way': network((from, to) => ({ ...good, isCut: from === victim && to === 'p2' })),
  /** The connection of two machines. */
  'flapping link': network((from, to, nowMs) => {
    const isIts = [from, to].includes(victim) && [from, to].includes('p2');
    return { ...good, isCut: isIts && isDown(nowMs, flapEveryMs / 2) };
  }),
  /** A machine's cable. */
  'flapping machine': network((from, to, nowMs) => {
    return { ...good, isCut: [from, to].includes(victim) && isDown(nowMs, 3_000) };
  }),
  /** The same of a machine that waits for its processor with each packet. */
  'flapping busy machine': network((from, to, nowMs) => {
    const isIts = [from, to].includes(victim);
    return { ...good, delayMs: isIts ? 350 : good.delayMs, isCut: isIts && isDown(nowMs, 3_000) };
  }),
  /** A disk that is busy with swapping, where each page that the daemon misses takes as long. */
  'swapping disk': {
    ...healthy,
    syncMs: (peer) => (peer === victim ? 400 : 2),
    standsMs: (peer, nowMs) => (peer === victim && isDown(nowMs, 40) ? 600 : 0),
  },
} satisfies Record<string, BadCondition>;
export type BadConditionName = keyof typeof badConditions;
