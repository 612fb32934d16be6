/** Whether a pod would have to pull on another node. */
import * as assert from 'uvu/assert';
import { missingImages } from '../../../src/images/missing-images.ts';
import type { Node, Pod } from '../../../src/machinery/kinds/types.ts';
import { type ImageState, imagesOf, standbyAnnotation } from '../../../src/machinery/pods/standby-images.ts';
import { test } from '../../support/uvu.ts';

const [tag, digest] = ['docker.io/library/db:latest', `docker.io/library/db@sha256:${'1'.repeat(64)}`];
const pod = {
  metadata: { name: 'db', namespace: 'shop' },
  spec: { containers: [{ name: 'db', image: 'db', imagePullPolicy: 'Always' }] },
  status: { containerStatuses: [{ name: 'db', imageID: digest }] },
} as Pod;

function missingOn(names: string[], state?: ImageState) {
  const annotations = { [standbyAnnotation]: JSON.stringify({ [imagesOf(pod)[0]!.key]: state }) };
  return missingImages(pod, { metadata: { name: 'b', annotations }, status: { images: [{ names }] } } as unknown as Node)
    .map(({ reference, why }) => `${reference} ${why}`)
    .join();
}

test('a listed image counts if it is the one that the pod runs', () => {
  assert.equal(missingOn([digest, tag]), '');
  assert.match(missingOn([tag]), /^db keeps standby images only/);
});

test('the report on standby images overrides the list', () => {
  assert.equal(missingOn([], { state: 'ready' }), '');
  assert.match(missingOn([digest, tag], { state: 'pending' }), /^db is still fetching/);
  assert.match(missingOn([digest, tag], { state: 'failed', message: 'denied' }), /^db .*: denied$/);
});

test.run();
