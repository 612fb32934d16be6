import * as assert from 'uvu/assert';
import { test } from '../../../../support/uvu.ts';
import { listeningApi } from '../../listening.ts';

const headers = { 'content-type': 'application/json' };

/** The warnings for these settings in a single-node cluster. */
async function warningsFor(...specs: object[]): Promise<string[]> {
  const it = await listeningApi();
  try {
    const node = { metadata: { name: 'one' }, status: { addresses: [{ type: 'InternalIP', address: '192.168.1.5' }] } };
    await it.request('/api/v1/nodes', { method: 'POST', headers, body: JSON.stringify(node) });
    const reported = [];
    for (const spec of specs) {
      const body = JSON.stringify({ apiVersion: 'kontiki.io/v1', kind: 'ClusterSettings', metadata: { name: 'cluster' }, spec });
      const response = await it.request('/apis/kontiki.io/v1/clustersettings/cluster?fieldManager=test', {
        method: 'PATCH',
        headers: { 'content-type': 'application/apply-patch+yaml' },
        body,
      });
      assert.ok(response.code < 300, response.text);
      reported.push(String(response.headers.warning ?? ''));
    }
    return reported;
  } finally {
    await it.close();
  }
}

test('a resource name that would encrypt nothing is warned about once, with a suggestion', async () => {
  const wrong = { configmap: 'configmaps', cm: 'configmaps', deployments: 'deployments.apps', konfigmaps: 'configmaps' };
  const of = (name: string) => ({ encryption: { resources: ['secrets', name] } });
  const reported = await warningsFor(
    ...[...Object.keys(wrong), 'konfigmaps', 'ingresses.networking.k8s.io', 'zzzzzzzzzz'].map(of),
  );
  for (const [name, meant] of Object.entries(wrong))
    assert.match(reported.shift() as string, `no resource ${name}, so nothing is encrypted by that name; write ${meant}"`);
  assert.equal(reported.slice(0, 2), ['', '']);
  assert.match(reported[2] as string, 'kubectl api-resources');
});

test('a pool that contains a node’s IP address is warned about once', async () => {
  const of = (range: string) => ({ loadBalancer: { addresses: [range] } });
  const [free, whole, again] = await warningsFor(of('192.168.1.240/28'), of('192.168.1.0/24'), of('192.168.1.0/24'));
  assert.equal([free, again], ['', '']);
  assert.match(whole as string, '192.168.1.5 is the IP address of node one');
});

test.run();
