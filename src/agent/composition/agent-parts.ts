import { daemonClock } from '../../lib/aligned-clock.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { AgentOptions } from '../agent-options.ts';
import type { Cri } from '../cri/open-cri.ts';
import type { EvictionSettings, Observations } from '../eviction/types.ts';
import type { Cgroups } from '../host/cgroups.ts';
import type { Machine } from '../host/machine.ts';
import type { Executor } from '../host/types.ts';
import type { DiskUsage } from '../images/garbage.ts';
import type { ImageStore } from '../images/types.ts';
import type { MachineNetwork } from '../network/types.ts';
import { wholeProcessors } from '../pod-facts/own-processors.ts';
import type { PodEvents } from '../pod-facts/pod-events.ts';
import type { Sharing } from './chosen-runtime.ts';

/** What the agent is made of; a test can give it an in-memory cluster. */
export interface AgentParts {
  options: AgentOptions;
  client: Client;
  events: PodEvents;
  executor: Executor;
  cgroups: Cgroups;
  images: ImageStore;
  /** The container runtime that the configuration names; left out: the built-in one. */
  cri?: Cri;
  /** Left out: images are not shared with other machines. */
  sharing?: Sharing;
  /** A notice for people. */
  notice?: string;
  network: MachineNetwork;
  /** Probes the pod network, which must be the built-in one. */
  probesNetwork?: boolean;
  machine: Machine;
  /** The disk that holds images; left out: that of the data folder. */
  disk?: () => Promise<DiskUsage>;
  /** The machine's free resources; left out: as measured. */
  readSignals?: () => Promise<Observations>;
  clock: Clock;
  random: Random;
  logger: Logger;
}

/** What every part of the agent may use. */
export interface Basis extends AgentParts {
  /** The clock for what need not be punctual. */
  aligned: Clock;
  eviction: EvictionSettings;
  /** Aborted when the agent stops. */
  signal: AbortSignal;
}

const noEviction: EvictionSettings = { thresholds: [], transitionMs: 0, maxPodGraceSeconds: 0, lookIntervalMs: 10_000 };

export function basisOf(parts: AgentParts, signal: AbortSignal): Basis {
  const options = withWholeProcessors(parts.options);
  return { ...parts, options, aligned: daemonClock(process.ppid), eviction: options.eviction ?? noEviction, signal };
}

/** Where containers can have their own processors, whole ones are kept for the system. */
function withWholeProcessors(options: AgentOptions): AgentOptions {
  if (options.cpuManager !== 'static') return options;
  const { systemReserved } = options;
  return { ...options, systemReserved: { ...systemReserved, cpuMilli: wholeProcessors(systemReserved.cpuMilli) * 1_000 } };
}
