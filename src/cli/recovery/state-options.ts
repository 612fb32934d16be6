/** The options of the commands that restore the cluster state. */
import type { RecoveryKeyOptions } from './recovery-key.ts';

export interface ClusterKeyOptions {
  clusterKey?: string;
  discardSecrets?: boolean;
}

export interface StateRestoreOptions extends ClusterKeyOptions, RecoveryKeyOptions {
  config?: string;
  output?: string;
  yes?: boolean;
}

export const encryptedValuesOptions = ({ clusterKey, discardSecrets }: ClusterKeyOptions) => ({
  keyFiles: clusterKey === undefined ? [] : [clusterKey],
  discard: discardSecrets === true,
});
