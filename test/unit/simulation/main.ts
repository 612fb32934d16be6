/**
 * Command line of the simulation: `node test/unit/simulation/main.ts --seed S [--seeds COUNT] [--ticks N] [--peers N]`. A single seed
 * that fails is made small and its trace printed. With `--bad all`, or a name from bad-conditions.ts, networks and disks are bad and not broken,
 * each for `--minutes` of simulated time.
 */
import { parseArgs } from 'node:util';
import { type BadConditionName, badConditions } from './bad-conditions.ts';
import { problems, simulateHour } from './hour.ts';
import { minimized } from './minimize.ts';
import { simulate } from './simulation.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    ticks: { type: 'string', default: '1500' },
    peers: { type: 'string' },
    /** Disks that lose what they confirmed: shows a failure and its trace. */
    'disk-lies': { type: 'boolean', default: false },
    bad: { type: 'string' },
    minutes: { type: 'string', default: '60' },
  },
});
const first = Number(values.seed);
const peers = values.peers === undefined ? undefined : Number(values.peers);
const named = Object.keys(badConditions).filter((name) => values.bad === 'all' || values.bad === name) as BadConditionName[];
if (values.bad !== undefined && named.length === 0) {
  console.error(`--bad is all, or one of: ${Object.keys(badConditions).join(', ')}`);
  process.exit(2);
}
for (let seed = first; seed < first + Number(values.seeds); seed++) {
  if (values.bad === undefined) await runFaults(seed);
  else for (const condition of named) await runBad(seed, condition);
}

async function runFaults(seed: number): Promise<void> {
  const options = { seed, ticks: Number(values.ticks), diskLies: values['disk-lies'], ...(peers !== undefined && { peers }) };
  const { hash, failure, tick, counts } = await simulate(options);
  const verdict = failure ? `FAIL at tick ${tick}: ${failure.message}` : 'PASS';
  console.log(`seed ${seed} hash ${hash} ${JSON.stringify(counts)} ${verdict}`);
  if (!failure) return;
  if (values.seeds === '1') console.log(`${failure.stack}\n${await minimized(options)}`);
  process.exitCode = 1;
}

async function runBad(seed: number, condition: BadConditionName): Promise<void> {
  const minutes = Number(values.minutes);
  const result = await simulateHour({ seed, condition, minutes, ...(peers !== undefined && { peers }) });
  const { writes, gapMs, leaders } = result;
  const found = problems(condition, minutes, result);
  const figures = `${writes} writes, at most ${gapMs} ms without one, ${leaders.length} changes of the leader`;
  console.log(`seed ${seed}, ${condition} for ${minutes} minutes: ${figures}: ${found.length > 0 ? 'FAIL' : 'PASS'}`);
  for (const line of found) console.log(`  ${line}`);
  if (found.length > 0) process.exitCode = 1;
}
