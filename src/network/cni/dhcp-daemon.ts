/**
 * Runs the `dhcp` plugin's daemon, which renews pods' leases. It runs while a pod needs it and outlives the agent. A restarted
 * daemon knows no leases, so all are replayed to it; otherwise their addresses would be given to others.
 */
import { mkdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { DetachedProcess } from '../../host/linux/processes/detached-process.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Attachment, requestFor } from './network-calls.ts';
import type { PluginConfig } from './network-list.ts';
import type { Plugins } from './plugins.ts';
import { interfacesOf } from './result.ts';

const type = 'dhcp';
/**
 * Prints `ready` once the socket exists, within 10 s. `$0` is the plugin and `$1` the socket. The plugin ignores the last
 * argument, which lets the daemon outlive the agent. The daemon gives up after 40 s without a reply.
 */
const script = `(for _ in $(seq 200); do
  test -S "$1" && echo ready >&3 && break
  kill -0 $$ || break
  sleep 0.05
done) &
exec "$0" daemon -timeout 5s -resendmax 4s -socketpath "$1" "$2" 3>&-`;

export interface DhcpDaemonOptions {
  plugins: Plugins;
  executor: Executor;
  /** The directory for the socket and the process record. */
  dir: string;
  logger: Logger;
}

export class DhcpDaemon {
  readonly #options: DhcpDaemonOptions;
  readonly #process: DetachedProcess;
  readonly #socket: string;
  readonly #serially = mutex();

  constructor(options: DhcpDaemonOptions) {
    this.#options = options;
    this.#socket = join(options.dir, 'dhcp.sock');
    this.#process = new DetachedProcess({ executor: options.executor, file: join(options.dir, 'dhcp.json') });
  }

  /** Adds this daemon's socket to the configuration, unless it already names one. */
  connect(plugin: PluginConfig): PluginConfig {
    const { ipam } = plugin;
    if (ipam?.type !== type || ipam.daemonSocketPath) return plugin;
    return { ...plugin, ipam: { ...ipam, daemonSocketPath: this.#socket } };
  }

  /** Starts the daemon if an attachment needs it. True if it was started. NetworkError 'Network' or 'CommandFailed'. */
  async serve(attachments: readonly Attachment[]): Promise<boolean> {
    return this.#isNeeded(attachments) && this.#serially(() => this.#start());
  }

  /** Stops the daemon if no pod needs it. */
  async rest(attachments: () => readonly Attachment[]): Promise<void> {
    await this.#serially(async () => {
      if (!this.#isNeeded(attachments())) await this.#process.end();
    });
  }

  /** Replays the leases of attached pods to a new daemon. */
  async renew(attachments: readonly Attachment[]): Promise<void> {
    const { plugins, logger } = this.#options;
    for (const attachment of attachments) {
      const plugin = this.#pluginOf(attachment);
      if (!plugin || attachment.result === undefined) continue;
      const fields = { podUid: attachment.containerId, network: attachment.network };
      try {
        const response = await plugins.call('ADD', { ...requestFor(plugin, attachment, undefined), type }, { attachment });
        const [ips, before] = [response, attachment.result].map((one) => interfacesOf(one, attachment.interface)[0]?.ips ?? []);
        if (ips?.some((ip) => before?.includes(ip))) continue;
        logger.warn({ ...fields, ips, before }, "the DHCP server reassigned a pod's IP address: delete the pod to get a new one");
      } catch (error) {
        logger.warn({ ...fields, error }, "failed to renew a pod's DHCP lease");
      }
    }
  }

  #isNeeded(attachments: readonly Attachment[]): boolean {
    return attachments.some((attachment) => this.#pluginOf(attachment));
  }

  #pluginOf({ plugins }: Attachment): PluginConfig | undefined {
    return plugins.find(({ ipam }) => ipam?.type === type && ipam.daemonSocketPath === this.#socket);
  }

  async #start(): Promise<boolean> {
    if (await this.#process.isAlive()) return false;
    const program = await this.#options.plugins.program(type);
    await mkdir(dirname(this.#socket), { recursive: true, mode: 0o700 });
    // A killed daemon leaves its socket behind, and the next one could not bind it.
    await rm(this.#socket, { force: true });
    return this.#process.keep('sh', ['-c', script, program, this.#socket], '1');
  }
}
