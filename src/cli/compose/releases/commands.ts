/** `kontiki compose releases` and `rollback`. With a project name they need no files. */
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import { ageOf } from '../../../machinery/values/duration.ts';
import { differInClaims } from '../../../machinery/workloads/compose-standby.ts';
import { type AccessOptions, type Api, withApi } from '../../client/api-access.ts';
import { commandFailed, usageError } from '../../terminal/errors.ts';
import { print, say, textTable, wantsJson } from '../../terminal/output.ts';
import { stderr, stdout } from '../../terminal/streams.ts';
import { deployedProject, type Request, timeoutMsOf } from '../compose-files.ts';
import { inspectImages, inspectionMsMin, nodesRunning } from '../image-inspection.ts';
import { serviceOf, servicesIn, templateOf } from '../project-objects.ts';
import { refuseTakenPorts } from '../published-ports.ts';
import { pruneBuiltImages } from '../release-images.ts';
import { awaitRollout } from '../rollout.ts';
import { dataEffects, dataNotice, isGood, rollbackTarget } from './history.ts';
import { type ReleaseRecord, recordsOf } from './records.ts';
import { type Attempt, type Change, type ReleaseOptions, release } from './release.ts';
import { readProject, restore } from './restore.ts';
import { counterpart, hasSameTemplate, type Live, planRollback } from './snapshot.ts';

export async function releases(request: Request, options: AccessOptions & { output?: string }): Promise<void> {
  const isJson = wantsJson(options);
  const { project } = deployedProject(request);
  const records = await withApi(options, (api) => recordsOf(api, project));

  const current = records.findLast(isGood);
  const listed = records.map(({ number, state, description, snapshot, secret }) => {
    const objects = state === 'succeeded' ? (snapshot?.objects ?? []) : [];
    const containers = objects.flatMap((object) => templateOf(object)?.spec?.containers ?? []);
    const images = Object.fromEntries(containers.map(({ name, image }) => [name, image]));
    return {
      number,
      state,
      isCurrent: number === current?.number,
      created: secret.metadata.creationTimestamp,
      description,
      images,
    };
  });
  if (isJson) return print(listed);
  if (listed.length === 0) return say(`${project} has no releases; kontiki compose up records them`);

  const rows = listed.map(({ number, state, isCurrent, created, description }) => {
    return [`${number}`, isCurrent ? 'current' : state, ageOf(created, Date.now()), description];
  });
  stdout.write(textTable([['RELEASE', 'STATE', 'AGE', 'DESCRIPTION'], ...rows]));
}

export async function rollback(request: Request, number: string | undefined, options: AccessOptions & { timeout: string }) {
  if (number !== undefined && !/^[1-9]\d{0,8}$/.test(number))
    throw usageError(`invalid release "${number}": use a number that kontiki compose releases lists`);
  const wanted = number === undefined ? undefined : Number(number);
  const limitMs = timeoutMsOf(options);
  const { project } = deployedProject(request);

  await withApi(options, async (api) => {
    const newest = (await recordsOf(api, project)).at(-1);
    const common = { api, project, limitMs, output: stdout, awaited: newest?.snapshot?.migrations ?? [] };
    await release(common, async (records, recovered) => {
      // After an interrupted release, the one before is the last good one.
      const target = rollbackTarget(records, wanted ?? (recovered ? records.findLast(isGood)?.number : undefined));
      return prepareRollback(common, target);
    });
    await pruneBuiltImages(api, project, []);
  });
}

async function prepareRollback({ api, project, limitMs, output }: ReleaseOptions, target: ReleaseRecord): Promise<Change> {
  const live = await readProject(api, project);
  const plan = planRollback(target.snapshot!, live);
  const objects = plan.write;
  const replaced = objects.filter((object) => templateOf(object) && !hasSameTemplate(object, counterpart(live.objects, object)));
  if (plan.held.length > 0) throw commandFailed('nothing was changed: a migration is still running; try again later');
  await refuseTakenPorts(api, project, objects);
  await refuseMissingImages(api, replaced, live, limitMs);

  async function perform({ guarded, preserve, signal }: Attempt): Promise<void> {
    for (const next of objects) {
      const present = counterpart(live.objects, next);
      if (present && (replaced.includes(next) || differInClaims(present, next))) await preserve(present, next);
    }

    const write: KubeObject[] = [];
    // If this is interrupted, a workload that it has brought back must stay: its successor may be gone.
    for (const object of objects) write.push(counterpart(live.objects, object) ? await guarded(object) : object);
    const restored = await restore(api, { ...plan, write }, live);

    const affected = [...replaced, ...live.objects.filter(({ kind }) => kind === 'Job')].flatMap(servicesIn);
    const effects = dataEffects(live.pods.filter((pod) => affected.includes(serviceOf(pod) ?? '')));
    for (const effect of effects) say(dataNotice(effect), stderr);

    const waiting = { health: true, mustStayUp: true, limitMs, output, signal };
    await awaitRollout(api, { project, objects, awaitedServices: [] }, restored, waiting);
  }
  return {
    description: `rollback to ${target.number}`,
    rollbackOf: target.rollbackOf ?? target.number,
    objects,
    moved: [],
    obsolete: [],
    perform,
  };
}

/** A service must not stop for an image that is gone. */
async function refuseMissingImages(api: Api, workloads: readonly KubeObject[], { pods }: Live, limitMs: number): Promise<void> {
  const specs = workloads.flatMap((workload) => {
    const spec = templateOf(workload)!.spec!;
    const [nodeName] = nodesRunning(pods, serviceOf(workload)!);
    return spec.containers.map((container) => ({ ...spec, ...(nodeName && { nodeName }), containers: [container] }));
  });

  const results = await inspectImages(api, specs, Math.max(limitMs, inspectionMsMin));
  const lines = results.flatMap((result, index) => {
    const { name, image } = specs[index]!.containers[0]!;
    return 'failure' in result && !result.isEarlierNode ? `${name}: cannot get the image ${image}: ${result.failure}` : [];
  });
  if (lines.length > 0) throw commandFailed(`nothing was changed:\n${lines.join('\n')}`);
}
