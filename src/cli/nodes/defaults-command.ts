/** `kontiki upgrade defaults`: lists and adopts changed defaults. */
import type { Command } from 'commander';
import { impactsOf } from '../../machinery/defaults/impact.ts';
import { type DefaultName, defaultNames } from '../../machinery/defaults/table.ts';
import { type AccessOptions, withAccess } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { print, wantsJson, withOutput } from '../terminal/output.ts';
import { stdout } from '../terminal/streams.ts';
import { withSurvey } from './upgrade-check.ts';
import { impactText } from './upgrade-text.ts';

interface Options extends AccessOptions {
  adopt?: string;
  yes?: boolean;
  output?: string;
}

export function addDefaultsCommand(upgrade: Command): void {
  withOutput(withAccess(upgrade.command('defaults')))
    .description('list the changed defaults that this cluster has not adopted, with the objects that they may affect')
    .option('--adopt <names>', 'adopt these defaults, separated by commas, or all. This cannot be undone')
    .option('--yes', 'do not ask for confirmation')
    .action(defaults);
}

async function defaults(options: Options): Promise<void> {
  const isJson = wantsJson(options);
  const wanted = selectedNames(options.adopt ?? 'all');

  const { pending } = await callCluster(options, 'GET /defaults');
  if (!pending.every(isKnown))
    throw commandFailed("the cluster has defaults that this release does not know: use the cluster's release");
  const names = pending.filter((name) => wanted.includes(name));
  const impacts = await withSurvey(options, (survey) => impactsOf(names, survey));
  const say = (text: string) => isJson || stdout.write(`${text}\n`);

  if (isJson) print(impacts);
  for (const impact of impacts) say(impactText(impact));

  if (names.length === 0) say('nothing to adopt');
  else if (options.adopt === undefined) say('to adopt one: kontiki upgrade defaults --adopt NAME');
  else {
    const isHarmless = impacts.every(({ isEnforced }) => isEnforced);
    if (!(await confirmed(options.yes || isHarmless, 'Adopting cannot be undone.'))) throw commandFailed('nothing was changed');
    await callCluster(options, 'POST /defaults/adopt', { names });
    say(`adopted ${names.join(', ')}`);
  }
}

const isKnown = (name: string): boolean => defaultNames.includes(name as DefaultName);

function selectedNames(list: string): string[] {
  if (list === 'all') return defaultNames;

  const names = list.split(',');
  const unknown = names.find((name) => !isKnown(name));
  if (unknown !== undefined) throw usageError(`unknown default "${unknown}"; use all, or: ${defaultNames.join(', ')}`);
  return names;
}
