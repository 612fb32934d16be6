/**
 * The changes of this release that can stop a working setup (docs/adr/0080-changed-defaults.md). Each applies to every cluster at
 * once. `upgrade check` names the objects that it affects, and asks for a confirmation.
 *
 * To add a change: its row here, its finder in a file of this directory, and its upgrade step in CHANGELOG.md. The next release
 * deletes all rows and their finders.
 */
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

export const releaseChanges: readonly ReleaseChange[] = [];
