/** The output of `kontiki member reboot`. Pure. */

import type { PlannedReboot, RebootPhase, RebootReport } from '../../rpc/messages/reboot.ts';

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
  recovering: 'back; checking its pods and replicas',
};

/** Undefined between two turns. */
export function progressLine({ state, done, left, now, waitingFor }: RebootReport): string | undefined {
  if (!now && state === 'paused') return 'paused; to continue: kontiki member reboot --resume';
  if (!now) return waitingFor && `waiting: ${waitingFor}`;
  const position = `${done.length + 1}/${done.length + 1 + left.length}`;
  return `[${position}] ${now.node}: ${phaseTexts[now.phase]}${waitingFor ? ` (${waitingFor})` : ''}`;
}

export function reportLines(report: RebootReport | null): string[] {
  if (!report) return ['no reboots have been started yet'];
  const { state, done, left, failure } = report;
  const progress = failure ? `${failure.node} has stopped the reboots: ${failure.cause}` : progressLine(report);
  return [
    `reboots: ${state}`,
    ...(done.length > 0 ? [`rebooted: ${done.join(', ')}`] : []),
    ...(progress ? [progress] : []),
    ...(left.length > 0 ? [`not rebooted: ${left.join(', ')}`] : []),
    ...(state === 'stopped' ? ['repair it, then run: kontiki member reboot --resume, or --cancel'] : []),
  ];
}
