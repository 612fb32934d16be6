/** How a node's agent watches policies and remote pods, against a full API server. */
import { isDeepStrictEqual } from 'node:util';
import * as assert from 'uvu/assert';
import { abortable } from '../../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import { createHttpClient } from '../../../../src/machinery/client/http-client.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { namespaces, networkPolicies, pods, serviceAccounts } from '../../../../src/machinery/resources/resources.ts';
import type { PodIsolation } from '../../../../src/network/pod/types.ts';
import { lingerMs, namespacesMax } from '../../../../src/network/policies/peer-pods.ts';
import { PolicyEnforcer } from '../../../../src/network/policies/policy-enforcer.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../../api/listening.ts';
import { failureOf } from '../../api/widgets.ts';

const test = suite<{ api: ListeningApi; stop: AbortController }>('policy enforcer');
const inDefault = { namespace: 'default' };
const secret = 'opensesame';

test.before.each(async (context) => {
  context.api = await listeningApi();
  context.stop = new AbortController();
});
test.after.each(async ({ api, stop }) => {
  stop.abort(new Error('over'));
  await api.close();
});

async function clientsOf({ port, issuer, admin }: ListeningApi) {
  const url = `https://127.0.0.1:${port}`;
  const agent = await issuer.issue('CN=system:node:n1, O=system:nodes');
  const { ca } = issuer;
  return { admin: createHttpClient({ url, ca, ...admin }), agent: createHttpClient({ url, ca, ...agent }) };
}

const podOf = (name: string, nodeName: string): Partial<Pod> & { metadata: { name: string } } => ({
  metadata: { name, labels: { app: name }, annotations: { secret } },
  spec: {
    nodeName,
    containers: [{ name: 'c', image: 'c', env: [{ name: 'SECRET', value: secret }], ports: [{ containerPort: 80 }] }],
  },
});

test('an agent sees where the pods of others are and how they are labelled, and no more', async ({ api }) => {
  const { admin, agent } = await clientsOf(api);
  await admin.create(pods, podOf('other', 'n2'), inDefault);
  await admin.patch(pods, 'other', 'merge', { status: { podIP: '10.42.2.2' } }, { ...inDefault, subresource: 'status' });
  assert.is((await failureOf(agent.list(pods))).code, 403);
  const { items, resourceVersion } = await agent.list(pods, { networkOnly: true });
  assert.is(items[0]?.status?.podIP, '10.42.2.2');
  assert.equal(items[0]?.metadata.labels, { app: 'other' });
  assert.is(items[0]?.spec?.containers[0]?.ports?.[0]?.containerPort, 80);
  await admin.patch(pods, 'other', 'merge', { metadata: { labels: { tier: 'db' } } }, inDefault);
  const watch = agent.watch(pods, { networkOnly: true, resourceVersion, signal: AbortSignal.timeout(240_000) });
  const { value } = await watch[Symbol.asyncIterator]().next();
  assert.equal(value.object.metadata.labels, { app: 'other', tier: 'db' });
  assert.not.match(JSON.stringify([items, value]), secret);
});

test('policies are in force before a pod may start, and track remote changes', async ({ api, stop }) => {
  const { admin, agent } = await clientsOf(api);
  const applied: (readonly PodIsolation[])[] = [];
  let onApplied = () => {};
  const peersOf = (isolations: readonly PodIsolation[] | undefined) =>
    isolations?.[0]?.ingress?.flatMap(({ pods: group }) => group?.ips ?? []);
  const enforcer = new PolicyEnforcer({
    client: agent,
    network: {
      setPolicies: async (isolations) => {
        applied.push(isolations);
        onApplied();
      },
    },
    nodeName: 'n1',
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    signal: stop.signal,
    retry: () => assert.ok(stop.signal.aborted),
  });
  const watching = enforcer.follow();
  await enforcer.start();
  assert.equal(applied, [[]]);

  const from = [{ podSelector: { matchLabels: { app: 'friend' } } }];
  const spec = { podSelector: { matchLabels: { app: 'mine' } }, policyTypes: ['Ingress'], ingress: [{ from }] };
  await admin.create(networkPolicies, { metadata: { name: 'friends' }, spec } as never, inDefault);
  const mine = await admin.create(pods, podOf('mine', 'n1'), inDefault);
  await enforcer.admit(mine, ['10.42.1.2']);
  assert.equal(
    applied.at(-1)?.map(({ ip }) => ip),
    ['10.42.1.2'],
  );
  assert.equal(peersOf(applied.at(-1)), []);

  const friendSeen = new Promise<void>((resolve) => {
    onApplied = () => peersOf(applied.at(-1))?.includes('10.42.2.3') && resolve();
  });
  await admin.create(pods, podOf('friend', 'n2'), inDefault);
  await admin.patch(pods, 'friend', 'merge', { status: { podIP: '10.42.2.3' } }, { ...inDefault, subresource: 'status' });
  await friendSeen;

  const writes = applied.length;
  const friendGone = new Promise<void>((resolve) => {
    onApplied = () => peersOf(applied.at(-1))?.length === 0 && resolve();
  });
  await admin.create(pods, podOf('stranger', 'n2'), inDefault);
  await admin.patch(pods, 'stranger', 'merge', { status: { podIP: '10.42.2.4' } }, { ...inDefault, subresource: 'status' });
  await admin.patch(pods, 'friend', 'merge', { metadata: { labels: { app: 'former' } } }, inDefault);
  await friendGone;
  assert.is(applied.length, writes + 1, 'a pod that no policy names causes no write');
  stop.abort(new Error('over'));
  await watching;
});

