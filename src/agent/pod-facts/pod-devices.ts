/** A pod's allocated devices. They are part of its record, so that no agent allocates them to another pod. */

/** A device's container settings, as in the device plugin API. */
export interface DeviceResponse {
  envs?: Record<string, string>;
  mounts?: { containerPath?: string; hostPath?: string; readOnly?: boolean }[];
  devices?: { containerPath?: string; hostPath?: string; permissions?: string }[];
  annotations?: Record<string, string>;
  cdiDevices?: { name?: string }[];
}

/** Devices of one resource. */
export interface AllocatedDevices {
  ids: string[];
  /** Missing until the container starts for the first time. */
  answer?: DeviceResponse;
  /** The container's device files at its last start: a replugged USB device may get another file. */
  files?: string;
}

/** Keyed by container and resource. */
export type PodDevices = Record<string, Record<string, AllocatedDevices>>;
