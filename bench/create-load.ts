/**
 * Creates 1 KiB ConfigMaps through the first node of a local cluster. Runs in its network; its directory is the first argument.
 * Prints CreateFigures as JSON.
 * `--turn N`: only N creates by 32 clients, as one of several rounds. `--fill N`: finally fills the cluster to N of them.
 */
import { parseArgs } from 'node:util';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { peerApiPort, pidOf, readLab } from '../src/local-cluster/state/state.ts';
import { credentialsOf } from './credentials.ts';
import { LeanClient } from './lean-client.ts';
import { closedLoop, runConcurrently } from './measure.ts';
import { cpuNs } from './process-usage.ts';

export interface CreateFigures {
  /** Latencies of one client. */
  p50: number;
  p99: number;
  /** Figures of 32 clients. */
  ratePerSecond: number;
  /** CPU time of all daemons per create. */
  cpuUs: number;
}

const clients = 32;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { turn: { type: 'string' }, fill: { type: 'string', default: '0' } },
});
const lab = readLab(positionals[0] as string);
const url = `https://${new LabNetwork(lab.id).peer(1).address}:${peerApiPort}`;
const client = await LeanClient.open(url, credentialsOf(lab.dir), clients);
const data = { value: 'x'.repeat(1024) };
let created = 0;
const create = async () => {
  const metadata = { name: `${process.pid}-${created++}` };
  await client.create('/api/v1/namespaces/default/configmaps', { apiVersion: 'v1', kind: 'ConfigMap', metadata, data });
};
const usedNs = () => lab.peers.reduce((sum, peer) => sum + cpuNs(pidOf(peer) as number), 0);

/** Measures the creates that `work` makes, over all clients. */
async function measured(work: () => Promise<unknown>): Promise<Pick<CreateFigures, 'ratePerSecond' | 'cpuUs'>> {
  const [createdBefore, usedBefore, startedMs] = [created, usedNs(), performance.now()];
  await work();
  const count = created - createdBefore;
  return {
    ratePerSecond: (count * 1e3) / (performance.now() - startedMs),
    cpuUs: (usedNs() - usedBefore) / count / 1e3,
  };
}

if (values.turn) console.log(JSON.stringify(await measured(() => runConcurrently(clients, Number(values.turn), create))));
else {
  await closedLoop(16, 5_000, create);
  const { p50, p99 } = await closedLoop(1, 5_000, create);
  const many = await measured(() => closedLoop(clients, 6_000, create));
  await runConcurrently(clients, Number(values.fill) - created, create);
  console.log(JSON.stringify({ p50, p99, ...many }));
}
client.close();
