/** `kontiki compose`: runs what a Compose file describes. */

import { setTimeout as passed } from 'node:timers/promises';
import type { Command } from 'commander';
import { type Converted, convert, type Wish } from '../../compose/convert.ts';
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
import { applyAll, keyOf, type Made, madeBefore, removeAll, removeVolumes } from './project-objects.ts';
import { isReady, isStuck, type Progress, progressOf } from './readiness.ts';
import { leftOver, otherDirectory, removedByDown } from './removal-plan.ts';
import { planVolumes } from './volume-plan.ts';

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
  const compose = program.command('compose').description('deploy Docker Compose projects');
  const command = (name: string, description: string) =>
    compose
      .command(`${name} [files...]`)
      .description(description)
      .option('-p, --project-name <name>', 'project name; default: the name in the file, else the name of its directory')
      .option('--profile <name>', 'also start the services of this profile; can be repeated', collected)
      .option('--env-file <file>', 'read variables from this file instead of .env; can be repeated', collected)
      .option('--volume-size <size>', 'size of volumes for which the file sets none', '10Gi');
  command(
    'convert',
    "convert a Compose file to Kubernetes manifests. Differences from Docker's behavior go to standard error",
  ).action(print);
  withAccess(withNamespace(command('up', 'deploy a Compose project and wait until its services are ready'), 'project'))
    .option('--force-conflicts', 'overwrite fields that others have changed')
    .option('--remove-orphans', 'remove services that are no longer in the file')
    .option('--timeout <duration>', 'how long to wait for the services', '5m')
    .action(up);
  withAccess(withNamespace(command('down', 'remove a Compose project, except its volumes'), 'project'))
    .option(
      '--volumes',
      'also remove the volumes that the files use, with their data; with -p and no files, all volumes of the project',
    )
    .action(down);
}

function converted(files: string[], options: FileOptions, imageVolumesOf?: Wish['imageVolumesOf']): Converted {
  const { projectName: name, profile: profiles = [], envFile, volumeSize } = options;
  if (!isQuantity(volumeSize)) throw new CliError('Usage', `invalid size "${volumeSize}": use a quantity such as 10Gi`);
  const envFiles = envFile && composeFiles(envFile);
  return convert({ files: composeFiles(files), name, profiles, envFiles, volumeSize, imageVolumesOf }, sourcesHere);
}

const offlineNote =
  "convert does not inspect images, so an image's VOLUME gets no volume: list such paths under the service's volumes, or use kontiki compose up";

function print(files: string[], options: FileOptions): void {
  const found = converted(files, options);
  process.stdout.write(manifestsText(found));
  process.stderr.write(`${notesText(found)}${offlineNote}\n`);
}

/** A short --timeout must not make images count as unreadable. */
const inspectionMsMin = 60_000;

/** Converts with the `VOLUME`s of the images, and applies the result. */
async function deploy(api: Api, inContainer: Converted, files: string[], options: UpOptions): Promise<Converted> {
  const { project } = inContainer;
  const before = await madeBefore(api, project);
  const offline = converted(files, options);
  const limitMs = Math.max(durationMs(options.timeout), inspectionMsMin);
  const plan = await withProgress('pulling images', planVolumes(api, { offline, inContainer, limitMs }));
  const found = converted(files, options, (name) => {
    const volumes = plan.imageVolumes.get(name);
    if (!volumes)
      throw new CliError('CommandFailed', 'nothing was changed: the files were edited in the meantime; run the command again');
    return volumes;
  });
  const printed = new Set(inContainer.notes.map((note) => notesText({ notes: [note] })));
  process.stderr.write(notesText({ notes: found.notes.filter((note) => !printed.has(notesText({ notes: [note] }))) }));
  for (const warning of plan.warnings) process.stderr.write(`${warning}\n`);
  for (const directory of new Set(before.flatMap((made) => otherDirectory(made, found) ?? []))) {
    process.stderr.write(`${project} was also deployed from ${directory}; if that is another project, use -p or -n\n`);
  }
  const { stale, orphans } = leftOver(found, before);
  const isEarlier = (name: string) => plan.imageVolumes.get(name) === 'in-container';
  await withProgress(`applying ${project}`, applyAll(api, found, { stale, force: options.forceConflicts === true, isEarlier }));
  if (options.removeOrphans) await removeAll(api, orphans);
  else if (orphans.length > 0)
    process.stderr.write(`no longer in the file: ${keysOf(orphans)}; to remove them: --remove-orphans\n`);
  return found;
}

const keysOf = (made: readonly Made[]) => made.map(({ object }) => keyOf(object)).join(', ');

async function up(files: string[], options: UpOptions): Promise<void> {
  const limitMs = durationMs(options.timeout);
  if (limitMs <= 0) throw new CliError('Usage', `invalid duration "${options.timeout}": use a value such as 5m`);
  // The notes about anonymous volumes follow when the images are known.
  const inContainer = converted(files, options, () => 'in-container');
  process.stderr.write(notesText(inContainer));
  await withApi(options, async (api) => {
    const found = await deploy(api, inContainer, files, options);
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
    throw new CliError('NotReady', `${late.map(({ name }) => name).join(', ')} not ready; the other services are running`);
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
  const { projectName } = options;
  // An unset variable in a script must not select a project.
  if (projectName === '') throw new CliError('Usage', '--project-name is empty');
  // With a name it works without the files.
  const found = projectName !== undefined && files.length === 0 ? undefined : converted(files, options);
  const project = found?.project ?? projectName!;
  await withApi(options, async (api) => {
    const made = await madeBefore(api, project);
    const removed = removedByDown(made, { files: found, isNamed: projectName !== undefined, volumes });
    const isVolume = ({ resource }: Made) => resource === r.persistentVolumeClaims;
    const others = removed.filter((one) => !isVolume(one));
    await withProgress(`removing ${project}`, removeAll(api, others));
    await removeVolumes(api, removed.filter(isVolume));
    process.stdout.write(`removed ${counted(removed.length, 'object')} of ${project} in namespace ${api.namespace}\n`);
    const kept = made.filter((one) => !removed.includes(one));
    const foreign = kept.filter((one) => !isVolume(one));
    if (foreign.length > 0) process.stdout.write(`kept ${keysOf(foreign)}, deployed from another directory\n`);
    const names = kept.filter(isVolume).map(({ object }) => object.metadata.name);
    if (names.length === 0) return;
    const fix = volumes
      ? ', which these files and profiles do not use; to remove one: kubectl delete pvc NAME'
      : '; to remove them and their data: --volumes';
    process.stdout.write(`kept the volumes ${names.join(', ')}${fix}\n`);
  });
}
