/** The kernel's counters become an annotation, an Event, a response of `kontiki why` and an alert. */

import * as assert from 'uvu/assert';
import { ioFaults } from '../../../../src/cluster/problems/detectors/io-faults.ts';
import type { LoopDevice } from '../../../../src/host/linux/file-systems/loop-devices.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ioFaultAnnotation, ioFaultFix, ioFaultOf, stallTimeoutMs } from '../../../../src/machinery/volumes/io-fault.ts';
import { localSource } from '../../../../src/machinery/volumes/local.ts';
import { IoMonitor } from '../../../../src/storage/local/io-monitor.ts';
import { explainPod } from '../../../../src/why/pods/pod.ts';
import { Sources } from '../../../../src/why/sources.ts';
import { explainClaim } from '../../../../src/why/volumes/claim.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import { volumeSpec } from '../../machinery/volumes/volume-spec.ts';

const namespace = 'shop';

/** The volume `pv` on node `a`, and a monitor on `nodeName`. */
async function world({ nodeName = 'a', annotations = {} } = {}) {
  const clock = new ManualClock();
  const client = await testClient();
  const spec = { ...volumeSpec, csi: localSource('pv', 'a'), claimRef: { namespace, name: 'data' } };
  let volume = await client.create(r.persistentVolumes, { metadata: { name: 'pv', annotations }, spec });
  const idle = () => ({ isPending: false, completed: 0 });
  const device: LoopDevice = { name: 'loop0', file: 'pv.ext4', isReadOnly: false, all: idle(), writes: idle() };
  const events: string[] = [];
  const stop = new AbortController();
  const monitor = new IoMonitor({
    ...{ nodeName, client, clock, logger: silentLogger, volumes: () => [volume], devices: () => [device] },
    events: { record: ({ metadata }, type, reason) => void events.push(`${metadata.name} ${type} ${reason}`) },
  });
  void monitor.run(stop.signal);
  /** Advances time, calls `each` every second, and returns the volume's fault. */
  const after = async (ms: number, each = () => {}) => {
    for (let left = ms; left > 0; left -= 1_000) {
      each();
      await clock.advance(1_000);
      volume = await client.get(r.persistentVolumes, 'pv');
    }
    return ioFaultOf(volume)?.type;
  };
  return { clock, monitor, client, device, events, after, volume: () => volume };
}

test('a stall is reported once after the timeout, and cleared when I/O goes on', async () => {
  const { device, events, after } = await world();
  device.all.isPending = true;
  assert.is(await after(stallTimeoutMs), undefined);
  assert.is(await after(stallTimeoutMs), 'Stalled');
  assert.equal(events, ['data Warning VolumeStalled']);
  device.all.completed++;
  assert.is(await after(5_000), undefined);
});

test('neither an idle volume nor a busy one is stalled', async () => {
  const { device, events, after } = await world();
  await after(2 * stallTimeoutMs);
  device.all.isPending = true;
  await after(2 * stallTimeoutMs, () => device.all.completed++);
  assert.equal(events, []);
});

test('writes that hang are a stall although reads complete', async () => {
  const { device, after } = await world();
  device.writes.isPending = true;
  assert.is(await after(2 * stallTimeoutMs, () => device.all.completed++), 'Stalled');
});

test("only the volume's own node reports", async () => {
  const { device, events, after } = await world({ nodeName: 'b' });
  device.isReadOnly = true;
  await after(5_000);
  assert.equal(events, []);
});

test('the report of a former node does not count, and is removed', async () => {
  const { after, volume } = await world({ annotations: { [ioFaultAnnotation]: 'Stalled/b' } });
  assert.equal(ioFaults([volume()]), []);
  await after(5_000);
  assert.is(volume().metadata.annotations?.[ioFaultAnnotation], undefined);
});

test('a read-only volume raises an alert, and why gives the fix for its PVC and its pod', async () => {
  const { client, device, after, volume } = await world();
  device.isReadOnly = true;
  assert.is(await after(5_000), 'ReadOnly');
  assert.equal(
    ioFaults([volume()]).map(({ name, about }) => [name, about]),
    [['VolumeReadOnly', 'volume shop/data']],
  );

  const claim = await client.put(r.persistentVolumeClaims, {
    metadata: { namespace, name: 'data' },
    spec: { volumeName: 'pv' },
  });
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { namespace, name: 'db' },
    spec: { nodeName: 'a', containers: [], volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
  };
  const sources = new Sources({
    ...{ client, records: () => [], probePort: async () => undefined, usage: async () => ({ items: [], missing: [] }) },
    ...{ namespacedResources: [], nowMs: 0, signal: new AbortController().signal },
  });
  const fix = ioFaultFix({ type: 'ReadOnly', node: 'a' });
  assert.equal((await explainClaim({ ...claim, status: { phase: 'Bound' } }, sources)).fixes, [fix]);
  assert.is((await explainPod(pod, sources)).fixes[0], fix);
});

test('a node without volumes sets no timer until it gets one', async () => {
  const { clock, monitor, device, events, volume } = await world({ nodeName: 'b' });
  monitor.wake();
  await clock.advance(60_000);
  assert.is(clock.timers, 0);

  device.isReadOnly = true;
  volume().spec!.csi = localSource('pv', 'b');
  monitor.wake();
  await clock.until(() => events.length > 0, 'the fault is reported', 2_500);
});

test.run();
