import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import * as assert from 'uvu/assert';
import { podPaths } from '../../../../src/agent/pod-facts/record.ts';
import { podFilesExist } from '../../../../src/agent/pods/linux/pod-files.ts';
import { lastFile } from '../../../../src/agent/pods/pod-files.ts';
import { type TeardownParts, tearDownPod, teardownSteps } from '../../../../src/agent/pods/teardown.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { about } from '../../../../src/machinery/diagnosis/findings.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { GrpcError } from '../../../../src/protocols/grpc/grpc-error.ts';
import { StorageError } from '../../../../src/storage/errors.ts';
import { test } from '../../../support/uvu.ts';

const nothing = async () => undefined;
const pod: Pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a', uid: 'u' }, spec: { containers: [{ name: 'main' }] } };
const record = { version: 1, pod, startTime: '', hadSandbox: true, containers: {}, ended: false } as const;

const partsWith = (parts: object) =>
  ({
    logger: silentLogger,
    unmountBelow: nothing,
    deleteAll: nothing,
    layout: { removeNetwork: nothing, removeVolumes: nothing },
    sandboxes: { remove: nothing },
    composeRoots: { release: nothing },
    cgroups: { removePod: nothing },
    claims: { release: nothing },
    driverVolumes: { release: nothing },
    localDisk: { space: { release: nothing } },
    ...parts,
  }) as unknown as TeardownParts;

test("a pod is detached from its networks before the runtime removes the namespace that holds the host's NICs", async () => {
  const done: string[] = [];
  const does = (what: string) => async () => void done.push(what);
  const parts = partsWith({ network: { detach: does('detach') }, sandboxes: { remove: does('remove the sandbox') } });
  await tearDownPod(parts, pod, podPaths('/nowhere', 'u'), record);
  assert.equal(done, ['detach', 'remove the sandbox']);
});

test('a sandbox no longer counts as complete once its network may be gone', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-teardown-'));
  try {
    const paths = podPaths(dataDir, 'u');
    mkdirSync(paths.files, { recursive: true });
    writeFileSync(join(paths.files, lastFile), '');
    assert.ok(await podFilesExist(paths));
    const full = new Error('no space left on device');
    const parts = partsWith({
      deleteAll: async (path: string) => rmSync(path, { recursive: true, force: true }),
      network: { detach: () => Promise.reject(full) },
    });
    assert.is(await tearDownPod(parts, pod, paths, record).catch((error) => error), full);
    assert.not.ok(await podFilesExist(paths));
  } finally {
    rmSync(dataDir, { recursive: true });
  }
});

test('a volume that its driver does not release is reported with that driver', async () => {
  const finding = { type: 'driver-missing', driver: 'san.example.com' } as const;
  for (const [error, expected] of [
    [new StorageError('Volume', 'missing', about(finding)), finding],
    [new GrpcError('Unavailable', 'connection refused'), undefined],
  ] as const) {
    const recorded: unknown[][] = [];
    const records = [{ podUid: 'u', name: 'data', driver: finding.driver }];
    const parts = partsWith({
      network: { detach: nothing },
      driverVolumes: { release: () => Promise.reject(error), inUse: async () => records },
      events: { record: (...event: unknown[]) => recorded.push(event) },
    });

    assert.is(await tearDownPod(parts, pod, podPaths('/nowhere', 'u'), record).catch((thrown) => thrown), error);
    const [, , reason, message, , found] = recorded[0] ?? [];
    assert.equal([reason, found], ['FailedUnmount', expected]);
    assert.match(String(message), finding.driver);
  }
});

test('a pod that has lost its record keeps its emptyDirs and logs', async () => {
  const paths = podPaths('/nowhere', 'u');
  const names = [basename(paths.volumes), basename(paths.shm), 'main'];
  const deleted: string[] = [];
  const parts = partsWith({
    runtime: { deleteBelow: async () => [] },
    images: { removeRootsOf: nothing },
    localDisk: { space: { release: nothing }, devices: { release: nothing } },
    readDirectory: async () => names.map((name) => ({ name, isDirectory: () => true })),
    deleteAll: async (path: string) => deleted.push(path),
  });

  await teardownSteps(parts, '/nowhere').releaseLeftover('u');
  assert.equal(deleted, [paths.shm]);
});

test.run();
