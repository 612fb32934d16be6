import { KontikiError } from './errors.ts';

export type NodeErrorCode =
  | 'InvalidConfig'
  | 'InvalidToken'
  | 'JoinRefused'
  | 'AlreadyRunning'
  | 'DiskFull'
  | 'NotAMember'
  | 'Removed'
  | 'NoSuchMember'
  | 'MemberRefused'
  | 'NoHistory'
  | 'GitFailed'
  /** kustomize or Helm is missing, has failed or has exceeded a limit. */
  | 'ProgramFailed'
  | 'AgentUnavailable'
  /** The store returned other bytes than were written, and no other machine has them. */
  | 'StateDamaged'
  /** The log is damaged or missing, and the cluster could not admit the machine again. */
  | 'LogDamaged'
  /** No machine that holds the log and the state can be reached. */
  | 'NoVoter'
  /** Only a machine that holds the state may do this; `machines` names them. */
  | 'NeedsControlPlane'
  /** This machine should not hold the log, but work through the machines that do. */
  | 'BecomesWorker'
  /** Encrypted values cannot be decrypted: no machine that was asked has the cluster key. */
  | 'ClusterKeyMissing'
  /** The control loops make no progress; `work` and `stack` say where they hang. */
  | 'LoopsStandStill'
  /** The disk with the machine's data is not mounted. */
  | 'DataMissing'
  /** Something speaks for an older cluster that the machine belongs to. */
  | 'MayNotFound'
  /** A backup could not be made, or the old ones not be removed. */
  | 'BackupFailed'
  /** A receiver of alerts could not be reached, or its secret not be read. */
  | 'AlertNotSent'
  /** What somebody asked of the access of people cannot be done. */
  | 'AccessRefused'
  /** A new version of Kontiki cannot be brought to the machines, or does not run on one. */
  | 'UpgradeRefused'
  /** A confirmation of `kontiki manifests prune` was not carried out. */
  | 'PruneRefused'
  | 'Stopped';

export class NodeError extends KontikiError<NodeErrorCode> {}
