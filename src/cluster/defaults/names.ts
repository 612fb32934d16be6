/** The defaults that a cluster of 1.3.0 had to adopt, with the release that changed each. */
import { isAtLeast } from '../../lib/version.ts';

const changedDefaults = {
  'service-firewall': '1.0.0',
  'control-plane-label': '1.0.0',
  'registry-mirrors': '1.0.0',
  'http-proxy': '1.0.0',
  'seccomp-profile': '1.0.0',
  'dropped-capabilities': '1.0.0',
  'mount-flags': '1.0.0',
  'host-cgroups': '1.0.0',
  'no-swap': '1.0.0',
  'rotated-logs': '1.0.0',
  'image-backups': '1.0.0',
  'kernel-settings': '1.0.0',
  'declared-volumes': '1.1.0',
  'state-budget': '1.1.0',
  'backup-repository': '1.1.0',
  'shared-volumes': '1.1.0',
  'address-requests': '1.1.0',
  'migrate-import': '1.1.0',
  'compose-health-gate': '1.1.0',
  'exec-output': '1.2.0',
  'volume-sectors': '1.2.0',
  'nginx-annotations': '1.3.0',
  'firewall-rules': '1.0.0',
  'pod-encryption': '1.0.0',
  'host-console': '1.0.0',
  'privileged-inputs': '1.0.0',
  'compose-permissions': '1.0.0',
  'compose-bind-mounts': '1.0.0',
  'csi-secret-namespace': '1.0.0',
  'retained-snapshots': '1.0.0',
  'network-limits': '1.2.0',
  'backup-verification': '1.0.0',
  'compose-releases': '1.1.0',
  'checked-routes': '1.2.0',
  'external-ips': '1.2.0',
  'one-address': '1.2.0',
  'certificate-orders': '1.2.0',
  'claimed-privileges': '1.2.0',
  'outside-storage': '1.3.0',
  'access-rules': '1.3.0',
  'volume-affinity': '1.3.0',
  'required-apparmor': '1.3.0',
  'own-certificates': '1.3.0',
};

export type DefaultName = keyof typeof changedDefaults;

export const defaultNames = Object.keys(changedDefaults) as DefaultName[];

export function pendingBeside(adopted: readonly string[]): DefaultName[] {
  const pending = defaultNames.filter((name) => !adopted.includes(name));

  // A new cluster of 1.1.0 had this change, but stored only the other names.
  const unstored = 'compose-releases';
  const lacksOthers = defaultsOf('1.1.0').some((name) => name !== unstored && pending.includes(name));
  return lacksOthers ? pending : pending.filter((name) => name !== unstored);
}

/** The defaults that a new cluster of this version has. */
export const defaultsOf = (version: string): DefaultName[] =>
  defaultNames.filter((name) => isAtLeast(version, changedDefaults[name]));
