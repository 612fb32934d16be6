/**
 * `bash scripts/bench.sh restart [PODS] [ROUNDS]`: how long a single daemon with many pods takes after `kill -9` to respond, and
 * to schedule a new pod. The pods belong to ReplicaSets and are bound to simulated nodes. Prints Markdown rows.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { pidOf } from '../src/local-cluster/state/state.ts';
import type { Client } from '../src/machinery/client/client.ts';
import { pods, replicaSets } from '../src/machinery/resources/resources.ts';
import { Lab } from '../test/support/lab.ts';
import { ageMs, memoryMb } from './process-usage.ts';
import { SimulatedNodes } from './simulated-nodes.ts';

const podCount = Number(process.argv[2] ?? 40_000);
const rounds = Number(process.argv[3] ?? 3);
/** Pods per ReplicaSet, and per node. */
const together = 100;
const inDefault = { namespace: 'default' };
const spec = {
  nodeSelector: { simulated: 'yes' },
  // The nodes' leases are not renewed during the restarts.
  tolerations: [{ operator: 'Exists' }],
  containers: [{ name: 'c', image: 'none:1', resources: { requests: { cpu: '10m', memory: '16Mi' } } }],
};

const lab = new Lab();
const daemon = () => pidOf(lab.state.peers[0]!)!;
const age = () => `${(ageMs(daemon()) / 1_000).toFixed(1)} s`;

/** Resolves when the pod is bound. Pods queued before it are bound by then. */
async function schedulePod(client: Client, name: string): Promise<void> {
  await client.create(pods, { metadata: { name }, spec }, inDefault);
  while (!(await client.get(pods, name, inDefault)).spec?.nodeName) await wait(50);
}

async function fill(client: Client): Promise<void> {
  const nodes = new SimulatedNodes(client);
  await nodes.growTo(Math.ceil(podCount / together));
  for (let number = 0; number * together < podCount; number++) {
    const [name, labels] = [`app-${number}`, { app: `app-${number}` }];
    const wanted = { replicas: together, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } };
    await client.create(replicaSets, { metadata: { name }, spec: wanted }, inDefault);
    while ((await client.get(replicaSets, name, inDefault)).status?.replicas !== together) await wait(50);
  }
  await schedulePod(client, 'last');
  await nodes.stop();
}

try {
  await lab.up(1);
  await lab.request(fill);
  console.log(`| restart with ${podCount} pods | answers | has placed a pod | memory |\n|---|---|---|---|`);
  for (let round = 1; round <= rounds; round++) {
    await lab.kontiki('dev', 'kill', '1');
    await lab.kontiki('dev', 'start', '1');
    const responses = age();
    await lab.request((client) => schedulePod(client, `after-${round}`));
    console.log(`| ${round} | ${responses} | ${age()} | ${memoryMb(daemon()).toFixed(0)} MB |`);
  }
} finally {
  await lab.down();
}
