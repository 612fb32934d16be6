/**
 * `bash scripts/bench.sh greedy`: a user's request latency while an operator floods the API, for the previous release and the
 * current build. Prints Markdown rows. As in api.ts, clients run in the network of a local cluster, here of one peer. Options: see
 * greedy-load.ts.
 */
import { spawnSync } from 'node:child_process';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { Lab } from '../test/support/lab.ts';
import { builds, startProgram } from './release-program.ts';

for (const name of builds) {
  const lab = new Lab();
  try {
    await startProgram(lab, name, 1);
    console.log(`\n${name}:\n`);
    const network = new LabNetwork(lab.state.id).bridgeFile;
    const load = [...process.execArgv, new URL('greedy-load.ts', import.meta.url).pathname, lab.dir, ...process.argv.slice(2)];
    const { status } = spawnSync('nsenter', [`--net=${network}`, process.execPath, ...load], { stdio: 'inherit' });
    if (status !== 0) throw new Error('greedy-load.ts failed');
  } finally {
    await lab.down();
  }
}
