/** The trial pod of an upgraded node. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { suite } from '../../support/uvu.ts';
import { AgentLab, image } from './support/agent-lab.ts';

const test = suite('trial pod');
let lab: AgentLab;

test.before(async () => {
  lab = await AgentLab.open({ podsMax: 1 });
});
test.after(() => lab.close());

test('it starts, and leaves no pod and no image behind', async () => {
  const images = await lab.images.list();

  assert.is(await lab.tryPod(), undefined);
  assert.ok(lab.events.some(({ reason }) => reason === 'Started'));
  assert.equal([await lab.images.list(), readdirSync(join(lab.dataDir, 'pods'))], [images, []]);
});

test('it reports a container that cannot start', async () => {
  const { mountRoot } = lab.images;
  lab.images.mountRoot = async (id, _image, options) => mountRoot.call(lab.images, id, (await lab.images.find(image))!, options);
  const problem = await lab.tryPod();
  lab.images.mountRoot = mountRoot;

  assert.match(problem ?? '', '/program');
});

test('on a full node it preempts no pod, and does not fail the upgrade', async () => {
  await lab.createPod('old', { containers: [{ name: 'main', image, command: ['sleep', '1000'] }] });
  await lab.running('old');

  assert.is(await lab.tryPod(), undefined);
  assert.not(lab.events.some(({ pod, reason }) => pod === 'old' && ['Preempting', 'Killing'].includes(reason)));
});

test.run();