test('an agent that may not read the policies does not start, and removes no rule', async ({ api, stop }) => {
  const stranger = await api.issuer.issue('CN=stranger');
  const enforcer = new PolicyEnforcer({
    client: createHttpClient({ url: `https://127.0.0.1:${api.port}`, ca: api.issuer.ca, ...stranger }),
    network: { setPolicies: async () => assert.unreachable() },
    ...{ nodeName: 'n1', clock: systemClock, random: systemRandom, logger: silentLogger, signal: stop.signal },
    retry: () => undefined,
  });
  assert.is((await failureOf(enforcer.start())).code, 403);
});

test('a pod that overtakes a policy made before it is isolated from the start', async ({ api, stop }) => {
  const { admin, agent } = await clientsOf(api);
  let applied: readonly PodIsolation[] = [];
  async function* silent(_: unknown, { signal }: { signal: AbortSignal }): AsyncGenerator<never> {
    await abortable(new Promise(() => {}), signal);
  }
  const enforcer = new PolicyEnforcer({
    // Its watches are slow.
    client: new Proxy(agent, {
      get: (target, name) => (name === 'watch' ? silent : Reflect.get(target, name).bind(target)),
    }),
    network: {
      setPolicies: async (isolations) => {
        applied = isolations;
      },
    },
    ...{ nodeName: 'n1', clock: systemClock, random: systemRandom, logger: silentLogger, signal: stop.signal },
    retry: () => assert.ok(stop.signal.aborted),
  });
  void enforcer.follow();
  await enforcer.start();
  const spec = { podSelector: {}, policyTypes: ['Ingress'] };
  await admin.create(networkPolicies, { metadata: { name: 'nobody' }, spec } as never, inDefault);
  await enforcer.admit(await admin.create(pods, podOf('mine', 'n1'), inDefault), ['10.42.1.2']);
  assert.equal(
    applied.map(({ ip, ingress }) => [ip, ingress]),
    [['10.42.1.2', []]],
  );
});

/** An enforcer on n1, with the namespaces whose pods it watches ('*' for all), and the peers of its first pod. */
async function observed(api: ListeningApi, signal: AbortSignal) {
  const { admin, agent } = await clientsOf(api);
  const watched: string[] = [];
  let peers: string[] | undefined;
  let onChange = () => {};
  const reads: Pick<Client, 'list' | 'watch'> = {
    list: agent.list.bind(agent),
    async *watch(resource, options) {
      const name = resource.resource === 'pods' && !options.fieldSelector ? (options.namespace ?? '*') : undefined;
      if (name) watched.push(name);
      onChange();
      try {
        yield* agent.watch(resource, options);
      } finally {
        if (name) watched.splice(watched.indexOf(name), 1);
        onChange();
      }
    },
  };
  const setPolicies = async ([first]: readonly PodIsolation[]) => {
    peers = first?.ingress?.flatMap(({ pods: group }) => group?.ips ?? []);
    onChange();
  };
  const clock = new ManualClock();
  const options = {
    client: reads as Client,
    network: { setPolicies },
    nodeName: 'n1',
    clock,
    random: systemRandom,
    logger: silentLogger,
    signal,
  };
  const enforcer = new PolicyEnforcer({ ...options, retry: () => assert.ok(signal.aborted) });
  void enforcer.follow();
  await enforcer.start();
  return {
    ...{ admin, enforcer, clock },
    now: () => ({ watched: watched.toSorted(), peers }),
    until(wanted: { watched: string[]; peers: string[] | undefined }) {
      return new Promise<void>((resolve) => {
        onChange = () => isDeepStrictEqual(this.now(), wanted) && resolve();
        onChange();
      });
    },
    async run(namespace: string, name: string, nodeName: string, podIP: string) {
      await admin.create(pods, podOf(name, nodeName), { namespace });
      return admin.patch(pods, name, 'merge', { status: { podIP } }, { namespace, subresource: 'status' });
    },
    async addNamespace(name: string, labels = {}) {
      await admin.create(namespaces, { metadata: { name, labels } });
      await admin.create(serviceAccounts, { metadata: { name: 'default' } }, { namespace: name });
    },
    allow(app: string, from: object[]) {
      const spec = { podSelector: { matchLabels: { app } }, policyTypes: ['Ingress'], ingress: [{ from }] };
      return admin.create(networkPolicies, { metadata: { name: app }, spec } as never, inDefault);
    },
  };
}

