import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import type { Change } from '../../../../src/machinery/client/informer.ts';
import { OptionalInformer } from '../../../../src/machinery/client/optional-informer.ts';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import { configMaps } from '../../../../src/machinery/resources/resources.ts';
import { notFound, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { bareTestClient } from '../../api/test-client.ts';

test('a kind that stays undefined is reported once, and again when it appears', async () => {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const client = await bareTestClient({ namespaces: ['n'] });
  await client.create(configMaps, { metadata: { name: 'a' } }, { namespace: 'n' });
  let requests = 0;
  client.intercept = () => {
    if (++requests <= 5) throw notFound(configMaps, '');
  };
  const reported: number[] = [];
  const onChange = () => reported.push(requests);
  const informer = new OptionalInformer({ client, resource: configMaps, clock, random, logger: silentLogger, onChange });
  const ended = informer.start(stop.signal);
  await clock.until(() => requests === 5, 'five attempts');
  assert.equal([informer.isKnown, reported], [true, [1]]);
  await clock.until(() => informer.list().length === 1, 'the list');
  assert.ok(reported.length > 1);
  stop.abort(new Error('over'));
  await ended;
});

test('a deleted CRD causes few requests and no warnings, and is found when it is back', async () => {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const client = await bareTestClient({ namespaces: ['n'] });
  let warnings = 0;
  const logger = { ...silentLogger, warn: () => void warnings++ };
  const informer = new OptionalInformer({ client, resource: configMaps, clock, random, logger, onChange: () => undefined });
  const ended = informer.start(stop.signal);
  await clock.until(() => informer.isKnown, 'the list');

  client.hold(configMaps);
  await client.create(configMaps, { metadata: { name: 'a' } }, { namespace: 'n' });
  let requests = 0;
  client.intercept = () => {
    requests++;
    throw notFound(configMaps, '');
  };
  client.compact();
  client.release(configMaps);
  await clock.advance(10 * 60_000);
  assert.ok(requests > 10 && requests < 40, `${requests} requests`);
  assert.is(warnings, 0);

  client.intercept = () => undefined;
  await clock.until(() => informer.list().length === 1, 'the new object');
  stop.abort(new Error('over'));
  await ended;
});

test('the objects of a deleted CRD are gone, even if the watch has missed their deletion', async () => {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const client = await bareTestClient({ namespaces: ['n'] });
  await client.create(configMaps, { metadata: { name: 'a' } }, { namespace: 'n' });
  const counts: number[] = [];
  const onChange = () => void counts.push(informer.list().length);
  const informer = new OptionalInformer({ client, resource: configMaps, clock, random, logger: silentLogger, onChange });
  const ended = informer.start(stop.signal);
  await clock.until(() => counts.at(-1) === 1, 'the list');

  client.hold(configMaps);
  await client.delete(configMaps, 'a', { namespace: 'n' });
  let failure = serviceUnavailable('no quorum');
  client.intercept = () => {
    throw failure;
  };
  client.compact();
  client.release(configMaps);
  await clock.advance(60_000);
  assert.is(counts.at(-1), 1, 'another error says nothing about them');

  failure = notFound(configMaps, '');
  await clock.advance(60_000);
  assert.is(counts.at(-1), 0);
  stop.abort(new Error('over'));
  await ended;
});

test('a CRD that appears ends the backoff, whether it is new or reinstalled', async () => {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const client = await bareTestClient({ namespaces: ['n'] });
  let notify = (_: Change<KubeObject>): void => undefined;
  const definitions = {
    onChange(listener: typeof notify) {
      notify = listener;
    },
  };
  const options = { client, resource: configMaps, clock, random, logger: silentLogger, definitions };
  const informer = new OptionalInformer({ ...options, onChange: () => undefined });
  let ended: Promise<void> | undefined;

  for (const name of ['new', 'reinstalled']) {
    client.intercept = () => undefined;
    client.hold(configMaps);
    await client.create(configMaps, { metadata: { name } }, { namespace: 'n' });
    client.intercept = () => {
      throw notFound(configMaps, '');
    };
    client.compact();
    client.release(configMaps);
    ended ??= informer.start(stop.signal);
    await clock.advance(10.5 * 60_000);
    assert.not.ok(informer.get('n', name));

    // The API server serves the kind a moment after the event.
    notify({ type: 'added', object: { metadata: { name: `${configMaps.resource}.${configMaps.group}` } } as KubeObject });
    await clock.advance(10);
    client.intercept = () => undefined;
    const sinceMs = clock.monotonicMs();
    await clock.until(() => informer.get('n', name) !== undefined, name);
    assert.ok(clock.monotonicMs() - sinceMs < 3_000, name);
  }
  stop.abort(new Error('over'));
  await ended;
});

test.run();
