/**
 * `npm run test:upgrade [-- --times N --only NAME]`: upgrades a cluster of the previous release under load and rolls all nodes back,
 * N times in a row (1). `replicas` does so with a mirrored volume.
 */
import { parseArgs } from 'node:util';
import { errorMessage } from '../../../src/lib/errors.ts';
import { rollOverReplicas } from './replicas.ts';
import { rollOver } from './rolling.ts';

/** The scenarios by name. Each resolves with a summary. */
const scenarios = new Map([
  ['clients', withClients],
  ['replicas', async () => `${await rollOverReplicas((step) => console.log(`     ${step}`))} writes`],
]);

async function withClients(): Promise<string> {
  const { writes, podRequests, postponed } = await rollOver();
  const reasons = [...new Set(postponed)].map((reason) => `${postponed.filter((one) => one === reason).length} "${reason}"`);
  return `${writes} writes, ${podRequests} requests between pods, postponed: ${reasons.join(', ') || 'none'}`;
}

function refuse(problem: string): never {
  console.error(`kontiki: ${problem}`);
  process.exit(2);
}

const { values } = parseArgs({ options: { times: { type: 'string', default: '1' }, only: { type: 'string' } } });
const times = Number(values.times);
if (!(Number.isInteger(times) && times > 0)) refuse(`--times must be a number from 1 on, not "${values.times}"`);
const chosen = [...scenarios].filter(([name]) => (values.only ?? name) === name);
if (chosen.length === 0) refuse(`--only must be one of ${[...scenarios.keys()].join(', ')}, not "${values.only}"`);
let failed = 0;
for (const [name, scenario] of chosen) {
  for (let time = 1; time <= times; time++) {
    const startMs = performance.now();
    try {
      const summary = await scenario();
      console.log(`ok   ${name} ${time}: ${summary} (${((performance.now() - startMs) / 1000).toFixed(0)} s)`);
    } catch (error) {
      failed++;
      // The details of a failed assertion.
      const { details = '' } = error as { details?: string };
      console.log(`FAIL ${name} ${time}: ${errorMessage(error)}${details}`);
    }
  }
}
console.log(`${times * chosen.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
