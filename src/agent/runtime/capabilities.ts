/** A container's Linux capabilities: the usual defaults with the pod's changes, limited to what this host can grant. */

import { readFile } from 'node:fs/promises';
import type { Container, Pod } from '../../machinery/kinds/types.ts';
import { isComposePod } from '../../machinery/pods/anonymous-volumes.ts';

/** The capabilities in the order of the kernel's numbers (include/uapi/linux/capability.h). */
const all = [
  'CHOWN',
  'DAC_OVERRIDE',
  'DAC_READ_SEARCH',
  'FOWNER',
  'FSETID',
  'KILL',
  'SETGID',
  'SETUID',
  'SETPCAP',
  'LINUX_IMMUTABLE',
  'NET_BIND_SERVICE',
  'NET_BROADCAST',
  'NET_ADMIN',
  'NET_RAW',
  'IPC_LOCK',
  'IPC_OWNER',
  'SYS_MODULE',
  'SYS_RAWIO',
  'SYS_CHROOT',
  'SYS_PTRACE',
  'SYS_PACCT',
  'SYS_ADMIN',
  'SYS_BOOT',
  'SYS_NICE',
  'SYS_RESOURCE',
  'SYS_TIME',
  'SYS_TTY_CONFIG',
  'MKNOD',
  'LEASE',
  'AUDIT_WRITE',
  'AUDIT_CONTROL',
  'SETFCAP',
  'MAC_OVERRIDE',
  'MAC_ADMIN',
  'SYSLOG',
  'WAKE_ALARM',
  'BLOCK_SUSPEND',
  'AUDIT_READ',
  'PERFMON',
  'BPF',
  'CHECKPOINT_RESTORE',
];

const defaults = [
  'CHOWN',
  'DAC_OVERRIDE',
  'FSETID',
  'FOWNER',
  'MKNOD',
  'NET_RAW',
  'SETGID',
  'SETUID',
  'SETFCAP',
  'SETPCAP',
  'NET_BIND_SERVICE',
  'SYS_CHROOT',
  'KILL',
  'AUDIT_WRITE',
];

export interface CapabilityRequest {
  privileged: boolean;
  /** Names with or without CAP_; ALL means every capability. */
  add: readonly string[];
  drop: readonly string[];
}

const bare = (name: string) => name.toUpperCase().replace(/^CAP_/, '');

/** A capability that is both added and dropped is dropped. Compose services keep it, as in Docker. */
export function capabilityRequest(pod: Pod, { securityContext }: Container): CapabilityRequest {
  const { add = [], drop = [] } = securityContext?.capabilities ?? {};
  const dropped = isComposePod(pod) ? drop.filter((name) => !add.map(bare).includes(bare(name))) : drop;
  return { privileged: securityContext?.privileged === true, add, drop: dropped };
}

/** Sorted `CAP_…` names, limited to this host's bounding set. */
export function containerCapabilities(request: CapabilityRequest, bounding: ReadonlySet<string>): string[] {
  const adds = request.add.map(bare);
  const drops = request.drop.map(bare);
  let set = new Set(request.privileged || adds.includes('ALL') ? all : defaults);
  if (!request.privileged) {
    if (drops.includes('ALL')) set = new Set();
    for (const name of adds) set.add(name);
    for (const name of drops) set.delete(name);
  }
  return all
    .filter((name) => set.has(name))
    .map((name) => `CAP_${name}`)
    .filter((name) => bounding.has(name));
}

/** The `CAP_…` names in a hexadecimal mask from /proc/PID/status. */
export function capabilitiesOfMask(hex: string): Set<string> {
  const mask = BigInt(`0x${hex}`);
  return new Set(all.filter((_, bit) => (mask >> BigInt(bit)) & 1n).map((name) => `CAP_${name}`));
}

export async function readBoundingSet(): Promise<Set<string>> {
  const status = await readFile('/proc/self/status', 'utf8');
  return capabilitiesOfMask(/^CapBnd:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? '0');
}
