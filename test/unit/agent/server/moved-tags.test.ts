/** How a node answers whether a pod's image tags have moved. */

import * as assert from 'uvu/assert';
import type { PodManager } from '../../../../src/agent/pods/pod-manager.ts';
import { movedTags } from '../../../../src/agent/server/moved-tags.ts';
import type { Image } from '../../../../src/images/types.ts';
import { test } from '../../../support/uvu.ts';

const digest = (name: string, digit: string) => `docker.io/library/${name}@sha256:${digit.repeat(64)}`;

test('containers with a pulled tag count, also exited ones, each tag once, by any digest of its image', async () => {
  const run = (wantedImage: string, imageId: string, state = 'running') => ({ current: { wantedImage, imageId, state } });
  const containers = {
    moved: run('web:1', digest('web', '1')),
    twin: run('web:1', digest('web', '1')),
    same: run('db:1', digest('db', '1')),
    // The registry has repacked the same image.
    repacked: run('cache:1', digest('cache', '1')),
    ended: run('job:1', digest('job', '1'), 'exited'),
    imported: run('own:1', `sha256:${'1'.repeat(64)}`),
    pinned: run(`web:1@sha256:${'1'.repeat(64)}`, digest('web', '1')),
  };
  const requested: string[] = [];
  const tagDigest = async (image: string) => {
    requested.push(image);
    return digest(image.split(':')[0]!, image === 'db:1' ? '1' : '2');
  };
  const worker = { record: { containers }, runs: () => ({ tagDigest }) };
  const manager = { find: (_: string, name: string) => (name === 'a' ? worker : undefined) } as unknown as PodManager;
  const images = {
    find: async (id: string) => ({ digests: id.includes('cache') ? [id, digest('cache', '2')] : [id] }) as Image,
  };
  const { signal } = new AbortController();
  const address = { namespace: 'default', pod: 'a' };
  assert.equal(await movedTags({ manager, images }, address, signal), [
    { image: 'web:1', digest: digest('web', '2') },
    { image: 'job:1', digest: digest('job', '2') },
  ]);
  assert.equal(requested, ['web:1', 'db:1', 'cache:1', 'job:1']);
  const gone = await movedTags({ manager, images }, { ...address, pod: 'b' }, signal).catch(({ code }) => code);
  assert.is(gone, 404);
});

test.run();
