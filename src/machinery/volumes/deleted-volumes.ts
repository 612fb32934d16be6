/** What agents and the API report about the volume trash. Browsers read this file too, so it imports nothing. */

export const deletedVolumesPath = '/kontiki/history/deleted-volumes';

/** What a restore needs of a PersistentVolume when the history no longer has it. */
export interface VolumeSummary {
  uid?: string;
  /** A revision at which its PVC existed; 0 if unknown. */
  boundRevision: number;
  deletedRevision: number;
  storage: string;
  storageClassName?: string;
  accessModes?: string[];
  volumeMode?: string;
  mountOptions?: string[];
  /** Only for a replicated volume. */
  replicas?: number;
  annotations: Record<string, string>;
}

/** A volume file in one node's trash. */
export interface TrashedVolume {
  handle: string;
  /** The name of its PersistentVolume. */
  volume: string;
  /** `namespace/name` of its PVC; missing when it had none, or its record is lost. */
  claim?: string;
  /** Also missing in old records. */
  claimUid?: string;
  /** Also missing in old records. The API does not pass it on. */
  summary?: VolumeSummary;
  file: string;
  bytes: number;
  /** The disk space that it takes. */
  allocatedBytes: number;
  deletedAt: string;
  /** An estimate, since only the node's uptime counts. Missing if it does not expire: it is pinned, or its record is lost. */
  expiresAt?: string;
}

export interface DeletedVolumes {
  /** Newest first. A replicated volume has one item for each node that keeps it. */
  items: (TrashedVolume & { node: string })[];
  /** Nodes whose trash is unknown now. */
  unreachable: string[];
}
