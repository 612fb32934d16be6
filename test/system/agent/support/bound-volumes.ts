/** PVCs and PVs for a test node, which has no controller to bind or release them. */
import { persistentVolumeClaims, persistentVolumes } from '../../../../src/machinery/resources/resources.ts';
import type { AgentLab } from './agent-lab.ts';

const accessModes = ['ReadWriteOnce'];

/** The fields that validation requires. */
export const claimSpec = { accessModes, resources: { requests: { storage: '1Mi' } } };
export const volumeSpec = { accessModes, capacity: { storage: '1Mi' } };

/** The source of a `local` PV, with the node affinity that it requires. */
export function localVolume({ options }: AgentLab, path: string): object {
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [options.nodeName] }];
  return { local: { path }, nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } };
}

/** Deletes a PVC and then its PV, which still waits for its other finalizers. */
export async function releaseVolume({ api }: AgentLab, name: string): Promise<void> {
  await api.erase(persistentVolumeClaims, name, 'default');
  const status = { phase: 'Released' };
  const { metadata } = await api.patch(persistentVolumes, name, 'merge', { status }, { subresource: 'status' });

  const finalizers = metadata.finalizers?.filter((finalizer) => finalizer !== 'kubernetes.io/pv-protection');
  await api.patch(persistentVolumes, name, 'merge', { metadata: { finalizers } });
  await api.delete(persistentVolumes, name);
}
