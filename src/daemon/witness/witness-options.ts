import type { LogLevel } from '../../lib/logger.ts';

/** What a witness is started with: its last argument, as JSON. Those before are the ones of `kontiki up`. */
export interface WitnessOptions {
  dataDir: string;
  nodeIp: string;
  /** Whether the configuration names it. */
  isNodeIpGiven: boolean;
  /** The address of 1:1 NAT. */
  externalIp?: string | undefined;
  /** The interface that the node IP must be on. */
  nodeInterface?: string | undefined;
  peerPort: number;
  logLevel: LogLevel;
  /** `kontiki`, which starts it anew. */
  program: string[];
  /** Some member can be reached at this multiaddr. */
  hint?: string;
}
