import type { LogLevel } from '../../lib/logging/logger.ts';

/** A witness's options: its last argument, as JSON. The earlier arguments are those of `kontiki up`. */
export interface WitnessOptions {
  dataDir: string;
  /** The membership file. */
  noteFile: string;
  nodeIp: string;
  isNodeIpGiven: boolean;
  /** The external address of 1:1 NAT. */
  externalIp?: string | undefined;
  /** The interface that the node IP must be on. */
  nodeInterface?: string | undefined;
  peerPort: number;
  logLevel: LogLevel;
  /** The `kontiki` command, for restarts. */
  program: string[];
  /** How long other nodes may take to stop their pods at a shutdown. */
  shutdownGraceMs?: number;
  /** Some member can be reached at this multiaddr. */
  hint?: string;
}
