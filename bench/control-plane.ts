/**
 * `npm run bench -- control-plane [--rounds N]`: three voters beside three kube-apiservers with three etcd members, in turns, from
 * empty data, with the same client. Prints the medians as Markdown rows.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { LabNetwork } from '../src/cli/lab/network.ts';
import { Lab } from '../test/support/lab.ts';
import type { Figure } from './control-plane/round.ts';
import { median } from './measure.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '3' } } });
const round = [process.execPath, ...process.execArgv, join(import.meta.dirname, 'control-plane/round.ts')];

function figuresOf([command = '', ...words]: string[]): Figure[] {
  const { stdout, status } = spawnSync(command, words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
  if (status !== 0) throw new Error('control-plane/round.ts failed');
  return JSON.parse(stdout) as Figure[];
}

async function kontikiFigures(): Promise<Figure[]> {
  const lab = new Lab();
  try {
    await lab.up(3);
    return figuresOf(['nsenter', `--net=${new LabNetwork(lab.state.id).bridgeFile}`, ...round, lab.dir]);
  } finally {
    await lab.down();
  }
}

const [kubernetes, kontiki]: [Figure[][], Figure[][]] = [[], []];
for (let count = 0; count < Number(values.rounds); count++) {
  kubernetes.push(figuresOf(round));
  kontiki.push(await kontikiFigures());
}

const text = (value: number) => value.toFixed(value < 100 ? 1 : 0);
console.log('| what | Kubernetes | Kontiki | times better |\n|---|---|---|---|');
for (const [index, { what, isRate }] of (kontiki[0] ?? []).entries()) {
  const medianOf = (rounds: Figure[][]) => median(rounds.map((figures) => figures[index]!.value));
  const [theirs, ours] = [medianOf(kubernetes), medianOf(kontiki)];
  console.log(`| ${what} | ${text(theirs)} | ${text(ours)} | ${text(isRate ? ours / theirs : theirs / ours)} |`);
}
