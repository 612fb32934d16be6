/** `kontiki compose up`. */
import { setTimeout as passed } from 'node:timers/promises';
import type { Converted } from '../../compose/convert.ts';
import { durationMs } from '../../machinery/duration.ts';
import { type AccessOptions, type Api, withApi } from '../client/api-access.ts';
import { queryCluster } from '../client/cluster-query.ts';
import { CliError } from '../terminal/errors.ts';
import { textTable } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { converted, type Request } from './compose-files.ts';
import { notesText } from './compose-text.ts';
import { podsOf } from './containers.ts';
import { applyAll, keysOf, labelled, madeBefore, removeAll, serviceOf, templateOf, workloadKinds } from './project-objects.ts';
import { refuseTakenPorts, type Unpublished, unpublished } from './published-ports.ts';
import { failuresOf, type Goal, isReady, isStuck, type Progress, progressOf } from './readiness.ts';
import { leftOver, otherDirectory, startedAgain } from './removal-plan.ts';
import { planVolumes } from './volume-plan.ts';

interface UpOptions extends AccessOptions {
  detach?: boolean;
  wait?: boolean;
  forceConflicts?: boolean;
  removeOrphans?: boolean;
  timeout: string;
}

export async function up(request: Request, options: UpOptions): Promise<void> {
  const limitMs = durationMs(options.timeout);
  if (limitMs <= 0) throw new CliError('Usage', `invalid duration "${options.timeout}": use a value such as 5m`);
  const offline = converted(request);
  await withApi(options, async (api) => {
    const { found, formerPods } = await deploy(api, offline, request, options);
    const goal = { health: !options.detach || options.wait === true, awaited: found.awaitedServices };
    let state: State = { progress: [], ports: [] };
    const waiting = waitReady(api, found, { goal, limitMs, formerPods }, (now) => {
      state = now;
    });
    await withProgress(() => state.progress.map(({ name, ready, wanted }) => `${name} ${ready}/${wanted}`).join(', '), waiting);
    await report(api, state, options);
  });
}

/** A short --timeout must not make images count as unreadable. */
const inspectionMsMin = 60_000;

/** Converts with what the nodes report of the images, and applies the result. `formerPods`: the UIDs of pods that are on their way out. */
async function deploy(api: Api, offline: Converted, request: Request, options: UpOptions) {
  const { project } = offline;
  await refuseTakenPorts(api, project, offline.objects);
  const before = await madeBefore(api, project);
  const inContainer = converted(request, { imageFactsOf: () => 'in-container' });
  const limitMs = Math.max(durationMs(options.timeout), inspectionMsMin);
  const plan = await withProgress('pulling images', planVolumes(api, offline, inContainer, limitMs)).catch((error: unknown) => {
    // An unset variable may be the cause.
    process.stderr.write(notesText(offline));
    throw error;
  });
  const imageFactsOf = (name: string) => {
    const facts = plan.imageFacts.get(name);
    if (facts) return facts;
    throw new CliError('CommandFailed', 'nothing was changed: the files were edited in the meantime; run the command again');
  };
  const found = converted(request, { imageFactsOf });
  process.stderr.write(notesText(found));
  for (const warning of plan.warnings) process.stderr.write(`${warning}\n`);
  for (const directory of new Set(before.flatMap((made) => otherDirectory(made, found) ?? []))) {
    process.stderr.write(`${project} was also deployed from ${directory}; if that is another project, use -p or -n\n`);
  }
  const { stale, orphans } = leftOver(found, before);
  const isEarlier = (name: string) => plan.imageFacts.get(name) === 'in-container';
  const pods = await podsOf(api, project);
  const again = startedAgain(found, before, pods, isEarlier);
  const applying = applyAll(api, found, { stale: [...stale, ...again], force: options.forceConflicts === true, isEarlier });
  const removed = await withProgress(`applying ${project}`, applying);
  if (options.removeOrphans) await removeAll(api, orphans);
  else if (orphans.length > 0)
    process.stderr.write(`no longer in the file: ${keysOf(orphans)}; to remove them: --remove-orphans\n`);
  const replaced = new Set(removed.filter(({ object }) => templateOf(object)).map(({ object }) => object.metadata.name));
  const former = pods.filter((pod) => replaced.has(serviceOf(pod) ?? ''));
  return { found, formerPods: new Set(former.map(({ metadata }) => metadata.uid)) };
}

interface State {
  progress: Progress[];
  ports: Unpublished[];
}

const pollMs = 1_000;
/** A pod of the former version may be stuck until its successor has replaced it, and a port may be about to become free. */
const stuckMsMin = 10_000;

/** Waits until all are ready and published, one cannot become so, or the time is over. */
async function waitReady(
  api: Api,
  { project, objects }: Converted,
  { goal, limitMs, formerPods }: { goal: Goal; limitMs: number; formerPods: ReadonlySet<string | undefined> },
  onState: (state: State) => void,
): Promise<void> {
  const names = new Set(objects.map(({ kind, metadata }) => `${kind.toLowerCase()}/${metadata.name}`));
  const end = performance.now() + limitMs;
  let stuckSince = new Map<string, number>();
  while (true) {
    const workloads = await labelled(api, project, workloadKinds);
    const pods = (await podsOf(api, project)).filter(({ metadata }) => !formerPods.has(metadata.uid));
    const all = workloads.map(({ object }) => progressOf(object, pods, goal));
    const progress = all.filter(({ object }) => names.has(object));
    const ports = await unpublished(api, objects);
    onState({ progress, ports });
    const now = performance.now();
    if ((progress.every(isReady) && ports.length === 0) || progress.flatMap(failuresOf).length > 0 || now >= end) return;
    const own = pods.filter((pod) => progress.some(({ name }) => name === serviceOf(pod)));
    const stuck = [
      ...own.filter(isStuck).map(({ metadata }) => metadata.uid ?? ''),
      ...ports.filter(({ problem }) => problem).map(({ name }) => name),
    ];
    stuckSince = new Map(stuck.map((key) => [key, stuckSince.get(key) ?? now]));
    if ([...stuckSince.values()].some((since) => now - since >= stuckMsMin)) return;
    await passed(pollMs);
  }
}

async function report(api: Api, { progress, ports }: State, options: AccessOptions): Promise<void> {
  const rows = progress.map(({ name, ready, wanted, exited }) => {
    const exits = exited.map(({ service, exitCode }) => `${service === name ? '' : `${service} `}exited (${exitCode})`);
    return [name, `${ready}/${wanted}`, [...new Set(exits)].join(', ')];
  });
  process.stdout.write(textTable([['SERVICE', 'READY', ''], ...rows]));
  const failures = progress.flatMap(failuresOf).map(({ service, exitCode }) => {
    return `${service} exited with code ${exitCode}, and its restart policy leaves it so; see kontiki compose logs ${service}`;
  });
  // Others may only be waiting for the one that has failed.
  const late = failures.length > 0 ? [] : progress.filter((one) => !isReady(one));
  for (const { object } of late) {
    const { text } = await queryCluster('why', { of: object }, { ...options, namespace: api.namespace });
    process.stdout.write(`\n${text}`);
  }
  const problems = [
    ...new Set(failures),
    ...(late.length > 0 ? [`${late.map(({ name }) => name).join(', ')} not ready; the other services are running`] : []),
  ];
  for (const { name, problem } of ports) {
    if (problem || failures.length === 0)
      problems.push(`the ports of the Service ${name} are not published: ${problem ?? 'it has no external address yet'}`);
  }
  if (problems.length > 0) throw new CliError('NotReady', problems.join('\n'));
}
