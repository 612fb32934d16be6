/** Reports what this node lacks for its configuration and the cluster settings, and which keys of its own file they override. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { receiverIo } from '../cluster/alerts/linux/index.ts';
import { withSecrets } from '../cluster/alerts/receivers.ts';
import { missingFileProblems, type NodeConfig } from '../config/config.ts';
import { openIdSettings } from '../config/open-id.ts';
import { linuxFiles } from '../host/linux/index.ts';
import { errorMessage } from '../lib/errors.ts';
import type { SettingsReport } from '../rpc/messages/settings.ts';
import { type Finding, problem, warning } from './finding.ts';

export function examineRequiredFiles(config: NodeConfig): Finding[] {
  const fix = 'restore the file, or change the configuration; until then the daemon cannot start';
  return missingFileProblems(linuxFiles, config).map((message) => problem('configuration', message, fix));
}

/** Any node that becomes the leader reads the repositories. */
export function examineRepositories(repositories: readonly unknown[], path = process.env.PATH ?? ''): Finding[] {
  const hasGit = path.split(':').some((dir) => existsSync(join(dir, 'git')));
  if (repositories.length === 0 || hasGit) return [];
  const message = 'git is not installed, so this node cannot sync Git repositories while it is the leader';
  return [warning('manifests', message, 'apt install git')];
}

/** The settings reference files by path, so each node that can become leader needs them. Workers do not receive these sections. */
export async function examineNamedFiles({ alerts, openId }: SettingsReport['now']): Promise<Finding[]> {
  const fix = 'put the file on every control-plane node, or change the settings: kubectl edit clustersettings';
  const findings: Finding[] = [];
  const toFinding = (about: string, effect: string) => (error: unknown) =>
    findings.push(warning(about, `${effect}: ${errorMessage(error)}`, fix));
  for (const receiver of alerts?.receivers ?? [])
    await withSecrets(receiver, receiverIo).catch(
      toFinding('alerts', 'a receiver gets no notifications while this node is the leader'),
    );
  if (openId) openIdSettings(linuxFiles, { openId }, toFinding('sign-in', 'OIDC login through this node fails'));
  return findings;
}

export function examineSettings(overriddenKeys: readonly string[]): Finding[] {
  if (overriddenKeys.length === 0) return [];
  const message = `ClusterSettings overrides ${overriddenKeys.join(', ')} in this node's configuration file`;
  return [warning('settings', message, 'remove it from the file, or change the cluster settings: kubectl edit clustersettings')];
}
