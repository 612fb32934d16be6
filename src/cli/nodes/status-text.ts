/** The output of `kontiki status`. */

import type { WatchedPart } from '../../lib/process/watchdog.ts';
import { linesText } from '../../lib/text/printable.ts';
import type { ProblemList } from '../../machinery/diagnosis/problems.ts';
import { quorumLossText } from '../../machinery/diagnosis/quorum-loss.ts';
import { upgradeLines } from '../../machinery/nodes/upgrade-report.ts';
import { addressProblemText } from '../../machinery/settings/address-problem.ts';
import { amountText, counted, durationText, sinceText } from '../../machinery/values/words.ts';
import { restorePendingProblem } from '../../machinery/volumes/restoring.ts';
import type { HistoryReach } from '../../rpc/messages/history.ts';
import type { RotationProgress } from '../../rpc/messages/pki.ts';
import type { DaemonStatus, VipStatus } from '../../rpc/messages/status.ts';
import type { NodeFailure } from '../../why/explanation.ts';
import { alertLines } from '../monitoring/alerts-command.ts';
import { problemLines } from '../monitoring/problem-lines.ts';
import { backupLines } from '../recovery/backup-text.ts';
import { manifestLines } from './manifests-text.ts';

/** The daemon's status, and what the command adds to it. */
export interface NodeStatus extends Partial<Omit<DaemonStatus, 'consensus' | 'disk'>> {
  nodeName: string;
  consensus?: { role: string; term: number };
  disk?: { state: string };
  /** For a removed node, which has no daemon. */
  removed?: boolean;
  /** The daemon runs, but does not serve yet. */
  starting?: boolean;
  message?: string;
  problems?: ProblemList;
  /** The impact of losing each critical node, worst first. Undefined if unknown. */
  losses?: NodeFailure[];
  /** Nodes whose failure would block all writes although another node runs, and where a witness would help. */
  needed?: string[];
}

/** Shorter waits are not shown. */
const slowMs = 3_000;

/** The display name of a role. Records and JSON call a worker `client`. */
export const roleText = (role: string) => (role === 'client' ? 'worker' : role);

const seconds = (ms: number) => `${Math.floor(ms / 1000)} s`;

export function statusText(status: NodeStatus, nowMs = Date.now()): string {
  return (status.noQuorum ? quorumLossText(status.noQuorum, nowMs) : '') + nodeText(status, nowMs);
}

function nodeText(status: NodeStatus, nowMs: number): string {
  const { nodeName, pid, message, removed, disk, notServing, servedBy, consensus } = status;
  const { overlaps = [], parts = [], setAside = [], fillingUp = [], problems } = status;
  if (removed || status.starting) return `${message}\n`;
  const isStill = ({ ageMs, ageMsMax }: WatchedPart) => ageMs >= ageMsMax;
  const loops = parts.filter(({ name }) => name.startsWith('control-loops/'));
  const others = parts.filter((part) => !loops.includes(part));
  const role = status.witness ? 'witness' : roleText(consensus?.role ?? '-');
  const lines = [`${nodeName}: process ${pid}, ${role}, term ${consensus?.term ?? '-'}`];
  if (servedBy !== undefined)
    lines.push(servedBy === null ? 'not connected to a control-plane node' : `connected to ${servedBy}`);
  if (notServing !== undefined) lines.push(`not serving: ${notServing}`);
  if (disk && disk.state !== 'ok') lines.push('low disk space in the data directory');
  if (status.sharedAddress) lines.push(sharedAddressLine(status.sharedAddress));
  // These are among the problems, unless the daemon's release has no such list.
  lines.push(...overlaps, ...(problems?.items.length ? [] : fillingUp));
  for (const part of others) {
    const { name, ageMs } = part;
    const silent = `${isStill(part) ? 'stuck, ' : ''}no response for ${seconds(ageMs)}`;
    lines.push(`${name}: ${ageMs < slowMs ? 'responding' : silent}`);
  }
  const slow = loops.filter(({ ageMs }) => ageMs >= slowMs).sort((a, b) => b.ageMs - a.ageMs);
  if (loops.length > 0) lines.push(`controllers: ${loops.length - slow.length} of ${loops.length} making progress`);
  for (const part of slow) {
    const { name, ageMs, at } = part;
    lines.push(
      `  ${name.slice('control-loops/'.length)}: ${isStill(part) ? 'stuck' : 'waiting'} for ${seconds(ageMs)}, at ${at}`,
    );
  }
  for (const { loop, key, untilMs } of setAside) {
    const until = new Date(untilMs).toISOString();
    lines.push(`${loop} skips ${key} until it is changed, or until ${until}, because it blocked all controllers`);
  }
  if (status.history) lines.push(historyLine(status.history, nowMs));
  if (status.newKeys) lines.push(...newKeyLines(status.newKeys));
  if (status.upgrade) lines.push(...upgradeLines(status.upgrade));
  lines.push(...failureImpactLines(status));
  if (status.idleManifests) {
    lines.push(
      `manifests: ${counted(status.idleManifests, 'file')} ignored on this worker node: put them on a control-plane node`,
    );
  }
  if (status.manifests) lines.push(...manifestLines(status.manifests));
  for (const { namespace, name, message } of status.failedHelmCharts ?? [])
    lines.push(`HelmChart ${namespace}/${name} has failed: ${message}`);
  if (problems) lines.push(...problemLines('problems', problems));
  if (status.alerts) lines.push(...alertLines(status.alerts, problems?.items));
  const isRestorePending = problems?.items.some(({ name }) => name === restorePendingProblem);
  if (status.backups) lines.push(...backupLines(status.backups, isRestorePending));
  return linesText(lines);
}

