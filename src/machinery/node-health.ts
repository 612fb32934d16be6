/** The health of machines as known from gossip, for control loops and the API. Implemented in `node`. */
export interface NodeHealthView {
  nodeName: string;
  /** It only votes: it has no agent, and no Node. */
  isWitness?: true;
  /** What a witness runs, by its last heartbeat. */
  version?: string;
  verdict: 'alive' | 'suspect' | 'dead';
  /** False when the machine is alive but its agent does not answer. */
  agentReady: boolean;
  /** Which start of the machine's daemon was heard last: later ones have higher numbers. */
  incarnation?: number;
  /** The time of the last heartbeat in milliseconds (wall time). */
  lastHeartbeatMs: number;
  /** How long the machine's lease lasts, by its last heartbeat. Until then it may consider itself in contact with the quorum. */
  leaseMs?: number;
  /** The data folder's disk is nearly full, by the last heartbeat. */
  diskLow?: boolean;
  /** The median time of the latest writes to its log. */
  syncMs?: number;
  /** Its bad connections to other machines, by what it has found out itself. The troubles are those of src/gossip/types.ts. */
  badLinks?: { to: string; trouble: 'away' | 'loss' | 'delay'; amount: number }[];
  /** Its links that are not direct: `via` names the relays, and is empty if the link is down. Missing: it does not say. */
  paths?: { to: string; via: string[] }[];
  /**
   * Only on the leader, for a dead machine: the time (wall time) by which the machine has certainly noticed that it is cut off. Computed
   * from the monotonic clock for each report; `fenced` has the same meaning without a wall clock.
   */
  fencedAtMs?: number;
  fenced?: boolean;
}

export interface NodeHealth {
  /** Undefined when this peer has not heard of the machine since it started. */
  get(nodeName: string): NodeHealthView | undefined;
  list(): NodeHealthView[];
  /** The listener is called after every change of a verdict, of agentReady or of fenced. Returns the function that stops it. */
  onChange(listener: (view: NodeHealthView) => void): () => void;
}
