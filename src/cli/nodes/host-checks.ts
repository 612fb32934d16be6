/** What `member add` checks before it uploads anything to a host. Pure. */

import schema from '../../../cluster-config/schema.json' with { type: 'json' };
import type { NodeConfig, NodeKeys } from '../../config/config.ts';
import { evictionSettings } from '../../config/eviction-settings.ts';
import type { FreeSpace } from '../../lib/files/low-disk.ts';
import { missingText, pressureBytes, sharesSpace } from '../../machinery/nodes/upgrade-space.ts';
import { checkSchema } from '../../machinery/settings/schema-check.ts';
import type { BinarySize } from './binary-size.ts';

/** Tokens and certificates tolerate more, but a cluster raises an alert much earlier. A host that is further off is refused. */
const clockOffsetMsMax = 60_000;

export interface HostFacts {
  /** The output of `uname -m`. */
  architecture: string;
  hostname: string;
  /** How far its clock is ahead of the local one. */
  aheadMs: number;
  /** The content of its configuration file. */
  config: { nodeName?: unknown; dataDir?: unknown };
  /** Its peer ID, if it is a member of some cluster. */
  memberId?: string | undefined;
  /** The peer ID that it had before its data directory was lost. */
  formerId?: string | undefined;
  /** Those for the upload, the unpacked binary and the default data directory. Undefined if the host cannot tell. */
  disks?: Record<'temporary' | 'cache' | 'data', FreeSpace> | undefined;
}

export interface Expected {
  /** Undefined: any. */
  architecture?: string | undefined;
  keys?: NodeKeys;
  members?: readonly { id: string; name: string }[];
}

export const nameOf = ({ config, hostname }: HostFacts, keys: NodeKeys = {}): string =>
  keys.nodeName ?? String(config.nodeName ?? hostname.toLowerCase());

/** Why the host cannot join, with the fix. */
export function hostProblem(facts: HostFacts, { architecture, keys, members = [] }: Expected): string | undefined {
  if (architecture !== undefined && facts.architecture !== architecture)
    return `it has a different CPU architecture (${facts.architecture}): pass a release binary for it with --file`;
  if (Math.abs(facts.aheadMs) > clockOffsetMsMax) {
    const offset = `${Math.round(Math.abs(facts.aheadMs) / 1_000)} s ${facts.aheadMs > 0 ? 'ahead of' : 'behind'}`;
    return `its clock is ${offset} this host's: synchronize both clocks, for example with: timedatectl set-ntp true`;
  }
  // The IDs were read from the default data directory. With another one, `kontiki install` and the cluster do these checks.
  if (facts.config.dataDir !== undefined && facts.config.dataDir !== '/var/lib/kontiki') return undefined;
  const id = facts.memberId ?? facts.formerId;
  if (members.some((member) => member.id === id)) return undefined;
  if (facts.memberId !== undefined)
    return 'it belongs to another cluster, or was removed from this one. To erase its membership and its containers, run on it: kontiki uninstall (with the Debian package: systemctl stop kontiki; kontiki reset)';
  const name = nameOf(facts, keys);
  if (members.some((member) => member.name === name))
    return `the node name ${name} is taken: pass --node-name, or change the hostname. If this host replaces that node, first run: kontiki member remove ${name}`;
  return undefined;
}

/** Why the binary does not fit on the host, with the fix. */
export function spaceProblem(facts: HostFacts, { fileBytes, unpackedBytes }: BinarySize, isWitness = false): string | undefined {
  if (!facts.disks) return undefined;
  const { temporary, cache, data } = facts.disks;
  if (temporary.availableBytes < fileBytes)
    return `the binary does not fit in its temporary directory: free ${missingText(fileBytes - temporary.availableBytes)} there`;

  // `kontiki install` reports an invalid file, and checks another data directory itself.
  const { value, problems } = checkSchema(facts.config, schema);
  const config = value as NodeConfig;
  if (isWitness || problems.length > 0 || config.dataDir !== '/var/lib/kontiki') return undefined;

  // A member may have the binary already.
  const installedBytes = facts.memberId === undefined && sharesSpace(cache, data) ? fileBytes + unpackedBytes : 0;
  const bytes = installedBytes + (sharesSpace(temporary, data) ? fileBytes : 0);
  const floor = pressureBytes(data.capacityBytes, evictionSettings(config.agent.eviction).thresholds);
  const missing = floor + bytes - data.availableBytes;
  return missing > 0 ? `it would have DiskPressure: free ${missingText(missing)} on the disk of ${config.dataDir}` : undefined;
}
