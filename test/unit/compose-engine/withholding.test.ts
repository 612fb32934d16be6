/** What a rollout makes of withheld services. */

import * as assert from 'uvu/assert';
import { unreachableServices, withholdingHints } from '../../../src/compose-engine/rollout/withholding.ts';
import type { Pod, Service } from '../../../src/machinery/kinds/types.ts';
import { firstReadyAnnotation, withholdUpdatesAnnotation } from '../../../src/machinery/network/compose-services.ts';
import { test } from '../../support/uvu.ts';
import { converted, objectOf, podOf } from '../compose/project-of.ts';

const checked = { image: 'a', healthcheck: { test: 'check', interval: '1s', timeout: '1s', retries: 1 } };
const shop = converted(JSON.stringify({ services: { web: checked, db: checked } }));

type Annotations = Record<string, string>;
const first = { [withholdUpdatesAnnotation]: 'true' };
const update = { ...first, [firstReadyAnnotation]: 'true' };

function service(annotations: Annotations, name = 'web'): Service {
  const object = objectOf<Service>(shop, `Service/${name}`);
  return { ...object, metadata: { ...object.metadata, annotations } };
}

function pod({ name = 'web', ready = false, restartCount = 0 } = {}): Pod {
  const { metadata, spec } = podOf(shop, `Deployment/${name}`);
  const status = {
    conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
    containerStatuses: [
      { name, ready, restartCount, containerID: `test://${name}`, image: 'a', imageID: 'a', state: { running: {} } },
    ],
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, name }, spec: spec!, status };
}

test('dependents wait for a withheld service, unless it crashes', () => {
  const withheld = [service(update)];
  assert.equal(unreachableServices(withheld, [pod()]), ['web']);
  assert.equal(unreachableServices(withheld, [pod({ ready: true })]), []);
  assert.equal(unreachableServices(withheld, [pod({ restartCount: 1 })]), []);
  assert.equal(unreachableServices([service(first)], [pod()]), []);
});

test('a failure gets a hint only for a service that nothing could call', () => {
  const hints = (annotations: Annotations, ...pods: Pod[]) => withholdingHints([service(annotations)], pods).length;
  assert.is(hints(update, pod(), pod()), 1);
  assert.is(hints({}, pod(), pod({ ready: true })), 1);
  assert.is(hints(update, pod({ ready: true })), 0);
  assert.is(hints(first, pod()), 0);
  assert.is(hints(update, pod({ restartCount: 1 })), 0);
});

test.run();
