/** The objects that a new cluster starts with, and that bootstrapping is idempotent. */

import * as assert from 'uvu/assert';
import { bootstrapCluster } from '../../../src/api/bootstrap.ts';
import { isEstablished } from '../../../src/machinery/custom/definition.ts';
import { planStatus, takenNames } from '../../../src/machinery/custom/definition-status.ts';
import { defaultClassAnnotation, isDefaultClass } from '../../../src/machinery/objects/storage-classes.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { testRegistry } from './widgets.ts';

test('a new cluster has its namespaces, accounts, classes, the kubernetes service and its range', async () => {
  const { client, claims, store } = await testRegistry();
  const names = async (of: r.Resource) => (await client.list(of)).items.map(({ metadata }) => metadata.name);
  const four = ['default', 'kube-node-lease', 'kube-public', 'kube-system'];
  assert.equal(await names(r.namespaces as r.Resource), four);
  const accounts = (await client.list(r.serviceAccounts)).items.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  assert.equal(
    accounts,
    four.map((name) => `${name}/default`),
  );
  assert.equal(await names(r.priorityClasses as r.Resource), ['system-cluster-critical', 'system-node-critical']);
  const { spec } = await client.get(r.services, 'kubernetes', { namespace: 'default' });
  assert.equal([spec?.clusterIP, spec?.ports?.[0]?.port], [claims.apiAddress, 443]);
  const dns = await client.get(r.services, 'kube-dns', { namespace: 'kube-system' });
  assert.is(dns.spec?.clusterIP, claims.apiAddress.replace(/\.1$/, '.10'));
  const range = await client.get(r.serviceCidrs, 'kubernetes');
  assert.equal([range.spec?.cidrs, range.status?.conditions?.[0]?.status], [claims.cidrs, 'True']);
  const { revision } = store;
  await bootstrapCluster(client, claims, AbortSignal.timeout(240_000));
  assert.is(store.revision, revision);
});

test('bundled kinds are served at once: controllers have nothing to add to their CRDs', async () => {
  const { client, clock } = await testRegistry();
  const { items } = await client.list(r.customResourceDefinitions);
  assert.ok(items.length > 0);
  assert.equal(items.filter((definition) => !isEstablished(definition)).length, 0);
  const builtIn = { resources: new Set<string>(), kinds: new Set<string>() };
  for (const definition of items)
    assert.equal(planStatus(definition, takenNames(definition, items, builtIn), clock.wallMs() + 60_000), definition.status);
});

test('the class of local volumes is the default of the two, unless there is one, and is not forced on anybody', async () => {
  const { client, claims } = await testRegistry();
  const again = () => bootstrapCluster(client, claims, AbortSignal.timeout(240_000));
  const shown = async () =>
    (await client.list(r.storageClasses)).items.map(({ metadata }) => `${metadata.name} ${isDefaultClass({ metadata })}`);
  assert.equal(await shown(), ['local true', 'mirrored false']);
  await client.delete(r.storageClasses, 'local');
  await again();
  assert.equal(await shown(), ['mirrored false']);
  await client.delete(r.storageClasses, 'mirrored');
  // Like a cluster of an earlier release, with its own StorageClass.
  const metadata = { annotations: { 'kontiki.io/storage-class-made': null, 'kontiki.io/mirrored-class-made': null } };
  await client.patch(r.namespaces, 'kube-system', 'merge', { metadata });
  const own = { name: 'own', annotations: { [defaultClassAnnotation]: 'true' } };
  await client.create(r.storageClasses, { metadata: own, provisioner: 'example.com/disks' });
  await again();
  assert.equal(await shown(), ['local false', 'mirrored false', 'own true']);
});

