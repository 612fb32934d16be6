/** Table tests of RBAC rules, rule coverage and indexed decisions. */

import * as assert from 'uvu/assert';
import { checkCoverage, describeRules, missingRules } from '../../../../../src/api/access/rbac/coverage.ts';
import { autoUpdateAnnotation } from '../../../../../src/api/access/rbac/default-roles.ts';
import { reconcileDefaultRoles } from '../../../../../src/api/access/rbac/reconcile.ts';
import { ruleAllowsPath, ruleAllowsResource } from '../../../../../src/api/access/rbac/rules.ts';
import type { User } from '../../../../../src/api/requests/user.ts';
import { systemUser } from '../../../../../src/api/requests/user.ts';
import type { PolicyRule } from '../../../../../src/machinery/kinds/types.ts';
import {
  clusterRoleBindings,
  clusterRoles,
  configMaps,
  csiNodes,
  leases,
  namespaces,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  type Resource,
  roleBindings,
  roles,
  runtimeClasses,
  secrets,
  services,
  volumeAttachments,
} from '../../../../../src/machinery/resources/resources.ts';
import { localSource } from '../../../../../src/machinery/volumes/local.ts';
import { suite } from '../../../../support/uvu.ts';
import { failureOf, testRegistry } from '../../widgets.ts';

const test = suite('rbac');
const group = 'rbac.authorization.k8s.io';
const rule = (verbs: string[], resources: string[], more: Partial<PolicyRule> = {}): PolicyRule => ({
  apiGroups: [''],
  resources,
  verbs,
  ...more,
});

type SentRequest = { verb: string; group?: string; resource: string; subresource?: string; name?: string };
const resourceTable: [rule: PolicyRule, asked: SentRequest, allowed: boolean][] = [
  [rule(['get'], ['pods']), { verb: 'get', resource: 'pods' }, true],
  [rule(['get'], ['pods']), { verb: 'list', resource: 'pods' }, false],
  [rule(['get'], ['pods']), { verb: 'get', resource: 'pods', subresource: 'log' }, false],
  [rule(['get'], ['pods/log']), { verb: 'get', resource: 'pods', subresource: 'log' }, true],
  [rule(['get'], ['pods/log']), { verb: 'get', resource: 'pods' }, false],
  [rule(['get'], ['*/log']), { verb: 'get', resource: 'pods', subresource: 'log' }, true],
  [rule(['get'], ['*/log']), { verb: 'get', resource: 'pods', subresource: 'status' }, false],
  [rule(['get'], ['*/log']), { verb: 'get', resource: 'log' }, false],
  [rule(['get'], ['*']), { verb: 'get', resource: 'pods', subresource: 'log' }, true],
  [rule(['*'], ['pods']), { verb: 'impersonate', resource: 'pods' }, true],
  [rule(['get'], ['pods']), { verb: 'get', group: 'apps', resource: 'pods' }, false],
  [rule(['get'], ['pods'], { apiGroups: ['*'] }), { verb: 'get', group: 'apps', resource: 'pods' }, true],
  [rule(['get'], ['pods'], { resourceNames: ['a'] }), { verb: 'get', resource: 'pods', name: 'a' }, true],
  [rule(['get'], ['pods'], { resourceNames: ['a'] }), { verb: 'get', resource: 'pods', name: 'b' }, false],
  [rule(['list'], ['pods'], { resourceNames: ['a'] }), { verb: 'list', resource: 'pods' }, false],
  [{ nonResourceURLs: ['*'], verbs: ['*'] }, { verb: 'get', resource: 'pods' }, false],
];

for (const [given, requested, allowed] of resourceTable) {
  test(`${JSON.stringify(given)} ${allowed ? 'allows' : 'refuses'} ${JSON.stringify(requested)}`, () => {
    assert.is(ruleAllowsResource(given, { group: '', ...requested }), allowed);
  });
}

const pathTable: [patterns: string[], path: string, allowed: boolean][] = [
  [['/healthz'], '/healthz', true],
  [['/healthz'], '/healthz/ping', false],
  [['/healthz/*'], '/healthz/ping', true],
  [['/healthz/*'], '/healthz', false],
  [['/api*'], '/apis/apps', true],
  [['*'], '/anything', true],
  [['/a', '/b'], '/b', true],
];

