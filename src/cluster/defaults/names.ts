/** The defaults that a cluster of 1.3.0 had to adopt, by the release that changed them. */
import { isAtLeast } from '../../lib/version.ts';

const byRelease = {
  '1.0.0': [
    'service-firewall',
    'control-plane-label',
    'registry-mirrors',
    'http-proxy',
    'seccomp-profile',
    'dropped-capabilities',
    'mount-flags',
    'host-cgroups',
    'no-swap',
    'rotated-logs',
    'image-backups',
    'kernel-settings',
    'firewall-rules',
    'pod-encryption',
    'host-console',
    'privileged-inputs',
    'compose-permissions',
    'compose-bind-mounts',
    'csi-secret-namespace',
    'retained-snapshots',
    'backup-verification',
  ],
  '1.1.0': [
    'declared-volumes',
    'state-budget',
    'backup-repository',
    'shared-volumes',
    'address-requests',
    'migrate-import',
    'compose-health-gate',
    'compose-releases',
  ],
  '1.2.0': [
    'exec-output',
    'volume-sectors',
    'network-limits',
    'checked-routes',
    'external-ips',
    'one-address',
    'certificate-orders',
    'claimed-privileges',
  ],
  '1.3.0': ['nginx-annotations', 'outside-storage', 'access-rules', 'volume-affinity', 'required-apparmor', 'own-certificates'],
} as const;

export type DefaultName = (typeof byRelease)[keyof typeof byRelease][number];

export const defaultNames: DefaultName[] = Object.values(byRelease).flat();

export function pendingBeside(adopted: readonly string[]): DefaultName[] {
  const pending = defaultNames.filter((name) => !adopted.includes(name));

  // A new cluster of 1.1.0 had this change, but stored only the other names.
  const unstored = 'compose-releases';
  const lacksOthers = defaultsOf('1.1.0').some((name) => name !== unstored && pending.includes(name));
  return lacksOthers ? pending : pending.filter((name) => name !== unstored);
}

/** The defaults that a new cluster of this version has. */
export const defaultsOf = (version: string): DefaultName[] =>
  Object.entries(byRelease).flatMap(([release, names]): readonly DefaultName[] => (isAtLeast(version, release) ? names : []));
