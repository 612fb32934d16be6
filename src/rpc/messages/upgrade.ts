/** Messages about upgrades. */
import type { Architecture } from '../../records/cluster-records.ts';

export interface UploadChunk {
  sha256: string;
  from: number;
  /** Base64. */
  data: string;
  /** The size of the whole file. */
  bytes?: number;
}

/** The response to a new upgrade. All lists hold node names. */
export interface StartedUpgrade {
  version: string;
  /** The nodes that will be upgraded. */
  nodes: string[];
  /** The nodes that are skipped, because apt or something else installs their binary. */
  apt: string[];
  others: string[];
}

export interface ProgramFile {
  build: string;
  sha256: string;
  bytes: number;
}

/** The part of the upgrade record that every node gets. */
export interface UpgradeSpec {
  id: string;
  version: string;
  files: Partial<Record<Architecture, ProgramFile>>;
  /** The peer that stores the binaries. */
  holder: string;
  /** 'old' is a rollback: each node returns to its previous binary. */
  to: 'new' | 'old';
  /** The peer that is being upgraded. */
  turn?: string;
  /** The peers that are upgraded and not rolled back. */
  changed: string[];
  /** With each new value, upgraded nodes report whether they could roll back. */
  rollbackCheck?: string;
  /** Nodes go to an earlier version even if it refuses the cluster's settings. */
  force?: true;
}
