import * as assert from 'uvu/assert';
import * as backups from '../../../../src/machinery/volumes/backups.ts';
import { localSource, onNode } from '../../../../src/machinery/volumes/local.ts';
import * as moving from '../../../../src/machinery/volumes/moving.ts';
import {
  backupKeyPath,
  backupRequest,
  moveOf,
  moveStep,
  moveTarget,
  nodeOfVolume,
} from '../../../../src/ui/client/local-volumes.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('local volumes');

test('the dashboard reads volumes and moves as the nodes write them', () => {
  assert.equal([moveTarget, moveStep], [moving.moveTarget, moving.moveStep]);
  const csi = localSource('v', 'm1');
  assert.is(nodeOfVolume({ metadata: {}, spec: { csi } }), 'm1');
  const volume = { metadata: { annotations: { [moveTarget]: 'm3' } }, spec: { csi, nodeAffinity: onNode('m2') } };
  assert.is(nodeOfVolume(volume), 'm2');
  assert.equal(moveOf(volume), { to: 'm3', text: 'The data is being copied; its pods keep running.', isCopying: true });
  assert.is(moveOf({ ...volume, metadata: { annotations: { [moveTarget]: 'm2' } } }), undefined);
  assert.is(nodeOfVolume({ metadata: {}, spec: { csi: { driver: 'other' } } }), undefined);
});

test('the dashboard requests backups as the nodes expect', () => {
  assert.equal([backupRequest, backupKeyPath], [backups.backupRequest, backups.backupKeyPath]);
});

test.run();
