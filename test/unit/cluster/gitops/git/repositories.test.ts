/** Real repositories on this disk, read by git as from a server. */

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { Repositories } from '../../../../../src/cluster/gitops/git/repositories.ts';
import { Git } from '../../../../../src/cluster/gitops/linux/git.ts';
import { contentsAt } from '../../../../../src/cluster/gitops/manifests/source-tree.ts';
import type { RepositoryState } from '../../../../../src/cluster/gitops/survey.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { noCrashGuard, skippedText } from '../../../../../src/lib/process/crash-guard.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import type { RepositoryConfig } from '../../../../../src/machinery/settings/repositories.ts';
import { inlinePacer } from '../../../../support/inline-pacer.ts';
import { test } from '../../../../support/uvu.ts';

const map = (name: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\n`;

/** The real kustomize runs in test/system/gitops. This one returns the file that the kustomizations here name. */
function read(state: RepositoryState | undefined) {
  const { files, path } = state!.wanted!.open();
  return contentsAt(files, path, {
    kustomize: async (build) => build.files.get('plain/a.yaml') ?? { failure: 'app/link.yaml: no such file or directory' },
    ageKeys: async () => [],
    pacer: inlinePacer,
  });
}

function repositoryAt(dir: string, format = 'sha1') {
  mkdirSync(dir);
  const git = (...args: string[]) => {
    const who = ['-c', 'user.name=Ann', '-c', 'user.email=ann@example.com', '-c', 'commit.gpgsign=false'];
    return execFileSync('git', [...who, ...args], { cwd: dir, stdio: ['ignore', 'pipe', 'ignore'] })
      .toString()
      .trim();
  };
  git('init', '--quiet', '--initial-branch=trunk', `--object-format=${format}`);
  return {
    git,
    commit(subject: string, files: Record<string, string>) {
      for (const [name, content] of Object.entries(files)) {
        mkdirSync(dirname(join(dir, name)), { recursive: true });
        writeFileSync(join(dir, name), content);
      }
      git('add', '--all');
      git('commit', '--quiet', '--message', subject);
      return git('rev-parse', 'HEAD').slice(0, 8);
    },
  };
}

async function withRepositories(
  configs: RepositoryConfig[],
  run: (root: string, next: (change?: () => void) => Promise<RepositoryState[]>) => Promise<void>,
  crashGuard = noCrashGuard,
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'kontiki-git-'));
  const dir = join(root, 'own');
  const secret = async () => ({ data: { password: Buffer.from('word').toString('base64') } }) as never;
  const repositories = new Repositories({
    configured: () => configs,
    secret,
    openGit: (access) => new Git(dir, access),
    crashGuard,
    clock: systemClock,
    logger: silentLogger,
  });
  /** The state after the next update. */
  const next = async (change = () => {}) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const stop = repositories.onChange(resolve);
    change();
    repositories.start();
    repositories.now();
    await promise;
    stop();
    return repositories.states();
  };
  try {
    await run(root, next);
  } finally {
    await repositories.stop();
    assert.ok(
      readdirSync(dir).every((name) => !name.startsWith('fetch-')),
      'nothing is left on the disk',
    );
    rmSync(root, { recursive: true });
  }
}

test('the latest commit of a branch, as manifests or as a kustomization', async () => {
  const configs: RepositoryConfig[] = [{ git: '', path: 'plain' }];
  await withRepositories(configs, async (root, next) => {
    const home = repositoryAt(join(root, 'home'));
    configs[0]!.git = `file://${join(root, 'home')}`;
    symlinkSync('/etc/passwd', join(root, 'home', 'link.yaml'));
    const first = home.commit('Begin\u0007', {
      'plain/a.yaml': map('a'),
      'plain/deeper/b.yaml': map('b'),
      'plain/.hidden/c.yaml': 'no: manifest',
      'plain/off.yaml': 'no: manifest',
      'plain/off.yaml.skip': '',
      'built/kustomization.yaml': 'resources: [../plain/a.yaml]\n',
    });
    const names = async ([state]: RepositoryState[]) =>
      (await read(state)).manifests.map(({ object, file }) => `${file} ${object.metadata.name}`);
    const states = await next();
    assert.equal(await names(states), ['plain/a.yaml a', 'plain/deeper/b.yaml b']);
    assert.is(states[0]?.id, 'git/home');
    assert.equal([states[0]?.wanted?.title, states[0]?.wanted?.program], [`trunk ${first} (Begin )`, `home ${first}`]);
    home.git('checkout', '--quiet', '-b', 'test');
    const second = home.commit('Change', { 'plain/a.yaml': map('changed') });
    const changed = await next(() =>
      configs.splice(0, 1, { git: `file://${join(root, 'home')}`, branch: 'test', path: 'built', name: 'x' }),
    );
    assert.equal(await names(changed), ['built/kustomization.yaml changed']);
    assert.is(changed[0]?.wanted?.title, `test ${second} (Change)`);
    rmSync(join(root, 'home'), { recursive: true });
    const [gone] = await next();
    assert.ok(gone?.fetchError?.includes('fatal: '));
    assert.is(gone?.wanted?.fetchError, gone?.fetchError);
    assert.is(gone?.wanted?.title, `test ${second} (Change)`, 'what was read still counts');
  });
});

