/** The results as Markdown: failures, the worst ratios, growth and costs, and then all cases. */
import type { Cost, Result } from './types.ts';

export type Column = 'ours' | 'peer' | 'before';

export interface Outcome extends Result {
  group: string;
  size: number;
  column: Column;
}

interface Ranked {
  rank: number;
  cells: string[];
}

const worstCount = 15;
/** Less CPU time than this is noise, so a ratio counts it as this much. */
const secondsMin = 0.03;

const ratioOf = (seconds: number, otherSeconds: number) => Math.max(seconds, secondsMin) / Math.max(otherSeconds, secondsMin);
const cpuOf = ({ nodeCpu, clientCpu }: Cost) => nodeCpu + clientCpu;
const titleOf = ({ group, name }: Outcome) => `${group}: \`${name}\``;

function textOf(cost: Cost | undefined): string {
  if (!cost) return '';
  const requests = cost.requests > 0 ? `; ${Math.round(cost.requests)} requests` : '';
  return `${cost.wall.toFixed(2)} / ${cost.nodeCpu.toFixed(2)} + ${cost.clientCpu.toFixed(2)}${requests}`;
}

function tableOf(title: string, heading: string[], rows: string[][]): string[] {
  const rowOf = (cells: string[]) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|').replace(/\s+/g, ' ')).join(' | ')} |`;
  return rows.length === 0 ? [] : [`## ${title}`, ...[heading, heading.map(() => '---'), ...rows].map(rowOf), ''];
}

const worstOf = (rows: Ranked[]): string[][] =>
  rows
    .toSorted((a, b) => b.rank - a.rank)
    .slice(0, worstCount)
    .map(({ cells }) => cells);

/** The node's own ratio counts too, since a client that is the same for both would hide it. */
function compared(outcome: Outcome, other: Cost | undefined): Ranked[] {
  const { cost, size } = outcome;
  if (!cost || !other) return [];

  const [all, node] = [ratioOf(cpuOf(cost), cpuOf(other)), ratioOf(cost.nodeCpu, other.nodeCpu)];
  const ratios = [all, node, ratioOf(cost.wall, other.wall)].map((ratio) => ratio.toFixed(1));
  return [{ rank: Math.max(all, node), cells: [titleOf(outcome), String(size), textOf(cost), textOf(other), ...ratios] }];
}

export function reportOf(outcomes: Outcome[]): string {
  const costAt = ({ group, name }: Outcome, column: Column, size: number) =>
    outcomes.find((one) => one.group === group && one.name === name && one.column === column && one.size === size)?.cost;
  const ours = outcomes.filter(({ column, cost }) => column === 'ours' && cost);
  const against = (title: string, other: string, rows: Ranked[]) =>
    tableOf(title, ['case', 'size', 'Kontiki', other, 'CPU', "node's CPU", 'wall'], worstOf(rows));
  const beside = (column: Column) => ours.flatMap((one) => compared(one, costAt(one, column, one.size)));

  const failures = outcomes.flatMap((one) => (one.failure ? [[titleOf(one), String(one.size), one.column, one.failure]] : []));
  const growth = ours.flatMap((one) => (one.size === 10 ? compared(one, costAt(one, 'ours', 1)) : []));
  const alone = ours
    .filter((one) => !costAt(one, 'peer', one.size))
    .map((one) => ({ rank: cpuOf(one.cost!), cells: [titleOf(one), String(one.size), textOf(one.cost)] }));

  const columns = [...new Set(outcomes.map(({ column }) => column))];
  const sizes = [...new Set(outcomes.map(({ size }) => size))];
  const cells = columns.flatMap((column) => sizes.map((size) => ({ column, size })));
  const all = [...new Map(ours.map((one) => [titleOf(one), one]))].map(([title, one]) => [
    title,
    ...cells.map(({ column, size }) => textOf(costAt(one, column, size))),
  ]);

  return [
    "A cell is wall time / the node's CPU time + the client's, in seconds. A ratio above 1 is worse.\n",
    ...tableOf('Failures', ['case', 'size', 'of', 'error'], failures),
    ...against('Worst ratios to the peer', 'peer', beside('peer')),
    ...against('Worst growth', 'at size 1', growth),
    ...against('Worst ratios to the other build', 'before', beside('before')),
    ...tableOf('Most CPU time without a peer', ['case', 'size', 'Kontiki'], worstOf(alone)),
    ...tableOf('All cases', ['case', ...cells.map(({ column, size }) => `${column}, size ${size}`)], all),
  ].join('\n');
}
