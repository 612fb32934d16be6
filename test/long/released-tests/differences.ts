/** Where this build differs from what the previous release's tests expect, and why. Any other failure is a break: fix it. */
import type { Edit } from './tree.ts';

interface Difference {
  file: string;
  /** docs/contributing/releasing.md says when to use each kind. */
  kind: 'wording' | 'corrected' | 'internal' | 'change' | 'waiting';
  reason: string;
  /** It must make the test expect the new result and refuse the old one, so that a stale entry fails. */
  edit: Edit;
}

const removedAlias = (file: string, from: string, to: string): Difference => ({
  file,
  kind: 'change',
  reason: `${from} is now ${to}`,
  edit: { file: `test/system/${file}.test.ts`, from, to },
});

export const differences: readonly Difference[] = [
  removedAlias('joining/home-network', 'kontiki members', 'kontiki member list'),
  removedAlias('joining/public-server', 'kontiki members', 'kontiki member list'),
  removedAlias('joining/node-address', 'kontiki snapshot save', 'kontiki backup create'),
  removedAlias('joining/node-address', 'kontiki snapshot restore', 'kontiki backup restore'),
];
