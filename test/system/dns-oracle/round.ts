/** `round.ts COREDNS SEED SERVICES`: asks both servers about the Services of a seed, and prints the trials as JSON. */
import { runConcurrently } from '../../../bench/measure.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { ask } from './client.ts';
import type { Trial } from './compare.ts';
import { type Probe, World } from './generator.ts';
import { prepareNamespaces } from './namespaces.ts';
import { startApi, startCoreDns, startKontiki } from './servers.ts';
import { scenarios, startUpstreams } from './upstreams.ts';

const [program = '', seed, serviceCount] = process.argv.slice(2);
prepareNamespaces();

const world = new World(seededRandom(Number(seed)), Number(serviceCount));
const api = await startApi(world.objects);
const [kontiki, coredns] = await Promise.all([
  startKontiki(await startUpstreams(), process.env.DNS_CHECKOUT),
  startCoreDns(program, api, await startUpstreams()),
]);

const trials: Trial[] = [];
async function compare(probe: Probe): Promise<void> {
  const [ours, theirs] = await Promise.all([ask(kontiki, probe), ask(coredns, probe)]);
  trials.push({ probe, ours, theirs });
}

const probes = world.probes();
await runConcurrently(4, probes.length, async (index) => {
  const probe = probes[index]!;
  await compare(probe);
  if (!probe.sort.startsWith('external')) return;

  // The caches answer now, also with what they got for a client with TCP.
  await compare({ ...probe, tcp: true });
  await compare({ ...probe, tcp: false, name: probe.name.toUpperCase() });
});

await Promise.all(
  Object.entries(scenarios).map(async ([name, scenario]) => {
    for (const step of world.stepsOf(name, scenario)) await Promise.all(step.map(compare));
  }),
);

// Otherwise it complains about its watches.
process.kill(coredns.pid, 'SIGKILL');
process.stdout.write(JSON.stringify(trials), () => process.exit());
