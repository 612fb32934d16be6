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
  removedAlias('compose/volumes', '...words, file,', "'-f', file, ...words,"),
  {
    file: 'compose/daily-use',
    kind: 'change',
    reason: 'up after down isolates every project',
    edit: { file: 'test/system/compose/daily-use.test.ts', from: 'AfterDownAndUp(), false', to: 'AfterDownAndUp(), true' },
  },
  {
    file: 'compose/volumes',
    kind: 'change',
    reason: 'up refuses a container of 0.2.0 even if it is unchanged',
    edit: {
      file: 'test/system/compose/volumes.test.ts',
      from: "await ok('up');\n  await ok('up');\n  write({ db: { image: 'db:1', environment",
      to: "assert.is((await run('up')).code, 1);\n  write({ db: { image: 'db:1', environment",
    },
  },
  {
    file: 'compose/volumes',
    kind: 'change',
    reason: 'a project of 0.2.0 needs --isolate and --force-recreate once',
    edit: {
      file: 'test/system/compose/volumes.test.ts',
      from: "'deployment/db']);\n  await ok('up');\n  assert.equal(await claims()",
      to: "'deployment/db']);\n  await ok('up', '--isolate', '--force-recreate');\n  assert.equal(await claims()",
    },
  },
];
