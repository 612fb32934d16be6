/** Node-local volumes, their migration and their backups: see src/machinery/volumes, which browsers cannot import. Pure. */
interface Volume {
  metadata: { annotations?: Record<string, string> };
  spec?: Record<string, unknown>;
}

interface VolumeSpec {
  csi?: { driver?: string; volumeAttributes?: { node?: string } };
  nodeAffinity?: { required?: { nodeSelectorTerms?: { matchExpressions?: { key: string; values?: string[] }[] }[] } };
}

export const moveTarget = 'kontiki.io/move-to';
export const moveStep = 'kontiki.io/move-step';
export const backupRequest = 'kontiki.io/backup-request';
export const backupKeyPath = '/kontiki/backup-key';

const texts: Record<string, string> = {
  copying: 'The data is being copied; its pods keep running.',
  copied: 'Its pods are being stopped.',
  resting: 'The last changes are being copied.',
  verified: 'Its pods are starting on the target node.',
};

/** Undefined for volumes that are not node-local. */
export function nodeOfVolume({ spec }: Volume): string | undefined {
  const { csi, nodeAffinity } = (spec ?? {}) as VolumeSpec;
  if (csi?.driver !== 'local.kontiki.io') return undefined;
  const [term] = nodeAffinity?.required?.nodeSelectorTerms ?? [];
  return term?.matchExpressions?.find(({ key }) => key === 'kubernetes.io/hostname')?.values?.[0] ?? csi.volumeAttributes?.node;
}

export function moveOf(volume: Volume): { to: string; text: string; isCopying: boolean } | undefined {
  const { [moveTarget]: to, [moveStep]: step = 'copying' } = volume.metadata.annotations ?? {};
  return to && to !== nodeOfVolume(volume) ? { to, text: texts[step] ?? step, isCopying: step === 'copying' } : undefined;
}
