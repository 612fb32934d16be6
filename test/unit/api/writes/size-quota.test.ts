/** The quota of docs/user/quotas.md bounds a namespace, for every kind. */
import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { planQuota } from '../../../../src/controllers/resource-quota/plan.ts';
import { eventTrimming } from '../../../../src/daemon/leader/event-trimming.ts';
import { sizeQuotaStatus } from '../../../../src/daemon/leader/size-quota-status.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { ResourceQuota } from '../../../../src/machinery/kinds/kind-types.ts';
import { stateBytesQuota } from '../../../../src/machinery/pods/quota-usage.ts';
import { groupOf } from '../../../../src/machinery/resources/kind.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { quantityValue } from '../../../../src/machinery/values/quantity.ts';
import { StatusError } from '../../../../src/machinery/values/status.ts';
import { countedSize } from '../../../../src/store/counted-size.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import type { Fields, Loose } from '../admission-objects.ts';
import { examples, podTemplate } from '../kinds/examples.ts';
import { isStored } from '../kinds/support.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';
import { failureOf } from '../widgets.ts';

const manual = readFileSync(new URL('../../../../docs/user/quotas.md', import.meta.url), 'utf8');
const quota = [...manual.matchAll(/```yaml\n(.*?)```/gs)]
  .map(([, yaml]) => parse(yaml!))
  .find(({ kind }) => kind === 'ResourceQuota');
const quotaBytes = quantityValue(quota.spec.hard[stateBytesQuota]);
const { namespace } = quota.metadata;
const inside = { namespace };
const annotations = { note: 'x'.repeat(200_000) };

const listeners = [{ name: 'web', port: 80, protocol: 'HTTP' }];
const rules = [{ backendRefs: [{ name: 'web', port: 80 }] }];
const ingressRoute = { spec: { routes: [{ kind: 'Rule', match: 'Host(`a.test`)' }] } };
const service = { group: '', kind: 'Service', name: 'web' };

/** For kinds that `examples` lacks, or has for another namespace. */
const fieldsByResource: Record<string, Fields> = {
  '/events': { involvedObject: inside },
  'events.k8s.io/events': {
    ...{ regarding: inside, eventTime: '2030-01-01T00:00:00.000000Z', type: 'Normal' },
    ...{ reportingController: 'example.com/a', reportingInstance: 'a', action: 'A', reason: 'A' },
  },
  'gateway.networking.k8s.io/backendtlspolicies': {
    spec: { targetRefs: [service], validation: { hostname: 'a.test', wellKnownCACertificates: 'System' } },
  },
  'gateway.networking.k8s.io/gateways': { spec: { gatewayClassName: 'a', listeners } },
  'gateway.networking.k8s.io/listenersets': { spec: { parentRef: { name: 'a' }, listeners } },
  'gateway.networking.k8s.io/referencegrants': { spec: { from: [{ group: '', kind: 'Pod', namespace }], to: [service] } },
  'gateway.networking.k8s.io/tcproutes': { spec: { rules } },
  'gateway.networking.k8s.io/tlsroutes': { spec: { hostnames: ['a.test'], rules } },
  'gateway.networking.k8s.io/udproutes': { spec: { rules } },
  'snapshot.storage.k8s.io/volumesnapshots': { spec: { source: { persistentVolumeClaimName: 'a' } } },
  'traefik.io/ingressroutes': ingressRoute,
  'traefik.containo.us/ingressroutes': ingressRoute,
};

let served: ListeningApi;
const user = () => served.api.client({ name: 'editor', groups: ['system:masters'] });
const controller = () => served.api.client();

function storedBytes(prefix = '/registry/'): number {
  const own = served.store.list(prefix).records.filter(({ key }) => key.split('/')[4] === namespace && key.split('/')[5]);
  return own.reduce((sum, record) => sum + countedSize(record), 0);
}

/** Repeats the write until the quota refuses it. */
async function untilRefused(write: (count: number) => Promise<unknown>, what = ''): Promise<number> {
  for (let count = 0; count < 100; count++) {
    try {
      await write(count);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      assert.match(error.message, stateBytesQuota, `${what}: ${error.message}`);
      assert.is(error.code, 403);
      return count;
    }
  }
  throw new Error(`${what} is never refused`);
}

const createLarge = (resource: r.Resource, fields: Fields = {}, client = user()) =>
  client.create(
    resource,
    { ...structuredClone(fields), metadata: { ...fields.metadata, generateName: 'a-', annotations } },
    inside,
  );

test.before.each(async () => {
  served = await listeningApi({ kinds });
  await controller().create(r.namespaces, { metadata: { name: namespace } });
  await controller().create(r.serviceAccounts, { metadata: { name: 'default' } }, inside);
  const hard = Object.fromEntries(Object.entries(quota.spec.hard).map(([name, amount]) => [name, String(amount)]));
  await controller().create(r.resourceQuotas, { ...quota, spec: { hard } }, inside);
});
test.after.each(() => served.close());

