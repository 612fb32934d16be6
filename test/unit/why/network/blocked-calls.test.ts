/** What `why` says about a route that NetworkPolicies close, and to whom. */
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import * as c from '../../network/ingress/call-cases.ts';
import { explainedIn } from './explained-route.ts';

async function explained(route: Parameters<typeof c.ingressOf>[1], policies: c.Stored[], only?: string) {
  const answer = await explainedIn([...c.cluster, ...policies, c.ingressOf('app', route)], 'ingress/app', only);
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
    assert.equal([answer.state, blocks], ['perhaps not served', []]);

    const text = JSON.stringify(answer);
    assert.not.match(text, 'namespaceSelector', 'a rule without the pods and the port opens too much');
    for (const secret of ['bank', 'ledger', c.ips.ledger, '8080'])
      assert.ok(JSON.stringify(route).includes(secret) || !text.includes(secret), `${secret} in ${text}`);
  }
});

test('a user of one namespace is shown the egress policy for a host outside the cluster', async () => {
  const { answer } = await explained({ service: 'nas' }, [c.closedShop], 'shop');
  assert.match(answer.remedies?.[0]?.command ?? '', `${c.ips.outside}/32`);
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
