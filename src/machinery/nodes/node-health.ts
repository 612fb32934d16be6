/** Node health from gossip, for controllers and the API. */
export interface NodeHealthView {
  nodeName: string;
  /** A witness only votes: it has no agent and no Node. */
  isWitness?: true;
  /** A witness's version, from its last heartbeat. */
  version?: string;
  verdict: 'alive' | 'suspect' | 'dead';
  /** False when the node is alive but its agent is unresponsive. Undefined before its first heartbeat. */
  agentReady: boolean | undefined;
  /** The daemon's last seen incarnation; later starts have higher numbers. */
  incarnation?: number;
  /** The time of the last heartbeat in milliseconds (wall time); 0 before the first one. In controllers, stale for a live node. */
  lastHeartbeatMs: number;
  /** The node's lease duration, from its last heartbeat. Until it expires, the node may assume contact with the quorum. */
  leaseMs?: number;
  /** The data directory's disk is nearly full, as of the last heartbeat. */
  diskLow?: boolean;
  /** The IP addresses of the node and of a clone that was refused recently. */
  clone?: { ip: string; cloneIp?: string };
  /** The median latency of its recent log writes. In controllers, stale for a live node. */
  syncMs?: number;
  /** Its degraded links to other nodes, as it observes them. See src/gossip/types.ts for the kinds. */
  badLinks?: { to: string; failure: 'away' | 'loss' | 'delay'; amount: number }[];
  /** Its indirect links: `via` lists the relays, and is empty if the link is down. Missing: not reported. */
  paths?: { to: string; via: string[] }[];
  /**
   * Only on the leader, for a dead node: the wall time by which the node has certainly noticed that it is partitioned. Computed
   * from the monotonic clock for each report; `fenced` means the same without a wall clock.
   */
  fencedAtMs?: number;
  fenced?: boolean;
}

export interface NodeHealth {
  /** Undefined for a node that is not a member, and until the peer thread's first report. */
  get(nodeName: string): NodeHealthView | undefined;
  list(): NodeHealthView[];
  /** The listener is called after every change of a verdict, agentReady or fenced. Returns the unsubscribe function. */
  onChange(listener: (view: NodeHealthView) => void): () => void;
}
