/** The source of one resource's devices: a device plugin or the node's configuration. */
import type { DeviceResponse } from '../pod-facts/pod-devices.ts';

export type DevicePreference = { available: readonly string[]; included: readonly string[]; count: number };

export interface DeviceSource {
  /** How long a pod that could run elsewhere waits here for a device that is gone. */
  readonly timeoutMs: number;
  /** The best set of available devices that includes the required ones; undefined: no preference. Never rejects. */
  prefer(wanted: DevicePreference, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** What a container with these devices gets. If `isAllocatedOnce`, called only before its first start. */
  allocate(ids: readonly string[], signal: AbortSignal): Promise<DeviceResponse>;
  readonly isAllocatedOnce: boolean;
  /** Called before each start of a container. */
  prepare(ids: readonly string[], signal: AbortSignal): Promise<void>;
}
