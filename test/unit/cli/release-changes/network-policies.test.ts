import * as assert from 'uvu/assert';
import { blockedRoutes, policiesClosingNodes } from '../../../../src/cli/release-changes/network-policies.ts';
import type { Survey } from '../../../../src/cli/release-changes/survey.ts';
import { test } from '../../../support/uvu.ts';
import * as c from '../../network/ingress/call-cases.ts';

const surveyWith = (...more: c.Stored[]): Survey => ({ list: async (resource) => c.listOf([...c.cluster, ...more])(resource) });

test('the check names the egress policies that keep a pod from a node', async () => {
  const named = (...policies: c.Stored[]) => policiesClosingNodes(surveyWith(...policies));
  const toNodes = { to: [{ ipBlock: { cidr: '10.99.0.0/24' } }] };

  assert.equal(await named(c.closedBank, c.closedShop), ['NetworkPolicy shop/none']);
  assert.equal(await named(c.closedShop, c.policyOf('shop/nodes', { egress: [toNodes] })), []);
  assert.equal(await named(c.policyOf('shop/dns', { egress: [{ ports: [{ port: 53 }] }] })), ['NetworkPolicy shop/dns']);
  assert.equal(await named(c.policyOf('later/none', { egress: [] }), c.policyOf('flux/all', { egress: [{}] })), [
    'NetworkPolicy later/none',
  ]);
});

test('the check names the routes that policies will close', async () => {
  const routes = [
    c.ingressOf('plain', {}),
    c.ingressOf('auth', { authUrl: 'http://ledger.bank.svc/' }),
    c.ingressOf('stolen', { service: 'stolen' }),
    c.ingressOf('nas', { service: 'nas' }),
  ];
  const named = async (...policies: c.Stored[]) => (await blockedRoutes(surveyWith(...routes, ...policies))).join();

  assert.is(await named(), '');
  assert.is(await named(c.closedBank), 'Ingress shop/auth,Ingress shop/stolen');
  assert.is(await named(c.closedShop), 'Ingress shop/auth,Ingress shop/stolen,Ingress shop/nas');
  assert.is(await named(c.policyOf('bank/shop', { ingress: [{ from: [c.peerNamed('shop')] }] })), '');
});

test.run();
