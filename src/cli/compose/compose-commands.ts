/** `kontiki compose`: runs what a Compose file describes. */

import { setTimeout as passed } from 'node:timers/promises';
import type { Command } from 'commander';
import { type Converted, convert } from '../../compose/convert.ts';
import { projectLabel } from '../../compose/names.ts';
import { durationMs } from '../../machinery/duration.ts';
import { isQuantity } from '../../machinery/quantity.ts';
import * as r from '../../machinery/resources.ts';
import { counted } from '../../machinery/words.ts';
import type { Answer } from '../../why/index.ts';
import { type AccessOptions, type Api, withAccess, withApi, withNamespace } from '../client/api-access.ts';
import { askCluster } from '../client/cluster-question.ts';
import { CliError } from '../terminal/errors.ts';
import { collected, textTable } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { composeFiles, sourcesHere } from './compose-files.ts';
import { manifestsText, notesText } from './compose-text.ts';
import { applyAll, leftOver, madeBefore, removeAll } from './project-objects.ts';
import { isReady, isStuck, type Progress, progressOf } from './readiness.ts';

interface FileOptions {
  projectName?: string;
  profile?: string[];
  envFile?: string[];
  volumeSize: string;
}

interface UpOptions extends FileOptions, AccessOptions {
  forceConflicts?: boolean;
  removeOrphans?: boolean;
  timeout: string;
}

export function addComposeCommands(program: Command): void {
  const compose = program.command('compose').description('run what a Compose file describes');
  const command = (name: string, description: string) =>
    compose
      .command(`${name} [files...]`)
      .description(description)
      .option('-p, --project-name <name>', 'default: what the file says, else the name of its folder')
      .option('--profile <name>', 'also start the services of this profile; can be repeated', collected)
      .option('--env-file <file>', 'variables instead of those in .env; can be repeated', collected)
      .option('--volume-size <size>', 'size of volumes whose file names none', '10Gi');
  command('convert', 'print the manifests that a Compose file becomes, and on standard error what is different').action(print);
  withAccess(withNamespace(command('up', 'apply them and wait until all services are ready'), 'project'))
    .option('--force-conflicts', 'also overwrite what others have changed since')
    .option('--remove-orphans', 'remove services that are no longer in the file')
    .option('--timeout <duration>', 'how long to wait', '5m')
    .action(up);
  withAccess(withNamespace(command('down', 'remove what up has made, but for the volumes'), 'project'))
    .option('--volumes', 'remove the volumes and their files, too')
    .action(down);
}

function converted(files: string[], { projectName, profile = [], envFile, volumeSize }: FileOptions): Converted {
  if (!isQuantity(volumeSize)) throw new CliError('Usage', `"${volumeSize}" is no size, such as 10Gi`);
  const envFiles = envFile && composeFiles(envFile);
  return convert({ files: composeFiles(files), name: projectName, profiles: profile, envFiles, volumeSize }, sourcesHere);
}

function print(files: string[], options: FileOptions): void {
  const found = converted(files, options);
  process.stdout.write(manifestsText(found));
  process.stderr.write(notesText(found));
}

async function up(files: string[], { forceConflicts = false, removeOrphans, timeout, ...options }: UpOptions): Promise<void> {
  const limitMs = durationMs(timeout);
  if (limitMs <= 0) throw new CliError('Usage', `"${timeout}" is no duration, such as 5m`);
  const found = converted(files, options);
  process.stderr.write(notesText(found));
  await withApi(options, async (api) => {
    const { stale, orphans } = leftOver(found, await madeBefore(api, found.project));
    await withProgress(`applying ${found.project}`, applyAll(api, found, stale, forceConflicts));
    if (removeOrphans) await removeAll(api, orphans);
    if (orphans.length > 0 && !removeOrphans) {
      const names = orphans.map(({ object }) => `${object.kind}/${object.metadata.name}`).join(', ');
      process.stderr.write(`no longer in the file: ${names}; to remove them: --remove-orphans\n`);
    }
    const names = new Set(found.objects.map(({ kind, metadata }) => `${kind.toLowerCase()}/${metadata.name}`));
    let progress: Progress[] = [];
    const waiting = waitReady(api, found.project, limitMs, (now) => {
      progress = now.filter(({ object }) => names.has(object));
      return progress;
    });
    await withProgress(() => progress.map(({ name, ready, wanted }) => `${name} ${ready}/${wanted}`).join(', '), waiting);
    process.stdout.write(textTable([['SERVICE', 'READY'], ...progress.map((one) => [one.name, `${one.ready}/${one.wanted}`])]));
    const late = progress.filter((one) => !isReady(one));
    if (late.length === 0) return;
    for (const { object } of late) {
      const { text } = await askCluster<Answer>('why', { of: object }, { ...options, namespace: api.namespace });
      process.stdout.write(`\n${text}`);
    }
    throw new CliError('NotReady', `${late.map(({ name }) => name).join(', ')} not ready; the rest runs`);
  });
}

const pollMs = 1_000;
/** A pod of the former version may be stuck until its successor has replaced it. */
const stuckMsMin = 10_000;

/** Waits until all are ready, one cannot become so, or the time is over. */
async function waitReady(api: Api, project: string, limitMs: number, shown: (now: Progress[]) => Progress[]): Promise<void> {
  const of = { namespace: api.namespace, labelSelector: `${projectLabel}=${project}` };
  const end = performance.now() + limitMs;
  let stuckSince = new Map<string, number>();
  while (true) {
    const workloads = await Promise.all(
      [r.deployments, r.statefulSets, r.daemonSets, r.jobs].map(async (resource: r.Resource) =>
        (await api.client.list(resource, of)).items.map((object) => progressOf({ ...object, kind: resource.kind })),
      ),
    );
    if (shown(workloads.flat()).every(isReady) || performance.now() >= end) return;
    const now = performance.now();
    const stuck = (await api.client.list(r.pods, of)).items.filter(isStuck).map(({ metadata }) => metadata.uid ?? '');
    stuckSince = new Map(stuck.map((uid) => [uid, stuckSince.get(uid) ?? now]));
    if ([...stuckSince.values()].some((since) => now - since >= stuckMsMin)) return;
    await passed(pollMs);
  }
}

async function down(
  files: string[],
  { volumes = false, ...options }: FileOptions & AccessOptions & { volumes?: boolean },
): Promise<void> {
  // With a name it works without the files.
  const project = options.projectName ?? converted(files, options).project;
  await withApi(options, async (api) => {
    const made = await madeBefore(api, project);
    const kept = made.filter(({ resource }) => resource === r.persistentVolumeClaims && !volumes);
    const removed = made.filter((one) => !kept.includes(one));
    await withProgress(`removing ${project}`, removeAll(api, removed));
    process.stdout.write(`removed ${counted(removed.length, 'object')} of ${project} in namespace ${api.namespace}\n`);
    if (kept.length === 0) return;
    const names = kept.map(({ object }) => object.metadata.name).join(', ');
    process.stdout.write(`kept the volumes ${names}; to remove them and their files: --volumes\n`);
  });
}
