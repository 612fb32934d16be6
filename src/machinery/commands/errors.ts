/** The errors of the CLI, and of the engines that only it runs. */
import { KontikiError } from '../../lib/errors.ts';

/** Errors for the user, printed without a stack. */
export type CliErrorCode =
  | 'Usage'
  | 'NotRoot'
  | 'DaemonNotRunning'
  /** Its process runs, but does not listen yet. */
  | 'DaemonStarting'
  /** This node is a worker, and there is no kubeconfig. */
  | 'NeedsControlPlane'
  /** The command acts on one node, and this host is none. */
  | 'NeedsNode'
  /** No kubeconfig points to a cluster. */
  | 'NoKubeconfig'
  | 'LabExists'
  | 'NoLab'
  | 'NotReady'
  /** A backup is encrypted, and no prompt for its key is possible. */
  | 'RecoveryKeyMissing'
  /** A backup target has backups of several clusters. */
  | 'AmbiguousBackup'
  /** A part of a volume backup is missing or corrupt. */
  | 'BackupUnreadable'
  | 'CommandFailed';

export class CliError extends KontikiError<CliErrorCode> {}

export const usageError = (message: string, cause?: unknown) => new CliError('Usage', message, {}, cause);
export const commandFailed = (message: string, cause?: unknown) => new CliError('CommandFailed', message, {}, cause);