test("a node watches only the namespaces that its own pods' policies select", async ({ api, stop }) => {
  const node = await observed(api, stop.signal);
  const { admin, enforcer, clock } = node;
  await node.addNamespace('shop');
  await node.run('shop', 'customer', 'n2', '10.42.2.2');
  await node.run('default', 'neighbour', 'n2', '10.42.2.3');
  await node.allow('elsewhere', [{ namespaceSelector: {} }]);
  await node.allow('db', [
    { podSelector: { matchLabels: { app: 'neighbour' } } },
    { namespaceSelector: { matchLabels: { trusted: 'yes' } } },
  ]);
  await enforcer.admit(await node.run('default', 'mine', 'n1', '10.42.1.2'), ['10.42.1.2']);
  assert.equal(node.now(), { watched: [], peers: undefined }, 'no policy selects its pod');

  await admin.patch(pods, 'mine', 'merge', { metadata: { labels: { app: 'db' } } }, inDefault);
  await node.until({ watched: ['default'], peers: ['10.42.2.3'] });
  await admin.patch(namespaces, 'shop', 'merge', { metadata: { labels: { trusted: 'yes' } } });
  await node.until({ watched: ['default', 'shop'], peers: ['10.42.2.3', '10.42.2.2'] });

  await admin.patch(namespaces, 'shop', 'merge', { metadata: { labels: { trusted: 'no' } } });
  await node.until({ watched: ['default', 'shop'], peers: ['10.42.2.3'] });
  await admin.delete(pods, 'customer', { namespace: 'shop', gracePeriodSeconds: 0 });
  await node.run('shop', 'next', 'n2', '10.42.2.4');
  await admin.patch(namespaces, 'shop', 'merge', { metadata: { labels: { trusted: 'yes' } } });
  await node.until({ watched: ['default', 'shop'], peers: ['10.42.2.3', '10.42.2.4'] });
  await clock.advance(lingerMs);
  await node.run('shop', 'later', 'n2', '10.42.2.5');
  await node.until({ watched: ['default', 'shop'], peers: ['10.42.2.3', '10.42.2.4', '10.42.2.5'] });

  await admin.patch(pods, 'mine', 'merge', { metadata: { labels: { app: 'mine' } } }, inDefault);
  await node.until({ watched: ['default', 'shop'], peers: undefined });
  await clock.advance(lingerMs);
  await node.until({ watched: [], peers: undefined });
});

test('one watch replaces many, and a pod starts with the peers from all of them', async ({ api, stop }) => {
  const node = await observed(api, stop.signal);
  const peers: string[] = [];
  for (let number = 0; number <= namespacesMax; number++) {
    await node.addNamespace(`team-${number}`, { trusted: 'yes' });
    peers.push(`10.42.2.${number + 2}`);
    await node.run(`team-${number}`, 'client', 'n2', peers[number]!);
  }
  await node.allow('mine', [{ namespaceSelector: { matchLabels: { trusted: 'yes' } } }]);
  await node.enforcer.admit(await node.admin.create(pods, podOf('mine', 'n1'), inDefault), ['10.42.1.2']);
  assert.equal(node.now().peers, peers);
  await node.until({ watched: ['*'], peers });
  await node.admin.patch(namespaces, 'team-0', 'merge', { metadata: { labels: { trusted: 'no' } } });
  await node.until({ watched: ['*'], peers: peers.slice(1) });
  await node.clock.advance(lingerMs);
  assert.equal(node.now().watched, ['*'], 'fewer namespaces need no lists');
});

test.run();