const controllers = `
  attachdetach-controller certificate-controller clusterrole-aggregation-controller cronjob-controller daemon-set-controller
  deployment-controller device-taint-eviction-controller disruption-controller endpoint-controller endpointslice-controller endpointslicemirroring-controller
  ephemeral-volume-controller expand-controller generic-garbage-collector horizontal-pod-autoscaler job-controller
  legacy-service-account-token-cleaner namespace-controller node-controller persistent-volume-binder pod-garbage-collector
  pv-protection-controller pvc-protection-controller replicaset-controller replication-controller resource-claim-controller resourcequota-controller
  root-ca-cert-publisher route-controller selinux-warning-controller service-account-controller service-cidrs-controller
  service-controller statefulset-controller ttl-after-finished-controller ttl-controller validatingadmissionpolicy-status-controller
`;
const components = `
  cluster-admin system:basic-user system:discovery system:kube-controller-manager system:kube-dns system:kube-scheduler
  system:monitoring system:node system:node-proxier system:public-info-viewer system:service-account-issuer-discovery
  system:device-scheduler system:volume-scheduler
`;
const unbound = `
  admin edit view system:aggregate-to-admin system:aggregate-to-edit system:aggregate-to-view system:auth-delegator system:heapster
  system:aggregate-devices-to-edit system:aggregate-devices-to-view
  system:aggregate-images-to-edit system:aggregate-images-to-view
  system:aggregated-metrics-reader system:kube-aggregator system:kubelet-api-admin system:node-bootstrapper system:node-problem-detector
  system:persistent-volume-provisioner system:certificates.k8s.io:certificatesigningrequests:nodeclient
  system:certificates.k8s.io:certificatesigningrequests:selfnodeclient system:certificates.k8s.io:kube-apiserver-client-approver
  system:certificates.k8s.io:kube-apiserver-client-kubelet-approver system:certificates.k8s.io:kubelet-serving-approver
  system:certificates.k8s.io:legacy-unknown-approver system:aggregate-routes-to-edit kontiki:auditor
`;

test('a new cluster has the roles and bindings of Kubernetes 1.33', async () => {
  const { client } = await testRegistry();
  const words = (text: string) => text.trim().split(/\s+/);
  const names = async (of: r.Resource, namespace?: string) => {
    const { items } = await client.list(of, namespace ? { namespace } : {});
    return items.map(({ metadata }) => metadata.name).sort();
  };
  const bound = [...words(components), ...words(controllers).map((name) => `system:controller:${name}`)];
  assert.equal(await names(r.clusterRoleBindings as r.Resource), [...bound].sort());
  assert.equal(await names(r.clusterRoles as r.Resource), [...bound, ...words(unbound)].sort());
  const system = ['bootstrap-signer', 'cloud-provider', 'token-cleaner'].map((name) => `system:controller:${name}`);
  const locking = ['kube-controller-manager', 'kube-scheduler'].map((name) => `system::leader-locking-${name}`);
  const reader = 'extension-apiserver-authentication-reader';
  assert.equal(await names(r.roles as r.Resource, 'kube-system'), [reader, ...locking, ...system]);
  assert.equal(await names(r.roleBindings as r.Resource, 'kube-system'), [`system::${reader}`, ...locking, ...system]);
  assert.equal(await names(r.roles as r.Resource, 'kube-public'), system.slice(0, 1));
  const { subjects } = await client.get(r.roleBindings, 'system:controller:bootstrap-signer', { namespace: 'kube-public' });
  assert.equal(subjects, [{ kind: 'ServiceAccount', name: 'bootstrap-signer', namespace: 'kube-system' }]);
});

test('an upgrade adds no DRA permissions to edit', async () => {
  const { client, claims } = await testRegistry();
  const mine = async () =>
    (await client.get(r.clusterRoles, 'edit')).rules?.some(({ resources }) => resources?.includes('resourceclaims'));
  assert.ok(await mine());
  const name = 'system:aggregate-devices-to-edit';
  await client.delete(r.clusterRoles, name);
  await bootstrapCluster(client, claims, AbortSignal.timeout(240_000));
  const { items } = await client.list(r.clusterRoles);
  assert.not(items.some(({ metadata }) => metadata.name === name));
});

test.run();
