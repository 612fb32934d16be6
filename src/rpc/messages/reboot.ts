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
  now?: { node: string; phase: RebootPhase };
  waitingFor?: string;
  failure?: RebootFailure;
}

export interface PlannedReboot {
  node: string;
  /** What its turn would do to the workloads. */
  effects: string[];
}

export type RebootChange = 'pause' | 'resume' | 'cancel';
