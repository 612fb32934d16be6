import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { DeviceInventory } from '../../../../src/agent/devices/device-inventory.ts';
import { servePodResources } from '../../../../src/agent/devices/pod-resources.ts';
import { podResourcesCalls, podResourcesService } from '../../../../src/agent/devices/pod-resources-calls.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { call, type Method } from '../../../../src/protocols/grpc/client.ts';
import { test } from '../../../support/uvu.ts';

test('exporters hear which container has which device, and what works', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-resources-'));
  const stock = new DeviceInventory();
  const gpu = 'example.com/gpu';
  stock.report(gpu, [
    { id: 'a', healthy: true, numaNodes: [0, 1] },
    { id: 'b', healthy: false },
  ]);
  const pod = {
    metadata: { name: 'web', namespace: 'shop', uid: '1' },
    spec: { initContainers: [{ name: 'once' }], containers: [{ name: 'main' }] },
  } as Pod;
  stock.hold('1', {
    pod,
    devices: { once: { [gpu]: { ids: ['a'] } }, main: { [gpu]: { ids: ['a'] } } },
    ownProcessors: { main: '0,2-3' },
  });
  const server = await servePodResources(dir, stock, { devicesOf: () => [] }, () => [1, 2, 3]);
  const send = (name: keyof typeof podResourcesCalls, request: object = {}) =>
    call(join(dir, 'kubelet.sock'), `${podResourcesService}/${name}`, podResourcesCalls[name] as Method, request, {
      timeoutMs: 30_000,
    });
  const a = { resourceName: gpu, deviceIds: ['a'], topology: { nodes: [{}, { ID: 1 }] } };
  const web = { name: 'web', namespace: 'shop', containers: [{ name: 'main', devices: [a], cpuIds: [0, 2, 3] }] };
  assert.equal(await send('List'), { podResources: [web] });
  assert.equal(await send('Get', { podName: 'web', podNamespace: 'shop' }), { podResources: web });
  assert.match(String(await send('Get', { podName: 'web' }).catch(String)), /NotFound desc = pod web in namespace {2}not found/);
  assert.equal(await send('GetAllocatableResources'), { devices: [a], cpuIds: [1, 2, 3] });
  await server.close();
  rmSync(dir, { recursive: true });
});

test.run();