test('every namespaced kind is refused at the quota, in each of its groups, also when a controller creates it', async () => {
  const filler = { metadata: { generateName: 'filler-' }, data: { text: 'x'.repeat(500_000) } };
  while (storedBytes() < quotaBytes - 900_000) await user().create(r.configMaps, structuredClone(filler), inside);

  // Only administrators write quotas.
  const stored = served.api.kinds().filter((kind) => kind.namespaced && isStored(kind) && kind.kind !== 'ResourceQuota');
  assert.ok(stored.some(({ kind }) => kind === 'IngressRoute'));

  for (const kind of stored) {
    for (const [group, [version]] of Map.groupBy(kind.versions, (each) => groupOf(kind, each))) {
      // The former group of some kinds takes other fields, and stores under the same keys.
      if (group === 'extensions') continue;

      const resource = { group, version: version!.name, resource: kind.plural, kind: kind.kind, namespaced: true };
      const name = `${group}/${kind.plural}`;
      const fields = fieldsByResource[name] ?? examples[kind.kind]?.fields ?? { spec: {} };
      const accepted = await untilRefused((count) => createLarge(resource, fields, count % 2 ? controller() : user()), name);
      assert.ok(accepted > 0, name);
      await untilRefused(() => createLarge(resource, fields, controller()), name);
      assert.ok(storedBytes() <= (['Event', 'Endpoints', 'EndpointSlice'].includes(kind.kind) ? 1.5 : 1) * quotaBytes, name);

      const created = served.store.list('/registry/').records.filter(({ key }) => key.includes(`/${namespace}/a-`));
      await served.store.write({ conditions: [], operations: created.map(({ key }) => ({ type: 'delete', key })) });
    }
  }
});

test('simultaneous writes do not exceed the quota, and other namespaces are not affected', async () => {
  await Promise.allSettled(Array.from({ length: 60 }, () => createLarge(r.leases)));
  assert.ok(storedBytes() <= quotaBytes);
  await user().create(r.leases, { metadata: { name: 'a', annotations } }, { namespace: 'default' });
});

test('at the quota, workloads get their upkeep up to the bound, and everything can be deleted', async () => {
  const pod = { metadata: { name: 'web', finalizers: ['example.com/hold'] }, spec: podTemplate().spec };
  await user().create(r.pods, pod, inside);
  await untilRefused(() => createLarge(r.leases));
  await untilRefused(() => createLarge(r.events, { involvedObject: inside }));

  await untilRefused(() => user().patch(r.pods, 'web', 'merge', { metadata: { annotations } }, inside));
  await user().patch(r.pods, 'web', 'merge', { metadata: { labels: { small: 'edit' } } }, inside);
  const slice = await createLarge(r.endpointSlices, { addressType: 'IPv4' }, controller());
  await controller().delete(r.endpointSlices, slice.metadata.name, inside);

  const ofStatus = { ...inside, subresource: 'status' };
  const setStatus = (bytes: number) =>
    controller().patch(r.pods, 'web', 'merge', { status: { message: 'x'.repeat(bytes) } }, ofStatus);
  const leases = await controller().list(r.leases, inside);
  for (const { metadata } of leases.items.slice(0, 3)) {
    await controller().patch(r.leases, metadata.name, 'merge', { spec: { holderIdentity: 'x'.repeat(1_200_000) } }, inside);
  }
  assert.ok((await untilRefused((count) => setStatus(count * 100_000))) > 2);
  assert.ok(storedBytes() <= 2 * quotaBytes);

  await user().patch(r.resourceQuotas, quota.metadata.name, 'merge', { spec: { hard: { [stateBytesQuota]: '1' } } }, inside);
  await user().delete(r.pods, 'web', inside);
  await setStatus(2_000_000);
  await user().patch(r.pods, 'web', 'merge', { metadata: { finalizers: null } }, inside);
  assert.is((await failureOf(user().get(r.pods, 'web', inside))).code, 404);
});

test("old Events give way to new ones, and leave the namespace's quota to other objects", async () => {
  const { store, api } = served;
  const clock = new ManualClock();
  const trimming = eventTrimming({ store, sizes: api.sizes, clock, logger: silentLogger });
  const record = (name: string) => user().create(r.events, { metadata: { name, annotations }, involvedObject: inside }, inside);
  trimming.start();
  for (let count = 0; count < 50; count++) {
    await record(`e${count}`);
    await clock.advance(0);
  }
  await trimming.stop();

  assert.ok(storedBytes('/registry/core/events/') <= quotaBytes / 2);
  assert.is((await failureOf(user().get(r.events, 'e0', inside))).code, 404);
  await user().get(r.events, 'e49', inside);
  assert.ok((await untilRefused(() => createLarge(r.leases))) >= 40);
});

test("the quota's status shows the size, and the controller keeps it", async () => {
  const { store, api } = served;
  await createLarge(r.leases);
  const clock = new ManualClock();
  const task = sizeQuotaStatus({ store, sizes: api.sizes, client: controller(), clock, logger: silentLogger });
  task.start();
  await clock.advance(90_000);
  const { revision } = store;
  await clock.advance(90_000);
  await task.stop();
  assert.is(store.revision, revision);

  const shown = (await user().get(r.resourceQuotas, quota.metadata.name, inside)) as ResourceQuota;
  const used = shown.status?.used?.[stateBytesQuota] ?? '0';
  assert.is(quantityValue(used), Math.ceil(storedBytes() / 1024) * 1024);
  assert.is(planQuota(shown, () => [], 0).status.used[stateBytesQuota], used);
});

test('a quota with scopes cannot limit the size', async () => {
  const scoped: Loose = {
    ...quota,
    metadata: { name: 'scoped' },
    spec: { scopes: ['BestEffort'], hard: { [stateBytesQuota]: '1Mi' } },
  };
  assert.is((await failureOf(user().create(r.resourceQuotas, scoped, inside))).code, 422);
});

test.run();
