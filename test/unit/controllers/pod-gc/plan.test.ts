import * as assert from 'uvu/assert';
import { planPodGc } from '../../../../src/controllers/pod-gc/plan.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { exemptionAnnotation } from '../../../../src/machinery/pods/lease-loss.ts';
import { test } from '../../../support/uvu.ts';

/** Whether a terminating StatefulSet pod is removed, which lets its replacement start. */
function isRemoved({ isFenced = false, isMissing = false, annotations = {} }): boolean {
  const ownerReferences = [{ kind: 'StatefulSet', controller: true }];
  const metadata = { name: 'db-0', deletionTimestamp: '2030-01-01T00:00:00Z', deletionGracePeriodSeconds: 30 };
  const pod = { metadata: { ...metadata, ownerReferences, annotations }, spec: { nodeName: 'a' } } as Pod;
  const node = {
    isFenced: () => isFenced,
    mayRun: () => !isFenced,
    isMissing: () => isMissing,
    isAbandoned: () => false,
    hasMirrored: () => false,
    writesOutside: () => false,
    isLongMissing: () => false,
  };
  return Object.values(planPodGc([pod], node, 100))
    .flat()
    .includes(pod);
}

test('a StatefulSet pod is removed only once its node is fenced, even if the Node was deleted', () => {
  for (const isMissing of [false, true])
    assert.equal([isRemoved({ isMissing }), isRemoved({ isMissing, isFenced: true })], [false, true]);
});

test('a pod that may run without a lease stays on a fenced node', () => {
  for (const exemption of ['TiedToNode', 'FencingDisabled', 'Revoked'])
    assert.not.ok(isRemoved({ isFenced: true, annotations: { [exemptionAnnotation]: exemption } }), exemption);
});

test.run();
