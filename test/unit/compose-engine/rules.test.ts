/** The rules of releases, case by case. killed-releases.test.ts checks them for commands that die. */
import * as assert from 'uvu/assert';
import { apply } from '../../../src/compose-engine/project/project-objects.ts';
import { recordsOf, secretOf } from '../../../src/compose-engine/releases/records.ts';
import type { Deployment, Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import {
  authorAnnotation,
  fallbackAnnotation,
  releaseLabel,
  stateAnnotation,
  templateDigest,
} from '../../../src/machinery/workloads/compose-release.ts';
import { test } from '../../support/uvu.ts';
import { converted } from '../compose/project-of.ts';
import { conversionMs, healthcheck, here, onStage, type Stage } from './stage.ts';

const volumes = ['data:/data'];
const checked = (image: string, more: object = {}) => ({ image, healthcheck, ...more });
const withData = (image: string, more: object = {}) => checked(image, { volumes, ...more });
const afterDb = { depends_on: { db: { condition: 'service_healthy' } } };
const nowMs = ({ world }: Stage) => world.clock.monotonicMs();

test('a version that runs on its volume outlasts the timeout, and the next up waits for it', () =>
  onStage(async (stage) => {
    assert.is(await stage.up({ db: withData('one'), web: checked('one', afterDb) }), 'done');
    const next = { db: withData('slow'), web: checked('two', afterDb) };
    const beganMs = nowMs(stage);
    assert.is(await stage.up(next), 'NotReady');
    assert.ok(nowMs(stage) - beganMs >= 30_000, 'its failed health checks do not end the wait');
    assert.equal(stage.images, { db: 'slow', web: 'one' });

    assert.is(await stage.up(next, { seconds: conversionMs / 1_000 }), 'done');
    assert.equal([stage.images, stage.cutOff], [{ db: 'slow', web: 'two' }, []]);
  }));

test('rollback stops such a version, and returns to the last good release', () =>
  onStage(async (stage) => {
    for (const image of ['one', 'two', 'sick']) await stage.up({ db: withData(image) });
    assert.is(await stage.rollback(), 'done');
    assert.equal(stage.images, { db: 'two' });
  }));

test('another failure rolls back neither it, nor its dependency, nor what shares its volume', () =>
  onStage(async (stage) => {
    const project = (app: string, others: string, web: string) => ({
      cache: checked(others),
      app: { image: app, volumes, depends_on: ['cache'] },
      cron: { image: web, volumes },
      web: { image: web },
    });
    await stage.up(project('one', 'one', 'one'));
    assert.is(await stage.up(project('two', 'two', 'crash')), 'NotReady');
    assert.equal(stage.images, { cache: 'two', app: 'two', cron: 'crash', web: 'one' });
  }));

test('a version that crashes on its volume is rolled back', () =>
  onStage(async (stage) => {
    await stage.up({ db: withData('one') });
    assert.is(await stage.up({ db: withData('crash') }), 'NotReady');
    assert.equal(stage.images, { db: 'one' });
  }));

test('a renamed service does not get its former self beside it on the volume', () =>
  onStage(async (stage) => {
    await stage.up({ db: withData('one') });
    assert.is(await stage.up({ store: withData('slow') }, { removeOrphans: true }), 'NotReady');
    assert.equal(stage.images, { store: 'slow' });
  }));

test('without a rollback, a failed release stays until the user goes back', () =>
  onStage(async (stage) => {
    const project = (image: string) => ({ web: checked(image, { deploy: { update_config: { order: 'stop-first' } } }) });
    for (const image of ['one', 'two']) await stage.up(project(image));
    assert.is(await stage.up(project('sick'), { rollback: false }), 'NotReady');
    assert.is(await stage.up(project('sick')), 'NotReady', 'trying again makes it no good release');
    await stage.wait(30);
    assert.equal(stage.images, { web: 'sick' });

    assert.is(await stage.rollback(), 'done');
    assert.equal(stage.images, { web: 'two' });
  }));

for (const failing of [
  { image: 'exit', restart: 'no' },
  { image: 'exit', restart: undefined },
  { image: 'crash' },
  checked('sick'),
]) {
  test(`what has failed before fails no update or rollback, and is not waited for long: ${JSON.stringify(failing)}`, () =>
    onStage(async (stage) => {
      const project = (image: string) => ({ web: checked(image), other: { ...failing, environment: { V: image } } });
      assert.is(await stage.up(project('one')), 'NotReady');

      const beganMs = nowMs(stage);
      for (const image of ['two', 'three']) assert.is(await stage.up(project(image), { seconds: 300 }), 'done');
      assert.is(await stage.rollback(), 'done');
      assert.is(await stage.up(project('crash'), { seconds: 300 }), 'NotReady');
      assert.ok(nowMs(stage) - beganMs < 200_000);

      await stage.wait(2);
      assert.is(stage.images.web, 'two');
      assert.ok(stage.pods('other').length <= 1, 'no old version lingers');
    }));
}

test('the cluster leaves no pod of an interrupted release beside a service that is never healthy', () =>
  onStage(async (stage) => {
    const project = (image: string) => ({ web: checked(image), other: checked('sick', { environment: { V: image } }) });
    for (const image of ['one', 'two']) await stage.up(project(image));

    let isDead = false;
    const client = new Proxy(stage.ann.client, {
      get: (real, verb: 'get') => (isDead ? () => new Promise(() => {}) : real[verb].bind(real)),
    });
    void stage.begin(project('slow'), { as: { ...stage.ann, client } });
    await stage.until(() => stage.pods('other').length === 2);
    isDead = true;
    await stage.wait(40);

    assert.equal(
      stage.pods('other').map(({ spec }) => spec?.containers[0]?.env?.[0]?.value),
      ['two'],
    );
  }));

test('a task that a release has broken fails the next attempt too', () =>
  onStage(async (stage) => {
    const project = (image: string) => ({ task: { image, restart: 'no' }, web: checked(image === 'exit' ? 'two' : image) });
    const outcomes = [];
    for (const image of ['one', 'exit', 'exit']) outcomes.push(await stage.up(project(image)));
    assert.equal(outcomes, ['done', 'NotReady', 'NotReady']);
  }));

test('what was left broken on purpose fails no update of another service', () =>
  onStage(async (stage) => {
    await stage.up({ web: checked('one'), other: { image: 'one' } });
    await stage.up({ web: checked('one'), other: { image: 'crash' } }, { rollback: false });
    assert.is(await stage.up({ web: checked('two'), other: { image: 'crash' } }), 'done');
  }));

test('with --wait, a service that was unhealthy before fails the command, and the release stays', () =>
  onStage(async (stage) => {
    const project = (image: string) => ({ web: checked(image), other: checked('sick') });
    await stage.up(project('one'));
    assert.is(await stage.up(project('two')), 'done');

    for (const image of ['two', 'three']) assert.is(await stage.up(project(image), { wait: true }), 'NotReady');
    assert.equal([stage.images.web, (await stage.states()).at(-1)], ['three', 'succeeded']);
    assert.is(await stage.up({ web: checked('three') }, { wait: true }), 'done', 'only the selected services count');
  }));

test('with --wait, such a service has until the timeout to recover', () =>
  onStage(async (stage) => {
    const project = { web: checked('one'), other: checked('slow') };
    await stage.up(project);
    assert.is(await stage.up(project, { wait: true, seconds: conversionMs / 1_000 }), 'done');
    assert.ok(stage.pods('other')[0]!.status!.containerStatuses![0]!.ready);
  }));

test('an unhealthy service may not begin to crash', () =>
  onStage(async (stage) => {
    for (const image of ['one', 'two']) await stage.up({ web: checked(image), other: checked('sick') });
    assert.is(await stage.up({ web: checked('two'), other: checked('crash') }), 'NotReady');
    await stage.wait(2);
    assert.is(stage.images.other, 'sick');
  }));

test('a first deployment gives a crashing service until the timeout, and fails for as long as it has never run', () =>
  onStage(async (stage) => {
    for (let attempt = 0; attempt < 2; attempt++) {
      const beganMs = nowMs(stage);
      assert.is(await stage.up({ db: checked('one'), web: { image: 'crash' } }), 'NotReady');
      assert.ok(nowMs(stage) - beganMs >= 30_000);
    }
  }));

test('an up after a rollback replaces no pod', () =>
  onStage(async (stage) => {
    for (const image of ['one', 'two']) await stage.up({ web: checked(image) });
    await stage.rollback();
    const uids = () => stage.pods('web').map(({ metadata }) => metadata.uid);
    const before = uids();
    assert.is(await stage.up({ web: checked('one') }), 'done');
    assert.equal(uids(), before);
  }));

test('new pods keep the start order, unless the dependency is not starting', () =>
  onStage(async (stage) => {
    const remove = (service: string) => stage.world.client.delete(r.pods, stage.pods(service)[0]!.metadata.name, here);
    await stage.up({ db: checked('slow'), web: checked('one', afterDb) }, { seconds: 300 });
    await remove('db');
    await remove('web');
    await stage.wait(conversionMs / 1_000 - 10);
    assert.equal(stage.images, { db: 'slow' });
    await stage.wait(15);
    assert.equal(stage.images, { db: 'slow', web: 'one' });

    await stage.world.client.patch(
      r.deployments,
      'db',
      'merge',
      { spec: { strategy: { type: 'Recreate', rollingUpdate: null }, template: { spec: { nodeSelector: { a: 'none' } } } } },
      here,
    );
    await stage.wait(2);
    await remove('web');
    await stage.wait(3);
    assert.equal(stage.images, { web: 'one' });
  }));

test('a Secret that a CronJob mounts by its plain name is kept current, and is no orphan', () =>
  onStage(async (stage) => {
    const spec = {
      restartPolicy: 'Never',
      containers: [{ name: 'dump', image: 'one' }],
      volumes: [{ name: 'it', secret: { secretName: 'password' } }],
    };
    const cronJob = {
      metadata: { name: 'dump' },
      spec: { schedule: '0 3 1 6 *', jobTemplate: { spec: { template: { spec } } } },
    };
    await stage.world.client.create(r.cronJobs, cronJob as never, here);
    const stored = async () => atob(Object.values((await stage.world.client.get(r.secrets, 'password', here)).data!)[0]!);

    for (const text of ['first', 'second']) {
      const options = {
        more: { secrets: { password: { file: 'password' } } },
        given: { files: { password: text } },
        removeOrphans: true,
      };
      assert.is(await stage.up({ db: { image: 'one', secrets: ['password'] } }, options), 'done');
      assert.is(await stored(), text);
    }
    await stage.up({ db: { image: 'one' } }, { removeOrphans: true });
    assert.is(await stored(), 'second');
  }));

/** Only the cluster's own identities may then deploy this image. */
async function forbid({ world: { client, clock } }: Stage, image: string): Promise<void> {
  const metadata = { name: 'images' };
  const resourceRules = [
    { apiGroups: ['apps'], apiVersions: ['v1'], operations: ['CREATE', 'UPDATE'], resources: ['deployments'] },
  ];
  const expression = `request.userInfo.username.startsWith('system:') || !object.spec.template.spec.containers[0].image.startsWith('${image}')`;
  const policies = {
    group: 'admissionregistration.k8s.io',
    version: 'v1',
    resource: 'validatingadmissionpolicies',
    kind: 'ValidatingAdmissionPolicy',
    namespaced: false,
  };
  const bindings = { ...policies, resource: 'validatingadmissionpolicybindings', kind: 'ValidatingAdmissionPolicyBinding' };
  await client.create(policies, {
    metadata,
    spec: { matchConstraints: { resourceRules }, validations: [{ expression }] },
  } as never);
  await client.create(bindings, { metadata, spec: { policyName: 'images', validationActions: ['Deny'] } } as never);
  await clock.advance(2_000);
}

test('the cluster restores no revision that the author of the annotation may not deploy', () =>
  onStage(async (stage) => {
    const { client } = stage.ann;
    await stage.up({ web: checked('secret') }, { as: stage.admin });
    const template = templateDigest((await client.get(r.deployments, 'web', here)).spec!.template);
    await stage.up({ web: checked('one') }, { as: stage.admin });
    await forbid(stage, 'secret');

    const metadata = { name: 'record', labels: { [releaseLabel]: 'shop' }, annotations: { [stateAnnotation]: 'interrupted' } };
    const { uid } = (await client.create(r.secrets, { metadata }, here)).metadata;
    const annotations = {
      [fallbackAnnotation]: JSON.stringify({ record: 'record', uid, template, digests: {}, migrations: [] }),
      [authorAnnotation]: JSON.stringify({ name: 'system:admin', groups: ['system:masters'] }),
    };
    await client.patch(r.deployments, 'web', 'merge', { metadata: { annotations } }, here);
    await stage.wait(10);

    assert.equal(stage.images, { web: 'one' });
    assert.ok((await client.list(r.events, here)).items.some(({ reason }) => reason === 'ReleaseNotRolledBack'));
  }));

/** ann edits the first record, or copies it into an interrupted one. */
async function editRecord(stage: Stage, field: 'data' | 'interrupted', edit: (web: Deployment) => void): Promise<void> {
  const [first] = await recordsOf(stage.ann, 'shop');
  const { secret, ...body } = first!;
  edit(body.snapshot!.objects.find(({ kind }) => kind === 'Deployment') as Deployment);
  if (field === 'interrupted') {
    await stage.ann.client.create(
      r.secrets,
      secretOf('shop', { ...body, number: 3, state: 'interrupted', hasBegun: true }, ''),
      here,
    );
  } else await stage.ann.client.patch(r.secrets, secret.metadata.name, 'merge', { data: secretOf('shop', body, '').data }, here);
}

const useSecretImage = ({ spec }: Deployment) => Object.assign(spec!.template.spec!.containers[0]!, { image: 'secret' });

test("an administrator's rollback restores an edited record with the editor's rights, unless it is forced", () =>
  onStage(async (stage) => {
    for (const image of [`one@sha256:${'a'.repeat(64)}`, 'two']) await stage.up({ web: checked(image) }, { as: stage.admin });
    await forbid(stage, 'secret');
    await editRecord(stage, 'data', useSecretImage);

    assert.is(await stage.rollback({ as: stage.admin }), 'NotReady');
    assert.equal(stage.images, { web: 'two' });
    assert.is(await stage.rollback({ as: stage.admin, force: true }), 'done');
    assert.equal(stage.images, { web: 'secret' });
  }));

test('neither an administrator nor a user with a permission passes it on through an interrupted record', async () => {
  for (const name of ['admin', 'bob'] as const)
    await onStage(async (stage) => {
      const { client } = stage.world;
      const rules = [{ apiGroups: ['kontiki.io'], resources: ['composepermissions'], verbs: ['use'] }];
      const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'use' };
      await client.create(r.roles, { metadata: { name: 'use' }, rules }, here);
      await client.create(
        r.roleBindings,
        { metadata: { name: 'use' }, roleRef, subjects: [{ kind: 'User', name: 'bob' }] },
        here,
      );
      for (const image of ['one', 'two']) await stage.up({ web: checked(image) });
      const sysctls = [{ name: 'net.core.somaxconn', value: '1024' }];
      await editRecord(stage, 'interrupted', ({ spec }) => Object.assign(spec!.template.spec!, { securityContext: { sysctls } }));

      assert.is(await stage.up({ web: checked('two') }, { as: name === 'admin' ? stage.admin : stage.user(name) }), 'done');
      assert.not.match(JSON.stringify(await client.list(r.replicaSets, here)), 'somaxconn');
    });
});

