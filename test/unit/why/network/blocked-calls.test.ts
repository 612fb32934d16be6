/** What `why` says about a route that NetworkPolicies close, and to whom. */
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { explainer } from '../../../../src/why/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import * as c from '../../network/ingress/call-cases.ts';

const resolved: Record<string, string[]> = {
  'outside.test': [c.ips.outside],
  'sso.test': [c.ips.service],
  'pod.test': [c.ips.web],
};

/** `only`: the one namespace in which the caller has permissions. */
async function explained(route: Parameters<typeof c.ingressOf>[1], policies: c.Stored[], only?: string) {
  const all = [...c.cluster, ...policies, c.ingressOf('app', route)];
  const client = await testClient();
  for (const [resource, object] of all) await client.put(resource, object);

  const create = client.create.bind(client);
  client.create = async (resource, object, options) => {
    if (resource.resource !== r.selfSubjectAccessReviews.resource) return create(resource, object, options);
    const { namespace } = (object as { spec?: { resourceAttributes?: { namespace?: string } } }).spec?.resourceAttributes ?? {};
    return { status: { allowed: !only || namespace === only } } as never;
  };

  const explain = explainer({
    ...{ decisions: async () => () => [], probePort: async () => undefined, usage: async () => ({ items: [], missing: [] }) },
    ...{ listAll: c.listOf(all), resolve: async (name: string) => resolved[name], clock: new ManualClock() },
  });
  const query = new URLSearchParams({ of: 'ingress/app', namespace: 'shop' });
  const answer = await explain({ query, client, signal: new AbortController().signal });
  return { answer, blocks: (answer.causes ?? []).filter(({ code }) => code === 'policy-blocks') };
}

const routes = [
  { authUrl: 'http://ledger.bank.svc/' },
  { authUrl: `http://${c.ips.ledger}:8080/` },
  { authUrl: 'http://sso.test/' },
  { service: 'stolen' },
];

test('the policies that it shows open the route', async () => {
  for (const route of [...routes, { service: 'nas' }]) {
    const closed = [c.closedBank, c.closedShop];
    const { answer, blocks } = await explained(route, closed);
    assert.is(answer.state, 'not fully served');
    assert.is(blocks.length, 'service' in route && route.service === 'nas' ? 1 : 2);

    const added = (answer.remedies ?? []).map(({ command = '' }): c.Stored => {
      const policy = JSON.parse(command.split("'")[1]!);
      return [r.networkPolicies, { ...policy, metadata: { ...policy.metadata, name: 'added' } }];
    });
    assert.equal((await explained(route, [...closed, ...added])).blocks, [], JSON.stringify(route));
  }
});

test('a user of one namespace learns nothing of another that the route does not name', async () => {
  for (const route of routes) {
    const { answer, blocks } = await explained(route, [c.closedBank, c.closedShop], 'shop');
    assert.is(blocks.length, 2);

    const text = JSON.stringify(answer);
    assert.not.match(text, 'namespaceSelector', 'a rule without the pods and the port opens too much');
    for (const secret of ['bank', 'ledger', c.ips.ledger, '8080'])
      assert.ok(JSON.stringify(route).includes(secret) || !text.includes(secret), `${secret} in ${text}`);
  }
});

test("another namespace's auth server is reported as missing only if it is", async () => {
  const stateWith = async (authUrl: string) => (await explained({ authUrl }, [])).answer.state;
  assert.is(await stateWith('http://ledger.bank.svc/'), 'served');
  assert.is(await stateWith('http://typo.bank.svc/'), 'not fully served');
});

test("a host name that leads to a pod's own address is reported", async () => {
  assert.is((await explained({ authUrl: 'http://pod.test:8080/' }, [c.closedBank])).blocks.length, 1);
});

test('a name that does not resolve is the cause, with and without policies', async () => {
  for (const policies of [[], [c.closedShop]]) {
    const { answer } = await explained({ authUrl: 'http://a.shop.svc.cluster.locl/auth' }, policies);
    assert.equal([answer.state, answer.causes?.map(({ code }) => code)], ['not fully served', ['name-unknown']]);
  }
});

test.run();
