/** The upgrade by docs/user/upgrade.md, and its comparison with the previous release. */
import * as assert from 'uvu/assert';
import { applications, deployCommand } from '../applications.ts';
import { eventually, say } from '../commands.ts';
import type { Month, Step } from '../month.ts';
import { type Behavior, changesBetween } from '../oracle/changes.ts';
import { keepingPods, lastingPods } from './pods.ts';

export const upgrade: Step = {
  interrupts: [],
  run: (month) =>
    keepingPods(month, async () => {
      const { cluster, nextBinary } = month.setting;
      cluster.download(nextBinary);

      await cluster.onNode('sh ./kontiki upgrade check');
      await cluster.onNode('sh ./kontiki upgrade start ./kontiki');

      const report = await eventually('the upgrade ends', async () => {
        const { upgrade } = await cluster.admin.get<{ upgrade?: { endedMs?: number } }>('/kontiki/upgrade');
        return upgrade?.endedMs && upgrade;
      });
      const wanted = await cluster.admin.run('kontiki --version');
      for (const server of cluster.liveServers) assert.is(await server.run('kontiki --version'), wanted, JSON.stringify(report));
    }),
};

/** Commands whose exit codes scripts rely on. */
const teamCommands = [
  'kontiki why cluster',
  'kontiki why ways',
  'kontiki top pods',
  'kontiki history resourcequota/team',
  'kontiki volume list',
  'kubectl get all,ingresses,pvc',
  'kubectl get nodes',
  'kubectl create quota more --hard pods=100 --dry-run=server',
];
const nodeCommands = ['status', 'doctor', 'alert list', 'member list', 'backup create --volumes', 'backup list'];

/** Replaces every pod, deploys everything again, and records the responses. */
async function observe(month: Month, version: string): Promise<Behavior> {
  const { cluster } = month;
  const exitCodes: Record<string, number> = {};

  const byNamespace = Map.groupBy(await lastingPods(month), ({ metadata }) => metadata.namespace!);
  await Promise.all(
    [...byNamespace].map(([namespace, pods]) =>
      cluster
        .ownerOf(namespace)
        .run(`kubectl delete pods -n ${namespace} ${pods.map(({ metadata }) => metadata.name).join(' ')}`),
    ),
  );
  await month.served();

  const deployments = applications.map(async (application) => {
    const { code, stderr } = await cluster.ownerOf(application.namespace).try(deployCommand(application, version));
    if (code !== 0) say(stderr);
    exitCodes[`deploy ${application.name}`] = code;
  });
  await Promise.all(deployments);
  await month.served();

  for (const command of teamCommands) exitCodes[command] = (await cluster.ownerOf('web').try(command)).code;
  for (const command of nodeCommands) exitCodes[command] = (await cluster.liveServers[0]!.execute(`kontiki ${command}`)).code;
  return { exitCodes, verdicts: await month.check() };
}

/** The steps for a cluster of the previous release. */
export function comparedUpgrade(): Record<string, Step> {
  const interrupts = applications.map(({ name }) => name);
  let before: Behavior;

  const record = async (month: Month) => {
    before = await observe(month, '2');
  };
  const compare = async (month: Month) => {
    const after = await observe(month, '1');
    const { changed, corrected } = changesBetween(before, after);
    say(`   exit codes: ${JSON.stringify(after.exitCodes)}`);
    for (const text of corrected) say(`   corrected: ${text}`);
    month.report(changed);
  };
  return { 'before-upgrade': { interrupts, run: record }, upgrade, 'after-upgrade': { interrupts, run: compare } };
}
