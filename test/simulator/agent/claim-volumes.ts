/** How the simulated agent reaches volumes that outlive pods. */
import type { AgentOptions } from '../../../src/agent/agent-options.ts';
import type { Mirrors } from '../../../src/agent/mirror/mirrors.ts';
import type { PodEvents } from '../../../src/agent/pod-facts/pod-events.ts';
import type { LocalVolumes } from '../../../src/agent/volumes/local/local-volumes.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import type { SimProcess } from '../kernel/index.ts';
import type { RunningContainer } from './containers.ts';

/** Called at each start of an agent. */
export type CreateClaimVolumes = (agent: ClaimVolumesContext) => ClaimVolumes;

export interface ClaimVolumesContext {
  process: SimProcess;
  options: AgentOptions;
  client: Client;
  events: PodEvents;
  /** Aborted when the agent stops cleanly. */
  signal: AbortSignal;
}

/** The agent starts and stops these as it does the real ones. */
export interface ClaimVolumes {
  mirrors: Pick<Mirrors, 'start' | 'isNeededBy' | 'fail' | 'onLost'>;
  localVolumes: Pick<LocalVolumes, 'start' | 'volumes'>;
  /** `LocalDisk.mount`. Called for a bound volume that `dir` does not have yet. */
  mount(handle: string, dir: string): Promise<Mount>;
  /** `LocalDisk.room.release`: closes the volumes that nothing has mounted. */
  release(): Promise<void>;
  /** Answers `GET /volumes/…` on the agent's socket with JSON. `names` is the rest of the path. */
  answer?(names: readonly string[], signal: AbortSignal): Promise<unknown>;
}

/** A mount belongs to the host: it outlives the agent, and vanishes without `unmount` at a reboot. */
export interface Mount {
  readonly handle: string;
  unmount(): Promise<void>;
  /** Called when a container that mounts it starts. `process` is the container's, and is killed when it exits. */
  use?(container: RunningContainer, process: SimProcess): void;
}
