/** `kontiki migrate import`: shows a plan, and runs it once it is confirmed. */

import { counted } from '../../machinery/values/words.ts';
import type { OpenArchive } from '../../migrate-engine/archive.ts';
import { creationsOf, type Plan, type PlanOptions } from '../../migrate-engine/plan-types.ts';
import { checkedPlan } from '../../migrate-engine/preflight.ts';
import { importVolume } from '../../migrate-engine/volume-import.ts';
import { writePlan } from '../../migrate-engine/write.ts';
import { type AccessOptions, type Api, withApi } from '../client/api-access.ts';
import type { RecoveryKeyOptions } from '../recovery/recovery-key.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { CliError, commandFailed, usageError } from '../terminal/errors.ts';
import { print, say, wantsJson } from '../terminal/output.ts';
import { showProgress, withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';
import { openArchive } from './open-archive.ts';
import { planSummary, planText } from './plan-text.ts';
import { CopyProgress } from './progress.ts';

export interface ImportOptions extends AccessOptions, RecoveryKeyOptions, PlanOptions {
  dryRun?: boolean;
  yes?: boolean;
  full?: boolean;
  output?: string;
}

export async function importCluster(dir: string, options: ImportOptions): Promise<void> {
  const isJson = wantsJson(options);
  if (isJson && !options.dryRun) throw usageError('-o json prints only the plan: add --dry-run');
  const opened = await openArchive(dir, options);

  await withApi(options, async (api) => {
    const plan = await withProgress('Simulating the import', checkedPlan(api, opened, options));
    if (isJson) print(planSummary(plan));
    else stdout.write(planText(plan, options.full === true));

    if (plan.problems.length > 0) {
      // A failure exits the process, which would cut off a long plan in a pipe.
      await new Promise((flushed) => stdout.write('', flushed));
      throw commandFailed('nothing was changed: fix the problems, or leave their objects out with --except');
    }
    if (options.dryRun) return;
    if (plan.volumes.length > 0 && process.getuid?.() !== 0)
      throw new CliError('NotRoot', 'nothing was changed: to import volumes, run this as root on a Linux host, such as a node');

    if (await confirmed(options.yes, `Import into ${api.url}, and start the workloads?`)) await run(api, opened, plan);
    else say('Nothing was changed');
  });
}

async function run(api: Api, opened: OpenArchive, plan: Plan): Promise<void> {
  await writePlan(plan, {
    client: api.client,
    archive: opened.archive,
    importVolume: (volume) => importVolume(api, opened, volume, (subject) => new CopyProgress(subject)),
    onStep: (title) => showProgress(`Importing ${title}`.slice(0, process.stderr.columns - 1)),
  }).finally(() => showProgress(''));

  const totals = `${counted(creationsOf(plan).length, 'object')} and ${counted(plan.volumes.length, 'volume')}`;
  say(`Imported ${totals}. To see the pods start: kubectl get pods -A`);
  for (const command of plan.commands) say(`The load balancer's pool still needs: ${command}`);
}
