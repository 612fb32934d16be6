/** The output of `kontiki member reboot`. Pure. */

import { timestamp } from '../../machinery/values/timestamps.ts';
import { durationText } from '../../machinery/values/words.ts';
import {
  type PlannedReboot,
  type RebootAction,
  type RebootPhase,
  type RebootReport,
  type RebootStatus,
  returnMs,
} from '../../rpc/messages/reboot.ts';

export const planLines = (plan: readonly PlannedReboot[]): string[] => [
  'The nodes reboot one at a time, and the leader last:',
  ...plan.flatMap(({ node, effects }) => [
    `  ${node}`,
    ...(effects.length > 0 ? effects : [`for its pods, see: kontiki what-if drain ${node}`]).map((effect) => `    ${effect}`),
  ]),
];

const phaseTexts: Record<RebootPhase, string> = {
  preparing: 'preparing the other nodes',
  draining: 'draining',
  drained: 'about to reboot',
  rebooting: 'rebooting',
  recovering: 'back, and checking its pods and replicas',
};

const byText = (action: RebootAction | undefined) => (action ? ` by ${action.by} at ${timestamp(action.atMs)}` : '');

/** Undefined between two turns. */
export function progressLine({ state, done, left, now, waitingFor, requested }: RebootReport): string | undefined {
  if (!now && state === 'paused') return `paused${byText(requested)}; to continue: kontiki member reboot --resume`;
  if (!now) return waitingFor && `waiting: ${waitingFor}`;
  const position = `${done.length + 1}/${done.length + 1 + left.length}`;
  const since = now.sinceMs === undefined ? '' : ` since ${timestamp(now.sinceMs)}`;
  const line = `[${position}] ${now.node}: ${phaseTexts[now.phase]}${since}${waitingFor ? ` (${waitingFor})` : ''}`;
  if (state === 'paused') return `${line}; paused${byText(requested)}, after this node`;
  if (state !== 'cancelling' || now.phase !== 'rebooting') return line;
  return `${line}; the cancellation waits until it is back, for up to ${durationText(returnMs / 1_000)}`;
}

export function reportLines(report: RebootReport | null): string[] {
  if (!report) return ['no reboots have been started yet'];
  const { state, done, left, failure, started, requested, endedMs } = report;
  const progress = failure ? `${failure.node} has stopped the reboots: ${failure.cause}` : progressLine(report);
  return [
    `reboots: ${state}${endedMs === undefined ? '' : ` at ${timestamp(endedMs)}`}`,
    ...(started ? [`started${byText(started)}`] : []),
    ...(state === 'cancelling' || state === 'cancelled' ? [`cancelled${byText(requested)}`] : []),
    ...(done.length > 0 ? [`rebooted: ${done.join(', ')}`] : []),
    ...(progress ? [progress] : []),
    ...(left.length > 0 ? [`not rebooted: ${left.join(', ')}`] : []),
    ...(state === 'stopped' ? ['repair it, then run: kontiki member reboot --resume, or --cancel'] : []),
  ];
}

export function windowLines({ window }: RebootStatus): string[] {
  if (!window) return ['window: not set, so the nodes do not check whether they need a reboot'];
  const { setting, isOpen, needy } = window;
  return [`window: ${setting} (${isOpen ? 'open' : 'closed'})`, `need a reboot: ${needy.join(', ') || 'none'}`];
}
