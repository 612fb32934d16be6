/** `npm run test:long -- controllers [--seed S] [--stories N] [--only PATTERN] [--parallel N] [--results FILE] [NAME…]` */
import { appendFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { startOracle } from '../../system/controllers/kubernetes.ts';
import { compareAll, describeFault, type Result } from '../../system/controllers/run.ts';
import { aimedStories } from '../../system/controllers/stories/aimed.ts';
import { randomNames } from '../../system/controllers/stories/random.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    stories: { type: 'string', default: '1000' },
    only: { type: 'string', default: '.' },
    parallel: { type: 'string', default: '24' },
    results: { type: 'string' },
  },
});

/** Kubernetes is restarted after this many stories, since its test certificate is valid for an hour. */
const batchSize = 350;

const all = [...randomNames(Number(values.seed), Number(values.stories)), ...Object.keys(aimedStories)];
const names = positionals.length > 0 ? positionals : all.filter((name) => new RegExp(values.only).test(name));
const results: Result[] = [];

function report(result: Result): void {
  results.push(result);
  if (result.fault) console.log(describeFault(result));
  if (values.results) appendFileSync(values.results, `${JSON.stringify(result)}\n`);
}

for (let first = 0; first < names.length; first += batchSize) {
  const oracle = await startOracle();
  try {
    await compareAll(oracle, names.slice(first, first + batchSize), Number(values.parallel), report);
  } finally {
    await oracle.close();
  }
}

const count = (test: (result: Result) => unknown) => results.filter(test).length;
const faults = count(({ fault }) => fault);
for (const row of new Set(results.flatMap(({ rows }) => rows))) console.log(`${count(({ rows }) => rows.includes(row))}\t${row}`);
console.log(
  `seed ${values.seed}: ${results.length} stories, ${results.reduce((sum, { compared }) => sum + compared, 0)} steps compared`,
);
console.log(`compared to their end: ${count(({ hasDiverged }) => !hasDiverged)}`);
console.log(`with a difference that did not repeat: ${count(({ fault, earlier }) => !fault && earlier.length > 0)}`);
console.log(`unexplained: ${faults}`);
process.exitCode = faults > 0 || results.length === 0 ? 1 : 0;
