/** Cluster settings: changed with kubectl at runtime, and independent of the next leader's configuration file. */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { parse, stringify } from 'yaml';
import type { ShownSetting } from '../../../src/cluster/settings/report.ts';
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

/** Unused addresses in the nodes' subnet. */
const [ofCluster, ofFile] = ['10.77.0.230', '10.77.0.240'];

export function addSettingsTests(test: AddTest, lab: Lab): void {
  /** Creates the Service through this peer, as another one may be down. */
  const serve = (name: string, peer: number) => lab.ok(['create', 'service', 'loadbalancer', name, '--tcp=80'], { peer });
  const hasAddress = (name: string, wanted: string, peer: number) =>
    lab.prints(wanted, ['get', 'service', name, '-o', 'jsonpath={.status.loadBalancer.ingress[*].ip}'], { peer });
  const shown = async (peer: number): Promise<ShownSetting[]> => {
    const { configFile } = lab.state.peers[peer - 1]!;
    return JSON.parse(await lab.on(String(peer), resolve('kontiki'), 'config', 'show', '--config', configFile, '-o', 'json'));
  };

  test('a cluster setting takes effect at once, also under a next leader whose file differs', async () => {
    const first = await lab.leader();
    const others = [1, 2, 3].filter((number) => number !== first);
    await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', spec([ofCluster])]);
    await serve('settings-one', first);
    await hasAddress('settings-one', ofCluster, first);

    for (const number of others) {
      const { configFile } = lab.state.peers[number - 1]!;
      const config = parse(readFileSync(configFile, 'utf8'));
      writeFileSync(configFile, stringify({ ...config, loadBalancer: { addresses: [ofFile] } }));
      await lab.dev('stop', String(number));
      await lab.startPeer(String(number));
    }
    await lab.dev('stop', String(first));
    const next = await lab.leader();
    assert.not.equal(next, first);
    await lab.ok(['delete', 'service', 'settings-one'], { peer: next });
    await serve('settings-two', next);
    await hasAddress('settings-two', ofCluster, next);
    const pool = (await shown(next)).find(({ key }) => key === 'loadBalancer.addresses');
    assert.equal([pool?.value, pool?.from, pool?.inFile?.value], [[ofCluster], 'clustersettings/cluster', [ofFile]]);

    await lab.startPeer(String(first));
    await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', spec([ofFile])]);
    await hasAddress('settings-two', ofFile, next);
    await lab.ok(['delete', 'service', 'settings-two']);
    await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', spec([])]);
  });

  test("backups go to the cluster's target without a restart, and are found while the daemon is down", async () => {
    const to = mkdtempSync(join(lab.dir, 'backups-'));
    const change = (settings: object | null) =>
      lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { backup: settings } })]);
    const backup = async (...words: string[]) => {
      const { configFile } = lab.state.peers[1]!;
      return JSON.parse(await lab.on('2', resolve('kontiki'), 'backup', ...words, '--config', configFile, '-o', 'json'));
    };
    await change({ to, every: '1d', onRootDisk: true });
    // Another node may be taking the first backup.
    const saved = await lab.eventually<{ name: string; to: string }>('a backup', () => backup('create'));
    assert.is(saved.to, to);
    const origin = (await shown(2)).find(({ key }) => key === 'backup.to');
    assert.equal([origin?.value, origin?.from], [to, 'clustersettings/cluster']);
    await lab.dev('stop', '2');
    const listed: { name: string }[] = await backup('list');
    assert.ok(listed.some(({ name }) => name === saved.name));
    await lab.startPeer('2');
    await change(null);
  });

  test('an invalid setting is rejected with the field and the fix, and kubectl explain lists the settings', async () => {
    const wrong = await lab.kubectl(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', '{"spec":{"alert":{}}}']);
    assert.is(wrong.code, 1);
    assert.match(wrong.stderr, 'spec.alert: Invalid value: is not a known key; did you mean alerts?');
    assert.match(await lab.ok(['explain', 'clustersettings.spec.scheduler.rebalancing.enabled']), 'Enables rebalancing');
  });
}

const spec = (addresses: readonly string[]) => JSON.stringify({ spec: { loadBalancer: { addresses } } });
