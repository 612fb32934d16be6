/** Reboots beside an evacuation. */
import * as assert from 'uvu/assert';
import { syncCordons } from '../../../../src/cluster/reboot/cordon.ts';
import { planningObstacle } from '../../../../src/cluster/reboot/obstacles.ts';
import { windowRecord } from '../../../../src/cluster/reboot/plan.ts';
import { evacuatingAnnotation, isEvacuating } from '../../../../src/machinery/nodes/evacuation.ts';
import { cordonAnnotation } from '../../../../src/machinery/nodes/reboot-cordon.ts';
import { nodes } from '../../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { bareTestClient } from '../../api/test-client.ts';
import { three } from './views.ts';

test('a node is neither taken nor uncordoned while it is evacuated', async () => {
  const { signal } = new AbortController();
  const client = await bareTestClient({ clock: new ManualClock() });
  const annotations = { [evacuatingAnnotation]: 'true', [cordonAnnotation]: 'true' };
  await client.create(nodes, { metadata: { name: 'b', annotations }, spec: { unschedulable: true } });
  const members = three({ b: { host: { bootId: 'old', needsReboot: true } } });
  const view = () => ({ members, nodes: client.all(nodes), volumes: [] });

  await syncCordons(client, undefined, view(), signal);
  assert.ok(isEvacuating(client.find(nodes, 'b')!));
  assert.ok(planningObstacle(members[1]!, view()));
  assert.is(windowRecord(undefined, 'open', view()), undefined);

  await client.patch(nodes, 'b', 'merge', { spec: { unschedulable: null } });
  await syncCordons(client, 'b', view(), signal);
  assert.is(planningObstacle(members[1]!, view()), undefined);
});

test.run();
