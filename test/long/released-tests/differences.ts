/** Where this build differs from what the tests of earlier releases expect, and why. Any other failure is a break: fix it. */
import type { DefaultName } from '../../../src/machinery/defaults/table.ts';
import type { Edit } from './tree.ts';

/** docs/contributing/releasing.md says when to use each kind. */
type Cause = { kind: 'wording' | 'corrected' | 'internal' | 'waiting'; reason: string } | { kind: 'change'; reason: DefaultName };

type Difference = Cause & {
  versions: readonly string[];
  file: string;
  /** It must make the test expect the new result and refuse the old one, so that a stale entry fails. */
  edit: Edit;
};

export const differences: readonly Difference[] = [
  {
    versions: ['1.0.0'],
    file: 'cluster/cluster',
    kind: 'corrected',
    reason: "a Deployment was called healthy although nothing listened on its Service's port",
    edit: { file: 'test/system/cluster/page.ts', from: 'healthy, 1 of 1 available', to: 'failing, 1 of 1 available' },
  },
  {
    versions: ['1.0.0'],
    file: 'differential/migration',
    kind: 'internal',
    reason: 'an export holds each volume in parts, so that a copy can resume',
    edit: {
      file: 'test/system/differential/migration.test.ts',
      from: "volumeFileOf(exported, 'pvc-uploads')",
      to: "join(exported, readdirSync(exported).find((name) => name.startsWith('pvc-uploads_')))",
    },
  },
  {
    versions: ['1.0.0'],
    file: 'compose/deploy-page',
    // A failed `up` has rolled back already, so the page's `kubectl rollout undo` starts the version before the last good one.
    kind: 'change',
    reason: 'compose-releases',
    edit: { file: 'docs/user/deploy.md', from: 'version 3, start 3', to: 'version 3, start 4' },
  },
  {
    versions: ['1.0.0', '1.1.0'],
    file: 'compose/volumes',
    kind: 'corrected',
    reason: "the owner and mode in a hard link's tar entry were ignored, while containerd applies them",
    edit: { file: 'test/system/compose/volumes.test.ts', from: "'version 999:998 640 ", to: "'version 0:0 644 " },
  },
  ...[
    { from: "'rows:/data'", to: "'rows:/data:ro'" },
    { from: "'keys:/data'", to: "'keys:/data:ro'" },
    {
      from: "await runs('store', '1');",
      to: `await new Promise((resolve) => setTimeout(resolve, 40_000));
        await runs('store', 'bad');
        await ok('rollback');
        await runs('store', '1');`,
    },
  ].map(
    (edit): Difference => ({
      versions: ['1.1.0'],
      file: 'compose/releases',
      kind: 'corrected',
      reason: 'an automatic rollback stopped a version that was running on its volume',
      edit: { file: 'test/system/compose/releases.test.ts', ...edit },
    }),
  ),
];
