/** `npm run sim:volumes -- --seed 1 --runs 10000`: simulates a replicated volume, one seed per run. */
import { parseArgs } from 'node:util';
import { simulate } from './simulation.ts';

const failuresMax = 10;

const { values } = parseArgs({ options: { seed: { type: 'string', default: '1' }, runs: { type: 'string', default: '1000' } } });
const [first, runs] = [Number(values.seed), Number(values.runs)];
const sum: Record<string, number> = {};
const failed: number[] = [];
for (let seed = first; seed < first + runs; seed++) {
  try {
    for (const [what, count] of Object.entries(await simulate(seed))) sum[what] = (sum[what] ?? 0) + count;
  } catch (error) {
    console.log(error);
    if (failed.push(seed) === failuresMax) break;
  }
  if ((seed - first + 1) % 500 === 0) console.log(`${seed - first + 1} runs: ${JSON.stringify(sum)}`);
}
console.log(failed.length > 0 ? `FAILED seeds: ${failed.join(', ')}` : `PASSED ${runs} runs: ${JSON.stringify(sum)}`);
process.exit(failed.length > 0 ? 1 : 0);
