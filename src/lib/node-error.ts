import { KontikiError } from './errors.ts';

export type NodeErrorCode =
  | 'InvalidConfig'
  | 'InvalidToken'
  | 'JoinRefused'
  | 'AlreadyRunning'
  | 'DiskFull'
  | 'NotAMember'
  | 'Removed'
  /** Another host runs with this node's identity. */
  | 'Cloned'
  | 'NoSuchMember'
  | 'MemberRefused'
  | 'NoHistory'
  | 'GitFailed'
  /** kustomize or Helm is missing, has failed or has exceeded a limit. */
  | 'ProgramFailed'
  /** The store returned corrupt data, and no other node has an intact copy. */
  | 'StateDamaged'
  /** The log is corrupt or missing, and the node could not rejoin the cluster. */
  | 'LogDamaged'
  /** No control-plane node is reachable. */
  | 'NoVoter'
  /** Only a control-plane node may do this; its fields list them. */
  | 'NeedsControlPlane'
  /** This node should run as a worker, without a Raft log. */
  | 'BecomesWorker'
  /** Encrypted values cannot be decrypted: none of the queried nodes has the cluster key. */
  | 'ClusterKeyMissing'
  /** The controllers make no progress; `work` and `stack` show where they hang. */
  | 'LoopsStandStill'
  /** The node's data disk is not mounted. */
  | 'DataMissing'
  /** Bootstrap is refused: there is evidence that the node belongs to an existing cluster. */
  | 'MayNotFound'
  /** Creating a backup or removing old ones failed. */
  | 'BackupFailed'
  /** The backup target is empty, although backups went there. */
  | 'NoRepository'
  /** An alert receiver was unreachable, or its secret unreadable. */
  | 'AlertNotSent'
  /** A request to manage user access was refused. */
  | 'AccessRefused'
  /** A new Kontiki version cannot be distributed to the nodes, or does not run on one. */
  | 'UpgradeRefused'
  /** Reboots cannot be started or changed, or this node may not reboot its host. */
  | 'RebootRefused'
  /** A confirmation of `kontiki manifests prune` was not carried out. */
  | 'PruneRefused'
  | 'Stopped';

export class NodeError extends KontikiError<NodeErrorCode> {}
