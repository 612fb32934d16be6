/**
 * A cluster under load whose network or disk is bad and not broken, in simulated time: the real core of consensus, failure detector, leases and
 * handovers of leadership, each over the same connections. What was promised is checked as everywhere in this folder; how calm the cluster
 * stayed is counted.
 */
import { emptyState, type LogState } from '../../../src/consensus/core.ts';
import { encodeMembership } from '../../../src/consensus/membership.ts';
import type { Message } from '../../../src/consensus/messages.ts';
import type { PeerId } from '../../../src/consensus/types.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { type BadCondition, type BadConditionName, badConditions } from './bad-conditions.ts';
import { Checker } from './checker.ts';
import { Clients } from './clients.ts';
import { Daemon, type Word } from './daemon.ts';
import { Links } from './links.ts';
import type { Image } from './machine.ts';
import { electionTicks, SimulatedPeer } from './peer.ts';
import { noCounts } from './simulation.ts';
import { Trace } from './trace.ts';

export interface HourOptions {
  seed: number;
  condition: BadConditionName | BadCondition;
  minutes: number;
  peers?: number;
}

export interface HourResult {
  /** What was violated; undefined: nothing. */
  failure: Error | undefined;
  writes: number;
  /** The longest time without an acknowledged write. */
  gapMs: number;
  /** When each leader but the first began. */
  leaders: { atMs: number; peer: PeerId }[];
  /** When a machine had counted as dead for so long that its pods started elsewhere. */
  deaths: { atMs: number; peer: PeerId }[];
  /** When a machine lost its lease, so that it had to stop pods. */
  fenced: { atMs: number; peer: PeerId }[];
}

/** Longer than any election takes. */
const gapMsMax = 5_000;

/** What a patient eye would complain about. */
export function problems(condition: BadConditionName, minutes: number, result: HourResult): string[] {
  const { failure, leaders, deaths, fenced, gapMs } = result;
  const { leasesLostMax = 0 }: BadCondition = badConditions[condition];
  const told = (events: readonly { atMs: number; peer: PeerId }[]) =>
    events.map(({ atMs, peer }) => `${peer} after ${(atMs / 1_000).toFixed(1)} s`).join(', ');
  return [
    ...(failure ? [String(failure.stack)] : []),
    ...(leaders.length > Math.max(1, minutes) ? [`the leader changed too often: ${told(leaders)}`] : []),
    ...(deaths.length > 0 ? [`pods of living machines were replaced: ${told(deaths)}`] : []),
    ...(fenced.length > (leasesLostMax * minutes) / 60 ? [`machines had to stop pods: ${told(fenced)}`] : []),
    ...(gapMs > gapMsMax ? [`no write for ${gapMs} ms`] : []),
  ];
}

/** The tick is as in src/peer/peer.ts. */
const tickMs = 50;
/** A cluster that has just started finds its leader first. */
const startMs = 5_000;
/** The product's, in place of those that a short run needs. */
const limits = { maxInflight: 64, appendBytesMax: 1 << 20, committedBytesMax: 1 << 20, fullBytes: 128 << 20 };

export async function simulateHour({ seed, condition, minutes, peers: size = 3 }: HourOptions): Promise<HourResult> {
  const { quality, syncMs, standsMs, witness }: BadCondition =
    typeof condition === 'string' ? badConditions[condition] : condition;
  const random = seededRandom(seed);
  const fork = () => seededRandom(random.int(2 ** 32));
  const counts = { ...noCounts };
  const checker = new Checker();
  const ids = Array.from({ length: size }, (_, at) => `p${at + 1}`);
  const result: HourResult = { failure: undefined, writes: 0, gapMs: 0, leaders: [], deaths: [], fenced: [] };
  let nowMs = 0;
  const isBad = () => nowMs >= startMs;
  const links = new Links<Word>({
    peers: ids,
    random: fork(),
    quality: (from, to, atMs) => (isBad() ? quality : badConditions.none.quality)(from, to, atMs),
    onChange: (peer, other, connected) => daemons.get(peer)!.connectionChanged(other, connected),
  });
  const data = encodeMembership({ voters: ids, votersOutgoing: [], learners: [] });
  const founded: LogState = {
    ...emptyState(),
    hardState: { term: 1, vote: undefined, commit: 1 },
    entries: [{ index: 1, term: 1, kind: 'membership', data }],
  };
  const outside = {
    ...{ checker, counts, limits, diskLies: false, breaksSnapshots: false, pasts: undefined, trace: new Trace(false) },
    send: (message: Message, image?: Image) =>
      void links.send(message.from, message.to, { kind: 'consensus', message, image }, nowMs),
  };
  const peers = ids.map((id) => {
    const diskTicks = Math.ceil(syncMs(id) / tickMs);
    return new SimulatedPeer(id, SimulatedPeer.disk(founded), {
      ...outside,
      random: fork(),
      diskTicks,
      isWitness: id === witness,
    });
  });
  const daemons = new Map(
    peers.map((peer) => {
      const syncNowMs = () => (isBad() ? syncMs(peer.id) : badConditions.none.syncMs(peer.id));
      return [peer.id, new Daemon({ peer, peers: ids, links, syncMs: syncNowMs })];
    }),
  );
  const clients = new Clients({ random: fork(), loses: () => false, doubles: () => false, delayTicks: () => 1, counts });

  const step = async () => {
    nowMs += tickMs;
    clients.tick(peers, true);
    for (const { to, content } of links.due(nowMs)) daemons.get(to)!.take(content);
    for (const peer of peers) {
      if (peer.pausedTicks === 0 && isBad()) peer.pausedTicks = Math.ceil(standsMs(peer.id, nowMs) / tickMs);
      if (peer.pausedTicks > 0) peer.pausedTicks--;
      else {
        daemons.get(peer.id)!.wake(nowMs);
        await peer.tick(!isBad() || syncMs(peer.id) < tickMs);
      }
    }
    // Promises of leases and handovers get on.
    await new Promise<void>((resolve) => setImmediate(resolve));
  };
  const leading = () => peers.filter(({ leads }) => leads).sort((a, b) => b.core!.term - a.core!.term)[0];

  try {
    for (const peer of peers) await peer.start();
    for (const daemon of daemons.values()) daemon.start();
    // This makes the first of them lead.
    peers[0]!.jump(2 * electionTicks);
    while (!isBad()) await step();
    let leader = leading()!;
    let [writes, writtenMs] = [counts.writes, nowMs];
    while (nowMs < startMs + minutes * 60_000) {
      await step();
      const atMs = nowMs - startMs;
      if (counts.writes > writes) [writes, writtenMs] = [counts.writes, nowMs];
      result.gapMs = Math.max(result.gapMs, nowMs - writtenMs);
      const latest = leading() ?? leader;
      if (latest !== leader) result.leaders.push({ atMs, peer: latest.id });
      leader = latest;
      for (const [id, daemon] of daemons) {
        const twice = ids.find((other) => other !== id && daemon.letsOthersRun(other) && daemons.get(other)!.hasLease(nowMs));
        if (twice) throw new Error(`after ${atMs} ms ${id} lets others run what ${twice} still runs`);
        for (const peer of daemon.takeDeaths()) if (id === leader.id) result.deaths.push({ atMs, peer });
        if (daemon.takeFencing()) result.fenced.push({ atMs, peer: id });
      }
    }
    clients.check();
  } catch (error) {
    result.failure = error instanceof Error ? error : new Error(String(error));
  }
  // Nobody waits for their end: without time, an answer that they wait for never comes.
  for (const daemon of daemons.values()) void daemon.stop();
  return { ...result, writes: counts.writes };
}
