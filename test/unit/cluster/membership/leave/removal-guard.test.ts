import * as assert from 'uvu/assert';
import { guardRemoval } from '../../../../../src/cluster/membership/leave/removal-guard.ts';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import { replicaRecordAnnotation } from '../../../../../src/machinery/volumes/replica-record.ts';
import { test } from '../../../../support/uvu.ts';
import { testClient } from '../../../api/test-client.ts';
import { nodesIn, replicatedVolume } from '../../../machinery/volumes/replicated-volume.ts';

const { signal } = new AbortController();

function localVolume(claim: string, node: string) {
  const volume = replicatedVolume(claim, { current: [node] });
  delete volume.metadata.annotations?.[replicaRecordAnnotation];
  return volume;
}

test('a live node with a local volume is removed only if that loss is accepted', async () => {
  const client = await testClient();
  for (const node of nodesIn({ a: 'cordoned', b: 'ready', c: 'ready', d: 'down' })) await client.put(r.nodes, node);
  const volumes = [localVolume('files', 'a'), localVolume('lost', 'd'), replicatedVolume('db', { current: ['b', 'c'] })];
  for (const volume of volumes) await client.put(r.persistentVolumes, volume);
  const refused = (name: string, accepted = {}) =>
    guardRemoval(client, name, accepted, signal).catch((error) => error.fields.volumes);

  assert.equal(await refused('a'), ['pv-files']);
  assert.equal(await refused('a', { abandonReplicas: true }), ['pv-files']);
  assert.is(await refused('a', { abandonLocalVolumes: true }), undefined);
  assert.equal([await refused('b'), await refused('d')], [undefined, undefined]);
});

test.run();
