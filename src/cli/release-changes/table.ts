/**
 * The changes of this release that can stop a working setup (docs/adr/0080-changed-defaults.md). Each applies to every cluster at
 * once. `upgrade check` names the objects that it affects, and asks for a confirmation.
 *
 * To add a change: its row here, its finder in a file of this directory, and its upgrade step in CHANGELOG.md. The next release
 * deletes all rows and their finders.
 */
import { writingToHostPaths } from './host-paths.ts';
import type { Finder } from './survey.ts';

export interface ReleaseChange {
  /** In kebab-case. */
  name: string;
  /** The new behavior. */
  change: string;
  /** What keeps the affected objects working. */
  fix: string;
  affected: Finder;
}

export const releaseChanges: readonly ReleaseChange[] = [
  {
    name: 'host-paths',
    change:
      'a pod with a writable hostPath stays on its node through a reboot, and leaves a lost node only when Kubernetes would move it',
    fix: 'for a failover in seconds, mount the path readOnly, or use a mirrored volume',
    affected: writingToHostPaths,
  },
];
