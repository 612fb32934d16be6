import * as assert from 'uvu/assert';
import { selinuxLabelOf, selinuxRefusal } from '../../../../src/agent/runtime/selinux.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { test } from '../../../support/uvu.ts';

const level = { seLinuxOptions: { level: 's0:c1,c2' } };

function outcome(ofPod: object, securityContext: object): [string | undefined, boolean] {
  const container = { name: 'app', securityContext };
  const pod = { metadata: {}, spec: { securityContext: ofPod, containers: [container] } } as Pod;
  return [selinuxLabelOf(pod, container), selinuxRefusal(pod) !== undefined];
}

test('empty options, as charts have them, and the containers of node agents give no label', () => {
  assert.equal(outcome({}, { seLinuxOptions: {} }), [undefined, false]);
  assert.equal(outcome(level, { privileged: true }), [undefined, false]);
  assert.equal(outcome(level, { seLinuxOptions: { type: 'spc_t' } }), [undefined, false]);
});

test('only the type container_t is refused, which is also the default', () => {
  assert.equal(outcome(level, {}), ['system_u:system_r:container_t:s0:c1,c2', true]);
  assert.equal(outcome(level, { seLinuxOptions: { type: 'own_t' } }), ['system_u:system_r:own_t:s0', false]);
});

test.run();
