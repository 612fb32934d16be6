import * as assert from 'uvu/assert';
import { type VolumeSources, volumeFiles } from '../../../../src/agent/volumes/payload.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { isStorageError } from '../../../../src/storage/index.ts';
import { test } from '../../../support/uvu.ts';

const pod = { metadata: { name: 'web' }, spec: {} } as Pod;

function pathsOf(path: string): string[] {
  const volume = { name: 'info', downwardAPI: { items: [{ path, fieldRef: { fieldPath: 'metadata.name' } }] } };
  return [...volumeFiles(volume, pod, {} as VolumeSources, {} as never)!.keys()];
}

test("a path that names the volume's own directory is refused, although the API accepts it", () => {
  for (const path of ['.', './', './/.']) {
    assert.throws(
      () => pathsOf(path),
      (error: unknown) => isStorageError(error, 'Volume'),
      path,
    );
  }
  assert.equal(pathsOf('./a//b/'), ['a/b']);
});

test.run();
