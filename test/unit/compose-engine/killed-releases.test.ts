/** Kills a release at every API call, and checks what the cluster and the next command make of it. */
import * as assert from 'uvu/assert';
import type { Session } from '../../../src/compose-engine/session.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { authorOf, fallbackAnnotation } from '../../../src/machinery/workloads/compose-release.ts';
import { test } from '../../support/uvu.ts';
import { copiesOf } from '../controllers/whole-cluster.ts';
import { healthcheck, here, namespace, onStage, play, type Services, type Stage } from './stage.ts';

const never = new Promise<never>(() => {});

/**
 * A session that dies at the start of this step. A call that changes nothing leaves the same state as the one before it, so a step
 * begins with each write, and with each second.
 */
function mortal({ ann, world: { clock } }: Stage, lastStep: number) {
  let [step, second] = [0, -1];
  const isDead = () => step > lastStep;
  const client = new Proxy(ann.client, {
    get:
      (real, verb: keyof Client) =>
      (resource: r.Resource, ...rest: unknown[]) => {
        const isWrite = !['get', 'list'].includes(verb) && resource.namespaced && !(rest.at(-1) as { dryRun?: true }).dryRun;
        const now = Math.floor(clock.monotonicMs() / 1_000);
        if (!isDead() && (isWrite || now !== second)) step++;
        second = now;
        return isDead() ? never : (real[verb] as (...request: unknown[]) => unknown)(resource, ...rest);
      },
  });
  return { session: { ...ann, client } satisfies Session, isDead };
}

interface Scenario {
  project(image: string): Services;
  image: string;
  /** The images that may run once the cluster has done its part, by service. */
  outcomes: Record<string, string[]>;
}

const stopFirst = { deploy: { update_config: { order: 'stop-first' } } };
const volumes = ['data:/data'];

const scenarios: Record<string, Scenario> = {
  'a good release with a migration': {
    project: (image) => ({
      migrate: { image, restart: 'no' },
      web: { image, healthcheck, depends_on: { migrate: { condition: 'service_completed_successfully' } } },
    }),
    image: 'two',
    outcomes: { web: ['one', 'two'] },
  },
  'a slow conversion beside an unhealthy version': {
    project: (image) => ({ db: { image, healthcheck, volumes }, web: { image: image === 'slow' ? 'sick' : image, healthcheck } }),
    image: 'slow',
    outcomes: { db: ['one', 'slow'], web: ['one'] },
  },
  'a crash that gains a volume, beside a service that always fails': {
    project: (image) => ({
      db: { image, ...(image === 'crash' ? { volumes } : stopFirst) },
      other: { image: 'crash', ...stopFirst },
    }),
    image: 'crash',
    outcomes: { db: ['one'], other: ['crash'] },
  },
};

async function assertWithheld({ world }: Stage): Promise<void> {
  const { items } = await world.client.list(r.endpointSlices, { namespace, labelSelector: 'kubernetes.io/service-name=web' });
  const served = items.flatMap(({ endpoints }) => endpoints ?? []).filter(({ conditions }) => conditions?.ready);
  const images = served.map(({ targetRef }) => world.pods.get(namespace, targetRef!.name!)?.spec?.containers[0]?.image);
  assert.not.ok(images.includes('sick'), 'an unhealthy version gets traffic');
}

/** Returns false if the release has ended before this step. */
async function killAt(stage: Stage, step: number, { project, image, outcomes }: Scenario): Promise<boolean> {
  const { client } = stage.world;
  const { session, isDead } = mortal(stage, step);
  let hasEnded = false;
  const end = () => (hasEnded = true);
  stage.begin(project(image), { as: session, seconds: 8, removeOrphans: true }).then(end, end);
  await stage.until(() => hasEnded || isDead());
  const wasKilled = isDead();
  await assertWithheld(stage);
  for (const one of (await client.list(r.deployments, here)).items)
    if (one.metadata.annotations?.[fallbackAnnotation]) assert.is(authorOf(one)?.name, 'ann');

  await stage.wait(28);
  for (const [service, images] of Object.entries(outcomes))
    assert.ok(images.includes(stage.images[service]!), `step ${step}: ${JSON.stringify(stage.images)}`);
  const claims = (await client.list(r.persistentVolumeClaims, here)).items.map(({ metadata }) => metadata.uid);

  const converts = stage.images.db === 'slow';
  assert.is(
    await stage.up({ ...project('three'), ...(converts && { db: project(image).db! }) }, { seconds: 12 }),
    'done',
    `step ${step}`,
  );
  assert.equal(stage.cutOff, []);
  assert.is(stage.images.web ?? stage.images.db, 'three');
  assert.not.ok((await stage.states()).some((state) => ['pending', 'interrupted'].includes(state)));
  const kept = (await client.list(r.persistentVolumeClaims, here)).items.filter(({ metadata }) => !metadata.deletionTimestamp);
  assert.ok(claims.every((uid) => kept.some(({ metadata }) => metadata.uid === uid)));
  return wasKilled;
}

for (const [name, scenario] of Object.entries(scenarios)) {
  test(name, async () => {
    let onCopy!: Awaited<ReturnType<typeof copiesOf>>;
    await onStage(async (stage) => {
      const first = scenario.project('one');
      assert.is(await stage.up({ ...first, other: { image: 'one', ...stopFirst } }), 'done');
      if (first.other) await stage.up(first, { rollback: false });
      onCopy = await copiesOf(stage.world);
    });

    let step = 0;
    for (let wasKilled = true; wasKilled; step++)
      await onCopy((world) =>
        play(world, async (stage) => {
          wasKilled = await killAt(stage, step, scenario);
        }),
      );
    assert.ok(step > 10);
  });
}

test.run();
