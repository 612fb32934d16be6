/** The real agent side of the lease guard, with a port of src/host/linux/perl/lease-guard.pl. Both pass test/support/lease-guard-cases.ts. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { LeaseGuard, type LeaseGuardOptions } from '../../../../src/agent/fencing/linux/lease-guard.ts';
import { tolerating } from '../../../../src/lib/errors.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import { uptimeFileOf } from '../../../../src/peer/downtime.ts';
import { leaseFeedSocketIn, readLeaseFeed } from '../../../../src/storage/replication/leases/lease-feed.ts';
import type { SimHost, SimProcess } from '../kernel/index.ts';
import { killedCode } from './containers.ts';
import { nodeOf } from './node.ts';

const pollMs = 1_000;
const timeoutMs = 1_000;
const lastTimeoutMs = 100;
const firstLeaseMs = 4_000;
const aloneLeaseMs = 3_800;
const awayMarginMs = 10_000;

export class SimLeaseGuard extends LeaseGuard {
  readonly #host: SimHost;
  readonly #options: LeaseGuardOptions;

  constructor(host: SimHost, options: LeaseGuardOptions) {
    super(options);
    this.#host = host;
    this.#options = options;
  }

  override async keep(): Promise<void> {
    const node = nodeOf(this.#host);
    if (node.leaseGuard?.isAlive) return;
    const process = this.#host.spawn('lease-guard');
    node.leaseGuard = process;
    void process.run(() => guard(process, this.#options));
  }
}

async function guard(process: SimProcess, { leaseSocket, awayFile, aloneFile, stopAfterMs, dataDir }: LeaseGuardOptions) {
  const { bootClock: clock, files } = process.host;
  const daemon = new LeaseConnection(process, leaseSocket);
  const isAlone = () => aloneFile !== undefined && files.exists(aloneFile);
  const away = () => (files.exists(uptimeFileOf(awayFile)) ? files.read(uptimeFileOf(awayFile))! : '');
  let untilMs = clock.monotonicMs() + firstLeaseMs;
  let returnedFrom = '';
  const replicaLeases = new ReplicaLeases(process, dataDir);
  let nextExpiryMs = Number.POSITIVE_INFINITY;
  for (;;) {
    const requestedMs = clock.monotonicMs();
    const waitMs = Math.min(Math.max(Math.min(untilMs + stopAfterMs, nextExpiryMs) - requestedMs, lastTimeoutMs), timeoutMs);
    const leftMs = !isAlone() || away() !== returnedFrom ? await daemon.remainingMs(waitMs) : 0;
    if (leftMs) {
      untilMs = Math.max(untilMs, requestedMs + leftMs);
      if (daemon.wasGone) returnedFrom = away();
      daemon.wasGone = false;
    }
    const nowMs = clock.monotonicMs();
    if (isAlone()) untilMs = Math.max(untilMs, nowMs + aloneLeaseMs);
    const restMs = untilMs + stopAfterMs - nowMs;
    const isAway = () => away() !== returnedFrom && Number(away()) - awayMarginMs > nowMs;
    nextExpiryMs = fence(process, join(dataDir, 'leased'), replicaLeases, restMs < 0 && !isAway());

    const pauseMs = restMs < 0 ? pollMs / 2 : Math.min(restMs + 10, pollMs);
    await delay(clock, Math.min(pauseMs, nextExpiryMs - nowMs + 10));
  }
}

/** Returns when the first replica lease of a spared pod ends. */
function fence({ computer, world, host }: SimProcess, dir: string, leases: ReplicaLeases, isExpired: boolean): number {
  const { files, bootClock } = host;
  let nextExpiryMs = Number.POSITIVE_INFINITY;
  for (const container of nodeOf(computer).running.values()) {
    const file = join(dir, container.podUid);
    const endMs = leases.untilMs(files.exists(`${file}.leases`) ? files.read(`${file}.leases`)!.split(' ') : []);
    const isSpared = files.exists(`${file}.spared`);
    if ((!isExpired && !isSpared) || !files.read(file)?.startsWith(container.podUid)) continue;
    if (endMs > bootClock.monotonicMs()) {
      if (!isSpared) tolerating(['ENOSPC'], () => writeFileSync(`${file}.spared`, ''));
      nextExpiryMs = Math.min(nextExpiryMs, endMs);
      continue;
    }

    world.count('agent: the lease guard fenced a container');
    container.exit(killedCode);
    tolerating(['ENOSPC'], () => {
      writeFileSync(`${file}.new`, `${container.podUid}\nstopped\n`);
      renameSync(`${file}.new`, file);
    });
  }
  return nextExpiryMs;
}

/** Unlike the guard, it connects only once a pod has replica leases, which saves simulation time. */
class ReplicaLeases {
  readonly #connect: () => Promise<Duplex>;
  readonly #untilMs = new Map<string, number>();
  #isConnected = false;

  constructor({ host }: SimProcess, dataDir: string) {
    this.#connect = () => host.sockets.dial(leaseFeedSocketIn(dataDir));
  }

  untilMs(files: readonly string[]): number {
    if (files.length === 0) return 0;
    if (!this.#isConnected) void this.#read();
    return Math.min(...files.map((file) => this.#untilMs.get(file) ?? 0));
  }

  async #read(): Promise<void> {
    this.#isConnected = true;
    // The replication process may not be running.
    const socket = await this.#connect().catch(() => undefined);
    if (socket) await readLeaseFeed(socket, (file, untilMs) => this.#untilMs.set(file, untilMs));
    this.#isConnected = false;
  }
}

class LeaseConnection {
  /** Nothing listened on the socket. */
  wasGone = false;
  readonly #process: SimProcess;
  readonly #path: string;
  #socket: Duplex | undefined;
  #respond: (remainingMs: number | undefined) => void = () => undefined;

  constructor(process: SimProcess, path: string) {
    this.#process = process;
    this.#path = path;
  }

  async remainingMs(waitMs: number): Promise<number | undefined> {
    const { clock } = this.#process.host;
    const endMs = clock.monotonicMs() + waitMs;
    const first = await this.#request(endMs);
    if (first !== undefined || clock.monotonicMs() >= endMs) return first;
    await this.#connect();
    return this.#request(endMs);
  }

  async #connect(): Promise<void> {
    const socket = await this.#process.host.sockets.dial(this.#path).catch(() => undefined);
    this.#socket = socket;
    if (!socket) this.wasGone = true;
    const lost = () => socket === this.#socket && this.#respond(undefined);
    socket?.on('end', lost).on('error', lost);
    socket?.on('data', (bytes: Buffer) => {
      const [, digits] = /"remainingMs":(\d+)\}/.exec(bytes.toString()) ?? [];
      if (digits) this.#respond(Number(digits));
    });
  }

  async #request(endMs: number): Promise<number | undefined> {
    const { clock } = this.#process.host;
    const socket = this.#socket;
    if (!socket?.readable) return void socket?.destroy();
    const { promise, resolve } = Promise.withResolvers<number | undefined>();
    this.#respond = resolve;
    const timer = clock.setTimer(endMs - clock.monotonicMs(), () => resolve(undefined));
    socket.write('GET /lease HTTP/1.1\r\nHost: kontiki\r\n\r\n');
    const result = await promise;
    timer.cancel();
    // A late reply must not be mistaken for the next one.
    if (result === undefined) socket.destroy();
    return result;
  }
}
