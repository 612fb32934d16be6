import type { Random } from '../../src/lib/random.ts';
import type { Client } from '../../src/machinery/client/client.ts';

/** What a group's code gets. The working directory is the turn's own. */
export interface Site {
  /** 1 for the ordinary size, or 10. */
  size: number;
  scale: number;
  random: Random;
  /** An ordinary amount at this size and scale; at least 1. */
  amount(ordinary: number): number;
  /** Absent without a cluster. */
  client: Client;
  /** Sets variables for all later lines and patterns. */
  set(variables: Record<string, string | number>): void;
  /** Runs a line in bash, and returns all its output. Throws unless it exits with 0. */
  sh(line: string): Promise<string>;
  /** The requests that the group's own server has received. */
  requests: number;
}

export type Step = string | ((site: Site) => Promise<unknown>);

export interface Case {
  /** A line for bash, which also names the case. With `run`, only the name. */
  line: string;
  /** A regular expression for the output of the line and of `after`. It may use the variables. */
  prints: string;
  /** It changes nothing, so it is repeated, and no other case needs it. */
  isRead: boolean;
  /** Timed instead of the line. Resolves with the output. */
  run?: (site: Site) => Promise<string>;
  /** Not timed. */
  before?: Step;
  /** Not timed: shows the effect of the line. */
  after?: string;
  /** The peer's line, or false if it has none. The default for a line of kubectl is that line. */
  peer?: string | false;
}

export interface Group {
  /** What a turn starts from empty data. `node` is a node of Kubernetes in the peer's turn. */
  starts: 'nothing' | 'node' | 'three nodes' | 'a control plane of Kubernetes';
  hasPeer?: true;
  /** Runs only when named. */
  isHeavy?: true;
  prepare(site: Site): Promise<void>;
  /** They run in this order. */
  cases: Case[];
}

type Details = Partial<Case>;
export const read = (line: string, prints: string, details?: Details): Case => ({ line, prints, isRead: true, ...details });
export const change = (line: string, prints: string, details?: Details): Case => ({ line, prints, isRead: false, ...details });

export const peerLineOf = ({ line, peer }: Case): string | false => peer ?? (line.startsWith('kubectl ') && line);
export const isSelected = ({ line }: Case, texts: string[]): boolean =>
  texts.length === 0 || texts.some((text) => line.includes(text));

export interface TurnOptions {
  group: string;
  size: number;
  seed: number;
  scale: number;
  texts: string[];
}

/** Of one run. The times are seconds. */
export interface Cost {
  wall: number;
  nodeCpu: number;
  clientCpu: number;
  requests: number;
}

export interface Result {
  name: string;
  cost?: Cost;
  failure?: string;
}
