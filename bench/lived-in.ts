/**
 * `npm run bench -- lived-in [PART…] [--seconds N] [--before CHECKOUT] [--only COLUMN]`: a cluster with CRDs, Helm releases and
 * the load of operators, beside Kubernetes. Prints a Markdown table for each part.
 */
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { clusterFigures } from './control-plane/run-round.ts';
import { usualSecrets } from './lived-in/fill.ts';
import { kubernetesPrograms } from './one-node/contestants.ts';
import { runTurn } from './one-node/run-turn.ts';
import type { Figure } from './one-node/types.ts';

/** Under this load, LevelDB writes a table of up to 4 MB about every 4.5 minutes. A shorter window counts it or not, by chance. */
const usualSeconds = '300';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seconds: { type: 'string', default: usualSeconds }, before: { type: 'string' }, only: { type: 'string' } },
});

const script = (name: string): string => join(import.meta.dirname, 'lived-in', name);

async function nodeFigures(contestant: string, secrets: number): Promise<Figure[]> {
  // A turn has no network to install them.
  if (contestant === 'kubernetes') await kubernetesPrograms();
  return runTurn(script('turn.ts'), contestant, [values.seconds, String(secrets)], { ownDisk: true });
}

const parts: Record<string, (contestant: string) => Promise<Figure[]>> = {
  node: (contestant) => nodeFigures(contestant, usualSecrets),
  secrets: (launcher) => nodeFigures(launcher, 3_000),
  failover: (launcher) => clusterFigures([process.execPath, ...process.execArgv, script('failover.ts')], launcher),
};

const unknown = positionals.find((name) => !Object.hasOwn(parts, name));
if (unknown) throw new Error(`unknown part "${unknown}"; the parts are ${Object.keys(parts).join(', ')}`);

const all = [
  { name: 'Kubernetes', contestant: 'kubernetes' },
  ...(values.before ? [{ name: 'before', contestant: resolve(values.before, 'kontiki') }] : []),
  { name: 'Kontiki', contestant: resolve('kontiki') },
];
const chosen = all.filter(({ name }) => !values.only || name === values.only);
if (chosen.length === 0) throw new Error(`--only takes one of ${all.map(({ name }) => name).join(', ')}`);

const text = (value: number): string => value.toFixed(value < 100 ? 1 : 0);

for (const part of positionals.length > 0 ? positionals : Object.keys(parts)) {
  const columns = chosen.filter(({ contestant }) => part === 'node' || contestant !== 'kubernetes');
  const turns: Figure[][] = [];
  for (const { contestant } of columns) turns.push(await parts[part]!(contestant));
  if (!turns[0]) continue;

  const heading = [part, ...columns.map(({ name }) => name)];
  const rows = turns[0].map(({ what }, index) => [what, ...turns.map((figures) => text(figures[index]!.value))]);
  console.log([heading, heading.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |\n`).join(''));
}
