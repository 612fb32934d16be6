/** Messages about the cluster's settings. */
import type { NodeConfig } from '../../config/config.ts';
import type { ClusterSection } from '../../machinery/settings/cluster-settings.ts';

export type ClusterPart = Pick<NodeConfig, ClusterSection>;

/** A node's effective settings and their sources. */
export interface SettingsReport {
  /** The settings, without the sections that this node does not receive. */
  now: Partial<ClusterPart>;
  /** The sections that the cluster sets. */
  held: readonly ClusterSection[];
  /** The keys of this node's file that are overridden. */
  unheeded: readonly string[];
}

/** The cluster settings that a worker needs. The rest contains secrets. */
export interface SettingsUpdate {
  /** The sections that the cluster sets. */
  held: readonly ClusterSection[];
  loadBalancer: { addresses: string[] };
  builtIns: NodeConfig['builtIns'];
  ingress: NodeConfig['ingress'];
  /** Missing if it contains a secret: the worker then requests it when it has volumes to back up. */
  backup?: NodeConfig['backup'];
  /** See fileDecidesBackup in src/cluster/settings/plan.ts. */
  backupOfFiles?: string;
}
