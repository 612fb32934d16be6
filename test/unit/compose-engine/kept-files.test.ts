/** Which commands let a service's next pods take over the files of its former ones. */
import * as assert from 'uvu/assert';
import { start, stop } from '../../../src/compose-engine/lifecycle.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { predecessorsOf } from '../../../src/machinery/pods/compose-kept-files.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { here, onStage } from './stage.ts';

const shop = { project: 'shop', files: undefined, services: [] };
const services = { web: { image: 'one', depends_on: ['db'] }, db: { image: 'one' } };

test('start and an unchanged up continue the stopped pods, a changed or forced one does not, and no record stays', () =>
  onStage(async (stage) => {
    const { client, pods } = stage.world;
    const former = async (pod: Pod) =>
      predecessorsOf(pod, (await client.list(r.services, here)).items)?.pods.map(({ uid }) => uid);
    const offered = new Map<string | undefined, ReturnType<typeof former>>();
    pods.onChange(({ object }) => offered.has(object.metadata.uid) || offered.set(object.metadata.uid, former(object)));

    async function continues(command: () => Promise<string>): Promise<boolean> {
      const [before] = stage.pods('web');
      assert.is(await stage.finish(stop(stage.ann, shop, 60_000)), 'done');
      assert.is(await stage.finish(stop(stage.ann, shop, 60_000)), 'done');
      assert.is(await command(), 'done');

      const [after] = stage.pods('web');
      assert.is(await former(after!), undefined);
      return (await offered.get(after!.metadata.uid))?.join() === before!.metadata.uid;
    }

    assert.is(await stage.up(services), 'done');
    assert.ok(await continues(() => stage.finish(start(stage.ann, shop, 60_000))));
    assert.ok(await continues(() => stage.up(services)));
    assert.not.ok(await continues(() => stage.up(services, { forceRecreate: true })));
    assert.not.ok(await continues(() => stage.up({ ...services, web: { ...services.web, environment: { A: 'b' } } })));
  }));

test.run();
