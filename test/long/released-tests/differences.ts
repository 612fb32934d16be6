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

export const differences: readonly Difference[] = [];
