import * as assert from 'uvu/assert';
import { loseVolume } from '../../../../src/agent/pods/volume-loss.ts';
import { mountsBelow } from '../../../../src/host/linux/file-systems/mounts.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { test } from '../../../support/uvu.ts';

const scheduled = { type: 'PodScheduled', status: 'True' };

async function evicted(failure: 'process' | 'behind', phase = 'Bound'): Promise<string[]> {
  const names: string[] = [];
  const worker = (name: string, claimName: string, ownerReferences: object[], conditions: object[] = [scheduled]) => ({
    pod: () => ({
      metadata: { name, namespace: 'shop', ownerReferences },
      spec: { volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }] },
      status: { conditions },
    }),
    paths: { volumes: `/nonexistent/${name}` },
    evict: async () => void names.push(name),
  });
  const owners = [{ controller: true }];
  const workers = [worker('db-0', 'data', owners), worker('bare', 'data', []), worker('other', 'logs', owners)];
  workers.push(worker('pinned-by-node-name', 'data', owners, []));
  workers.push(worker('pinned-and-reported', 'data', owners, [{ ...scheduled, reason: 'NodeNameSet' }]));
  const volume = { spec: { claimRef: { namespace: 'shop', name: 'data' } }, status: { phase } };
  await loseVolume(workers as never, volume as never, failure, {
    logger: silentLogger,
    mountsBelow,
  });
  return names;
}

test('a pod that waits beside an out-of-sync replica is replaced, if its replacement can go elsewhere', async () => {
  assert.equal(await evicted('behind'), ['db-0']);
});

test('a pod that has not mounted the volume stays when a term has ended', async () => {
  assert.equal(await evicted('process'), []);
});

test('the volume of a deleted PVC evicts no pod that uses a new PVC of that name', async () => {
  assert.equal(await evicted('behind', 'Released'), []);
});

test.run();