for (const [patterns, path, allowed] of pathTable) {
  test(`paths ${patterns} ${allowed ? 'allow' : 'refuse'} ${path}`, () => {
    const given = { nonResourceURLs: patterns, verbs: ['get'] };
    assert.is(ruleAllowsPath(given, { verb: 'get', path }), allowed);
    assert.is(ruleAllowsPath(given, { verb: 'post', path }), false);
  });
}

const coverage: [owned: PolicyRule[], wanted: PolicyRule[], missing: string[]][] = [
  [[rule(['get', 'list'], ['pods', 'secrets'])], [rule(['get'], ['pods']), rule(['list'], ['secrets'])], []],
  [[rule(['get'], ['pods'])], [rule(['get', 'list'], ['pods'])], ['{APIGroups:[""], Resources:["pods"], Verbs:["list"]}']],
  [[rule(['*'], ['*'])], [rule(['get'], ['pods/log'])], []],
  [[rule(['get'], ['*/log'])], [rule(['get'], ['pods/log'])], []],
  [[rule(['get'], ['pods'])], [rule(['*'], ['pods'])], ['{APIGroups:[""], Resources:["pods"], Verbs:["*"]}']],
  [
    [rule(['get'], ['pods'], { resourceNames: ['a'] })],
    [rule(['get'], ['pods'])],
    ['{APIGroups:[""], Resources:["pods"], Verbs:["get"]}'],
  ],
  [[rule(['get'], ['pods'])], [rule(['get'], ['pods'], { resourceNames: ['a'] })], []],
  [
    [rule(['get'], ['pods'], { resourceNames: ['a'] })],
    [rule(['get'], ['pods'], { resourceNames: ['a', 'b'] })],
    ['{APIGroups:[""], Resources:["pods"], ResourceNames:["b"], Verbs:["get"]}'],
  ],
  [[], [rule(['get', 'list'], ['pods'])], ['{APIGroups:[""], Resources:["pods"], Verbs:["get" "list"]}']],
  [[{ nonResourceURLs: ['/a/*'], verbs: ['get'] }], [{ nonResourceURLs: ['/a/b', '/a/*'], verbs: ['get'] }], []],
  [
    [{ nonResourceURLs: ['/a/b'], verbs: ['get'] }],
    [{ nonResourceURLs: ['/a/*'], verbs: ['get'] }],
    ['{NonResourceURLs:["/a/*"], Verbs:["get"]}'],
  ],
];

for (const [owned, wanted, missing] of coverage) {
  test(`${JSON.stringify(owned)} for ${JSON.stringify(wanted)} lacks ${missing.length}`, () => {
    assert.equal(describeRules(missingRules(owned, wanted)), missing);
  });
}

test('a check that stops early tells its limit', () => {
  const many = Array.from({ length: 5_000 }, (_, index) => `r${index}`);
  const held = many.map((name) => rule(['get'], [name]));
  assert.ok(checkCoverage(held, held).limit);
  assert.is(checkCoverage([], held.slice(0, 1)).limit, undefined);
});

test('rules that multiply beyond all bounds are taken as missing, soon', () => {
  const many = Array.from({ length: 1_000 }, (_, index) => `r${index}`);
  const missing = missingRules([rule(['*'], many)], [rule(many, many)]);
  assert.is(missing.length, 1);
});

const alice: User = { name: 'alice', groups: ['team', 'system:authenticated'] };
const inDefault = { namespace: 'default' };
const user = (name: string) => ({ kind: 'User', apiGroup: group, name });
const ref = (kind: 'Role' | 'ClusterRole', name: string) => ({ apiGroup: group, kind, name });

test('a decision is new right after the write on this peer, and asks the store nothing', async () => {
  const { client, authorizer, store } = await testRegistry();
  const may = (verb: string, namespace?: string) =>
    authorizer.decide({ user: alice, verb, group: '', resource: 'pods', namespace }).allowed;
  await client.create(roles, { metadata: { name: 'r' }, rules: [rule(['get'], ['pods'])] }, inDefault);
  assert.not(may('get', 'default'));
  const binding = { metadata: { name: 'b' }, roleRef: ref('Role', 'r'), subjects: [user('alice')] };
  await client.create(roleBindings, binding, inDefault);
  assert.ok(may('get', 'default'));
  assert.not(may('get', 'kube-system'));
  assert.not(may('get'));
  const { barriers } = store;
  await client.patch(roles, 'r', 'merge', { rules: [rule(['list'], ['pods'])] }, inDefault);
  assert.not(may('get', 'default'));
  assert.ok(may('list', 'default'));
  assert.is(store.barriers, barriers);
  await client.patch(roleBindings, 'b', 'merge', { subjects: [{ kind: 'Group', apiGroup: group, name: 'team' }] }, inDefault);
  assert.ok(may('list', 'default'));
  await client.delete(roleBindings, 'b', inDefault);
  assert.not(may('list', 'default'));
  const everywhere = { metadata: { name: 'c' }, roleRef: ref('ClusterRole', 'view'), subjects: [user('alice')] };
  await client.create(clusterRoleBindings, everywhere);
  assert.ok(may('list', 'kube-system'));
  assert.ok(may('list'));
});

