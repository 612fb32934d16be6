/** Two pods of one node that want the same volume. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { podPaths } from '../../../../src/agent/pod-facts/record.ts';
import { claimVolumes } from '../../../../src/agent/volumes/types/claim.ts';
import { isStorageError } from '../../../../src/storage/errors.ts';
import { test } from '../../../support/uvu.ts';
import { podOf } from '../../scheduler/decide.ts';

let dataDir = '';
test.before.each(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'kontiki-exclusive-'));
});
test.after.each(() => rmSync(dataDir, { recursive: true }));

/** Whether the pod gets the volume. Each call has new objects, like a restarted agent. */
async function gets(pod: string, accessMode: string, name = 'data'): Promise<boolean> {
  const paths = podPaths(dataDir, pod);
  const spec = { accessModes: [accessMode], hostPath: { path: dataDir }, claimRef: { uid: '1' } };
  const type = claimVolumes({
    ...({} as Record<'disk' | 'executor' | 'driverVolumes', never>),
    nodeName: 'one',
    node: () => ({ metadata: { name: 'one' } }),
    paths,
    claim: async () => ({ metadata: { uid: '1' }, spec: { volumeName: 'db' }, status: { phase: 'Bound' } }) as never,
    persistentVolume: async () => ({ metadata: { name: 'db', uid: '2' }, spec }) as never,
  });
  const volume = { name, persistentVolumeClaim: { claimName: 'db' } };
  try {
    await type.setUp({ volume, pod: podOf(pod), dir: join(paths.volumes, name), isMounted: false }, new AbortController().signal);
    return true;
  } catch (error) {
    if (isStorageError(error, 'Volume')) return false;
    throw error;
  }
}

test('a ReadWriteOncePod volume goes to one pod, and to the next after its teardown', async () => {
  const mode = 'ReadWriteOncePod';
  const results = await Promise.all(['a', 'b'].map((pod) => gets(pod, mode)));
  assert.equal(results.toSorted(), [false, true]);
  const [first, second] = results[0] ? (['a', 'b'] as const) : (['b', 'a'] as const);
  assert.ok(await gets(first, mode, 'again'), 'its user may name it twice');
  assert.not(await gets(second, mode));
  rmSync(podPaths(dataDir, first).volumes, { recursive: true });
  assert.ok(await gets(second, mode));
});

test('pods share a ReadWriteOnce volume', async () => {
  assert.equal([await gets('a', 'ReadWriteOnce'), await gets('b', 'ReadWriteOnce')], [true, true]);
});

test.run();