for (const format of ['sha1', 'sha256'])
  test(`a tag or a commit pins the version, with ${format}`, async () => {
    const configs: RepositoryConfig[] = [];
    await withRepositories(configs, async (root, next) => {
      const home = repositoryAt(join(root, 'home'), format);
      const git = `file://${join(root, 'home')}`;
      const first = home.commit('One', { 'a.yaml': map('one') });
      home.git('tag', 'light');
      home.git('tag', '--message', 'Release', 'v1.0');
      const hash = home.git('rev-parse', 'HEAD');
      home.commit('Two', { 'a.yaml': map('two') });
      const at = async (branch: string) => (await next(() => configs.splice(0, 1, { git, path: '', branch })))[0];
      for (const [branch, shown] of [['light'], ['v1.0'], [hash, 'commit']] as [string, string?][]) {
        const state = await at(branch);
        assert.is(state?.wanted?.title, `${shown ?? branch} ${first} (One)`);
        assert.is((await read(state)).manifests[0]?.object.metadata.name, 'one');
      }
      assert.match((await at(first))?.fetchError ?? '', 'all 40 digits');
    });
  });

test('files up to 16 MiB are read; larger ones, symlinks, submodules and LFS pointers are reported', async () => {
  const configs: RepositoryConfig[] = [{ git: '', path: 'app' }];
  await withRepositories(configs, async (root, next) => {
    const home = repositoryAt(join(root, 'home'));
    const git = `file://${join(root, 'home')}`;
    configs[0]!.git = git;
    const comment = (mebibytes: number) => `#${'x'.repeat(mebibytes << 20)}\n`;
    const first = home.commit('Begin', {
      'app/large.yaml': map('large') + comment(2),
      'app/huge.yaml': map('huge') + comment(16),
      'app/video.mp4': comment(16),
      'app/stored.yaml': 'version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 1\n',
      'built/kustomization.yaml': 'resources: [../app/link.yaml]\n',
      'linked/a.yaml': map('a'),
    });
    symlinkSync('large.yaml', join(root, 'home', 'app', 'link.yaml'));
    symlinkSync('../built/kustomization.yaml', join(root, 'home', 'linked', 'kustomization.yaml'));
    home.git('add', '--all');
    home.git('update-index', '--add', '--cacheinfo', `160000,${home.git('rev-parse', first)},app/vendor`);
    home.git('commit', '--quiet', '--message', 'Link');
    const { manifests, unread } = await read((await next())[0]);
    assert.equal(
      manifests.map(({ file }) => file),
      ['app/large.yaml'],
    );
    assert.equal(unread, [
      'app/huge.yaml is larger than 16 MiB',
      'app/link.yaml is a symlink',
      'app/stored.yaml is stored in Git LFS',
      'app/vendor is a submodule',
    ]);
    for (const path of ['built', 'linked']) {
      const [state] = await next(() => configs.splice(0, 1, { git, path }));
      assert.match(await read(state).then(String, String), /is a symlink/);
    }
  });
});

test('read errors are reported, without the password', async () => {
  const configs: RepositoryConfig[] = [{ git: 'http://127.0.0.1/a.git', path: '', secret: 'default/word' }];
  await withRepositories(configs, async (root, next) => {
    mkdirSync(join(root, 'own'));
    assert.equal(await next(), [{ id: 'git/a', mode: 'confirm', fetchError: 'password authentication requires an https URL' }]);
    repositoryAt(join(root, 'empty'));
    const git = `file://${join(root, 'empty')}`;
    assert.equal(await next(() => configs.splice(0, 1, { git, path: '' })), [
      { id: 'git/empty', mode: 'confirm', fetchError: 'the repository is empty' },
    ]);
    const branch = await next(() => configs.splice(0, 1, { git, path: '', branch: 'none' }));
    assert.equal(branch, [{ id: 'git/empty', mode: 'confirm', fetchError: 'branch none not found' }]);
  });
});

test('a commit that a daemon has crashed on is not read, and the next one is', async () => {
  const configs: RepositoryConfig[] = [{ git: '', path: '' }];
  let bad = '';
  const run: Parameters<typeof withRepositories>[1] = async (root, next) => {
    const home = repositoryAt(join(root, 'home'));
    configs[0]!.git = `file://${join(root, 'home')}`;
    bad = home.commit('Begin', { 'a.yaml': map('a') });
    const [skipped] = await next();
    assert.equal([skipped?.wanted, skipped?.fetchError], [undefined, skippedText]);
    const [fixed] = await next(() => home.commit('Fix', { 'a.yaml': map('b') }));
    assert.ok(fixed?.wanted);
  };
  await withRepositories(configs, run, { ...noCrashGuard, isSkipped: (input) => input.version().startsWith(bad) });
});

test.run();
