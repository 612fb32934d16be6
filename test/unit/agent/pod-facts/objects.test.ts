import * as assert from 'uvu/assert';
import { Objects, type ObjectsOptions } from '../../../../src/agent/pod-facts/objects.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { configMaps } from '../../../../src/machinery/resources/resources.ts';
import { forbidden } from '../../../../src/machinery/values/status.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testRegistry } from '../../api/widgets.ts';

test('the watch of the certificate that every pod has waits for the next pod of its namespace; others end', async () => {
  const { client } = await testRegistry({ namespaces: ['a', 'b'] });
  const lists: string[] = [];
  const list = client.list.bind(client);
  client.list = (resource, options) => {
    lists.push(`${options?.namespace}/${options?.fieldSelector?.replace('metadata.name=', '')}`);
    return list(resource, options);
  };
  const stopping = new AbortController();
  const { signal } = stopping;
  const objects = new Objects({ client, clock: systemClock, random: systemRandom, logger: silentLogger, signal });
  const names = ['kube-root-ca.crt', 'settings'];
  const volumes = names.map((name) => ({ name, configMap: { name } }));
  const runPod = async (namespace: string) => {
    const held = objects.hold(
      { metadata: { name: 'pod', namespace }, spec: { containers: [], volumes } } as unknown as Pod,
      () => {},
    );
    await held.synced(signal);
    const found = names.map((name) => held.configMap(name)?.data?.text);
    held.release();
    return found;
  };
  for (const namespace of ['a', 'b']) {
    for (const name of names)
      await client.create(configMaps, { metadata: { name }, data: { text: `${name} of ${namespace}` } }, { namespace });
  }
  try {
    for (const _ of [1, 2]) assert.equal(await runPod('a'), ['kube-root-ca.crt of a', 'settings of a']);
    assert.equal(lists.splice(0), ['a/kube-root-ca.crt', 'a/settings', 'a/settings']);
    for (const namespace of ['b', 'a']) await runPod(namespace);
    assert.equal(lists, ['b/kube-root-ca.crt', 'b/settings', 'a/kube-root-ca.crt', 'a/settings'], 'only one waits');
  } finally {
    stopping.abort();
  }
});

test('a pod does not wait out the back-off of a watch that was forbidden while no pod on the node needed it', async () => {
  const { client } = await testRegistry({ namespaces: ['a', 'b'] });
  await client.create(configMaps, { metadata: { name: 'kube-root-ca.crt' }, data: { text: 'yes' } }, { namespace: 'a' });
  const list = client.list.bind(client);
  client.list = async () => {
    throw forbidden(configMaps, '', 'no pod of the node needs it');
  };
  const stopping = new AbortController();
  const { signal } = stopping;
  const objects = new Objects({ client, clock: new ManualClock(), random: systemRandom, logger: silentLogger, signal });
  const volumes = [{ name: 'certificate', configMap: { name: 'kube-root-ca.crt' } }];
  const pod = { metadata: { name: 'pod', namespace: 'a' }, spec: { containers: [], volumes } } as unknown as Pod;
  const moved = objects.hold(pod, () => {});
  await settle();
  moved.release();
  client.list = list;
  const next = objects.hold(pod, () => {});
  try {
    await settle();
    assert.is(next.configMap('kube-root-ca.crt')?.data?.text, 'yes');
  } finally {
    stopping.abort();
  }
});

test('that watch is not restarted while no pod needs it: the node may no longer read the object', async () => {
  const { client: api } = await testRegistry({ namespaces: ['a', 'b'] });
  await api.create(configMaps, { metadata: { name: 'kube-root-ca.crt' } }, { namespace: 'a' });
  const [clock, stopping, broken] = [new ManualClock(), new AbortController(), Promise.withResolvers<void>()];
  const requests: string[] = [];
  const client: ObjectsOptions['client'] = {
    list: (resource, options) => {
      requests.push('list');
      return api.list(resource, options);
    },
    async *watch() {
      requests.push('watch');
      await broken.promise;
      yield* [];
    },
  };
  const objects = new Objects({ client, clock, random: systemRandom, logger: silentLogger, signal: stopping.signal });
  const held = objects.holdOne(configMaps, 'a', 'kube-root-ca.crt', () => {});
  await held.synced(stopping.signal);
  await settle();
  held.release();
  broken.resolve();
  await clock.advance(20_000);
  stopping.abort();
  assert.equal(requests, ['list', 'watch']);
});

test('a name that no object can have is missing, and reaches no selector or shared watch', async () => {
  const client = { list: () => assert.unreachable('it was listed'), watch: () => assert.unreachable('it was watched') };
  const objects = new Objects({ client: client as never, clock: new ManualClock(), random: systemRandom, logger: silentLogger });

  for (const name of ['a/b', 'a,b', 'real,metadata.namespace=a', 'x'.repeat(20_000)]) {
    const spec = { containers: [], volumes: [{ name: 'a', configMap: { name } }], imagePullSecrets: [{ name }] };
    const held = objects.hold({ metadata: { name: 'pod', namespace: 'a' }, spec } as unknown as Pod, () => {});
    const one = objects.holdOne(configMaps, 'a', name, () => {});
    try {
      assert.equal([held.configMap(name), held.secret(name), one.get(), one.isSynced()], [undefined, undefined, undefined, true]);
    } finally {
      for (const each of [held, one]) each.release();
    }
  }
});

test.run();
