/**
 * `npm run bench -- pulls [CASE…] [--rounds N] [--before CHECKOUT]`: cold pulls up to a running container, on one node and on containerd,
 * in turns. Each turn has a new disk. Prints the medians as Markdown rows.
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { copyBuilds } from './builds.ts';
import { median } from './measure.ts';
import { runTurn } from './one-node/run-turn.ts';
import type { Figure } from './one-node/types.ts';
import { cases, defaultCases } from './pulls/cases.ts';
import { storeImages } from './pulls/images.ts';

const { values, positionals } = parseArgs({
  options: { rounds: { type: 'string', default: '3' }, before: { type: 'string' } },
  allowPositionals: true,
});
const unknown = positionals.find((name) => !cases[name]);
if (unknown) throw new Error(`unknown case "${unknown}"; choose from ${Object.keys(cases).join(', ')}`);

const script = join(import.meta.dirname, 'pulls/turn.ts');
const columns = [
  ...copyBuilds(values.before).map(({ name, dir }) => ({ name, contestant: join(dir, 'kontiki') })),
  { name: 'containerd', contestant: 'containerd' },
];

const text = (value: number): string => (Number.isNaN(value) ? '' : value < 100 ? value.toPrecision(3) : value.toFixed(0));
const printRow = (cells: string[]): void => console.log(`| ${cells.join(' | ')} |`);

/** The figures of all rounds, by column. */
async function measure(name: string): Promise<Figure[][]> {
  const figures = columns.map((): Figure[] => []);

  for (let round = 1; round <= Number(values.rounds); round++) {
    for (const [at, column] of columns.entries()) {
      if (cases[name]!.hasNeighbors && column.contestant === 'containerd') continue;

      const turn = await runTurn(script, column.contestant, [name], { ownDisk: true });
      console.error(`${name}, round ${round}, ${column.name}: ${turn.map(({ value }) => text(value)).join(', ')}`);
      figures[at]!.push(...turn);
    }
  }
  return figures;
}

const rows: string[][] = [];
for (const name of positionals.length > 0 ? positionals : defaultCases) {
  console.error(`${name}: ${storeImages(cases[name]!.images)}`);
  const figures = await measure(name);

  for (const what of new Set(figures.flat().map((figure) => figure.what))) {
    const medians = figures.map((all) => median(all.filter((figure) => figure.what === what).map(({ value }) => value)));
    rows.push([name, what, ...[...medians, medians.at(-2)! / medians.at(-1)!].map(text)]);
  }
}

const heading = ['case', 'what', ...columns.map(({ name }) => name), 'today / containerd'];
for (const row of [heading, heading.map(() => '---'), ...rows]) printRow(row);
