import * as assert from 'uvu/assert';
import { lackingInBackups } from '../../../../src/cli/release-changes/partial-backups.ts';
import { backupWanted } from '../../../../src/machinery/volumes/backups.ts';
import { localSource } from '../../../../src/machinery/volumes/local.ts';
import { test } from '../../../support/uvu.ts';

test('the check names the PVCs that a cluster with backups neither saves nor excludes', async () => {
  const choices = { saved: 'true', excluded: 'false', forgotten: undefined, share: undefined };
  const pairs = Object.entries(choices).map(([name, choice]) => {
    const metadata = { name, annotations: { [backupWanted]: choice } };
    const source = name === 'share' ? { nfs: {} } : { csi: localSource(name, 'a') };
    return [
      { metadata, spec: { volumeName: name } },
      { metadata, spec: source },
    ];
  });
  const found = (backup: object) => {
    const objects = {
      ClusterSettings: [{ spec: { backup } }],
      PersistentVolumeClaim: pairs.map(([claim]) => claim),
      PersistentVolume: pairs.map(([, volume]) => volume),
    };
    return lackingInBackups({ list: async ({ kind }) => objects[kind as 'ClusterSettings'] as never });
  };

  assert.equal(await found({ to: '/backups' }), ['PersistentVolumeClaim forgotten', 'PersistentVolumeClaim share']);
  assert.equal(await found({}), []);
});

test.run();