test('the reason of a decision names binding, role and subject', async () => {
  const { client, authorizer } = await testRegistry();
  const subjects = [{ kind: 'ServiceAccount', name: 'robot', namespace: 'default' }];
  await client.create(roleBindings, { metadata: { name: 'b' }, roleRef: ref('ClusterRole', 'view'), subjects }, inDefault);
  const robot = { name: 'system:serviceaccount:default:robot', groups: [] };
  const { reason } = authorizer.decide({ user: robot, verb: 'get', group: '', resource: 'pods', namespace: 'default' });
  assert.is(reason, 'RBAC: allowed by RoleBinding "b/default" of ClusterRole "view" to ServiceAccount "robot/default"');
});

test('a refusal names the roles that bindings miss, each once', async () => {
  const { client, clientOf } = await testRegistry();
  const bind = (name: string, roleRef: ReturnType<typeof ref>) =>
    client.create(roleBindings, { metadata: { name }, roleRef, subjects: [user('alice')] }, inDefault);
  await client.create(roles, { metadata: { name: 'gone' }, rules: [] }, inDefault);
  await bind('a', ref('Role', 'gone'));
  await client.delete(roles, 'gone', inDefault);
  const refused = async () => (await failureOf(clientOf(alice).list(pods, inDefault))).message;
  const message =
    'pods is forbidden: User "alice" cannot list resource "pods" in API group "" in the namespace "default": RBAC: ';
  assert.is(await refused(), `${message}role.${group} "gone" not found`);
  await client.create(clusterRoles, { metadata: { name: 'far' }, rules: [] });
  await bind('b', ref('ClusterRole', 'far'));
  await bind('c', ref('ClusterRole', 'far'));
  await client.delete(clusterRoles, 'far');
  assert.is(await refused(), `${message}[role.${group} "gone" not found, clusterrole.${group} "far" not found]`);
});

test('components that users run beside the cluster find their roles', async () => {
  const { authorizer, client } = await testRegistry();
  const grant = (name: string) => ({ metadata: { name }, roleRef: ref('ClusterRole', name), subjects: [user(`a:${name}`)] });
  for (const name of ['edit', 'view', 'system:kubelet-api-admin', 'system:persistent-volume-provisioner']) {
    await client.create(clusterRoleBindings, grant(name));
  }
  // As the Kubernetes docs set up a second scheduler.
  await client.create(clusterRoleBindings, { ...grant('system:kube-scheduler'), metadata: { name: 'second-scheduler' } });
  const table: [who: string, verb: string, resource: string, group?: string, name?: string][] = [
    ['a:edit', 'create', 'deployments', 'extensions'],
    ['a:edit', 'patch', 'events'],
    ['a:view', 'list', 'ingresses', 'extensions'],
    ['a:system:kubelet-api-admin', 'create', 'nodes/proxy'],
    ['a:system:persistent-volume-provisioner', 'create', 'persistentvolumes'],
    ['system:kube-scheduler', 'create', 'pods/binding'],
    ['a:system:kube-scheduler', 'list', 'resourceclaims', 'resource.k8s.io'],
    ['system:kube-scheduler', 'patch', 'persistentvolumeclaims'],
    ['system:kube-scheduler', 'get', 'configmaps', '', 'extension-apiserver-authentication'],
    ['system:kube-proxy', 'watch', 'endpointslices', 'discovery.k8s.io'],
    ['system:kube-controller-manager', 'watch', 'statefulsets', 'apps'],
    ['system:serviceaccount:kube-system:kube-dns', 'watch', 'services'],
    ['system:serviceaccount:kube-system:statefulset-controller', 'update', 'statefulsets/status', 'apps'],
  ];
  for (const [who, verb, what, of = '', name] of table) {
    const [resource = '', subresource] = what.split('/');
    const request = { user: { name: who, groups: [] }, verb, group: of, resource, subresource, namespace: 'kube-system', name };
    assert.ok(authorizer.decide(request).allowed, `${who} ${verb} ${what}.${of}`);
  }
});

