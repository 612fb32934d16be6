/** Formats the impact of node failures, which src/what-if computes. */
import { linesText } from '../lib/text/printable.ts';
import { listed } from '../machinery/values/words.ts';
import type { NodeFailure } from './explanation.ts';

const namedMax = 4;
const linesMax = 8;

/** Groups nodes with the same effects, worst first. */
export function failuresText(failures: readonly NodeFailure[]): string {
  const together = [...Map.groupBy(failures, ({ effects }) => effects.join('; '))];
  const lines = together.slice(0, linesMax).map(([effects, nodes]) => {
    const names = nodes.map(({ node }) => node);
    return `  ${listed(names, 'or', namedMax)}: ${effects}`;
  });
  if (together.length > linesMax) lines.push(`  and ${together.length - linesMax} more with less impact`);
  return lines.length > 0 ? linesText(['If a node failed now:', ...lines]) : '';
}
