/** A state that is close to its budget, or above it. */
import type { Problem } from '../../../machinery/diagnosis/problems.ts';
import { largestParts, type Ranking } from '../../budget/largest.ts';
import { mebibyte } from '../../budget/plan.ts';
import type { Detector } from '../detector.ts';

const alertPercent = 75;
/** Large objects are refused a little before the limit. */
const criticalPercent = 99;

export const stateBudgetDetector: Detector = {
  name: 'state size',
  area: 'disks',
  resources: [],
  detect({ node: { local, stateUsage } }): Problem[] {
    const { usedBytes, budget, limitBytes } = stateUsage();
    if (!budget || usedBytes < (budget.bytes * alertPercent) / 100) return [];

    const { kinds, namespaces } = largestParts(local);
    const origin = budget.nodeName ? `from the memory of node ${budget.nodeName}` : 'state.budgetMiB';
    const cause = [
      `the cluster state takes ${sizeText(usedBytes)}, and its budget is ${sizeText(budget.bytes)} (${origin})`,
      limitBytes === undefined ? 'above it, nodes may run out of memory' : `new objects are refused at ${sizeText(limitBytes)}`,
      `largest kinds: ${rankingText(kinds)}`,
      `largest namespaces: ${rankingText(namespaces)}`,
    ].join('; ');

    const moreMemory = budget.nodeName ? `add memory to ${budget.nodeName} or demote it, ` : '';
    const fix = `delete unused objects, ${moreMemory}or raise state.budgetMiB: kubectl edit clustersettings`;
    const isFull = limitBytes !== undefined && usedBytes >= (limitBytes * criticalPercent) / 100;
    const severity = isFull ? 'critical' : 'warning';
    return [{ id: 'disks/state', name: 'StateNearBudget', severity, about: 'the cluster', cause, fix, afterMs: 0 }];
  },
};

const sizeText = (bytes: number) => `${Number((bytes / mebibyte).toFixed(1))} MiB`;

const rankingText = (ranking: Ranking) => ranking.map(([name, bytes]) => `${name} ${sizeText(bytes)}`).join(', ');
