/** What runs in a frozen cluster, and how its pods see their files. The archives depend on these names and on `listing`. */
import { copyFileSync, mkdirSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import { type ImageArchive, staticBusybox } from '../../../scripts/image-archive.ts';
import type { Lab } from '../../support/lab.ts';

/** The file `frozen.json` of an archive. Paths are relative to the archive's root. */
export interface Frozen {
  version: string;
  nodes: number;
  cluster: { podCidr: string; serviceCidr: string };
  /** The listing of each directory, by pod. */
  pods: Record<string, Record<string, string>>;
  /** Backup targets with all volumes, the encrypted one last. */
  targets: readonly string[];
  /** Backups of the PVC `data`, in a file each. */
  files: readonly string[];
  recoveryKey?: string;
  hasImageBackups: boolean;
}

/** The images hold no program, which keeps the archives small and independent of the processor. Pods mount this one. */
const busybox = '/var/tmp/kontiki-test-busybox/busybox';

export function provideBusybox(): void {
  mkdirSync(dirname(busybox), { recursive: true });
  // Pods of another test may be running the old file.
  copyFileSync(staticBusybox, `${busybox}.${process.pid}`);
  renameSync(`${busybox}.${process.pid}`, busybox);
}

export const nodeImage = 'files:1';

export const imageOf = (reference: string): ImageArchive => ({
  reference,
  files: { 'image/name': { text: `${reference}\n` } },
  links: Object.fromEntries(
    'cat chmod chown dd find head ln md5sum mkdir seq sh sleep sort stat sync yes'
      .split(' ')
      .map((name) => [`bin/${name}`, 'busybox']),
  ),
});

/** Mounts each PVC at `/NAME`, and the Secret at `/secret`. */
export function podSpec(image: string, claims: readonly string[]) {
  const volumeMounts = [
    { name: 'busybox', mountPath: '/bin/busybox', readOnly: true },
    ...['secret', ...claims].map((name) => ({ name, mountPath: `/${name}` })),
  ];
  return {
    terminationGracePeriodSeconds: 1,
    containers: [{ name: 'main', image, command: ['sleep', '999999'], volumeMounts }],
    volumes: [
      { name: 'busybox', hostPath: { path: busybox, type: 'File' } },
      { name: 'secret', secret: { secretName: 'secret' } },
      ...claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
    ],
  };
}

/** The names, types, owners, modes, times and checksums of the files below `dir`, as the pod sees them. */
export function listing(lab: Lab, pod: string, dir: string): Promise<string> {
  const files = `cd ${dir}; find . -mindepth 1 ! -name lost+found | sort | while read -r file; do
    stat -c '%N %F %u:%g %a %h %Y' "$file"; [ ! -f "$file" ] || md5sum "$file"; done`;
  // The agent writes these anew.
  const script = ['/secret', '/image'].includes(dir) ? `cat ${dir}/*` : files;
  return lab.ok(['exec', pod, '--', 'sh', '-ec', script]);
}
