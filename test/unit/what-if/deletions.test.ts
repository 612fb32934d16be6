/** What `what-if` predicts for deletions. test/system/clients/page-operations.test.ts has Nodes and ConfigMaps. */
import * as assert from 'uvu/assert';
import { systemClock } from '../../../src/lib/time/clock.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { failure } from '../../../src/machinery/values/status.ts';
import { trashRetentionAnnotation } from '../../../src/machinery/volumes/trash.ts';
import { whatIf } from '../../../src/what-if/what-if.ts';
import { test } from '../../support/uvu.ts';
import { type TestClient, testClient } from '../api/test-client.ts';
import { replicatedVolume } from '../machinery/volumes/replicated-volume.ts';
import { whatIfOptions } from './options.ts';

const namespace = 'shop';
const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };

async function effectsOf(client: TestClient, of: string): Promise<string> {
  const resources = () => [r.configMaps, r.secrets, r.persistentVolumeClaims, r.serviceAccounts, r.nodes];
  const respond = whatIf({ ...whatIfOptions(client, systemClock), resources });
  const query = new URLSearchParams({ change: 'delete', of, namespace });
  return (await respond({ query, client, signal: new AbortController().signal })).effects.join('\n');
}

function forbid(client: TestClient, { resource }: r.Resource): void {
  client.intercept = (call) => {
    if (call.resource === resource) throw failure(403, 'Forbidden', 'forbidden');
  };
}

test("a namespace's content is counted, and it is not called empty if a kind may not be listed", async () => {
  const client = await testClient({ namespaces: [namespace] });
  await client.put(r.configMaps, { metadata: { name: 'kube-root-ca.crt', namespace } });
  assert.match(await effectsOf(client, 'namespaces/shop'), /it is empty$/);
  forbid(client, r.secrets);
  assert.match(await effectsOf(client, 'namespaces/shop'), /^what you may not list.*secrets$/);

  for (const name of ['a', 'b']) await client.put(r.persistentVolumeClaims, { metadata: { name, namespace }, spec: claimSpec });
  await client.put(r.configMaps, { metadata: { name: 'settings', namespace } });
  assert.match(await effectsOf(client, 'namespaces/shop'), /: 2 persistentvolumeclaims, 1 ConfigMap\n.*trash/);
});

test('the PVCs of a StatefulSet are those of its pods, and follow its retention policy', async () => {
  const client = await testClient({ namespaces: [namespace] });
  for (const name of ['data-db-0', 'data-db-12', 'data-db-old', 'data-db2-0'])
    await client.put(r.persistentVolumeClaims, { metadata: { name, namespace }, spec: claimSpec });
  const labels = { app: 'db' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'db', image: 'db' }] } };
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claimSpec }];
  const spec = { serviceName: 'db', selector: { matchLabels: labels }, template, volumeClaimTemplates };
  await client.create(r.statefulSets, { metadata: { name: 'db' }, spec }, { namespace });
  assert.match(await effectsOf(client, 'statefulsets.apps/db'), /retained: data-db-0 and data-db-12$/);

  const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Delete' };
  await client.patch(r.statefulSets, 'db', 'merge', { spec: { persistentVolumeClaimRetentionPolicy } }, { namespace });
  assert.match(await effectsOf(client, 'statefulsets.apps/db'), 'deleted with their data: data-db-0 and data-db-12');
});

test("a PVC's data follows the reclaim policy and the trash, as far as the caller may see them", async () => {
  const client = await testClient({ namespaces: [namespace] });
  await client.create(r.persistentVolumes, replicatedVolume('data', { current: ['a'] }), {});
  await client.put(r.persistentVolumeClaims, {
    metadata: { name: 'data', namespace },
    spec: { ...claimSpec, volumeName: 'pv-data' },
  });
  const after = async (patch: object) => {
    await client.patch(r.persistentVolumes, 'pv-data', 'merge', patch, {});
    return effectsOf(client, 'persistentvolumeclaims/data');
  };

  assert.match(await after({}), 'retained');
  assert.match(await after({ spec: { persistentVolumeReclaimPolicy: 'Delete' } }), 'in the trash');
  assert.match(await after({ metadata: { annotations: { [trashRetentionAnnotation]: '0' } } }), 'could not be restored');
  forbid(client, r.persistentVolumes);
  assert.match(await effectsOf(client, 'persistentvolumeclaims/data'), 'unless the reclaim policy is Retain');
});

test.run();
