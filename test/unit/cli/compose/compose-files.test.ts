/** Which files a command line selects. */

import * as assert from 'uvu/assert';
import { projectFiles } from '../../../../src/compose/reading/project.ts';
import { test } from '../../../support/uvu.ts';

test('without -f, COMPOSE_FILE counts before the usual names, also in .env', () => {
  const of = (files: Record<string, string>, environment = {}) => {
    const find = (path: string) => (path in files ? { kind: 'file' as const, bytes: Buffer.from(files[path]!) } : undefined);
    return projectFiles('/shop', { files: [], envFiles: [] }, { find, environment }).files;
  };
  const usual = { '/shop/docker-compose.yml': '', '/shop/docker-compose.override.yml': '' };
  const named = { ...usual, '/shop/.env': 'COMPOSE_FILE=a.yaml:b.yaml' };
  assert.equal(of(usual), Object.keys(usual));
  assert.equal(of(named), ['/shop/a.yaml', '/shop/b.yaml']);
  assert.equal(of(named, { COMPOSE_FILE: 'c.yaml' }), ['/shop/c.yaml']);
  assert.equal(of({}), []);
});

test.run();
