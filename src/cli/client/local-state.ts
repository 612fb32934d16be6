/** What commands can report from this node's files, while its daemon is starting or reaches no node that has the state. */
import { withQuorumLoss } from '../../cluster/alerts/cli.ts';
import { localMembers, readQuorumRecord } from '../../cluster/quorum/cli.ts';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { readIdentity, runningDaemon } from '../../data-dir/cli.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { errorCode, tolerating } from '../../lib/errors.ts';
import { unlessDamaged } from '../../lib/files/stored-file.ts';
import type { QuorumLoss } from '../../machinery/diagnosis/quorum-loss.ts';
import type { AlertReport } from '../../rpc/messages/alerts.ts';
import type { MemberView } from '../../rpc/messages/membership.ts';
import { CliError } from '../terminal/errors.ts';
import { type AccessOptions, selectsIdentity } from './api-access.ts';
import { callCluster } from './cluster-call.ts';

/** Without a quorum, a worker or a witness may wait long for a control-plane node. After this, the files are read. */
const relayTimeoutMs = 2_000;

export interface LocalState {
  pid: number;
  /** False on a worker and a witness. */
  holdsState: boolean;
  noQuorum: QuorumLoss | undefined;
  members: MemberView[];
}

/** Undefined without a daemon, and for users other than root. */
export function readLocalState({ dataDir, nodeName }: NodeConfig): LocalState | undefined {
  const paths = pathsOf(dataDir);
  const pid = tolerating(['EACCES'], () => runningDaemon(paths));
  if (pid === undefined) return undefined;

  // A running daemon works without the file, and so must the commands. `doctor` reports it.
  const identity = unlessDamaged(() => readIdentity(linuxFiles, paths));
  const record = readQuorumRecord(linuxFiles, paths);
  const noQuorum = record.loss;
  const members = localMembers(linuxFiles, paths, nodeName, record);
  return {
    pid,
    holdsState: !identity?.client && !identity?.witness,
    noQuorum,
    members: members.map((member) => (member.name === nodeName ? { ...member, noQuorum } : member)),
  };
}

/** Undefined if the options may name another cluster. */
export const localStateFor = (options: AccessOptions): LocalState | undefined =>
  selectsIdentity(options) ? undefined : readLocalState(loadConfig(options.config));

export const isStarting = (error: unknown): boolean => errorCode(error) === 'DaemonStarting';

export async function readMembers(options: AccessOptions): Promise<MemberView[]> {
  const local = localStateFor(options);
  if (!local?.noQuorum) return callCluster(options, 'GET /members');
  return callCluster(options, 'GET /members', undefined, relayTimeoutMs).catch(orElse(local.members));
}

export async function readAlerts(options: AccessOptions): Promise<AlertReport> {
  const local = localStateFor(options);
  if (!local?.noQuorum) return callCluster(options, 'GET /alerts');
  const own = withQuorumLoss({ alerts: [], receivers: [], by: '' }, local.noQuorum);
  return callCluster(options, 'GET /alerts', undefined, relayTimeoutMs).catch(orElse(own));
}

/** The fallback names the lost quorum, which explains the error. */
function orElse<T>(fallback: T): (error: unknown) => T {
  return (error) => {
    if (error instanceof CliError) return fallback;
    throw error;
  };
}