test('a namespace editor cannot write endpoints, which would route services and Ingresses to other namespaces', async () => {
  const { authorizer, client } = await testRegistry();
  for (const name of ['edit', 'admin']) {
    await client.create(
      roleBindings,
      { metadata: { name }, roleRef: ref('ClusterRole', name), subjects: [user(name)] },
      inDefault,
    );
    const may = (verb: string, group: string, resource: string) =>
      authorizer.decide({ user: { name, groups: [] }, verb, group, resource, namespace: 'default' }).allowed;
    assert.ok(may('create', '', 'services'));
    for (const verb of ['create', 'update', 'patch'])
      for (const [group, resource] of Object.entries({ '': 'endpoints', 'discovery.k8s.io': 'endpointslices' }))
        assert.not(may(verb, group, resource), `${name} ${verb} ${resource}`);
  }
});

test('users cannot grant permissions that they do not hold', async () => {
  const { client, clientOf } = await testRegistry();
  const grants = [rule(['get'], ['pods']), { apiGroups: [group], resources: ['*'], verbs: ['create', 'update', 'get', 'patch'] }];
  await client.create(roles, { metadata: { name: 'own' }, rules: grants }, inDefault);
  await client.create(
    roleBindings,
    { metadata: { name: 'own' }, roleRef: ref('Role', 'own'), subjects: [user('alice')] },
    inDefault,
  );
  const as = clientOf(alice);
  await as.create(roles, { metadata: { name: 'less' }, rules: [rule(['get'], ['pods'])] }, inDefault);
  const more = [rule(['get', 'delete'], ['pods', 'secrets'])];
  const refused = await failureOf(as.create(roles, { metadata: { name: 'more' }, rules: more }, inDefault));
  assert.is(refused.code, 403);
  assert.is(
    refused.message,
    `roles.${group} "more" is forbidden: user "alice" (groups=["team" "system:authenticated"]) is attempting to grant RBAC permissions not currently held:\n` +
      '{APIGroups:[""], Resources:["pods"], Verbs:["delete"]}\n{APIGroups:[""], Resources:["secrets"], Verbs:["get" "delete"]}',
  );
  assert.is((await failureOf(as.patch(roles, 'less', 'merge', { rules: more }, inDefault))).code, 403);
  assert.is(
    (await failureOf(as.patch(roles, 'own', 'json', [{ op: 'add', path: '/rules/-', value: more[0] }], inDefault))).code,
    403,
  );
  // An update that leaves the rules unchanged is not an escalation.
  await client.create(roles, { metadata: { name: 'big' }, rules: more }, inDefault);
  await as.patch(roles, 'big', 'merge', { metadata: { labels: { a: 'b' } } }, inDefault);

  const bind = (name: string, roleRef: ReturnType<typeof ref>) =>
    as.create(roleBindings, { metadata: { name }, roleRef, subjects: [user('bob')] }, inDefault);
  await bind('less', ref('Role', 'less'));
  assert.is((await failureOf(bind('admins', ref('ClusterRole', 'cluster-admin')))).code, 403);
  const missing = await failureOf(bind('missing', ref('ClusterRole', 'nothing')));
  assert.equal([missing.code, missing.message], [404, `clusterroles.${group} "nothing" not found`]);

  const special = [
    { apiGroups: [group], resources: ['clusterroles'], resourceNames: ['cluster-admin'], verbs: ['bind'] },
    { apiGroups: [group], resources: ['roles'], verbs: ['escalate'] },
  ];
  await client.patch(roles, 'own', 'merge', { rules: [...grants, ...special] }, inDefault);
  await bind('admins', ref('ClusterRole', 'cluster-admin'));
  assert.is((await failureOf(bind('edits', ref('ClusterRole', 'edit')))).code, 403);
  await as.create(roles, { metadata: { name: 'more' }, rules: more }, inDefault);
});

