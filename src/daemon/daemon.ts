/**
 * Runs the daemon that fits this machine's role, control-plane member or worker, and switches when the leader changes the role. A
 * switch restarts everything but the process: containers run on, and the other machines are told beforehand.
 */

import { existsSync, rmSync } from 'node:fs';
import { finishStaging, isStaged } from '../cluster/backup/recovery/linux/staging.ts';
import { announceDemotion } from '../cluster/membership/api-service.ts';
import { checkFamilies, demandDisk, foundOrReturn } from '../cluster/membership/join/bootstrap-check.ts';
import { checkStart } from '../cluster/membership/linux/start-checks.ts';
import { isOfCluster, type MembershipNote, readNote, returnBy } from '../cluster/membership/membership-file.ts';
import { ClusterRelay } from '../cluster/membership/workers/cluster-relay.ts';
import { AddressWatch } from '../config/address-watch.ts';
import { type NodePaths, pathsOf, setNodeIp } from '../config/config.ts';
import { chooseNodeIp } from '../config/linux/node-ip.ts';
import { readTerm } from '../consensus/index.ts';
import type { DiskSpace } from '../data-dir/disk-space.ts';
import { type Identity, openIdentity, readIdentity, saveIdentity } from '../data-dir/identity.ts';
import { LinuxDiskSpace } from '../data-dir/linux/disk-space.ts';
import { releaseLock, takeLock } from '../data-dir/linux/lock.ts';
import { makePrivate, refuseTakenNames } from '../data-dir/linux/private-directory.ts';
import { linuxFiles, linuxHost } from '../host/linux/index.ts';
import { daemonClock } from '../lib/aligned-clock.ts';
import { assert } from '../lib/assert.ts';
import { errorCode, errorMessage } from '../lib/errors.ts';
import { createLogger, type Logger } from '../lib/logger.ts';
import { NodeError } from '../lib/node-error.ts';
import { removeDataSync } from '../lib/removal.ts';
import type { LoadingThread } from '../peer/linux/loading-thread.ts';
import { linuxPlatform } from './linux/platform.ts';
import { type RunningNode as Daemon, type NodeOptions, startControlPlane, startWorker } from './start-role.ts';

/** They are exported from here, so no other command loads them. */
export { createLogger } from '../lib/logger.ts';
export { setDaemonOptions } from '../lib/v8-options.ts';

const farewellMs = 2_000;

export interface DaemonOptions extends Pick<NodeOptions, 'config' | 'join' | 'onFatal' | 'onRemoved' | 'onReplaced'> {
  /** Bootstraps a cluster even if there are signs of an older one. */
  newCluster?: boolean;
  /** Gives a peer thread that has not begun, another one at each call. Default: each is started when it is needed. */
  peerThread?: () => LoadingThread;
}

/** Resolves when the machine works. Throws NodeError when it cannot. */
export async function startDaemon(options: DaemonOptions): Promise<Daemon> {
  const machine = new Machine(options);
  try {
    await machine.start();
  } catch (error) {
    if (errorCode(error) !== 'ENOSPC') throw error;
    const { dataDir } = options.config;
    const cure = 'free up space outside this directory, then start the daemon again';
    throw new NodeError('DiskFull', `the disk of ${dataDir} is full: ${cure}`, { dataDir }, error);
  }
  return machine;
}

class Machine implements Daemon {
  readonly #options: DaemonOptions;
  readonly #paths: NodePaths;
  readonly #logger: Logger;
  #disk: DiskSpace | undefined;
  #daemon: Daemon | undefined;
  #addressWatch: AddressWatch | undefined;
  #stopped = false;
  readonly #ending = new AbortController();
  /** Starts, switches and the stop run one after another. */
  #work: Promise<void> = Promise.resolve();

  constructor(options: DaemonOptions) {
    const { config } = options;
    this.#options = options;
    this.#paths = pathsOf(config.dataDir);
    this.#logger = createLogger('node', config.log.level).child({ node: config.nodeName, part: 'machine' });
  }