function historyLine({ sinceMs, keepMs, bytes, bytesMax }: HistoryReach, nowMs: number): string {
  if (sinceMs === undefined) return 'history: empty';
  const size = `${amountText('storage', bytes)} of ${amountText('storage', bytesMax)}`;
  return `history: reaches back ${sinceText(sinceMs, nowMs)} (history.keep: ${durationText(keepMs / 1_000)}), uses ${size}`;
}

function sharedAddressLine({ address, node, failure }: VipStatus): string {
  if (failure) return `the virtual IP (api.sharedAddress) is down: ${address} ${addressProblemText(failure)}`;
  return `virtual IP ${address} is ${node ? `on ${node}` : 'unassigned: there is no leader'}`;
}

function failureImpactLines({ needed = [], losses }: NodeStatus): string[] {
  if (needed.length === 0) return losses ? [lossLine(losses)] : [];
  // For the nodes in `needed`, blocked writes are already the worst impact.
  const others = (losses ?? []).filter(({ node }) => !needed.includes(node));
  return [neededLine(needed), ...(others.length > 0 ? [lossLine(others)] : [])];
}

function lossLine([worst, ...others]: readonly NodeFailure[]): string {
  if (!worst) return 'the cluster tolerates the failure of any one node: all workloads would keep running or be rescheduled';
  const more =
    others.length > 0
      ? `; losing ${others.length === 1 ? others[0]?.node : `any of ${others.length} other nodes`} would also affect workloads`
      : '';
  return `if ${worst.node} failed now, ${worst.effects[0]}${more} (kontiki why failures)`;
}

function neededLine(needed: readonly string[]): string {
  const fix = 'for high availability, add a witness as a tiebreaker: kontiki member add --witness';
  return `the cluster loses quorum if ${needed.join(' or ')} fails; ${fix}`;
}

const stepTexts = {
  'cluster-key': 'distributing the new cluster key',
  authority: 'replacing the CA',
  tokens: 'issuing new service account tokens to pods',
};

function newKeyLines({ step, certificates, pods }: RotationProgress): string[] {
  const named = ({ count, names }: RotationProgress['pods']) => `${names.join(', ')}${count > names.length ? ' and others' : ''}`;
  const lines = step ? [`key rotation in progress: ${stepTexts[step]}`] : [];
  if (certificates.count > 0) {
    lines.push(`${counted(certificates.count, 'user has', 'users have')} a certificate from the old CA: ${named(certificates)}`);
    lines.push('  to renew: kontiki access renew NAME; for kubernetes-admin: kontiki kubeconfig');
  }
  if (pods.count > 0) {
    lines.push(`${counted(pods.count, 'pod trusts', 'pods trust')} only the old CA: ${named(pods)}`);
    lines.push('  restart them to load the new CA: kubectl rollout restart');
  }
  return lines;
}