test('an apply that creates needs the right to create, not only to patch', async () => {
  const { client, clientOf } = await testRegistry();
  await client.create(roles, { metadata: { name: 'own' }, rules: [rule(['get', 'patch'], ['configmaps'])] }, inDefault);
  const subjects = [user('alice')];
  await client.create(roleBindings, { metadata: { name: 'own' }, roleRef: ref('Role', 'own'), subjects }, inDefault);
  const config = (value: string) => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' }, data: { k: value } });
  const apply = (value: string) =>
    clientOf(alice).patch(configMaps, 'a', 'apply', config(value), { ...inDefault, fieldManager: 'test' });
  const refused = await failureOf(apply('1'));
  assert.is(refused.code, 403);
  assert.is(
    refused.message,
    'configmaps "a" is forbidden: User "alice" cannot create resource "configmaps" in API group "" in the namespace "default"',
  );
  await client.create(configMaps, { metadata: { name: 'a' } }, inDefault);
  assert.equal((await apply('2')).data, { k: '2' });
});

test('an agent reads the secrets and claims that pods of its node name, by name, and no others', async () => {
  const { client, clientOf, authorizer } = await testRegistry();
  for (const name of ['named', 'other', 'late']) await client.create(secrets, { metadata: { name } }, inDefault);
  const containers = [{ name: 'a', image: 'x', env: [{ name: 'X', valueFrom: { secretKeyRef: { name: 'named', key: 'k' } } }] }];
  const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'claim' } }];
  const pod = { metadata: { name: 'p' }, spec: { nodeName: 'n1', containers, volumes, automountServiceAccountToken: false } };
  const agent = (node: string) => ({ name: `system:node:${node}`, groups: ['system:nodes'] });
  await client.create(pods, pod, inDefault);
  const get = (node: string, name: string) => clientOf(agent(node)).get(secrets, name, inDefault);
  assert.is((await get('n1', 'named')).metadata.name, 'named');
  const claim = (node: string) => failureOf(clientOf(agent(node)).get(persistentVolumeClaims, 'claim', inDefault));
  assert.equal([(await claim('n1')).code, (await claim('n2')).code], [404, 403]);
  const { message } = await failureOf(get('n2', 'named'));
  assert.match(message, /in the namespace "default": no relationship found between node 'n2' and this object$/);
  assert.is((await failureOf(get('n1', 'other'))).code, 403);
  assert.is((await failureOf(clientOf(agent('n1')).list(secrets, inDefault))).code, 403);
  const watching = { user: agent('n1'), verb: 'watch', group: '', resource: 'secrets', namespace: 'default', name: 'named' };
  assert.is(authorizer.decide(watching).allowed, true);
  await client.delete(pods, 'p', { ...inDefault, gracePeriodSeconds: 0 });
  assert.is((await failureOf(get('n1', 'named'))).code, 403);
});

test('an agent reads what its pods name now, however they have changed since it last asked', async () => {
  const { client, clientOf } = await testRegistry();
  await client.create(secrets, { metadata: { name: 'named' } }, inDefault);
  const containers = [{ name: 'a', image: 'x', envFrom: [{ secretRef: { name: 'named' } }] }];
  const make = (name: string, nodeName: string) => {
    // A decoy label named like the pod's nodeName field.
    const metadata = { name, labels: { nodeName: 'n3' } };
    return client.create(pods, { metadata, spec: { nodeName, containers, automountServiceAccountToken: false } }, inDefault);
  };
  const remove = (name: string) => client.delete(pods, name, { ...inDefault, gracePeriodSeconds: 0 });
  const mayRead = async (node: string) => {
    const agent = clientOf({ name: `system:node:${node}`, groups: ['system:nodes'] });
    return agent.get(secrets, 'named', inDefault).then(
      () => true,
      () => false,
    );
  };
  await make('p', 'n1');
  assert.equal([await mayRead('n1'), await mayRead('n2'), await mayRead('n3')], [true, false, false]);
  await remove('p');
  await make('p', 'n2');
  await client.patch(pods, 'p', 'merge', { metadata: { labels: { more: 'x' } } }, inDefault);
  assert.equal([await mayRead('n1'), await mayRead('n2')], [false, true]);
  await make('q', 'n2');
  await remove('q');
  assert.is(await mayRead('n2'), true);
  await remove('p');
  assert.is(await mayRead('n2'), false);
});

