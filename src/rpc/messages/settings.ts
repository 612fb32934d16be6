/** Messages about the cluster's settings. */
import type { NodeConfig } from '../../config/config.ts';
import type { ClusterSection } from '../../machinery/settings/cluster-settings.ts';

export type ClusterPart = Pick<NodeConfig, ClusterSection>;

/** What counts on a machine, and why. */
export interface SettingsReport {
  /** The settings, without sections that this machine is not told. */
  now: Partial<ClusterPart>;
  /** The sections that the cluster decides. */
  held: readonly ClusterSection[];
  /** Keys of this machine's file that have no effect. */
  unheeded: readonly string[];
}

/** What a worker needs of the settings of the cluster. The rest has secrets. */
export interface SettingsNews {
  /** The sections that the cluster decides. */
  held: readonly ClusterSection[];
  loadBalancer: { addresses: string[] };
  /** Missing while it has a secret: then the worker asks when it has volumes to save. */
  backup?: NodeConfig['backup'];
  /** See fileDecidesBackup in src/cluster/settings/plan.ts. */
  backupOfFiles?: string;
}
