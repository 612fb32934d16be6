/** What the network's parts need from the agent. */

import type { Executor } from '../../host/executor.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Lifetime } from '../../lib/process/lifetime.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { ObjectWatches } from '../../machinery/client/held-objects.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import type { PodEvents } from '../../machinery/pods/pod-events.ts';
import type { BuiltIn } from '../../machinery/settings/built-ins.ts';
import type { NodeFirewallOptions } from '../firewall/node-firewall.ts';
import type { TrafficSettings } from '../ingress/haproxy.ts';
import type { NodeNetwork } from '../pod/types.ts';

/** AgentOptions describes these. */
type NetworkOptions = NodeFirewallOptions['options'] & {
  nodeExternalIp?: string;
  apiSocket: string;
  agentSocket: string;
  podCidrs?: readonly string[];
  balancerAddresses?: readonly string[];
  disabled?: readonly BuiltIn[];
  clusterDns?: string[];
  dns?: { hosts: Record<string, string[]>; forward: Record<string, string[]> };
  resolvConf?: string;
  ingress?: TrafficSettings;
  servicesBypassFirewall?: boolean;
  logLevel: 'debug' | 'info' | 'warn' | 'error';
};

export interface NetworkContext extends Lifetime {
  options: NetworkOptions;
  network: NodeNetwork;
  objects: ObjectWatches;
  client: Client;
  events: PodEvents;
  executor: Executor;
  cgroups: { addIngress(master: number): Promise<void> };
  clock: Clock;
  /** The clock for timers that need not be exact. */
  aligned: Clock;
  random: Random;
  logger: Logger;
  /** This node's Node, as last seen. */
  node(): Node;
  /** Records an Event on the Node. */
  warn(reason: string, message: string): void;
  statusUpdater: {
    nodes: Informer<Node>;
    /** Resolves when the Node in the API reports that the pod network has started. */
    networkReported: Promise<void>;
    onLabels(listener: () => void): void;
    onPorts(listener: () => void): void;
    refresh(): void;
  };
}