test('an agent reports on the volumes on its own disk and reads their PVCs, and no others', async () => {
  const { client, clientOf } = await testRegistry();
  const spec = { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], csi: localSource('a', 'n1') };
  await client.create(persistentVolumes, { metadata: { name: 'a' }, spec });
  const report = (node: string, subresource?: string) =>
    clientOf({ name: `system:node:${node}`, groups: ['system:nodes'] }).patch(
      persistentVolumes,
      'a',
      'merge',
      { status: { phase: 'Failed' } },
      subresource ? { subresource } : {},
    );
  assert.is((await report('n1', 'status')).status?.phase, 'Failed');
  assert.match((await failureOf(report('n2', 'status'))).message, /node "n2" can only update volumes on its own disk$/);
  assert.is((await failureOf(report('n1'))).code, 403);

  const claim = { volumeName: 'a', accessModes: spec.accessModes, resources: { requests: spec.capacity } };
  await client.create(persistentVolumeClaims, { metadata: { name: 'idle' }, spec: claim }, inDefault);
  const read = (node: string) =>
    clientOf({ name: `system:node:${node}`, groups: ['system:nodes'] }).get(persistentVolumeClaims, 'idle', inDefault);
  assert.is((await read('n1')).metadata.name, 'idle');
  assert.is((await failureOf(read('n2'))).code, 403);
});

test('an agent writes its own CSINode, and reads what the volumes of its pods need', async () => {
  const { client, clientOf } = await testRegistry();
  const agent = (node: string) => clientOf({ name: `system:node:${node}`, groups: ['system:nodes'] });
  const spec = { drivers: [] };
  assert.is((await agent('n1').create(csiNodes, { metadata: { name: 'n1' }, spec })).metadata.name, 'n1');
  const { message } = await failureOf(agent('n2').create(csiNodes, { metadata: { name: 'n3' }, spec }));
  assert.match(message, /can only access CSINode with the same name as the requesting node$/);
  assert.is((await failureOf(agent('n2').get(csiNodes, 'n1'))).code, 403);
  const attachment = { attacher: 'a.example.com', nodeName: 'n1', source: { persistentVolumeName: 'v' } };
  await client.create(volumeAttachments, { metadata: { name: 'a' }, spec: attachment });
  assert.is((await agent('n1').get(volumeAttachments, 'a')).spec?.nodeName, 'n1');
  assert.is((await failureOf(agent('n2').get(volumeAttachments, 'a'))).code, 403);
  await client.create(namespaces, { metadata: { name: 'storage' } });
  await client.create(secrets, { metadata: { name: 'key' } }, { namespace: 'storage' });
  const csi = { driver: 'a.example.com', volumeHandle: 'v', nodeStageSecretRef: { name: 'key', namespace: 'storage' } };
  const common = { accessModes: ['ReadWriteOnce'] };
  await client.create(persistentVolumes, { metadata: { name: 'v' }, spec: { ...common, capacity: { storage: '1Gi' }, csi } });
  const claim = { ...common, volumeName: 'v', storageClassName: '', resources: { requests: { storage: '1Gi' } } };
  await client.create(persistentVolumeClaims, { metadata: { name: 'c' }, spec: claim }, inDefault);
  const key = (node: string) => agent(node).get(secrets, 'key', { namespace: 'storage' });
  assert.is((await failureOf(key('n1'))).code, 403);
  const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }];
  const containers = [{ name: 'c', image: 'i' }];
  await client.create(pods, { metadata: { name: 'p' }, spec: { nodeName: 'n1', volumes, containers } }, inDefault);
  const bindTo = (namespace: string) =>
    client.patch(persistentVolumes, 'v', 'merge', { spec: { claimRef: { namespace, name: 'c' } } });
  await bindTo('storage');
  assert.is((await failureOf(key('n1'))).code, 403, "a PVC can name anyone's volume");
  await bindTo('default');
  assert.is((await key('n1')).metadata.name, 'key');
  assert.is((await failureOf(key('n2'))).code, 403);
});

