/** GitOps sync from a directory on one node and from a Git repository, whichever node is the leader. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { isAlive } from '../../../src/local-cluster/state/state.ts';
import type { ManifestStatus } from '../../../src/rpc/messages/gitops.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

const namespace = 'followed';
const map = (name: string, value: string) =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}, namespace: ${namespace}}\ndata: {value: "${value}"}\n---\n`;

export function addManifestTests(test: AddTest, lab: Lab): void {
  const has = (name: string, value: string, peer: number) =>
    lab.prints(value, ['get', 'configmap', name, '-n', namespace, '-o', 'jsonpath={.data.value}'], { peer });
  const status = async (peer: number): Promise<ManifestStatus[]> => {
    const { configFile } = lab.state.peers[peer - 1]!;
    const statusOutput = await lab.on(String(peer), resolve('kontiki'), 'status', '--config', configFile, '-o', 'json');
    return (JSON.parse(statusOutput) as { manifests: ManifestStatus[] }).manifests;
  };

  test('a directory and a repository are synced under any leader, and are pruned after confirmation', async () => {
    // Earlier tests leave one peer dead.
    for (const peer of lab.state.peers) if (!isAlive(peer)) await lab.startPeer(peer.name);
    const first = await lab.leader();
    const [holder = 0] = [1, 2, 3].filter((number) => number !== first);
    const dir = join(dirname(lab.state.peers[holder - 1]!.configFile), 'manifests');
    mkdirSync(dir, { recursive: true });
    const home = `apiVersion: v1\nkind: Namespace\nmetadata: {name: ${namespace}}\n`;
    writeFileSync(join(dir, 'shop.yaml'), map('of-file', 'one') + home);
    await has('of-file', 'one', first);

    const repository = join(lab.dir, 'home');
    const git = (...args: string[]) =>
      execFileSync('git', ['-C', repository, '-c', 'user.name=Ann', '-c', 'user.email=ann@example.com', ...args], {
        encoding: 'utf8',
      });
    const push = (value: string) => {
      writeFileSync(join(repository, 'cluster', 'map.yaml'), map('map', value));
      git('add', '--all');
      git('commit', '--quiet', '--message', `Say ${value}`);
      return git('rev-parse', 'HEAD').slice(0, 8);
    };
    mkdirSync(join(repository, 'cluster'), { recursive: true });
    git('init', '--quiet', '--initial-branch=main');
    writeFileSync(join(repository, 'cluster', 'kustomization.yaml'), 'resources: [map.yaml]\nnamePrefix: git-\n');
    const commit = push('one');
    const settings = (repositories: object[]) => JSON.stringify({ spec: { manifests: { repositories } } });
    const configure = (repositories: object[], peer: number) =>
      lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', settings(repositories)], { peer });
    await configure([{ git: `file://${repository}`, path: 'cluster' }], first);
    await has('git-map', 'one', first);
    const history = await execute('./kontiki', ['history', 'cm/git-map', '-n', namespace], { env: lab.asAdministrator });
    assert.match(history.stdout, `created by system:manifests with home ${commit}`);

    const latest = push('two');
    await lab.dev('stop', String(first));
    const next = await lab.leader();
    await has('git-map', 'two', next);
    writeFileSync(join(dir, 'shop.yaml'), `${map('of-file', 'two')}${home}---\nkind: Nothing\n`);
    const statusOutput = await lab.eventually('the mistake', async () => {
      const all = await status(holder);
      return all.some(({ problems }) => problems.length > 0) ? all : undefined;
    });
    assert.equal(
      statusOutput.map(({ name, problems, title }) => [name, title, problems]),
      [
        ['shop.yaml', undefined, ['shop.yaml:10: this Nothing has no apiVersion']],
        ['home', `main ${latest} (Say two)`, []],
      ],
    );
    await has('of-file', 'one', next);
    await configure([], next);
    rmSync(join(dir, 'shop.yaml'));
    await lab.eventually('the objects that wait to be pruned', async () => {
      const pending = (await status(holder)).flatMap((source) => source.pending ?? []);
      return pending.filter(({ action }) => action === 'delete').length === 3 || undefined;
    });
    const prune = (...flags: string[]) => execute('./kontiki', ['manifests', 'prune', ...flags], { env: lab.asAdministrator });
    const unconfirmed = await prune();
    assert.ok(unconfirmed.code !== 0 && unconfirmed.stdout.includes(`Namespace ${namespace}`), unconfirmed.stderr);
    await has('git-map', 'two', next);
    const confirmed = await prune('--yes');
    assert.is(confirmed.code, 0, confirmed.stderr);
    await lab.prints('', ['get', 'namespace', namespace, '--ignore-not-found'], { peer: next });
    await lab.startPeer(String(first));
  });
}
