/** A host with Kontiki installed. It plays systemd, which restarts the daemon unless it was stopped or removed. */
import './relayed-reads.ts';
import type { Joining } from '../../../../src/cluster/membership/node.ts';
import { configOn, type NodeConfig, pathsOf } from '../../../../src/config/config.ts';
import { startDaemon } from '../../../../src/daemon/linux/daemon.ts';
import { releaseLock } from '../../../../src/data-dir/linux/lock.ts';
import { errorCode, errorMessage } from '../../../../src/lib/errors.ts';
import '../../../../src/transport/identity.ts';
import { nodeOf } from '../agent/index.ts';
import { current } from '../kernel/current.ts';
import { SimHost, type SimProcess } from '../kernel/index.ts';
import type { SimCluster } from './cluster.ts';
import { simulatedPlatform } from './platform.ts';
import { launch } from './program.ts';
import { startWitness } from './witness.ts';

const restartMs = 2_000;
const stopTimeoutMs = 30_000;

/** The VIP is 192.0.2.100, so further nodes use another network. */
const ipOf = (number: number) => (number < 100 ? `192.0.2.${number}` : `198.18.${number >> 7}.${1 + (number & 127)}`);

export class SimNode {
  readonly name: string;
  readonly host: SimHost;
  readonly config: NodeConfig;
  readonly isWitness: boolean;
  /** The arguments of its service. */
  join: Joining | undefined;
  /** Whether the service is enabled, so that it runs after an exit or a boot. */
  isEnabled = false;
  daemon: SimProcess | undefined;
  /** Why the daemon last exited by itself. */
  lastExit: string | undefined;
  readonly #cluster: SimCluster;
  #running: { stop(): Promise<void>; beginHostShutdown?(): Promise<void> } | undefined;

  constructor(cluster: SimCluster, number: number, isWitness: boolean) {
    this.#cluster = cluster;
    this.name = `${isWitness ? 'w' : 'n'}${number}`;
    this.isWitness = isWitness;
    this.host = new SimHost(cluster.world, this.name, ipOf(number));
    const { root, ip } = this.host;
    const text = JSON.stringify({
      dataDir: `${root}/kontiki`,
      manifestsPath: `${root}/manifests`,
      nodeName: this.name,
      nodeIp: ip,
    });
    const { files } = cluster.user.host;
    this.config = configOn({ files, hostname: () => this.name, addresses: () => [ip], defaultAddress: () => ip }, text, 'config');
  }

  get isReady(): boolean {
    return this.#running !== undefined;
  }

  start(): void {
    this.isEnabled = true;
    if (this.daemon || !this.host.isOn) return;
    const daemon = this.host.spawn('daemon');
    this.daemon = daemon;
    daemon.onEnd.add(() => {
      // The lock's descriptor is module state, which a real process takes with it.
      current.run(daemon, () => releaseLock(pathsOf(this.config.dataDir)));
      this.daemon = this.#running = undefined;
      this.#cluster.world.schedule(restartMs, () => this.isEnabled && this.start());
    });
    daemon.post(() => void this.#up(daemon));
  }

  /** `systemctl stop`. */
  async stop(): Promise<void> {
    this.isEnabled = false;
    const [daemon, running] = [this.daemon, this.#running];
    if (!daemon) return;
    const ended = new Promise((resolve) => daemon.onEnd.add(resolve));
    this.#cluster.world.schedule(running ? stopTimeoutMs : 0, () => daemon.kill());
    if (running) daemon.post(() => this.#shutDown(daemon, 'stopped'));
    await ended;
  }

  /** `systemctl poweroff`: the pods stop first, and nothing unsynced is lost. */
  async shutDownHost(): Promise<void> {
    const [daemon, running, { boots }] = [this.daemon, this.#running, this.host];
    if (!daemon || !running) return;
    nodeOf(this.host).isShuttingDown = true;
    const ended = new Promise((resolve) => daemon.onEnd.add(resolve));
    this.#cluster.world.schedule(this.config.agent.shutdownGracePeriodSeconds * 1_000 + stopTimeoutMs, () => daemon.kill());
    void daemon.run(async () => {
      await running.beginHostShutdown?.();
      this.#shutDown(daemon, 'host shutdown');
    });
    await ended;
    if (this.host.boots !== boots) return;
    if (this.host.isOn) this.host.disk.syncAll();
    this.host.powerOff();
  }

  boot(): void {
    this.host.powerOn();
    if (this.isEnabled) this.start();
  }

  async #up(daemon: SimProcess): Promise<void> {
    const { config, join } = this;
    const exit = (cause: string) => this.#exit(daemon, cause);
    try {
      const program = launch(`${this.host.root}/bin/kontiki`);
      const ownHost = this.#cluster.reboots.hostOf(this);
      this.#running = this.isWitness
        ? await startWitness(daemon, this.#cluster.network, { config, join, program, ownHost, exit })
        : await startDaemon({
            config: structuredClone(config),
            ...(join && { join }),
            platform: simulatedPlatform(this.#cluster, daemon, { program, ownHost }, config.dataDir),
            logger: daemon.logger,
            onFatal: (message) => this.#exit(daemon, 'fatal', message),
            onRemoved: () => exit('removed'),
            onReplaced: () => this.#shutDown(daemon, 'replaced'),
          });
    } catch (error) {
      if (errorCode(error) === undefined || errorCode(error)?.startsWith('ERR_')) daemon.crashed(error);
      this.#exit(
        daemon,
        errorCode(error) === 'Removed' ? 'removed' : `start failed with ${errorCode(error)}`,
        errorMessage(error),
      );
    }
  }

  #shutDown(daemon: SimProcess, cause: string): void {
    const stopped = this.#running?.stop() ?? Promise.resolve();
    this.#running = undefined;
    stopped.then(
      () => this.#exit(daemon, cause),
      (error: unknown) => this.#exit(daemon, 'stop failed', errorMessage(error)),
    );
  }

  #exit(daemon: SimProcess, cause: string, detail = ''): void {
    if (!daemon.isAlive) return;
    this.lastExit = `${cause} ${detail}`;
    if (cause === 'removed') this.isEnabled = false;
    daemon.logger.warn({ code: `exit: ${cause}` }, `the daemon exits ${detail}`);
    daemon.world.schedule(0, () => daemon.kill());
  }
}
