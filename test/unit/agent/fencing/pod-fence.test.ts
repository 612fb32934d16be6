import * as assert from 'uvu/assert';
import { type FenceParts, PodFence } from '../../../../src/agent/fencing/pod-fence.ts';
import type { PodContext } from '../../../../src/agent/pod-facts/pod-context.ts';
import { exemptionAnnotation, leaseLossAnnotation } from '../../../../src/machinery/pods/lease-loss.ts';
import { test } from '../../../support/uvu.ts';

interface Setup {
  /** Whether the replica lease of each of the pod's volumes is valid. */
  leases?: Record<string, boolean>;
  annotations?: Record<string, string>;
  hasCsiVolume?: boolean;
  knowsVolumes?: boolean;
}

/** A pod on a node that has lost its lease. */
function isolatedPod({ leases = {}, annotations = {}, hasCsiVolume = false, knowsVolumes = true }: Setup) {
  const files = Object.keys(leases);
  const pod = { metadata: { name: 'db', annotations } };
  const guarded = new Map<string, string[]>();
  const patches: unknown[] = [];
  const gate = { held: false, over: true };
  const parts = {
    gate,
    client: { patch: async (...request: unknown[]) => patches.push(request) },
    mirrors: { isNeededBy: () => knowsVolumes && files.length > 0, leasedFilesOf: () => (knowsVolumes ? files : undefined) },
    replicaLeases: { isValid: (file: string) => leases[file], isLost: (file: string) => !leases[file] },
    driverVolumes: { hasAttached: () => hasCsiVolume, attachedDirsOf: () => (hasCsiVolume ? ['staging'] : []) },
    leaseGuard: {
      leasedFilesOf: () => files,
      setLeasedFiles: () => undefined,
      guard: (uid: string, _: string, mountDirs: string[]) => guarded.set(uid, mountDirs),
      release: (uid: string) => guarded.delete(uid),
    },
  };

  const paths = { subPaths: 'sub-paths', mapped: 'mapped' };
  const context = { uid: 'db', pod: () => pod, paths, record: { hadSandbox: true }, save: async () => {} };
  const fence = new PodFence(context as unknown as PodContext, parts as unknown as FenceParts, async () => 'cgroup');
  fence.sync('cgroup');
  return { fence, gate, guarded, patches };
}

test('a pod runs on while all of its replica leases are valid', () => {
  const { fence } = isolatedPod({ leases: { data: true, log: true } });
  assert.equal([fence.mustStop, fence.mayStart], [false, true]);
});

const revoked = { hasCsiVolume: true, annotations: { [exemptionAnnotation]: 'Revoked' } };
const fenced: Record<string, Setup> = {
  'has lost one of two replica leases': { leases: { data: true, log: false } },
  'asks to be stopped': { leases: { data: true }, annotations: { [leaseLossAnnotation]: 'Stop' } },
  'also has a CSI volume': { leases: { data: true }, hasCsiVolume: true },
  'has volumes that only the lease guard knows': { leases: { data: false }, knowsVolumes: false },
  'has a revoked exemption': revoked,
};
for (const [state, setup] of Object.entries(fenced)) {
  test(`a pod that ${state} is fenced`, () => {
    const { fence, guarded } = isolatedPod(setup);
    assert.equal([fence.mustStop, fence.mayStart, guarded.has('db')], [true, false, true]);
  });
}

test('the lease guard learns where attached volumes are mounted, also for a pod that an earlier agent has started', async () => {
  const { fence, guarded } = isolatedPod({ hasCsiVolume: true });
  guarded.clear();
  await fence.applyPolicy(new AbortController().signal);
  assert.equal(guarded.get('db'), ['staging', 'sub-paths', 'mapped']);
});

test('a revocation is confirmed only with a lease', async () => {
  const { fence, gate, patches } = isolatedPod(revoked);
  const { signal } = new AbortController();
  await fence.applyPolicy(signal);
  assert.is(patches.length, 0);

  gate.held = true;
  await fence.applyPolicy(signal);
  assert.is(patches.length, 1);
});

test.run();
