import * as assert from 'uvu/assert';
import { lackingHostKeys } from '../../../../src/cli/release-changes/git-host-keys.ts';
import { test } from '../../../support/uvu.ts';

test('the check names the repositories over SSH whose Secret has no known_hosts', async () => {
  const repositories = [
    { git: 'git@git.test:open.git', secret: 'a/key' },
    { git: 'ssh://git.test/pinned.git', secret: 'a/both' },
    { git: 'https://git.test/web.git', secret: 'a/key' },
  ];
  const objects = {
    ClusterSettings: [{ spec: { manifests: { repositories } } }],
    Secret: Object.entries({ key: {}, both: { known_hosts: '' } }).map(([name, data]) => ({
      metadata: { namespace: 'a', name },
      data,
    })),
  };
  assert.equal(await lackingHostKeys({ list: async ({ kind }) => objects[kind as 'Secret'] as never }), ['repository open']);
});

test.run();
