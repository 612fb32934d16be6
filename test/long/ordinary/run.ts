/** The first process of the test's namespaces. main.ts starts it in a scratch directory, with the plan as its argument. */
import { writeFileSync } from 'node:fs';
import { Cluster } from './cluster.ts';
import { say } from './commands.ts';
import { startLan } from './lan.ts';
import { Month } from './month.ts';
import { steps } from './steps/all.ts';
import { firstDeployment } from './steps/releases.ts';
import { comparedUpgrade } from './steps/upgrade.ts';
import { followPage } from './three-servers.ts';
import { type WaitingFault, waitingFaults } from './waiting.ts';

export interface Plan {
  binary: string;
  isPreviousRelease: boolean;
  nextBinary: string;
  /** `binary` is the previous release, which is upgraded before the steps. */
  comparesReleases: boolean;
  /** Waiting faults fail the test too. */
  isStrict: boolean;
  steps: string[];
}

/** What the previous release reports wrongly cannot be fixed any more. */
const earlierFaults: WaitingFault = {
  name: 'the upgrade',
  covers: ({ type }, step) => ['deploy', 'before-upgrade'].includes(step) && ['false-alarm', 'repeated-warning'].includes(type),
};

async function run(plan: Plan, cluster: Cluster): Promise<boolean> {
  const lan = await startLan();
  say('== install');
  await cluster.deliver(plan.binary);
  if (plan.isPreviousRelease) await cluster.installPreviousRelease();
  const sightings = plan.isPreviousRelease ? [] : await followPage(cluster, lan);
  await cluster.addTeams();

  const tolerated = [...(plan.comparesReleases ? [earlierFaults] : []), ...(plan.isStrict ? [] : waitingFaults)];
  const month = new Month({ lan, cluster, nextBinary: plan.nextBinary, waitingFaults: tolerated, sightings });
  await month.live('deploy', firstDeployment);
  if (plan.comparesReleases) for (const [name, step] of Object.entries(comparedUpgrade())) await month.live(name, step);
  for (const name of plan.steps) await month.live(name, steps[name]!);

  say(
    `acknowledged: ${month.clients.map(({ application, ledger }) => `${application.name} ${ledger.acknowledged.length}`).join(', ')}`,
  );
  if (!plan.isStrict)
    for (const { name } of waitingFaults) say(`waiting: ${name}${month.faultsMet.has(name) ? '' : ' (not met)'}`);
  return month.mismatches.size === 0;
}

async function saveLogs(cluster: Cluster): Promise<void> {
  for (const server of cluster.liveServers)
    writeFileSync(`${server.name}.log`, (await server.execute('journalctl --merge -u kontiki -o cat')).stdout);
  const { stdout, stderr } = await cluster.admin.try('timeout 30 kubectl get pods,pvc,events -A -o wide');
  writeFileSync('objects.log', stdout + stderr);
}

/**
 * The hosts must end first. Killed together with this process, a replication process can be the last in its mount namespace, and then
 * waits forever for the unmount of a volume that it serves itself.
 */
async function exit(cluster: Cluster, code: number): Promise<never> {
  await Promise.all(cluster.servers.map((server) => server.close()));
  process.exit(code);
}

const cluster = new Cluster();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void exit(cluster, 130));

const hasPassed = await run(JSON.parse(process.argv[2]!), cluster).catch((error) => {
  console.error(error);
  return false;
});
if (!hasPassed) await saveLogs(cluster);
say(`${hasPassed ? 'passed' : 'FAILED'} after ${(performance.now() / 60_000).toFixed(1)} min`);
await exit(cluster, hasPassed ? 0 : 1);