test('an agent reads volumes of another node only while they move to its own', async () => {
  const { client, registry } = await testRegistry();
  for (const name of ['n1', 'n2', 'n3']) await client.create(nodes, { metadata: { name } });
  const metadata = { name: 'a', annotations: { 'kontiki.io/move-to': 'n2' } };
  const spec = { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], csi: localSource('a', 'n1') };
  await client.create(persistentVolumes, { metadata, spec });
  const request = async (from: string, to: string, path: string) => {
    const resolved = registry.context.table.find('', 'v1', 'nodes');
    const user = { name: `system:node:${from}`, groups: ['system:nodes'] };
    const options = { apiVersion: 'v1', kind: 'NodeProxyOptions', metadata: { name: to }, path };
    return registry.connect({ user, resolved, name: to, subresource: 'proxy' } as never, options).then(
      () => 'allowed',
      (error) => error.code,
    );
  };
  assert.is(await request('n2', 'n1', '/volumes/a/digests'), 'allowed');
  assert.is(await request('n2', 'n1', '/volumes/a/backup'), 403);
  assert.is(await request('n2', 'n1', '/volumes/b/digests'), 403);
  assert.is(await request('n2', 'n1', '/pods'), 403);
  assert.is(await request('n3', 'n1', '/volumes/a/digests'), 403);
  assert.is(await request('n2', 'n3', '/volumes/a/digests'), 403);
  for (const path of ['/volumes/a/stored', '/volumes/a/lineage'])
    assert.equal([await request('n3', 'n1', path), await request('n3', 'n2', path)], ['allowed', 403]);
});

test('a kubelet keeps the lease of its own node, and no other', async () => {
  const { clientOf } = await testRegistry();
  const kubelet = clientOf({ name: 'system:node:virtual', groups: ['system:nodes'] });
  const inLeases = { namespace: 'kube-node-lease' };
  const lease = (name: string) => ({ metadata: { name }, spec: { holderIdentity: name, leaseDurationSeconds: 40 } });
  const made = await kubelet.create(leases, lease('virtual'), inLeases);
  await kubelet.update(leases, { ...made, spec: { ...made.spec, renewTime: '2026-01-01T00:00:00.000000Z' } }, inLeases);
  assert.match((await failureOf(kubelet.create(leases, lease('n2'), inLeases))).message, /same name as the requesting node$/);
  assert.match((await failureOf(kubelet.create(leases, lease('virtual'), inDefault))).message, /leases in the "kube-node-lease"/);
});

test('an aggregation rule needs everything', async () => {
  const { client, clientOf } = await testRegistry();
  const rules = [{ apiGroups: [group], resources: ['clusterroles'], verbs: ['create'] }];
  await client.create(clusterRoles, { metadata: { name: 'maker' }, rules });
  await client.create(clusterRoleBindings, {
    metadata: { name: 'm' },
    roleRef: ref('ClusterRole', 'maker'),
    subjects: [user('alice')],
  });
  const gathers = { metadata: { name: 'all' }, aggregationRule: { clusterRoleSelectors: [{ matchLabels: { a: 'b' } }] } };
  const refused = await failureOf(clientOf(alice).create(clusterRoles, gathers));
  assert.is(
    refused.message,
    `clusterroles.${group} "all" is forbidden: must have cluster-admin privileges to use the aggregationRule`,
  );
  const admin = { ...systemUser, name: 'root' };
  await clientOf(admin).create(clusterRoles, gathers);
});

test('a binding keeps its role', async () => {
  const { client } = await testRegistry();
  await client.create(roleBindings, { metadata: { name: 'b' }, roleRef: ref('ClusterRole', 'view') }, inDefault);
  const refused = await failureOf(client.patch(roleBindings, 'b', 'merge', { roleRef: { name: 'edit' } }, inDefault));
  assert.is(refused.code, 422);
  assert.match(refused.message, /roleRef: Invalid value: .*: cannot change roleRef/);
});

test('default roles get back what they have lost, keep what was added, and may be left alone', async () => {
  const { client } = await testRegistry();
  const signal = AbortSignal.timeout(240_000);
  const view = await client.get(clusterRoles, 'view');
  assert.ok(view.rules?.some(({ resources }) => resources?.includes('pods')));
  const added = rule(['get'], ['extras']);
  await client.patch(clusterRoles, 'system:basic-user', 'merge', { rules: [added] });
  await client.patch(clusterRoles, 'system:discovery', 'merge', {
    metadata: { annotations: { [autoUpdateAnnotation]: 'false' } },
    rules: [],
  });
  await client.patch(clusterRoleBindings, 'system:basic-user', 'merge', { subjects: [user('alice')] });
  await client.delete(clusterRoles, 'edit');
  await reconcileDefaultRoles(client, signal);
  const basic = await client.get(clusterRoles, 'system:basic-user');
  assert.equal(basic.rules?.[0], added);
  assert.ok((basic.rules?.length ?? 0) > 1);
  assert.equal((await client.get(clusterRoles, 'system:discovery')).rules, []);
  const { subjects = [] } = await client.get(clusterRoleBindings, 'system:basic-user');
  assert.equal(
    subjects.map(({ name }) => name),
    ['alice', 'system:authenticated'],
  );
  const { resourceVersion } = await client.get(clusterRoles, 'edit').then(({ metadata }) => metadata);
  await reconcileDefaultRoles(client, signal);
  assert.is((await client.get(clusterRoles, 'edit')).metadata.resourceVersion, resourceVersion);
});

