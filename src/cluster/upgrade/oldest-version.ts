/** How far a cluster can be downgraded. */
import { NodeError } from '../../lib/node-error.ts';
import { version } from '../../lib/version.ts';
import { isTooOld } from '../../transport/oldest-release.ts';

/** Throws NodeError 'UpgradeRefused'. No option skips it: such a release may misread what this one has stored. */
export function refuseTooOld(wanted: string): void {
  if (!isTooOld(wanted)) return;
  const fix = 'to return to it, restore a backup that it made';
  throw new NodeError('UpgradeRefused', `${wanted} is too old to share a cluster with ${version}: ${fix}`);
}
