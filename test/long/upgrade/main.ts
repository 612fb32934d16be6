/**
 * `npm run test:upgrade [-- --times N --only NAME]`: upgrades clusters of each release under load and rolls all nodes back, N times in a
 * row (1). `replicas` does so with a mirrored volume. Not part of `npm test`: each time takes a minute or more.
 */
import { parseArgs } from 'node:util';
import { errorMessage } from '../../../src/lib/errors.ts';
import { releases } from '../../support/programs.ts';
import { upgradeKernelSettings } from './kernel-settings.ts';
import { upgradeEncryptedPath } from './pod-encryption.ts';
import { replicaReleases, rollOverReplicas, upgradeDifferingReplicas } from './replicas.ts';
import { rollOver } from './rolling.ts';

/** The scenarios by name. Each resolves with a summary. */
const scenarios = new Map([
  ...releases.map((release) => [release, () => withClients(release)] as const),
  ['replicas', withReplicas],
]);

async function withClients(release: string): Promise<string> {
  await upgradeKernelSettings(release);
  // The only release that fell back to plain text.
  if (release === '9fdb4c3e') await upgradeEncryptedPath(release);
  const { writes, postponed } = await rollOver(release);
  const reasons = [...new Set(postponed)].map((reason) => `${postponed.filter((one) => one === reason).length} "${reason}"`);
  return `${writes} writes, postponed: ${reasons.join(', ') || 'none'}`;
}

async function withReplicas(): Promise<string> {
  let writes = 0;
  await upgradeDifferingReplicas((step) => console.log(`     differing: ${step}`));
  for (const release of replicaReleases)
    writes += await rollOverReplicas(release, (step) => console.log(`     ${release}: ${step}`));
  return `${writes} writes`;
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
