/**
 * `npm run bench -- wide [GROUP…|all] [--case TEXT] [--seed N] [--scale N] [--before CHECKOUT]`: times each command at two sizes,
 * beside its peer. Prints the worst results first, and exits with 1 if a case has failed.
 */
import { randomInt } from 'node:crypto';
import { loadavg } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../src/lib/errors.ts';
import { condaPrograms } from '../test/support/conda.ts';
import { kubernetesPrograms } from './one-node/contestants.ts';
import { runTurn } from './one-node/run-turn.ts';
import { groups } from './wide/groups.ts';
import { type Column, type Outcome, reportOf } from './wide/report.ts';
import { isSelected, peerLineOf, type Result, type TurnOptions } from './wide/types.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    case: { type: 'string', multiple: true, default: [] },
    seed: { type: 'string', default: String(randomInt(1_000_000)) },
    scale: { type: 'string', default: '1' },
    size: { type: 'string', multiple: true, default: ['1', '10'] },
    before: { type: 'string' },
  },
});

function usageError(message: string): never {
  console.error(`kontiki: ${message}`);
  process.exit(2);
}

const [seed, scale] = [Number(values.seed), Number(values.scale)];
if (!Number.isInteger(seed) || !(scale > 0)) usageError('--seed takes an integer, and --scale a positive number');
if (values.size.some((size) => size !== '1' && size !== '10')) usageError('--size takes 1 or 10');
const unknown = positionals.find((name) => name !== 'all' && !Object.hasOwn(groups, name));
if (unknown) usageError(`unknown group "${unknown}"; the groups are ${Object.keys(groups).join(', ')}`);

const chosen = Object.entries(groups)
  .filter(([name, { isHeavy }]) => (positionals.length === 0 ? !isHeavy : [name, 'all'].some((one) => positionals.includes(one))))
  .map(([name, group]) => ({ name, group, cases: group.cases.filter((one) => isSelected(one, values.case)) }))
  .filter(({ cases }) => cases.length > 0);
if (chosen.length === 0) usageError('no case of these groups has that text');

// A turn has no network to install them.
await kubernetesPrograms();
await condaPrograms('minio-server=2025.01.20.14.49.07');
for (const spec of ['kubernetes-client=1.34.3', 'docker-compose=5.5.1', 'kustomize=5.8.1', 'kubernetes-helm=4.2.0'])
  process.env.PATH = `${await condaPrograms(spec)}${delimiter}${process.env.PATH}`;

const script = join(import.meta.dirname, 'wide/turn.ts');
const outcomes: Outcome[] = [];
const startedMs = performance.now();

for (const { name, group, cases } of chosen) {
  const contestants = new Map<Column, string>([['ours', resolve('kontiki')]]);
  if (group.hasPeer && cases.some(peerLineOf)) contestants.set('peer', 'kubernetes');
  if (values.before) contestants.set('before', resolve(values.before, 'kontiki'));

  for (const size of values.size.map(Number)) {
    for (const [column, contestant] of contestants) {
      console.error(`== ${name}, size ${size}: ${column}`);
      const options: TurnOptions = { group: name, size, seed, scale, texts: values.case };
      const results = await runTurn<Result>(script, contestant, [JSON.stringify(options)]).catch((error) => [
        { name: 'its preparation', failure: errorMessage(error) },
      ]);
      outcomes.push(...results.map((result) => ({ ...result, group: name, size, column })));
    }
  }
}

const minutes = (performance.now() - startedMs) / 60_000;
console.log(`Seed ${seed}, scale ${scale}; ${minutes.toFixed(1)} minutes; load ${loadavg()[1]!.toFixed(1)}\n`);
console.log(reportOf(outcomes));
// An earlier build may lack a command.
if (outcomes.some(({ failure, column }) => failure && column !== 'before')) process.exitCode = 1;
