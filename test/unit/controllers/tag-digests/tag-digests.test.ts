/** Which registries are asked to resolve a tag, with which secrets, and how often. */

import * as assert from 'uvu/assert';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import type { TaggedImage } from '../../../../src/machinery/pods/tag-digests.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { Cluster } from '../cluster.ts';

const namespace = 'default';

const digest = (digit: string) => `docker.io/library/web@sha256:${digit.repeat(64)}`;

const running = (name: string, images: Record<string, string>): Pod => ({
  ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace: 'default' } },
  spec: {
    nodeName: 'elsewhere',
    imagePullSecrets: [{ name: 'there' }, { name: 'missing' }],
    containers: Object.keys(images).map((image, at) => ({ name: `c${at}`, image })),
  },
  status: {
    containerStatuses: Object.values(images).map((imageID, at) => ({
      ...{ name: `c${at}`, image: '', imageID, ready: true, restartCount: 0 },
    })),
  },
});

test('each image that runs by tag is resolved once, with the pull secrets, and retried while its registry is unreachable', async () => {
  const requests: TaggedImage[] = [];
  let isUnreachable = false;
  const keepTag = async (image: TaggedImage) => {
    requests.push(image);
    return !isUnreachable;
  };
  const cluster = await new Cluster({ scheduler: false, drivers: { keepTag } }).start();
  const { client, clock } = cluster;
  const takeRequests = () =>
    requests.splice(0).map((one) => [one.image, one.digest, one.secrets.map(({ metadata }) => metadata.name)]);
  try {
    await client.create(r.secrets, { metadata: { name: 'there' } }, { namespace });
    const pinned = `web@sha256:${'2'.repeat(64)}`;
    const imported = `sha256:${'3'.repeat(64)}`;
    await client.createWithStatus(
      r.pods,
      running('one', { 'web:1': digest('1'), [pinned]: digest('2'), 'own:1': imported, 'new:1': '' }),
      { namespace },
    );
    await clock.advance(1_000);
    assert.equal(takeRequests(), [['web:1', digest('1'), ['there']]]);
    await client.createWithStatus(r.pods, running('two', { 'web:1': digest('1') }), { namespace });
    await clock.advance(1_000);
    assert.equal(takeRequests(), []);
    isUnreachable = true;
    await client.createWithStatus(r.pods, running('three', { 'web:1': digest('4') }), { namespace });
    await clock.advance(60_000);
    assert.equal(takeRequests(), [['web:1', digest('4'), ['there']]]);
    isUnreachable = false;
    // These pods are on no existing node, so they are deleted meanwhile.
    for (const [pod, waitMs, times, runs = '4'] of [
      ['four', 9.5 * 60_000, 0],
      ['five', 60_000, 1],
      ['six', 30 * 60_000, 0],
      // The tag has moved back.
      ['seven', 60_000, 1, '1'],
      ['eight', 60_000, 1, '4'],
      ['nine', 10 * 60_000, 0, '1'],
    ] as const) {
      await client.createWithStatus(r.pods, running(pod, { 'web:1': digest(runs) }), { namespace });
      await clock.advance(waitMs);
      assert.is(takeRequests().length, times, pod);
    }
  } finally {
    await cluster.stop();
  }
});

test.run();
