/** FlowSchema matching: the defaults, and each kind of rule. */

import * as assert from 'uvu/assert';
import { type FlowRequest, inOrder, Schema } from '../../../../src/api/flow-control/schemas.ts';
import { defaultFlowSchemas } from '../../../../src/machinery/access/flow-control-defaults.ts';
import type { FlowSchema } from '../../../../src/machinery/kinds/kind-types.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('flow schemas');
type Rule = NonNullable<NonNullable<FlowSchema['spec']>['rules']>[number];
type Caller = readonly [name: string, ...groups: string[]];

/** `what` is a path, or GROUP:RESOURCE[/SUBRESOURCE]. */
function requested([name, ...groups]: Caller, verb: string, what: string, namespace?: string): FlowRequest {
  const user = { name, groups: [...groups, 'system:authenticated'] };
  if (what.startsWith('/')) return { user, verb, path: what, resource: undefined };
  const [group = '', path = ''] = what.split(':');
  const [resource = '', subresource] = path.split('/');
  return { user, verb, path: '', resource: { group, resource, subresource, namespace } };
}

const ann: Caller = ['ann'];
const operator: Caller = ['system:serviceaccount:shop:operator', 'system:serviceaccounts'];
const dns: Caller = ['system:serviceaccount:kube-system:dns', 'system:serviceaccounts'];
const node: Caller = ['system:node:a', 'system:nodes'];

test('the defaults distinguish users, operators, agents, leaders and administrators', () => {
  const schemas = inOrder(defaultFlowSchemas.map(({ name, spec }) => new Schema({ metadata: { name }, spec })));
  const taken = (...request: Parameters<typeof requested>) => {
    const schema = schemas.find((each) => each.matches(requested(...request)));
    return `${schema?.level} ${schema?.flowOf(requested(...request))}`;
  };
  assert.is(taken(['admin', 'system:masters'], 'list', ':pods'), 'exempt exempt');
  assert.is(taken(ann, 'get', '/healthz'), 'exempt probes');
  assert.is(taken(ann, 'get', '/metrics'), 'global-default global-default/ann');
  assert.is(taken(ann, 'list', ':pods', 'shop'), 'global-default global-default/ann');
  assert.is(taken(operator, 'list', ':pods', 'shop'), `workload-low service-accounts/${operator[0]}`);
  assert.is(taken(dns, 'update', 'coordination.k8s.io:leases', 'shop'), `leader-election system-leader-election/${dns[0]}`);
  assert.is(taken(dns, 'list', 'apps:deployments', 'shop'), 'workload-high kube-system-service-accounts/shop');
  assert.is(taken(node, 'update', ':nodes/status'), 'node-high system-node-high/system:node:a');
  assert.is(taken(node, 'patch', ':pods/status', 'shop'), 'system system-nodes/system:node:a');
});

test('a rule needs a subject, a verb, and the resource with its namespace or the path', () => {
  const matches = (rule: Partial<Rule>, ...request: Parameters<typeof requested>) => {
    const rules = [{ subjects: [{ kind: 'User', user: { name: 'ann' } }], ...rule }];
    return new Schema({ metadata: { name: 'own' }, spec: { priorityLevelConfiguration: { name: 'x' }, rules } }).matches(
      requested(...request),
    );
  };
  const pods = { resourceRules: [{ verbs: ['list'], apiGroups: [''], resources: ['pods'], namespaces: ['shop'] }] };
  assert.ok(matches(pods, ann, 'list', ':pods', 'shop'));
  for (const wrong of [
    [['ben'], 'list', ':pods', 'shop'],
    [ann, 'get', ':pods', 'shop'],
    [ann, 'list', 'metrics.k8s.io:pods', 'shop'],
    [ann, 'list', ':pods/status', 'shop'],
    [ann, 'list', ':pods', 'other'],
    [ann, 'list', ':pods'],
    [ann, 'list', '/pods'],
  ] as Parameters<typeof requested>[]) {
    assert.not(matches(pods, ...wrong), wrong.join(' '));
  }
  const everywhere = { resourceRules: [{ verbs: ['*'], apiGroups: ['*'], resources: ['*'], clusterScope: true }] };
  assert.equal([matches(everywhere, ann, 'get', ':nodes'), matches(everywhere, ann, 'get', ':pods', 'shop')], [true, false]);
  const paths = { nonResourceRules: [{ verbs: ['get'], nonResourceURLs: ['/metrics', '/debug/*'] }] };
  assert.equal(
    ['/metrics', '/metrics/slis', '/debug/x/y', '/debug'].map((path) => matches(paths, ann, 'get', path)),
    [true, true, true, false],
    'a path covers what is below it',
  );
  const accounts = { kind: 'ServiceAccount', serviceAccount: { namespace: 'shop', name: '*' } };
  assert.equal(
    [operator, dns].map((caller) => matches({ ...pods, subjects: [accounts] }, caller, 'list', ':pods', 'shop')),
    [true, false],
  );
});

test.run();
