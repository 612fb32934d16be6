import * as assert from 'uvu/assert';
import { unavailableApiServices } from '../../../../src/cli/release-changes/api-services.ts';
import { test } from '../../../support/uvu.ts';

test('the check names the unavailable APIServices that may store objects', async () => {
  const states = { 'down.test': 'False', 'up.test': 'True', 'custom.metrics.k8s.io': 'False' };
  const services = Object.entries(states).map(([group, status]) => ({
    metadata: { name: `v1.${group}` },
    spec: { group, service: { name: 'server' } },
    status: { conditions: [{ type: 'Available', status }] },
  }));
  assert.equal(await unavailableApiServices({ list: async () => services as never }), ['APIService v1.down.test']);
});

test.run();
