/** Decides the next step of an upgrade. Pure. */

import type { Pod } from '../../machinery/kinds/types.ts';
import type { UpgradeProblem } from '../../machinery/nodes/upgrade-report.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import type { ProgramFacts } from '../../records/cluster-records.ts';
import { awaitedNodes, inOrder, type TurnNode } from '../turns.ts';
import type { UpgradeRecord } from './record.ts';

export interface UpgradeNode extends TurnNode {
  /** Undefined if it has never started. */
  program: ProgramFacts | undefined;
}

export type Step =
  { do: 'wait' | 'end' } | { do: 'begin' | 'accept' | 'pass'; peer: string } | { do: 'rollback'; failure: UpgradeProblem };

const minute = 60_000;
/** How long a node may stay in each phase. It may have to download the binary over a slow link. */
export const timeoutMs = { changing: 15 * minute, unready: 3 * minute, pods: 3 * minute, good: 10_000 };
export type Phase = keyof typeof timeoutMs;

export function runsNew({ files }: Pick<UpgradeRecord, 'files'>, program: ProgramFacts | undefined): boolean {
  return program?.build !== undefined && program.build === files[program.architecture]?.build;
}

/** Whether an upgrade changes, or would change, this node. */
export function isUpgradable({ files }: Pick<UpgradeRecord, 'files'>, program: ProgramFacts | undefined): boolean {
  return program?.owner === 'kontiki' && files[program.architecture] !== undefined;
}

/** `worse`: the current node's pods that have degraded. `waitedMs`: how long it has been in this phase. */
export function nextStep(
  record: UpgradeRecord,
  nodes: readonly UpgradeNode[],
  worse: readonly string[],
  waitedMs: (phase: Phase) => number,
): Step {
  const forward = record.to === 'new';
  const refusing = nodes.find(({ id, program }) => record.changed.includes(id) && program?.failed?.order === record.id);
  if (forward && refusing?.program?.failed) {
    const { order: _order, ...failed } = refusing.program.failed;
    return { do: 'rollback', failure: { node: refusing.name, ...failed } };
  }
  const { turn } = record;
  if (turn !== undefined) {
    const node = nodes.find(({ id }) => id === turn);
    return node ? stepOf(record, node, worse, waitedMs) : { do: 'pass', peer: turn };
  }
  const open = nodes.filter(({ id, program }) =>
    forward
      ? isUpgradable(record, program) && !runsNew(record, program) && !record.changed.includes(id)
      : record.changed.includes(id) && runsNew(record, program) && program?.failed?.order !== record.id,
  );
  if (open.length === 0) return { do: 'end' };
  if (record.paused) return { do: 'wait' };
  const next = inOrder(open).find((node) => awaitedNodes(node, nodes).length === 0);
  return next ? { do: 'begin', peer: next.id } : { do: 'wait' };
}

function stepOf(record: UpgradeRecord, node: UpgradeNode, worse: readonly string[], waitedMs: (phase: Phase) => number): Step {
  const { id: peer, name, isReady, program } = node;
  const forward = record.to === 'new';
  const phase =
    runsNew(record, program) !== forward ? 'changing' : !isReady ? 'unready' : forward && worse.length > 0 ? 'pods' : 'good';
  if (!forward && phase === 'changing' && program?.failed?.order === record.id) return { do: 'pass', peer };
  if (waitedMs(phase) < timeoutMs[phase]) return { do: 'wait' };
  if (phase === 'good') return { do: 'accept', peer };
  // The others must not wait for it forever. It is retried later.
  if (!forward) return { do: phase === 'changing' ? 'pass' : 'accept', peer };
  if (phase === 'changing') return { do: 'rollback', failure: { node: name, what: 'late' } };
  return { do: 'rollback', failure: { node: name, what: phase, ...(phase === 'pods' ? { detail: worse.join(', ') } : {}) } };
}

/** The record after this step. `before`: see UpgradeRecord. */
export function applyStep(record: UpgradeRecord, step: Step, before: Record<string, number>, nowMs: number): UpgradeRecord {
  const { turn, before: _before, ...rest } = record;
  switch (step.do) {
    case 'wait':
      return record;
    case 'begin':
      return { ...rest, turn: step.peer, before, changed: [...new Set([...record.changed, step.peer])] };
    case 'accept':
      return record.to === 'new' ? rest : { ...rest, changed: record.changed.filter((peer) => peer !== step.peer) };
    case 'pass':
      return rest;
    case 'rollback':
      // The failed node rolls back first.
      return { ...rest, ...(turn === undefined ? {} : { turn }), to: 'old', failure: step.failure };
    case 'end':
      return { ...rest, endedMs: nowMs };
  }
}

const restartsOf = ({ status }: Pod) =>
  (status?.containerStatuses ?? []).reduce((sum, { restartCount = 0 }) => sum + restartCount, 0);

export function readyPods(pods: readonly Pod[]): Record<string, number> {
  return Object.fromEntries(pods.filter(isReady).map((pod) => [pod.metadata.uid, restartsOf(pod)]));
}

/** The pods of `before` that are no longer ready or have restarted, as NAMESPACE/NAME. Pods may finish or be deleted. */
export function degradedPods(before: Record<string, number>, pods: readonly Pod[]): string[] {
  return pods
    .filter(({ metadata, status }) => !metadata.deletionTimestamp && status?.phase === 'Running')
    .filter((pod) => {
      const restarts = before[pod.metadata.uid ?? ''];
      return restarts !== undefined && (!isReady(pod) || restartsOf(pod) > restarts);
    })
    .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
}
