/**
 * `npm run bench -- one-node [PART…] [--rounds N] [--idle SECONDS] [--before CHECKOUT]`: one node beside one of Kubernetes, in
 * turns, from empty data, with the same client. Prints the medians as Markdown rows.
 */
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { median } from './measure.ts';
import { kubernetesPrograms } from './one-node/contestants.ts';
import { parts } from './one-node/parts.ts';
import { runTurn } from './one-node/run-turn.ts';
import type { Figure } from './one-node/types.ts';

const { values, positionals } = parseArgs({
  options: { rounds: { type: 'string', default: '3' }, idle: { type: 'string', default: '60' }, before: { type: 'string' } },
  allowPositionals: true,
});
const unknown = positionals.find((name) => !Object.hasOwn(parts, name));
if (unknown) throw new Error(`unknown part "${unknown}"; choose from ${Object.keys(parts).join(', ')}`);
const chosen = Object.keys(parts).filter((name) => positionals.length === 0 || positionals.includes(name));

const script = join(import.meta.dirname, 'one-node/turn.ts');
const kubernetes = { name: 'Kubernetes', contestant: 'kubernetes', turns: [] as Figure[][] };
const builds = [{ name: 'Kontiki', contestant: resolve('kontiki'), turns: [] as Figure[][] }];
if (values.before) builds.unshift({ name: 'before', contestant: resolve(values.before, 'kontiki'), turns: [] });

// A turn has no network to install them.
await kubernetesPrograms();
for (let round = 1; round <= Number(values.rounds); round++) {
  for (const { name, contestant, turns } of [kubernetes, ...builds]) {
    console.error(`round ${round}: ${name}`);
    turns.push(await runTurn(script, contestant, [values.idle, ...chosen]));
  }
}

const text = (value: number): string => (value < 100 ? value.toPrecision(3) : value.toFixed(0));
const printRow = (cells: string[]): void => console.log(`| ${cells.join(' | ')} |`);

const heading = ['what', kubernetes.name, ...builds.flatMap(({ name }) => [name, 'times better'])];
printRow(heading);
printRow(heading.map(() => '---'));
for (const [index, { what, isRate }] of (kubernetes.turns[0] ?? []).entries()) {
  const medianOf = ({ turns }: typeof kubernetes) => median(turns.map((figures) => figures[index]!.value));
  const theirs = medianOf(kubernetes);
  const compared = builds.map(medianOf).flatMap((ours) => [ours, isRate ? ours / theirs : theirs / ours]);
  printRow([what, ...[theirs, ...compared].map(text)]);
}
