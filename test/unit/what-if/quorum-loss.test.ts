import * as assert from 'uvu/assert';
import { leaseLossAnnotation } from '../../../src/machinery/pods/lease-loss.ts';
import { stoppedWithoutQuorum } from '../../../src/what-if/quorum-loss.ts';
import { test } from '../../support/uvu.ts';
import { replicatedVolume } from '../machinery/volumes/replicated-volume.ts';

const pod = (claimName: string, policy = '') => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: claimName + policy, namespace: 'shop', annotations: { [leaseLossAnnotation]: policy } },
  spec: { nodeName: 'a', containers: [], volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }] },
});

test('without a quorum, a replicated volume serves only with all its in-sync replicas', () => {
  const volumes = [replicatedVolume('whole', { current: ['a', 'b'] }), replicatedVolume('split', { current: ['a', 'c'] })];
  const pods = [pod('whole'), pod('whole', 'Stop'), pod('split'), pod('split', 'Keep')];
  assert.equal(stoppedWithoutQuorum({ nodes: new Set(['a', 'b']), pods }, volumes, []), {
    fenced: [pod('whole', 'Stop'), pod('split')],
    blocked: [pod('split', 'Keep')],
  });
});

test.run();
