/** Point-in-time reads on every peer with the stock kubectl, and restoring deleted objects. */
import * as assert from 'uvu/assert';
import type { ObjectHistory } from '../../../src/history/client/responses.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { create, when } from '../../support/api-objects.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

const objects = {
  ...{ apiVersion: 'v1', kind: 'List' },
  items: [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'past' } },
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'conf', namespace: 'past' }, data: { a: 'then' } },
    { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'word', namespace: 'past' }, stringData: { word: 'sesame' } },
  ],
};

const ledger = {
  ...{ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'ledger' } },
  spec: {
    ...{ serviceName: 'ledger', selector: { matchLabels: { app: 'ledger' } } },
    persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' },
    template: {
      metadata: { labels: { app: 'ledger' } },
      spec: {
        terminationGracePeriodSeconds: 0,
        containers: [
          {
            ...{ name: 'c', image: 'busybox:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] },
            command: ['sh', '-c', 'echo begun >> /data/log; cat /data/log; exec sleep 100000'],
          },
        ],
      },
    },
    volumeClaimTemplates: [
      {
        metadata: { name: 'data' },
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } },
      },
    ],
  },
};

export function addHistoryTests(test: AddTest, lab: Lab): void {
  const restore = async (object: string, at: string) => {
    const words = ['restore', object, '--at', at, '--yes'];
    const { code, stdout, stderr } = await execute('./kontiki', words, { env: { KUBECONFIG: `${lab.dir}/kubeconfig` } });
    assert.is(code, 0, stderr);
    return stdout;
  };

  test('each peer serves the history, and a deleted namespace is restored as it was', async () => {
    const inNamespace = (...words: string[]) => ['-n', 'past', ...words];
    await lab.ok(['apply', '-f', '-'], { input: JSON.stringify(objects) });
    const then = await lab.ok(inNamespace('get', 'secret', 'word', '-o', 'jsonpath={.metadata.resourceVersion}'));
    await lab.ok(inNamespace('patch', 'configmap', 'conf', '-p', '{"data":{"a":"now"}}'));
    await lab.ok(['delete', 'namespace', 'past']);
    for (const peer of [1, 2, 3]) {
      const reported = JSON.parse(
        await lab.ok(['get', '--raw', '/kontiki/history?of=cm/conf&namespace=past'], { peer }),
      ) as ObjectHistory;
      assert.equal(
        // The tests' kubectl has its version in its name.
        reported.changes.map(({ type, program, fields }) => [type, program.split('.')[0], fields]),
        [
          ['deleted', 'kubectl', []],
          ['changed', 'kubectl', [{ path: 'data.a', before: 'then', after: 'now' }]],
          ['created', 'kubectl', []],
        ],
      );
      const secret = await lab.ok(['get', '--raw', `/kontiki/past/${then}/api/v1/namespaces/past/secrets/word`], { peer });
      assert.match(secret, Buffer.from('sesame').toString('base64'));
    }
    assert.match(
      await restore('namespace/past', then),
      /create namespaces\/past\n {2}create secrets\/word\n {2}create configmaps\/conf\n/,
    );
    assert.is(await lab.ok(inNamespace('get', 'configmap', 'conf', '-o', 'jsonpath={.data.a}')), 'then');
    await lab.ok(['delete', 'namespace', 'past', '--wait=false']);
  });

  test('a deleted StatefulSet comes back with its claim, and the claim with its volume', async () => {
    await create(lab, ledger);
    await lab.prints('begun\n', ['logs', 'ledger-0']);
    const claim = await when(lab, persistentVolumeClaims, 'data-ledger-0', (found) => found?.status?.phase === 'Bound');
    const volume = claim?.spec?.volumeName ?? '';
    const reclaim = (persistentVolumeReclaimPolicy: string) =>
      lab.request((client) => client.patch(persistentVolumes, volume, 'merge', { spec: { persistentVolumeReclaimPolicy } }));
    const then = (await reclaim('Retain')).metadata.resourceVersion ?? '';
    // The PVC is deleted with its StatefulSet.
    await lab.ok(['delete', 'statefulset', 'ledger']);
    await when(lab, persistentVolumes, volume, (found) => found?.status?.phase === 'Released');
    await restore('statefulset/ledger', then);
    await lab.prints('begun\nbegun\n', ['logs', 'ledger-0']);
    await reclaim('Delete');
    await lab.ok(['delete', 'statefulset', 'ledger']);
    await when(lab, persistentVolumes, volume, (found) => !found);
  });
}
