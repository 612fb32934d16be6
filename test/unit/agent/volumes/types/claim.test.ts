import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { podPaths } from '../../../../../src/agent/pod-facts/record.ts';
import { claimVolumes } from '../../../../../src/agent/volumes/types/claim.ts';
import { userFiles } from '../../../../../src/host/linux/file-systems/user-files.ts';
import { errorCode, KontikiError } from '../../../../../src/lib/errors.ts';
import { test } from '../../../../support/uvu.ts';
import { podOf } from '../../../scheduler/decide.ts';

const { probe } = userFiles;
let dataDir = '';
test.before(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'kontiki-claim-'));
});
test.after(() => {
  userFiles.probe = probe;
  rmSync(dataDir, { recursive: true });
});

test('fsGroup is not applied to a local PV that hangs, although its attributes are cached', async () => {
  userFiles.probe = () => Promise.reject(new KontikiError('MountUnresponsive', 'not responding'));
  const commands: string[] = [];
  const paths = podPaths(dataDir, 'pod');
  const spec = { local: { path: dataDir }, claimRef: { uid: '1' } };
  const type = claimVolumes({
    ...({} as Record<'disk' | 'driverVolumes', never>),
    nodeName: 'one',
    node: () => ({ metadata: { name: 'one' } }),
    paths,
    executor: { check: async (command: string) => commands.push(command) } as never,
    claim: async () => ({ metadata: { uid: '1' }, spec: { volumeName: 'db' }, status: { phase: 'Bound' } }) as never,
    persistentVolume: async () => ({ metadata: { name: 'db', uid: '2' }, spec }) as never,
  });

  const pod = { ...podOf('pod'), spec: { containers: [], securityContext: { fsGroup: 2000 } } };
  const volume = { name: 'data', persistentVolumeClaim: { claimName: 'db' } };
  const context = { volume, pod, dir: join(paths.volumes, 'data'), isMounted: false };
  const code = await type.setUp(context, new AbortController().signal).catch(errorCode);
  assert.equal([code, commands], ['MountUnresponsive', []]);
});

test.run();
