/** A pod's final status reaches the API whatever happens to the agent or its commands. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { Ledger } from '../../../../src/agent/pod-facts/ledger.ts';
import { Objects } from '../../../../src/agent/pod-facts/objects.ts';
import type { ContainerRecord, PodRecord } from '../../../../src/agent/pod-facts/record.ts';
import { UserRanges } from '../../../../src/agent/pods/admission/linux/user-ranges.ts';
import { withLinuxParts } from '../../../../src/agent/pods/linux/index.ts';
import { PodWorker, type PodWorkerParts } from '../../../../src/agent/pods/worker.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock as clock } from '../../../../src/lib/time/clock.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { pods } from '../../../../src/machinery/resources/resources.ts';
import { conflict } from '../../../../src/machinery/values/status.ts';
import { HostPorts } from '../../../../src/network/ports/host-ports.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { until } from '../../../support/until.ts';
import { test } from '../../../support/uvu.ts';
import { type TestClient, testClient } from '../../api/test-client.ts';

const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-last-status-'));
test.after(() => rmSync(dataDir, { recursive: true }));

async function node() {
  const api = await testClient({ namespaces: ['d'] });
  const nothing = async () => undefined;
  const network = { detach: nothing, setHostPorts: nothing as () => Promise<void> };
  const parts = withLinuxParts({
    options: { dataDir, nodeName: 'n', nodeIp: '10.0.0.1' },
    client: api,
    clock,
    logger: silentLogger,
    events: { record: () => undefined },
    node: () => ({ metadata: { name: 'n' } }),
    objects: new Objects({ client: api, clock, random: systemRandom, logger: silentLogger }),
    passingStatuses: new Set(),
    ledger: new Ledger({ cpuMilli: 1_000, memoryBytes: 1e9, ephemeralStorageBytes: 1e9, pods: 10 }),
    hostPorts: new HostPorts(network, clock),
    userRanges: new UserRanges(),
    policies: { adopt: () => undefined, release: () => undefined },
    devices: { adopt: () => undefined, release: () => undefined },
    cpuManager: { adopt: () => undefined, release: nothing },
    gate: { over: false, held: true },
    switchedOff: () => false,
    departed: nothing,
    withdrawn: nothing,
    layout: { adopt: nothing, removeNetwork: nothing, removeVolumes: nothing, retireLogs: nothing },
    network,
    composeRoots: { release: nothing },
    driverVolumes: { release: nothing, hasAttached: () => false },
    localDisk: { space: { release: nothing } },
    cgroups: { removePod: nothing },
    sandboxes: { remove: nothing },
    claims: { release: nothing, healthOf: () => undefined },
  } as never) as unknown as PodWorkerParts;
  return { api, network, parts };
}

const main: ContainerRecord = {
  current: {
    ...{ id: 'a', attempt: 0, image: 'i', imageId: 'i', wantedImage: 'i', stopSignal: 'SIGTERM', startedAtMs: 0 },
    ...{ state: 'exited', released: true, exit: { code: 0, reason: 'Completed', finishedAtMs: 1_000 } },
  },
};

/** A pod whose only container has succeeded. */
async function podOf(api: TestClient, name: string, { phase, ...more }: Partial<Pod['metadata']> & { phase: string }) {
  const pod = await api.put(pods, {
    metadata: { name, namespace: 'd', ...more },
    spec: { restartPolicy: 'Never', containers: [{ name: 'main', image: 'i' }] },
    status: { phase },
  });
  const record: PodRecord = {
    ...{ version: 1, pod, startTime: '2026-01-01T00:00:00Z', hadSandbox: true, ended: false },
    containers: { main: structuredClone(main) },
  };
  return { pod, record };
}

/** Resolves when the API shows that a pod has succeeded. */
async function success(api: TestClient): Promise<void> {
  const podEvents = api.watch(pods, { resourceVersion: '0', signal: AbortSignal.timeout(240_000) });
  for await (const { object } of podEvents) if ((object as Pod).status?.phase === 'Succeeded') return;
}

test("an agent reports a pod's final status that its predecessor died before reporting", async () => {
  const { api, parts } = await node();
  const { pod, record } = await podOf(api, 'unreported', { phase: 'Running' });
  const worker = new PodWorker({ pod, record: { ...record, ended: true }, parts });
  void worker.start();
  worker.update(pod);
  await success(api);
  await worker.detach();
});

test("a pod's final status is reported although releasing its ports failed at first", async () => {
  const { api, parts, network } = await node();
  await parts.hostPorts.start();
  const { pod, record } = await podOf(api, 'ports', { phase: 'Running' });
  record.pod.spec!.containers[0]!.ports = [{ containerPort: 80, hostPort: 80 }];
  const worker = new PodWorker({ pod, record: { ...record, ip: '10.1.0.1' }, parts });
  let refusals = 1;
  network.setHostPorts = async () => {
    if (refusals-- > 0) throw new Error('the executor process ended');
  };
  void worker.start();
  worker.update(pod);
  await success(api);
  await worker.detach();
});

test('a pod that has succeeded stays so when a new agent finds it waiting for its finalizers', async () => {
  const { api, parts } = await node();
  const deletionTimestamp = '2026-01-01T00:00:00Z';
  const { pod } = await podOf(api, 'kept', { phase: 'Succeeded', deletionTimestamp, finalizers: ['example.com/count'] });
  await new PodWorker({ pod, parts }).start();
  assert.equal(api.statusWrites, []);
});

test('a pod that has ended is deleted although others write to it all the time', async () => {
  const { api, parts } = await node();
  const { pod } = await podOf(api, 'busy', { phase: 'Succeeded', deletionTimestamp: '2026-01-01T00:00:00Z' });
  let conflicts = 1;
  api.intercept = ({ verb }) => {
    if (verb === 'delete' && conflicts-- > 0) throw conflict(pods, 'busy');
  };
  await new PodWorker({ pod, parts }).start();
  assert.equal((await api.list(pods)).items, []);
});

test('after a reboot a pod starts only when the API has shown that it is still wanted', async () => {
  const { api, parts } = await node();
  const { pod, record } = await podOf(api, 'rebooted', { phase: 'Running' });
  pod.spec!.restartPolicy = 'Always';
  const clock = new ManualClock();
  let setUps = 0;
  // The first step of a pod's setup.
  const give = async () => {
    setUps++;
    throw new Error('no CPUs here');
  };
  const more = { clock, cpuManager: { ...parts.cpuManager, give }, images: { find: async () => undefined } };
  const worker = new PodWorker({ pod, record, parts: { ...parts, ...more } as never });

  void worker.start();
  await clock.advance(60_000);
  assert.is(setUps, 0);

  worker.update(pod);
  // The worker also waits for real files, which the manual clock does not see.
  await until('it is set up', () => clock.advance(100).then(() => setUps > 0));
  await worker.detach();
});

test.run();
