/** Tells what this machine lacks for the settings of the cluster, and which keys of its own file they leave without effect. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import { withSecrets } from '../alerts/receivers.ts';
import { openIdSettings } from '../config/open-id.ts';
import type { SettingsReport } from '../settings/in-force.ts';
import { type Finding, warning } from './finding.ts';

/** Whichever machine leads reads the repositories. */
export function examineRepositories(repositories: readonly unknown[], path = process.env.PATH ?? ''): Finding[] {
  const hasGit = path.split(':').some((folder) => existsSync(join(folder, 'git')));
  if (repositories.length === 0 || hasGit) return [];
  return [warning('manifests', 'without git this machine cannot follow the repositories while it leads', 'apt install git')];
}

/** The settings name files by their paths, and each machine that may lead needs its own copy. Workers are not told these sections. */
export async function examineNamedFiles({ alerts, openId }: SettingsReport['now']): Promise<Finding[]> {
  const cure = 'put the file on each machine that votes, or change the settings: kubectl edit clustersettings';
  const findings: Finding[] = [];
  const tell = (about: string, effect: string) => (error: unknown) =>
    findings.push(warning(about, `${effect}: ${errorMessage(error)}`, cure));
  for (const receiver of alerts?.receivers ?? [])
    await withSecrets(receiver).catch(tell('alerts', 'a receiver gets no alerts while this machine leads'));
  if (openId) openIdSettings({ openId }, tell('sign-in', 'nobody can sign in through this machine'));
  return findings;
}

export function examineSettings(unheeded: readonly string[]): Finding[] {
  if (unheeded.length === 0) return [];
  return [
    warning(
      'settings',
      `this machine's configuration has ${unheeded.join(', ')} without effect: the settings of the cluster say something else`,
      'remove it there, or change the settings of the cluster: kubectl edit clustersettings',
    ),
  ];
}
