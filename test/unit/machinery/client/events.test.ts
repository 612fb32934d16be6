import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import { EventRecorder } from '../../../../src/machinery/client/events.ts';
import { findingOn } from '../../../../src/machinery/diagnosis/findings.ts';
import { events } from '../../../../src/machinery/resources/resources.ts';
import { forbidden, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';

const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web', namespace: 'n', uid: 'u', resourceVersion: '3' } };

async function setUp() {
  const clock = new ManualClock();
  const client = await testClient({ namespaces: ['n'] });
  const recorder = new EventRecorder({ client, component: 'test', host: 'machine', clock, logger: silentLogger });
  return { clock, client, recorder };
}

test('an event has its object, reason, source and time', async () => {
  const { client, recorder } = await setUp();
  recorder.record(pod, 'Warning', 'BackOff', 'restarting', 'spec.containers{web}');
  await recorder.flush();
  const [event] = client.all(events, 'n');
  assert.equal(event?.involvedObject, {
    apiVersion: 'v1',
    kind: 'Pod',
    name: 'web',
    namespace: 'n',
    uid: 'u',
    resourceVersion: '3',
    fieldPath: 'spec.containers{web}',
  });
  assert.equal(event?.source, { component: 'test', host: 'machine' });
  assert.equal([event?.type, event?.reason, event?.message, event?.count], ['Warning', 'BackOff', 'restarting', 1]);
  assert.is(event?.firstTimestamp, '2030-01-01T00:00:00Z');
});

test('a finding travels beside the message, and is always that of the latest', async () => {
  const { client, recorder } = await setUp();
  const stored = () => findingOn(client.all(events, 'n')[0]!);
  for (const seconds of [10, 20]) {
    const finding = { type: 'restart-delayed', container: 'web', seconds } as const;
    recorder.record(pod, 'Warning', 'BackOff', 'restarting', undefined, finding);
    await recorder.flush();
    assert.equal(stored(), finding);
  }
  recorder.record(pod, 'Warning', 'BackOff', 'restarting');
  await recorder.flush();
  assert.is(stored(), undefined);
  assert.is(client.all(events, 'n').length, 1);
});

test('simultaneous events of several sources about objects with the same name are all kept', async () => {
  const { clock, client, recorder } = await setUp();
  const other = new EventRecorder({ client, component: 'other', clock, logger: silentLogger });
  const alike = new EventRecorder({ client, component: 'test', clock, logger: silentLogger });
  for (const one of [recorder, other, alike]) one.record(pod, 'Normal', 'Told', 'something');
  await Promise.all([recorder, other].map((one) => one.flush()));
  assert.is(client.all(events, 'n').length, 2);
  // Its name is taken, so it picks another.
  await clock.until(() => client.all(events, 'n').length === 3, 'the third');
});

test('the same again is counted up, something else is an event of its own', async () => {
  const { clock, client, recorder } = await setUp();
  recorder.record(pod, 'Normal', 'Pulled', 'there');
  recorder.record(pod, 'Normal', 'Pulled', 'there');
  await recorder.flush();
  await clock.advance(5_000);
  recorder.record(pod, 'Normal', 'Pulled', 'there');
  recorder.record(pod, 'Normal', 'Started', 'runs');
  await recorder.flush();
  const stored = client.all(events, 'n');
  assert.equal(
    stored.map(({ reason, count }) => [reason, count]),
    [
      ['Pulled', 3],
      ['Started', 1],
    ],
  );
  assert.is(stored[0]?.lastTimestamp, '2030-01-01T00:00:05Z');
  assert.is(stored[0]?.firstTimestamp, '2030-01-01T00:00:00Z');
});

test('many events that differ only in message are aggregated, with the last message; after a quiet time they are separate again', async () => {
  const { clock, client, recorder } = await setUp();
  for (let number = 1; number <= 12; number++) {
    recorder.record(pod, 'Warning', 'Unhealthy', `answer ${number}`);
    await recorder.flush();
  }
  recorder.record(pod, 'Warning', 'BackOff', 'another reason');
  await recorder.flush();
  const recordedEvents = () => client.all(events, 'n').map(({ message, count }) => `${message} x${count}`);
  const apart = Array.from({ length: 9 }, (_, index) => `answer ${index + 1} x1`);
  assert.equal(recordedEvents(), [...apart, '(combined from similar events): answer 12 x3', 'another reason x1']);
  await clock.advance(600_001);
  recorder.record(pod, 'Warning', 'Unhealthy', 'answer 13');
  await recorder.flush();
  assert.is(recordedEvents().at(-1), 'answer 13 x1');
});

test('endless events about one object are rate-limited, and others still get through', async () => {
  const { clock, client, recorder } = await setUp();
  const recordMany = async (about: typeof pod, times: number) => {
    for (let time = 0; time < times; time++) recorder.record(about, 'Warning', 'Unhealthy', 'no answer');
    await recorder.flush();
  };
  await recordMany(pod, 30);
  await recordMany({ ...pod, metadata: { ...pod.metadata, name: 'other', uid: 'o' } }, 1);
  const counts = () => client.all(events, 'n').map(({ count }) => count);
  assert.equal(counts(), [25, 1]);
  await clock.advance(300_000);
  await recordMany(pod, 3);
  assert.equal(counts(), [26, 1]);
});

test('the progress of a long pull stays one event, and does not suppress the next', async () => {
  const { client, recorder } = await setUp();
  for (let arrivedBytes = 1; arrivedBytes <= 40; arrivedBytes++) {
    const finding = { type: 'pull-progress', image: 'web', arrivedBytes, totalBytes: 40 } as const;
    recorder.record(pod, 'Normal', 'Pulling', `${arrivedBytes} of 40`, undefined, finding);
    await recorder.flush();
  }
  recorder.record(pod, 'Normal', 'Pulled', 'pulled');
  await recorder.flush();

  const messages = client.all(events, 'n').map(({ message }) => message);
  assert.equal(messages.sort(), ['40 of 40', 'pulled']);
});

test('normal events that reach the limit do not suppress a warning', async () => {
  const { client, recorder } = await setUp();
  for (let time = 0; time < 30; time++) recorder.record(pod, 'Normal', 'SuccessfulCreate', 'created');
  recorder.record(pod, 'Warning', 'FailedCreate', 'exceeded quota');
  await recorder.flush();
  const stored = client.all(events, 'n').map(({ reason, count }) => `${reason} x${count}`);
  assert.equal(stored.sort(), ['FailedCreate x1', 'SuccessfulCreate x25']);
});

test('events that overflow the queue are dropped; two log lines report that, however many they were', async () => {
  const logged: unknown[] = [];
  const logger = { ...silentLogger, warn: (fields: Record<string, unknown>) => logged.push(fields) };
  const { client, clock } = await setUp();
  const recorder = new EventRecorder({ client, component: 'test', clock, logger });
  for (let number = 0; number < 1_200; number++) {
    recorder.record(
      { ...pod, metadata: { name: `web-${number}`, namespace: 'n', uid: `${number}` } },
      'Normal',
      'Pulled',
      'there',
    );
  }
  await recorder.flush();
  assert.is(client.all(events, 'n').length, 1_000);
  assert.equal(logged, [{ reason: 'Pulled', name: 'web-1000', namespace: 'n' }, { dropped: 200 }]);
});

test('an event that has expired is written anew', async () => {
  const { client, recorder } = await setUp();
  recorder.record(pod, 'Normal', 'Pulled', 'there');
  await recorder.flush();
  await client.delete(events, client.all(events)[0]?.metadata.name ?? '', { namespace: 'n' });
  recorder.record(pod, 'Normal', 'Pulled', 'there');
  await recorder.flush();
  assert.is(client.all(events)[0]?.count, 1);
});

/** One event is written after `writeMs`, and two more were recorded meanwhile. */
async function setUpBacklog(writeMs: number) {
  const { clock, client, recorder } = await setUp();
  client.intercept = () => delay(clock, writeMs);
  recorder.record(pod, 'Normal', 'Pulled', 'there');
  await settle();

  for (const reason of ['Created', 'Started']) recorder.record(pod, 'Normal', reason, 'there');
  await clock.advance(writeMs);
  return { clock, recorder, reasons: () => client.all(events).map(({ reason }) => reason) };
}

for (const { writeMs, pauseMs } of [
  { writeMs: 50, pauseMs: 200 },
  { writeMs: 500, pauseMs: 250 },
]) {
  test(`after a write of ${writeMs} ms, the backlog waits ${pauseMs} ms and is written together`, async () => {
    const { clock, reasons } = await setUpBacklog(writeMs);
    await clock.advance(pauseMs + writeMs - 1);
    assert.equal(reasons(), ['Pulled']);
    await clock.advance(1);
    assert.equal(reasons(), ['Pulled', 'Created', 'Started']);
  });
}

test('a flush ends the pause', async () => {
  const { clock, recorder, reasons } = await setUpBacklog(50);
  const flushed = recorder.flush();
  await clock.advance(50);
  assert.equal(reasons(), ['Pulled', 'Created', 'Started']);
  await flushed;
});

test('full batches follow each other without a pause', async () => {
  const { clock, client, recorder } = await setUp();
  client.intercept = () => delay(clock, 50);
  for (let number = 0; number < 64; number++) {
    recorder.record({ ...pod, metadata: { ...pod.metadata, uid: `${number}` } }, 'Normal', 'Pulled', 'there');
  }

  await clock.advance(50);
  assert.is(client.all(events).length, 32);
  await clock.advance(50);
  assert.is(client.all(events).length, 64);
});

test('an unreachable server is retried; a rejection is final and harmless', async () => {
  const { clock, client, recorder } = await setUp();
  let refusals = 2;
  client.intercept = ({ verb }) => {
    if (verb === 'create' && refusals-- > 0) throw serviceUnavailable('not now');
  };
  recorder.record(pod, 'Normal', 'Pulled', 'there');
  await clock.until(() => client.all(events).length === 1, 'the event after two refusals');
  client.intercept = () => {
    throw forbidden(events, '', 'the namespace is being terminated');
  };
  recorder.record(pod, 'Normal', 'Killing', 'stopping');
  await recorder.flush();
  await settle();
  assert.is(client.all(events).length, 1);
});

test.run();
