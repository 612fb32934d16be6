/** The cases that both lease-guard.pl and the simulator's port of it must pass. Times count from the start of a case. */
import { join } from 'node:path';
import { announceStop } from '../../src/cluster/membership/planned-restart.ts';
import type { Host } from '../../src/host/host.ts';
import { silentLogger } from '../../src/lib/logging/logger.ts';
import { downtimeEnder } from '../../src/peer/downtime.ts';
import { serveLease } from '../../src/peer/lease-server.ts';
import { LeaseFeed, leaseFeedSocketIn } from '../../src/storage/replication/leases/lease-feed.ts';

export interface GuardCase {
  name: string;
  /** When the lease expires. If omitted, no daemon runs. */
  leaseMs?: number;
  /** The daemon accepts requests and never responds. */
  isFrozen?: true;
  /** When the guard's share of an announced downtime ends. */
  downtimeMs?: number;
  /** How far the wall clock has stepped since that announcement. */
  clockStepMs?: number;
  /** The next daemon has reported a lease. */
  isBack?: true;
  /** Until when the node is the only voter. */
  aloneMs?: number;
  /** When the replica lease of each of the pod's volumes ends. 0: it has none. */
  replicaLeasesMs?: number[];
  /** The node has no lease before this time. */
  leaseFromMs?: number;
  stopAfterMs?: number;
  /** The earliest and the latest time at which the pod is killed. Only virtual time can assert the latest. */
  killedMs: [number, number];
}

const hourMs = 3_600_000;
/** The guard's share of a whole downtime. */
const fullDowntimeMs = 20_000;

export const guardCases: GuardCase[] = [
  { name: 'no daemon', killedMs: [3_900, 4_200] },
  { name: 'a frozen daemon', isFrozen: true, killedMs: [3_900, 4_200] },
  { name: 'a lease that expires', leaseMs: 6_000, killedMs: [5_000, 6_200] },
  { name: 'a grace period', stopAfterMs: 2_000, killedMs: [5_900, 6_200] },
  { name: 'the only voter gets a second one', aloneMs: 3_500, killedMs: [5_000, 7_500] },
  { name: 'an announced downtime', downtimeMs: 6_000, killedMs: [5_900, 6_700] },
  { name: 'a downtime that is over', downtimeMs: -1_000, killedMs: [3_900, 4_200] },
  { name: 'a clock step back in a downtime', downtimeMs: 6_000, clockStepMs: -hourMs, killedMs: [5_900, 6_700] },
  { name: 'a clock step ahead in a downtime', downtimeMs: 6_000, clockStepMs: hourMs, killedMs: [5_900, 6_700] },
  {
    name: 'a daemon that is back',
    downtimeMs: 19_000,
    clockStepMs: hourMs,
    isBack: true,
    leaseMs: 6_000,
    killedMs: [5_000, 6_200],
  },
  { name: 'a downtime of an earlier boot', downtimeMs: hourMs, isBack: true, leaseMs: 6_000, killedMs: [5_000, 6_200] },
  { name: 'the first of two replica leases ends', replicaLeasesMs: [hourMs, 6_250], killedMs: [6_200, 6_400] },
  { name: 'one of two volumes has no replica lease', replicaLeasesMs: [hourMs, 0], killedMs: [3_900, 4_200] },
  { name: "a replica lease ends before the node's", replicaLeasesMs: [1_000], leaseMs: 6_000, killedMs: [5_000, 6_200] },
  {
    name: "the node's lease returns, but no agent confirms the pod",
    replicaLeasesMs: [7_000],
    leaseFromMs: 6_000,
    leaseMs: 10_000,
    killedMs: [6_900, 7_200],
  },
];

/** Plays the daemon and the replication process in `dir`. Returns the options for the guard, which the caller starts next. */
export async function beginGuardCase(host: Host, dir: string, given: GuardCase) {
  const { leaseMs, isFrozen, downtimeMs, clockStepMs = 0, isBack, aloneMs, stopAfterMs = 0 } = given;
  const { clock, bootClock, files, sockets } = host;
  const paths = { leaseSocket: join(dir, 'lease.sock'), awayFile: join(dir, 'away'), aloneFile: join(dir, 'alone') };
  const startMs = bootClock.monotonicMs();
  const elapsedMs = () => bootClock.monotonicMs() - startMs;

  if (downtimeMs !== undefined) {
    const agoMs = fullDowntimeMs - downtimeMs;
    const then = { ...clock, wallMs: () => clock.wallMs() - agoMs - clockStepMs, monotonicMs: () => startMs - agoMs };
    await announceStop(paths.awayFile, { bootClock: then, files }, async () => undefined);
  }
  if (isBack) downtimeEnder(host, paths, silentLogger)(leaseMs ?? 0);
  if (aloneMs !== undefined) {
    files.replace(paths.aloneFile, '');
    clock.setTimer(aloneMs, () => files.remove(paths.aloneFile));
  }

  const listen = () => {
    if (isFrozen) return sockets.listen(paths.leaseSocket, (connection) => connection.on('error', () => connection.destroy()));
    if (leaseMs === undefined) return undefined;
    const lease = { remainingMs: () => (elapsedMs() < (given.leaseFromMs ?? 0) ? 0 : Math.max(0, leaseMs - elapsedMs())) };
    return serveLease(sockets, paths.leaseSocket, lease, { everywhere: async () => undefined });
  };

  const feed = new LeaseFeed();
  const leasedFiles = (given.replicaLeasesMs ?? []).map((ms, index) => {
    if (ms > 0) feed.publish(`${index}.ext4`, startMs + ms);
    return `${index}.ext4`;
  });
  const mirror = await sockets.listen(leaseFeedSocketIn(dir), (socket) => feed.accept(socket));

  return {
    options: { ...paths, stopAfterMs, dataDir: dir, logger: silentLogger },
    daemon: await listen(),
    mirror,
    leasedFiles,
    elapsedMs,
  };
}
