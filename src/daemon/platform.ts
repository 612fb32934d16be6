/** What a daemon needs from outside, beyond the Host. linux/platform.ts is the real one; a simulation passes its own. */

import type { Duplex } from 'node:stream';
import type { AgentOptions } from '../agent/agent-options.ts';
import type { AuditOptions } from '../api/audit/audit.ts';
import type { User } from '../api/requests/user.ts';
import type { Api } from '../api/types.ts';
import type { AlertsPlatform } from '../cluster/alerts/index.ts';
import type { BackupPlatform } from '../cluster/backup/index.ts';
import type { GitopsPlatform } from '../cluster/gitops/index.ts';
import type { HistoryPlatform } from '../cluster/history/index.ts';
import type { checkStart } from '../cluster/membership/linux/start-checks.ts';
import type { Crashes } from '../cluster/problems/index.ts';
import type { RebootPlatform } from '../cluster/reboot/index.ts';
import type { UpgradePlatform } from '../cluster/upgrade/index.ts';
import type { VipPlatform } from '../cluster/vip/index.ts';
import type { NodeConfig } from '../config/config.ts';
import type { chooseNodeIp } from '../config/linux/node-ip.ts';
import type { Host, Listener } from '../host/host.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { TlsFiles } from '../machinery/access/credentials.ts';
import type { RecentFailure } from '../machinery/diagnosis/failing-loops.ts';
import type { BuiltIn } from '../machinery/settings/built-ins.ts';
import type { PeerRunner } from '../peer/peer-protocol.ts';
import type { ProgramFacts } from '../records/cluster-records.ts';
import type { ControllerRunner } from './leader/controller-protocol.ts';
import type { StateNeeds } from './state-parts.ts';

export interface Platform
  extends Pick<StateNeeds, 'openStore'>,
    AlertsPlatform,
    BackupPlatform,
    GitopsPlatform,
    HistoryPlatform,
    RebootPlatform,
    UpgradePlatform,
    VipPlatform {
  host: Host;
  /** Starts loading a peer, which waits for its options. */
  loadPeer(): PeerRunner;
  createAgent(options: AgentOptions, logger: Logger): AgentHandle;
  controllerRunner: ControllerRunner;
  /** A simulation's crashes leave no trace. */
  crashes?: Crashes;
  openAudit(
    config: NodeConfig,
    clock: Clock,
    logger: Logger,
    hasWrongClock: () => boolean,
  ): (AuditOptions & { log: { flush(): Promise<void> } }) | undefined;
  listenApi(api: Api, options: Parameters<Api['listen']>[0]): Promise<unknown>;
  /** A connection is paused until it is read, and may be half closed. */
  listenTcp(at: { address: string; port: number }, onConnection: (client: Duplex, address: string) => void): Promise<Listener>;
  pid: number;
  listenApiSocket(server: Pick<Api, 'listenSocket'>, path: string, user: User): Promise<void>;
  chooseNodeIp: typeof chooseNodeIp;
  /** Refuses a host that cannot run this node. */
  checkStart: typeof checkStart;
  /** Reads the term from a closed Raft log. */
  readTerm(directory: string): Promise<number>;
  programFacts(): ProgramFacts;
  /** The memory that the daemon may use. */
  memoryBytes(): number;
  /** Reads a join token from a file. `-` is standard input. */
  readToken(file: string): Promise<string>;
  /** Kills the containers of a removed node. */
  endContainers(config: NodeConfig): Promise<void>;
  /** Adapts the garbage collector to the size of the heap. */
  limitHeapGrowth(): void;
  /** Returns unused memory to the kernel. The nodes of a simulation share one heap. */
  releaseMemory?(): Promise<void>;
  /** Applies `agent.underlayMtu` to new connections between nodes. A simulation has no MTU. */
  clampMss?(config: NodeConfig): Promise<void>;
  /** Exempts CIDRs from the host's HTTP proxy. A simulation has none. */
  bypassProxy?(cidrs: readonly string[]): void;
}

/** The node's agent, as the daemon sees it. An agent that restarts gets the latest values again. */
export interface AgentHandle {
  readonly pid: number | undefined;
  /** How long the agent has been unresponsive. */
  readonly silentMs: number;
  /** How long the agent's executor had been unresponsive at the agent's last report. */
  readonly executorSilentMs: number;
  /** The agent's failing loops at its last report. */
  readonly failures?: readonly RecentFailure[] | undefined;
  /** Loads the agent, which then waits for `start`. */
  prepare(): void;
  start(): void;
  /** Containers keep running. */
  stop(): Promise<void>;
  /** The certificate for the kubelet port. */
  renewTls(tls: TlsFiles): void;
  /** Sets the ID of the current service account signing key. */
  signTokensWith(tokenKey: string): void;
  /** See AgentOptions.balancerAddresses. */
  balanceAt(addresses: readonly string[]): void;
  /** Sets the cluster setting `ingress.trustedProxies`. */
  trustProxies(ranges: readonly string[]): void;
  /** Restarts the agent if that changes what it runs. Containers keep running. */
  disable(builtIns: readonly BuiltIn[]): void;
  /** Runs a trial pod. Resolves with the reason if it fails. */
  tryPod(): Promise<string | undefined>;
  /** For a host shutdown. Resolves when all pods have stopped, or when the grace period is over. */
  endPods(): Promise<void>;
}
