/** What the storage parts need from the agent. */

import type { Executor } from '../../host/executor.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Lifetime } from '../../lib/process/lifetime.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import type { PodEvents } from '../../machinery/pods/pod-events.ts';

export interface StorageContext extends Lifetime {
  /** AgentOptions describes these. */
  options: {
    nodeName: string;
    nodeIp: string;
    dataDir: string;
    apiSocket: string;
    streamsSocket?: string;
    controlSocket?: string;
  };
  client: Client;
  events: PodEvents;
  executor: Executor;
  clock: Clock;
  /** The clock for timers that need not be exact. */
  aligned: Clock;
  random: Random;
  logger: Logger;
  /** This node's Node, as last seen. */
  node(): Node;
  /** Resolves when the Node was seen in the API. */
  nodeKnown(signal: AbortSignal): Promise<void>;
  /** Logs a warning, and records it as an Event on the Node. */
  warnNode(reason: string, message: string): void;
}
