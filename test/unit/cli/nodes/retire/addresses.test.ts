import * as assert from 'uvu/assert';
import { routesTo } from '../../../../../src/cli/nodes/retire/addresses.ts';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import { httpRoutes } from '../../../../../src/routing/gateway/resources.ts';
import { test } from '../../../../support/uvu.ts';
import { testClient } from '../../../api/test-client.ts';
import { nodeNamed } from '../../../controllers/cluster.ts';

const namespace = 'default';
const records: Record<string, string[]> = {
  'api.example.com': ['192.0.2.1', '192.0.2.2'],
  'moved.example.com': ['192.0.2.2'],
  'shop.example.com': ['2001:db8::1'],
  'kontiki-wildcard.apps.example.com': ['192.0.2.1'],
};

async function resolve(name: string): Promise<string[]> {
  if (records[name]) return records[name];
  throw Object.assign(new Error('no address'), { code: name.startsWith('slow') ? 'EAI_AGAIN' : 'ENOTFOUND' });
}

test('the names and addresses that lead to a node are listed with their users', async () => {
  const client = await testClient();
  const addresses = ['192.0.2.1', '2001:db8:0::1', 'one'].map((address) => ({ type: 'InternalIP', address }));
  const rules = ['moved', '*.apps', 'unknown', 'slow'].map((name) => ({ host: `${name}.example.com` }));
  await client.create(r.ingresses, { metadata: { name: 'site' }, spec: { rules } }, { namespace });
  await client.create(httpRoutes, { metadata: { name: 'shop' }, spec: { hostnames: ['shop.example.com'] } }, { namespace });
  const spec = { ports: [{ port: 25 }], externalIPs: ['192.0.2.1', '192.0.2.2'] };
  await client.create(r.services, { metadata: { name: 'mail' }, spec }, { namespace });

  assert.equal(await routesTo({ ...nodeNamed('one'), status: { addresses } }, client, 'https://api.example.com:6443', resolve), [
    'the DNS record *.apps.example.com → 192.0.2.1: Ingress default/site',
    'the DNS record api.example.com → 192.0.2.1: the server of your kubeconfig',
    'the DNS record shop.example.com → 2001:db8::1: HTTPRoute default/shop',
    'the address 192.0.2.1: Service default/mail',
    'perhaps slow.example.com: the DNS lookup failed',
    'any other DNS record, port forward, load balancer or kubeconfig with 192.0.2.1 or 2001:db8::1',
  ]);
});

test.run();
