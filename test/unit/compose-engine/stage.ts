/**
 * Runs the engine against the real API and controllers, in simulated time. A container behaves as its image is named:
 * `crash` is restarted again and again, `exit` ends with 1, `sick` never passes its health check, and `slow` only after
 * `conversionMs`. Any other is healthy, or completes if it is a migration.
 */
import { planDeployment } from '../../../src/compose-engine/planning/plan.ts';
import { serviceOf } from '../../../src/compose-engine/project/project-objects.ts';
import { changeOf } from '../../../src/compose-engine/releases/change.ts';
import { recordsOf } from '../../../src/compose-engine/releases/records.ts';
import { release } from '../../../src/compose-engine/releases/release.ts';
import { rollback } from '../../../src/compose-engine/releases/rollback.ts';
import type { Session } from '../../../src/compose-engine/session.ts';
import type { Clock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { imageInspectedReason, inspectImageAnnotation } from '../../../src/machinery/pods/image-inspection.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { quantityValue } from '../../../src/machinery/values/quantity.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { localSize } from '../../../src/machinery/volumes/local.ts';
import { converted, type Given } from '../compose/project-of.ts';
import { type WholeCluster, withWholeCluster } from '../controllers/whole-cluster.ts';

export const namespace = 'default';
export const here = { namespace };
let podCount = 0;
export const conversionMs = 200_000;
export const healthcheck = { test: 'check', interval: '1s', timeout: '1s', retries: 2 };

export function sessionOf(client: Client, clock: Clock, lines: string[] = []): Session {
  const say = (line: string) => void lines.push(line);
  const reporter: Session['reporter'] = { info: say, warn: say, table() {}, during: (_, work) => work, explain: async () => {} };
  return { client, namespace, clock, reporter };
}

interface UpOptions {
  as?: Session;
  seconds?: number;
  detach?: boolean;
  wait?: boolean;
  rollback?: boolean;
  removeOrphans?: boolean;
  isolate?: boolean;
  forceRecreate?: boolean;
  /** Top-level keys of the file. */
  more?: object;
  given?: Given;
}

export type Services = Record<string, { image: string; [key: string]: unknown }>;

export class Stage {
  readonly world: WholeCluster;
  /** What the commands have printed. */
  readonly lines: string[] = [];
  /** The images of the pods that were deleted while they converted their data. */
  readonly cutOff: string[] = [];
  readonly admin: Session;
  /** A user with the role `edit`. */
  readonly ann: Session;
  readonly #started = new Set<string | undefined>();

  constructor(world: WholeCluster) {
    this.world = world;
    this.admin = sessionOf(world.client, world.clock, this.lines);
    this.ann = this.user('ann');
    world.startPodsWith((pod) => this.#start(pod));
    world.pods.onChange(({ object: { metadata, spec, status } }) => {
      const isConverting = status?.containerStatuses?.some(
        ({ image, state, ready }) => image === 'slow' && state?.running && !ready,
      );
      if (isConverting && metadata.deletionTimestamp) this.cutOff.push(spec!.containers[0]!.image!);
    });
  }

  user(name: string): Session {
    return sessionOf(this.world.api.client({ name, groups: ['system:authenticated'] }), this.world.clock, this.lines);
  }

  /** As the command does it. */
  begin(
    services: Services,
    {
      as = this.ann,
      seconds = 30,
      detach,
      wait = false,
      rollback,
      removeOrphans = false,
      more,
      given,
      ...planning
    }: UpOptions = {},
  ) {
    const all = Object.entries(services).map(([name, service]) => [name, { restart: 'always', ...service }]);
    const file = JSON.stringify({ name: 'shop', services: Object.fromEntries(all), volumes: { data: {} }, ...more });
    const convert = (options?: object) => converted(file, { ...options, ...given });
    const { objects: planned, awaitedServices: awaited } = convert();
    const limitMs = seconds * 1_000;

    const options = { api: as, project: 'shop', limitMs, signal: new AbortController().signal, awaited, planned, rollback };
    return release(options, async (records) => {
      const plan = await planDeployment(as, { ...planning, convert, services: [] }, new Map(), 60_000);
      const waiting = { health: !detach, mustStayUp: true, limitMs };
      return { ...(await changeOf(as, plan, { removeOrphans, wait }, waiting, records)), description: 'up' };
    });
  }

  /** `done`, or the code of the error. */
  up(services: Services, options?: UpOptions): Promise<string> {
    return this.finish(this.begin(services, options));
  }

  rollback({ as = this.ann, force = false } = {}): Promise<string> {
    return this.finish(rollback({ api: as, project: 'shop', limitMs: 30_000, signal: new AbortController().signal, force }));
  }

  async finish(command: Promise<unknown>): Promise<string> {
    let outcome: string | undefined;
    command.then(
      () => (outcome = 'done'),
      (error) => {
        this.lines.push(error.stack);
        outcome = error.code ?? error.message;
      },
    );
    await this.until(() => outcome !== undefined);
    return outcome!;
  }

  /** Also provisions volumes, as the agents would. */
  async until(holds: () => boolean): Promise<void> {
    for (let seconds = 0; !holds(); seconds++) {
      if (seconds > 900) throw new Error(`the wait has not ended:\n${this.lines.join('\n')}`);
      await this.world.clock.advance(1_000);

      for (const { metadata, spec } of (await this.world.client.list(r.persistentVolumes)).items) {
        const annotations = { [localSize]: String(quantityValue(spec!.capacity!.storage!)) };
        if (metadata.annotations?.[localSize]) continue;
        await this.world.client.patch(
          r.persistentVolumes,
          metadata.name,
          'merge',
          { metadata: { annotations } },
          { subresource: 'status' },
        );
      }
    }
  }

  wait(seconds: number): Promise<void> {
    const endMs = this.world.clock.monotonicMs() + seconds * 1_000;
    return this.until(() => this.world.clock.monotonicMs() >= endMs);
  }

  pods(service?: string): Pod[] {
    return this.world.pods
      .list(namespace)
      .filter((pod) => serviceOf(pod) === (service ?? serviceOf(pod) ?? '') && !pod.metadata.deletionTimestamp);
  }

  /** By service: the images of its pods that have started, without their digests. */
  get images(): Record<string, string> {
    const started = this.pods().filter(({ status }) => status?.phase === 'Running');
    const imagesOf = (pods: Pod[]) =>
      pods
        .map(({ spec }) => spec!.containers[0]!.image!.split('@')[0])
        .sort()
        .join();
    return Object.fromEntries([...Map.groupBy(started, serviceOf)].map(([service, pods]) => [service, imagesOf(pods)]));
  }

  async states(): Promise<string[]> {
    return (await recordsOf(this.admin, 'shop')).map(({ state }) => state);
  }

  #start(pod: Pod): void {
    const { name, uid, annotations, ownerReferences } = pod.metadata;
    if (this.#started.has(uid)) return;
    this.#started.add(uid);

    const podIP = `10.42.${(++podCount >> 8) & 255}.${podCount & 255}`;
    const [container] = pod.spec!.containers;
    const image = container!.image!.split('@')[0]!;
    const imageID = `${image}@sha256:${Buffer.from(image).toString('hex').padEnd(64, '0')}`;
    const report = (afterMs: number, state: object, more: { ready?: boolean; restartCount?: number; phase?: string } = {}) =>
      this.world.clock.setTimer(100 + afterMs, () => {
        const { ready = false, restartCount = 0, phase = 'Running' } = more;
        const lastTransitionTime = `${new Date(this.world.clock.wallMs()).toISOString().slice(0, 19)}Z`;
        const status = {
          phase,
          podIP: podIP,
          conditions: [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime }],
          containerStatuses: [
            { name: container!.name, image, imageID, containerID: `test://${uid}`, ready, restartCount, state },
          ],
        };
        if (this.world.pods.get(namespace, name)?.metadata.uid !== uid) return;
        this.world.client
          .patch(r.pods, name, 'strategic', { metadata: { uid }, status }, { namespace, subresource: 'status' })
          .catch((error) => {
            if (!isReason(error, 'NotFound')) throw error;
          });
      });

    const running = { running: {} };
    const isOfJob = ownerReferences?.[0]?.kind === 'Job';
    if (annotations?.[inspectImageAnnotation])
      report(
        0,
        { waiting: { reason: imageInspectedReason, message: JSON.stringify({ paths: [], ids: [imageID] }) } },
        { phase: 'Pending' },
      );
    else if (image === 'crash')
      for (const restartCount of [1, 2, 3])
        report(restartCount * 1_000, { waiting: { reason: 'CrashLoopBackOff' } }, { restartCount });
    else if (image === 'exit') report(0, { terminated: { exitCode: 1 } }, { phase: isOfJob ? 'Failed' : 'Running' });
    else if (isOfJob) report(0, { terminated: { exitCode: 0 } }, { phase: 'Succeeded' });
    else {
      report(0, running);
      if (image !== 'sick') report(image === 'slow' ? conversionMs : 1_500, running, { ready: true });
    }
  }
}

export function onStage(run: (stage: Stage) => Promise<void>): Promise<void> {
  return withWholeCluster(async (world) => {
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' };
    const subjects = ['ann', 'bob'].map((name) => ({ kind: 'User', name }));
    await world.client.create(r.roleBindings, { metadata: { name: 'editors' }, roleRef, subjects }, here);
    await play(world, run);
  });
}

/** A failure shows what the commands have printed. */
export async function play(world: WholeCluster, run: (stage: Stage) => Promise<void>): Promise<void> {
  const stage = new Stage(world);
  await run(stage).catch((error) => {
    throw new Error([error.message, error.details, ...stage.lines].join('\n'), { cause: error });
  });
}
