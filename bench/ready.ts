/**
 * `npm run bench -- ready [--rounds N] [--other CHECKOUT]`: the time from the start of a new cluster's daemon until its node is
 * Ready. Alternates between the builds. The first start of each fills its code cache.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { pidOf } from '../src/local-cluster/state/state.ts';
import { codeCacheWrittenMs, copyBuilds, withCluster } from './builds.ts';
import { ageMs, familyMs } from './process-usage.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '5' }, other: { type: 'string' } } });
const builds = copyBuilds(values.other);

console.log('| build | code cache | until Ready, ms | CPU, ms |\n|---|---|---|---|');
for (let round = 0; round <= Number(values.rounds); round++) {
  for (const build of builds) {
    await withCluster(build, 1, async (lab) => {
      const daemon = pidOf(lab.state.peers[0]!)!;
      console.log(`| ${build.name} | ${round === 0 ? 'empty' : 'filled'} | ${ageMs(daemon).toFixed(0)} | ${familyMs(daemon)} |`);
      if (round === 0) await wait(codeCacheWrittenMs);
    });
  }
}
