/** The requests and responses of rolling reboots. */

/** What a daemon reports about its host. */
export interface HostFacts {
  /** Changes with each boot. */
  bootId: string;
  /** Why the daemon may not reboot its host, with the fix. */
  refusal?: string;
  /** Installed updates wait for a reboot. Only reported while the cluster has a reboot window. */
  needsReboot?: true;
}

export interface HostReport {
  nodeName: string;
  incarnation: number;
  facts: HostFacts;
}

export interface HostOrder {
  /** The boot that the node is to end now. It is void in any other, so a repeated or restored order reboots nothing. */
  endBoot?: string;
  /** The order is about to come. */
  isDue: boolean;
  hasWindow: boolean;
}

/** 'drained': the node has not taken its order yet. 'recovering': it is back and uncordoned. */
export type RebootPhase = 'preparing' | 'draining' | 'drained' | 'rebooting' | 'recovering';

/** How long the reboots wait for a node that has its order. A server's firmware can take minutes. */
export const returnMs = 15 * 60_000;

/** Who did something, and its wall time. */
export interface RebootAction {
  by: string;
  atMs: number;
}

export interface RebootFailure {
  node: string;
  cause: string;
}

export interface RebootReport {
  id: string;
  /** 'stopped': by `failure`, until the reboots are resumed or cancelled. */
  state: 'running' | 'paused' | 'stopped' | 'cancelling' | 'cancelled' | 'finished';
  done: string[];
  left: string[];
  started?: RebootAction;
  /** The pause or the cancellation. */
  requested?: RebootAction;
  endedMs?: number;
  now?: { node: string; phase: RebootPhase; sinceMs?: number };
  waitingFor?: string;
  failure?: RebootFailure;
}

export interface RebootStatus {
  reboot: RebootReport | null;
  /** `needy`: the nodes that need a reboot. Without a window they do not check. */
  window?: { setting: string; isOpen: boolean; needy: string[] };
}

export interface RebootPlan {
  plan: PlannedReboot[];
  /** Why it cannot start now. Only a dry run gets a plan then. */
  refusal?: string;
}

export interface PlannedReboot {
  node: string;
  /** What its turn would do to the workloads. */
  effects: string[];
}

export type RebootChange = 'pause' | 'resume' | 'cancel';
