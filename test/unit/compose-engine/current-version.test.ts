import * as assert from 'uvu/assert';
import { currentContainers } from '../../../src/compose-engine/project/current-version.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { conversionMs, healthcheck, here, onStage, type Stage } from './stage.ts';

async function chosenImages(stage: Stage, as = stage.ann): Promise<(string | undefined)[]> {
  const containers = await currentContainers(as, { project: 'shop', files: undefined, services: ['web'] });
  return containers.map(({ status }) => status!.image);
}

test('exec chooses the new pod while the old one still runs, also for a role that may list only pods', () =>
  onStage(async (stage) => {
    const { client } = stage.world;
    const metadata = { name: 'pods' };
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'pods' };
    await client.create(r.roles, { metadata, rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['list'] }] }, here);
    await client.create(r.roleBindings, { metadata, roleRef, subjects: [{ kind: 'User', name: 'eve' }] }, here);

    // `up -d` does not wait for the health of a service that was not healthy. The old pod becomes so meanwhile, and stays.
    const healthyAtMs = stage.world.clock.monotonicMs() + conversionMs;
    assert.is(await stage.up({ web: { image: 'slow', healthcheck } }, { detach: true }), 'done');
    await stage.until(() => stage.world.clock.monotonicMs() >= healthyAtMs - 2_000);
    assert.is(await stage.up({ web: { image: 'sick', healthcheck } }, { detach: true }), 'done');
    assert.is(stage.images.web, 'sick,slow');

    assert.equal(await chosenImages(stage), ['sick']);
    assert.equal(await chosenImages(stage, stage.user('eve')), ['sick']);
  }));

for (const [kind, deploy] of Object.entries({ Deployment: {}, DaemonSet: { mode: 'global' } })) {
  test(`exec follows a ${kind} to a version that fails, and back`, () =>
    onStage(async (stage) => {
      const web = (image: string) => ({ web: { image, healthcheck, deploy } });
      assert.is(await stage.up(web('one')), 'done');
      assert.is(await stage.up(web('sick'), { rollback: false, seconds: 5 }), 'NotReady');
      assert.equal(await chosenImages(stage), ['sick']);

      assert.is(await stage.rollback(), 'done');
      assert.equal([...new Set(await chosenImages(stage))], ['one']);
    }));
}

test.run();
