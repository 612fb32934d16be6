/** A pod may have bypassed the scheduler, so the agent checks its PVCs and volumes itself, as a kubelet does. */
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { podPaths } from '../../../../../src/agent/pod-facts/record.ts';
import { claimVolumes } from '../../../../../src/agent/volumes/types/claim.ts';
import { claimProtection } from '../../../../../src/machinery/objects/finalizers.ts';
import { isStorageError } from '../../../../../src/storage/errors.ts';
import { test } from '../../../../support/uvu.ts';
import { podOf } from '../../../scheduler/decide.ts';

let dataDir = '';
test.before.each(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'kontiki-claim-checks-'));
});
test.after.each(() => rmSync(dataDir, { recursive: true }));

/** Whether a pod on the node `one` gets the volume. */
async function gets(volumeSpec: object, claimMetadata: object = {}): Promise<boolean> {
  const paths = podPaths(dataDir, 'pod');
  const spec = { hostPath: { path: join(dataDir, 'db'), type: 'DirectoryOrCreate' }, claimRef: { uid: '1' }, ...volumeSpec };
  const claim = { metadata: { uid: '1', ...claimMetadata }, spec: { volumeName: 'db' }, status: { phase: 'Bound' } };
  const type = claimVolumes({
    ...({} as Record<'disk' | 'executor', never>),
    driverVolumes: { owns: () => false } as never,
    nodeName: 'one',
    node: () => ({ metadata: { name: 'one', labels: { 'kubernetes.io/hostname': 'one' } } }),
    paths,
    claim: async () => claim as never,
    persistentVolume: async () => ({ metadata: { name: 'db', uid: '2' }, spec }) as never,
  });

  const volume = { name: 'data', persistentVolumeClaim: { claimName: 'db' } };
  const context = { volume, pod: podOf('pod'), dir: join(paths.volumes, 'data'), isMounted: false };
  try {
    await type.setUp(context, new AbortController().signal);
    return true;
  } catch (error) {
    if (isStorageError(error, 'Volume')) return false;
    throw error;
  }
}

function onNode(name: string) {
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [name] }];
  return { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } };
}

test('an empty directory does not stand in for the volume of another node', async () => {
  assert.not(await gets(onNode('two')));
  assert.not(existsSync(join(dataDir, 'db')));
  assert.ok(await gets(onNode('one')));
});

test('the path of a local volume is checked again, since its disk may be missing after a reboot', async () => {
  const path = join(dataDir, 'disk');
  const local = { hostPath: undefined, local: { path } };
  mkdirSync(path);
  assert.ok(await gets(local));

  rmSync(path, { recursive: true });
  assert.not(await gets(local));
  mkdirSync(path);
  assert.ok(await gets(local));
});

test('a deleted PVC is mounted only while its finalizer protects it', async () => {
  const deletionTimestamp = '2026-01-01T00:00:00Z';
  assert.not(await gets({}, { deletionTimestamp, finalizers: ['example.com/backup'] }));
  assert.ok(await gets({}, { deletionTimestamp, finalizers: [claimProtection] }));
});

test.run();