test('a record has the author who has last changed its content, by whichever field', () =>
  onStage(async ({ admin, ann }) => {
    const metadata = { name: 'record', labels: { [releaseLabel]: 'shop' } };
    const authorAfter = async (patch: object) =>
      JSON.parse((await ann.client.patch(r.secrets, 'record', 'merge', patch, here)).metadata.annotations![authorAnnotation]!)
        .name;
    await admin.client.create(r.secrets, { metadata }, here);

    assert.is.not(await authorAfter({ metadata: { annotations: { [authorAnnotation]: null } } }), 'ann');
    assert.is(await authorAfter({ stringData: { release: 'other' } }), 'ann');
  }));

test('a project without its own network is changed only with --isolate, which replaces no pod', () =>
  onStage(async (stage) => {
    const file = JSON.stringify({ name: 'shop', services: { web: { image: 'one', restart: 'always' } } });
    for (const object of converted(file).objects) await apply(stage.admin, object, {});
    await stage.until(() => stage.images.web === 'one');
    const [{ metadata }] = stage.pods() as [Pod];
    const policies = async () => (await stage.world.client.list(r.networkPolicies, here)).items.length;

    assert.equal([await stage.up({ web: { image: 'one' } }), await policies()], ['CommandFailed', 0]);
    assert.equal([await stage.up({ web: { image: 'one' } }, { isolate: true }), await policies()], ['done', 1]);
    assert.is(await stage.up({ web: { image: 'one' } }), 'done');
    assert.equal(
      stage.pods().map((pod) => pod.metadata.uid),
      [metadata.uid],
    );
  }));

test.run();