test('an agent sees the pods of its node: by a selector, or one by one', async () => {
  const { client, clientOf, authorizer } = await testRegistry();
  await client.create(
    pods,
    { metadata: { name: 'mine' }, spec: { nodeName: 'n1', containers: [{ name: 'c', image: 'c' }] } },
    inDefault,
  );
  await client.create(
    pods,
    { metadata: { name: 'other' }, spec: { nodeName: 'n2', containers: [{ name: 'c', image: 'c' }] } },
    inDefault,
  );
  const user = { name: 'system:node:n1', groups: ['system:nodes', 'system:authenticated'] };
  const agent = clientOf(user);
  const listed = await agent.list(pods, { fieldSelector: 'spec.nodeName=n1,metadata.namespace=default' });
  assert.equal(
    listed.items.map(({ metadata }) => metadata.name),
    ['mine'],
  );
  assert.is((await agent.get(pods, 'mine', inDefault)).spec?.nodeName, 'n1');
  for (const refused of [
    agent.list(pods),
    agent.list(pods, inDefault),
    agent.list(pods, { fieldSelector: 'spec.nodeName!=n1' }),
    agent.list(pods, { fieldSelector: 'spec.nodeName=n2' }),
    agent.list(pods, { fieldSelector: 'metadata.name=other' }),
    agent.get(pods, 'other', inDefault),
  ]) {
    assert.is((await failureOf(refused)).code, 403);
  }
  const request = { user, verb: 'watch', group: '', resource: 'pods', namespace: 'default' };
  assert.not(authorizer.decide({ ...request, name: 'other' }).allowed);
  assert.ok(authorizer.decide({ ...request, name: 'mine' }).allowed);
  const subjectAccessReviews = {
    group: 'authorization.k8s.io',
    version: 'v1',
    resource: 'subjectaccessreviews',
    kind: 'SubjectAccessReview',
    namespaced: false,
  };
  const review = await client.create(
    subjectAccessReviews as Resource,
    {
      metadata: { name: '' },
      spec: {
        ...{ user: user.name, groups: user.groups },
        resourceAttributes: {
          ...{ verb: 'list', resource: 'pods' },
          fieldSelector: { requirements: [{ key: 'spec.nodeName', operator: 'In', values: ['n1'] }] },
        },
      },
    } as never,
  );
  assert.ok((review as unknown as { status: { allowed: boolean } }).status.allowed);
});

test('anonymous users can read health, and agents keep the permissions in their table', async () => {
  const { authorizer, clientOf } = await testRegistry();
  const anonymous: User = { name: 'system:anonymous', groups: ['system:unauthenticated'] };
  const sees = (of: User, path: string) => authorizer.decidePath({ user: of, verb: 'get', path }).allowed;
  assert.ok(sees(anonymous, '/healthz') && sees(anonymous, '/version') && sees(anonymous, '/readyz'));
  assert.not(sees(anonymous, '/api') || sees(anonymous, '/metrics') || sees(anonymous, '/openid/v1/jwks'));
  const node: User = { name: 'system:node:a', groups: ['system:nodes', 'system:authenticated'] };
  assert.equal(
    [node, alice].map((of) => sees(of, '/kontiki/tag-digest')),
    [true, false],
    'only agents ask what a tag means',
  );
  assert.ok(sees(alice, '/api') && sees(alice, '/apis/apps/v1') && sees(alice, '/openapi/v3'));
  assert.not(sees(alice, '/metrics'));
  const agent = clientOf({ name: 'system:node:n1', groups: ['system:nodes', 'system:authenticated'] });
  assert.ok((await agent.list(runtimeClasses)).items, 'pods name them');
  assert.ok((await agent.list(services)).items);
  assert.is((await failureOf(agent.list(roles))).code, 403);
});

test.run();
