/** The output for versions and upgrades. */

import { linesText } from '../../lib/text/printable.ts';
import { compareVersions } from '../../lib/version.ts';
import { type UpgradeReport, upgradeLines } from '../../machinery/nodes/upgrade-report.ts';
import { listed } from '../../machinery/values/words.ts';
import type { MemberView } from '../../rpc/messages/membership.ts';
import type { StartedUpgrade } from '../../rpc/messages/upgrade.ts';
import { type Impact, isRefused } from '../release-changes/impact.ts';
import type { UpgradeCheck } from './upgrade-check.ts';
import { shortageText } from './upgrade-space.ts';

export function upgradeRequestedText({ version, nodes, apt, others }: StartedUpgrade): string {
  const get = nodes.length === 1 ? `will be upgraded to ${version}` : `will be upgraded to ${version}, one at a time`;
  const started = `${listed(nodes)} ${get}; to watch the progress: kontiki upgrade status`;
  const lines = [nodes.length > 0 ? started : `no node to upgrade to ${version} with this command`];
  const install = `apt install ./kontiki_${version}_$(dpkg --print-architecture).deb`;
  if (apt.length > 0) lines.push(`skipping ${listed(apt)}, installed from the .deb; upgrade one node at a time: ${install}`);
  if (others.length > 0)
    lines.push(
      `skipping ${listed(others)}, not running the release binary as a service: upgrade them the way you installed them`,
    );
  return linesText(lines);
}

export interface Versions {
  newest: string | null;
  /** Newest first; null is a version that is not known yet. */
  versions: { version: string | null; nodes: string[] }[];
}

/** The state of an upgrade, for `kontiki upgrade status`. */
export function upgradeState(members: readonly Pick<MemberView, 'name' | 'version'>[]): Versions {
  const versions = [...Map.groupBy(members, ({ version }) => version ?? null)]
    .map(([version, nodes]) => ({ version, nodes: nodes.map(({ name }) => name) }))
    .sort((a, b) => compareVersions(b.version ?? '', a.version ?? ''));
  return { newest: versions[0]?.version ?? null, versions };
}

export function upgradeText({ newest, versions }: Versions, upgrade?: UpgradeReport): string {
  const lines = versions.map(({ version: runs, nodes }) => `${runs ?? 'unknown version'}: ${nodes.join(', ')}`);
  const next = `install ${newest} on the other nodes one at a time, waiting for each to become Ready`;
  const progress = upgrade ? upgradeLines(upgrade) : [];
  const isRunning = upgrade !== undefined && upgrade.endedMs === undefined;
  const rest = isRunning ? [] : [versions.length === 1 ? 'all nodes run the same version' : next];
  return linesText([...lines, ...progress, ...rest]);
}

export function impactText({ name, change, fix, objects, isRefusal }: Impact): string {
  const details = [isRefusal ? 'found:' : 'may affect:', ...objects.map((one) => `  ${one}`), `fix: ${fix}`];
  return linesText([`${name}: ${change}`, ...details.map((line) => `  ${line}`)]);
}

export function checkText({ version, newerVersion, changes, shortages = [] }: UpgradeCheck): string {
  const downgrade = newerVersion
    ? `${version} is a downgrade: the cluster has nodes with ${newerVersion}, whose changes this binary cannot check\n`
    : '';
  if (downgrade && changes.length === 0) return downgrade;

  const heading = isRefused(changes) ? `the upgrade to ${version} is refused:\n` : `${version} makes these changes:\n`;
  const lines =
    changes.length > 0 ? [heading, ...changes.map(impactText)] : [`found no object that the upgrade to ${version} affects`];
  return `${downgrade}${[...lines, ...shortages.map(shortageText)].join('\n')}\n`;
}
