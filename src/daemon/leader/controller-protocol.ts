/** The protocol between the daemon and the controller manager. The notice `begin` starts the controllers and names the keys to skip. */

import type { MessagePort, Worker } from 'node:worker_threads';
import type { CertificateSigner, ControllerOptions, ExtensionServers } from '../../controllers/index.ts';
import type { LogLevel } from '../../lib/logging/logger.ts';
import type { ThreadStack } from '../../lib/process/thread-stack.ts';
import type { Activity } from '../../lib/process/watchdog.ts';
import type { Credentials } from '../../machinery/access/credentials.ts';
import type { LoopReport } from '../../machinery/client/loop-progress.ts';
import type { RecentFailure } from '../../machinery/diagnosis/failing-loops.ts';
import type { NodeHealthView } from '../../machinery/nodes/node-health.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import type { BuiltIn } from '../../machinery/settings/built-ins.ts';
import type { SchedulerSettings } from '../../scheduler/index.ts';

/** Starts a controller manager: in a thread of its own, or in this one for a simulation. */
export type ControllerRunner = (
  options: ControllerManagerOptions,
  onExit: (error: Error) => void,
) => {
  port: MessagePort | Worker;
  /** The stack of a hung thread, if it can be obtained. */
  stack(): Promise<ThreadStack | undefined>;
  activity?: () => Activity | undefined;
  stop(): Promise<unknown>;
};

export interface ControllerManagerOptions {
  podCidr: string;
  /** Changes follow with the notice `credentials`. */
  credentials: Credentials;
  reservedNames: readonly string[];
  ownableResources: readonly Resource[];
  /** Changes follow with the notice `namespacedResources`. */
  namespacedResources: readonly Resource[];
  /** Changes follow with the notice `health`. */
  health: NodeHealthView[];
  scheduler: SchedulerSettings;
  /** See ControllerOptions. */
  balancerAddresses: readonly string[];
  trashRetention: string | undefined;
  backsUpAllVolumes?: boolean;
  isFencingEnabled: boolean | undefined;
  disabled: readonly BuiltIn[] | undefined;
  nodeName: string;
  logLevel: LogLevel;
  /** Where the thread keeps its WorkTrail, after a crash. */
  trailFile?: string | undefined;
}

/** The response to the call `progress`. */
export interface ControllerProgress {
  reports: readonly LoopReport[];
  failures: readonly RecentFailure[];
}

/** See ControllerOptions and CertificateSigner. */
export interface LeaderCalls {
  apiAddresses(argument: null): ReturnType<ControllerOptions['apiAddresses']>;
  isMember(nodeName: string): boolean;
  policyWarnings: NonNullable<ControllerOptions['policyWarnings']>;
  extensionMetrics: NonNullable<ControllerOptions['extensionMetrics']>;
  extensionResources(argument: null): ReturnType<ExtensionServers['deletableResources']>;
  sendToExtension: ExtensionServers['send'];
  callDriver: NonNullable<ControllerOptions['callDriver']>;
  driverVolumesOn: NonNullable<ControllerOptions['driverVolumesOn']>;
  movedTags: NonNullable<ControllerOptions['movedTags']>;
  keepImages: NonNullable<ControllerOptions['keepImages']>;
  keepTag: NonNullable<ControllerOptions['keepTag']>;
  readRequest: CertificateSigner['read'];
  /** A notice: lines for the journal of decisions. */
  decisions(lines: readonly string[]): void;
  signRequest(argument: { pem: string; wanted: Parameters<CertificateSigner['sign']>[1] }): Promise<string>;
}
