/**
 * The start options of the control loops' thread, and its calls to the main thread besides those to the registry. The notice
 * `begin` starts the loops and names the keys to skip.
 */
import type { CertificateSigner, ControllerOptions } from '../../controllers/index.ts';
import type { LogLevel } from '../../lib/logger.ts';
import type { Credentials } from '../../machinery/access/credentials.ts';
import type { NodeHealthView } from '../../machinery/node-health.ts';
import type { Resource } from '../../machinery/resources.ts';
import type { SchedulerSettings } from '../../scheduler/index.ts';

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
  nodeName: string;
  logLevel: LogLevel;
}

/** See ControllerOptions and CertificateSigner. */
export interface LeaderCalls {
  apiAddresses(argument: null): ReturnType<ControllerOptions['apiAddresses']>;
  isMachine(nodeName: string): boolean;
  policyWarnings: NonNullable<ControllerOptions['policyWarnings']>;
  extensionMetrics: NonNullable<ControllerOptions['extensionMetrics']>;
  callDriver: NonNullable<ControllerOptions['callDriver']>;
  driverVolumesOn: NonNullable<ControllerOptions['driverVolumesOn']>;
  movedTags: NonNullable<ControllerOptions['movedTags']>;
  keepTag: NonNullable<ControllerOptions['keepTag']>;
  readRequest: CertificateSigner['read'];
  /** A notice: lines for the journal of decisions. */
  decisions(lines: readonly string[]): void;
  signRequest(argument: { pem: string; wanted: Parameters<CertificateSigner['sign']>[1] }): Promise<string>;
}
