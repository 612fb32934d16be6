/** The alerts for what an upgrade or a rollback has left to do. Pure. */
import { type Impact, needsConfirmation } from '../../machinery/defaults/impact.ts';
import type { Problem } from '../../rpc/messages/alerts.ts';

/** The rest is counted. */
const objectsMax = 10;

export function enforcedChanges(impacts: readonly Impact[]): Problem[] {
  return impacts.filter(needsConfirmation).map(({ name, release, change, fix, objects }) => {
    const rest = objects.length > objectsMax ? ` and ${objects.length - objectsMax} more` : '';
    return {
      id: `defaults/${name}`,
      name: 'ChangeEnforced',
      about: 'the cluster',
      cause: `${change} (new in ${release}); this affects ${objects.slice(0, objectsMax).join(', ')}${rest}`,
      fix: `${fix}; then run: kontiki upgrade defaults --adopt ${name}`,
      afterMs: 0,
    };
  });
}

export function ignoredSettings(keys: readonly string[]): Problem[] {
  return [...new Set(keys)].map((key) => ({
    id: `settings/${key}`,
    name: 'SettingIgnored',
    about: 'the cluster',
    cause: `the leader's release does not know the cluster setting ${key}, or refuses its value and ignores its section or alert receiver`,
    fix: 'upgrade all nodes, or correct it: kubectl edit clustersettings',
    afterMs: 0,
  }));
}