  async start(): Promise<void> {
    const { config, join, newCluster } = this.#options;
    const { dataDir, warnings } = config;
    for (const warning of warnings) this.#logger.warn({}, warning);
    const note = readNote(linuxFiles, config);
    if (!newCluster) demandDisk(linuxFiles, config, note, readIdentity(linuxFiles, this.#paths));
    if (!note && !readIdentity(linuxFiles, this.#paths) && !isStaged(dataDir)) refuseTakenNames(dataDir);
    try {
      const foreign = makePrivate(dataDir);
      if (foreign.length > 0) {
        const advice = 'use a dedicated directory, so that Kontiki can deny other users of the host access to it';
        this.#logger.warn({ dataDir, foreign: foreign.slice(0, 5) }, `dataDir contains unrelated files: ${advice}`);
      }
    } catch (error) {
      throw new NodeError('InvalidConfig', `cannot use dataDir ${dataDir}: ${errorMessage(error)}`, { dataDir }, error);
    }
    // This comes first: on a full disk nothing can be written before the reserve is released.
    this.#disk = new LinuxDiskSpace(dataDir, this.#logger.child({ part: 'disk' }));
    takeLock(this.#paths);
    try {
      finishStaging(dataDir);
      if (!readIdentity(linuxFiles, this.#paths)?.member && !join && !newCluster) {
        // With an address that is not this machine's, those of the others may be strangers'.
        await chooseNodeIp(config);
        await checkStart(config, undefined, true);
        if ((await foundOrReturn(linuxHost(), config, note)) === 'return') this.#rejoin(note);
      }
      const identity = readIdentity(linuxFiles, this.#paths);
      const former = await chooseNodeIp(config, join?.address);
      await checkStart(config, identity, join !== undefined);
      if (!identity?.member && !join) checkFamilies(config);
      this.#work = this.#begin().catch((error: unknown) => this.#returnInstead(error, note));
      await this.#work;
      if (!config.isNodeIpGiven) this.#watchAddress(former);
    } catch (error) {
      releaseLock(this.#paths);
      throw error;
    }
  }

  /** The others find the machine by its key, wherever it calls from. */
  #watchAddress(former: string | undefined): void {
    const { config } = this.#options;
    const onMoved = (address: string) =>
      this.#change(`IP address change from ${config.nodeIp} to ${address}`, async () => {
        await this.#daemon?.stop(false);
        this.#daemon = undefined;
        setNodeIp(config, address);
        await this.#begin();
      });
    const clock = daemonClock(process.pid);
    this.#addressWatch = new AddressWatch({
      network: linuxHost().network,
      address: config.nodeIp,
      device: config.nodeInterface,
      former,
      onMoved,
      clock,
      logger: this.#logger,
    });
    this.#addressWatch.start();
  }

  #rejoin(note: MembershipNote | undefined): void {
    this.#logger.warn({}, "this node's data is lost: rejoining the cluster with an empty Raft log");
    returnBy(linuxFiles, note, this.#options.config.dataDir);
  }

  /** A service that still has the options of its first start tries to join again when the data folder was wiped. */
  async #returnInstead(refusal: unknown, note: MembershipNote | undefined): Promise<void> {
    const { config, join } = this.#options;
    const isPast = errorCode(refusal) === 'JoinRefused' && join && note?.identity && note.nodeName === config.nodeName;
    if (!isPast || !isOfCluster(note, join.address)) throw refusal;
    this.#rejoin(note);
    try {
      await this.#begin();
    } catch (error) {
      if (errorCode(error) !== 'Removed') throw error;
      // It has to join as a new machine, for which the refusal says what is missing.
      for (const file of [this.#paths.identity, this.#paths.members]) rmSync(file, { force: true });
      throw refusal;
    }
  }

  endPods(): Promise<void> {
    this.#stopped = true;
    this.#work = this.#work.then(() => this.#daemon?.endPods());
    return this.#work;
  }

  stop(): Promise<void> {
    this.#stopped = true;
    // A switch that waits for machines which are gone would never end.
    this.#ending.abort(new NodeError('Stopped', 'the daemon is stopping'));
    void this.#addressWatch?.stop();
    this.#work = this.#work.then(() => this.#daemon?.stop()).finally(() => releaseLock(this.#paths));
    return this.#work;
  }

  async #begin(): Promise<void> {
    if (readIdentity(linuxFiles, this.#paths)?.client) return this.#beginWorker();
    assert(this.#disk, 'disk space must be checked first');
    let dismissedAt: number | undefined;
    try {
      do {
        this.#daemon = await startControlPlane({
          ...(await this.#nodeOptions()),
          disk: this.#disk,
          ending: this.#ending.signal,
          onDemoted: (index) => {
            dismissedAt = index;
            if (this.#daemon) this.#change('role change to worker', () => this.#dismiss(index));
          },
        });
      } while (!this.#daemon);
    } catch (error) {
      if (errorCode(error) !== 'BecomesWorker') throw error;
      if (dismissedAt !== undefined) await this.#forget(dismissedAt);
      return this.#beginWorker();
    }
    if (dismissedAt !== undefined) await this.#dismiss(dismissedAt);
  }

  async #beginWorker(): Promise<void> {
    this.#dropState();
    const options = await this.#nodeOptions();
    const promote = () => this.#change('role change to control plane', () => this.#answerCall(options.identity));
    this.#daemon = await startWorker({ ...options, promote });
  }

  async #nodeOptions(): Promise<NodeOptions> {
    const { config, peerThread } = this.#options;
    const paths = this.#paths;
    const platform = linuxPlatform(peerThread);
    const identity = await openIdentity(linuxHost(), config.dataDir, paths, config.nodeName);
    const logger = createLogger('node', config.log.level).child({ node: config.nodeName });
    return { ...this.#options, ...platform, paths, identity, clock: platform.host.clock, logger };
  }

  #change(what: string, change: () => Promise<void>): void {
    this.#work = this.#work
      .then(async () => {
        if (this.#stopped) return;
        this.#logger.info({}, `restarting for ${what}`);
        await change();
      })
      .catch((error: unknown) => {
        if (this.#ending.signal.aborted) {
          this.#logger.info({ error }, `stopping before the ${what} completed`);
          return;
        }
        this.#logger.error({ error }, `${what} failed`);
        this.#options.onFatal(errorMessage(error));
      });
  }

  async #answerCall(identity: Identity): Promise<void> {
    const { client: _client, ...holder } = identity;
    await this.#daemon?.stop();
    this.#daemon = undefined;
    saveIdentity(linuxFiles, this.#paths, holder);
    await this.#begin();
  }

  async #dismiss(index: number): Promise<void> {
    const { nodeName, incarnation } = this.#identity();
    // It asks through another machine, because this one's consensus reaches nobody any more.
    const cluster = new ClusterRelay({ host: linuxHost(), paths: this.#paths });
    const announce = () => cluster.announceAway(nodeName, incarnation, AbortSignal.timeout(farewellMs));
    try {
      await announceDemotion(this.#paths, linuxHost(), announce);
    } catch (error) {
      this.#logger.warn({ error }, 'failed to notify other nodes of the restart');
    }
    await this.#daemon?.stop(false);
    this.#daemon = undefined;
    await this.#forget(index);
    await this.#beginWorker();
  }

  /** Writes down what must be remembered before the log is dropped. */
  async #forget(index: number): Promise<void> {
    const identity = this.#identity();
    const term = Math.max(identity.forgotten?.term ?? 0, await readTerm(this.#paths.raft));
    const forgotten = { term, index: Math.max(identity.forgotten?.index ?? 0, index) };
    // Without `logged`, an empty disk does not count as a lost log when this machine is called again.
    const { logged: _logged, ...kept } = identity;
    saveIdentity(linuxFiles, this.#paths, { ...kept, client: true, founder: false, forgotten });
  }

  #identity(): Identity {
    const identity = readIdentity(linuxFiles, this.#paths);
    assert(identity, 'a member must have an identity');
    return identity;
  }

  /** Runs at each start of a worker, because a crash may have interrupted it. What a thief could use goes, too. */
  #dropState(): void {
    const { raft, store, past, clusterKey, kubeconfig } = this.#paths;
    const removal = { reason: { type: 'superseded', by: 'the control-plane nodes' }, logger: this.#logger } as const;
    for (const piece of [raft, store, past, clusterKey, kubeconfig]) if (existsSync(piece)) removeDataSync(piece, removal);
  }
}
