/**
 * `npm run bench -- api`: one peer's Kubernetes API over TLS, in isolation; then the cost of the state history per create. Prints
 * Markdown rows. Clients run in the cluster's network, as remote ones would: access from outside passes through another process
 * (src/local-cluster/balancer.ts).
 * `--tool FILE` also runs that load tool and prints its output, for comparison with other servers. It must support `latency`,
 * `throughput` and `watch` with `--kubeconfig`.
 * `--objects N` (50,000), `--pods N` (10,000), `--watchers N` (1,000).
 */
import { spawnSync } from 'node:child_process';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { Lab } from '../test/support/lab.ts';
import { reportHistoryCost } from './history-cost.ts';

const lab = new Lab();
await lab.up(1);
try {
  const network = new LabNetwork(lab.state.id).bridgeFile;
  const load = [...process.execArgv, new URL('api-load.ts', import.meta.url).pathname, lab.dir, ...process.argv.slice(2)];
  const { status } = spawnSync('nsenter', [`--net=${network}`, process.execPath, ...load], { stdio: 'inherit' });
  process.exitCode = status ?? 1;
} finally {
  await lab.down();
}
if (process.exitCode === 0) await reportHistoryCost();
