/** Upgrades a node that owns its kernel. The sysctls are files in the daemon's mount namespace, so the host keeps its own. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { startPeer } from '../../../src/cli/lab/peers.ts';
import { defaultsOf } from '../../../src/machinery/defaults/table.ts';
import { Lab } from '../../support/lab.ts';
import { unpackRelease } from '../../support/programs.ts';
import { run } from './rolling.ts';

const sysctls = ['overcommit_memory', 'panic', 'panic_on_oops'];
/** Set after the others, whatever the cluster has adopted. */
const lastSysctl = 'nf_conntrack_buckets';

const asService = `
  for name in vm/overcommit_memory kernel/panic kernel/panic_on_oops net/netfilter/${lastSysctl}; do
    mount --bind "$0/$(basename $name)" /proc/sys/$name
  done
  mount -t tmpfs tmpfs /proc/sys/net/core
  touch /proc/sys/net/core/netdev_max_backlog
  KONTIKI_SERVICE=runit exec "$@"`;

export async function upgradeKernelSettings(release: string): Promise<void> {
  const lab = new Lab();
  const old = unpackRelease(release, join(lab.dir, 'release'));
  const wasAdopted = defaultsOf((await run(old, '--version')).trim()).includes('kernel-settings');

  const dir = join(lab.dir, 'sysctls');
  const read = (name: string) => Number(readFileSync(join(dir, name), 'utf8'));
  mkdirSync(dir);
  for (const name of sysctls) writeFileSync(join(dir, name), '0');
  writeFileSync(join(dir, lastSysctl), '1');

  try {
    await run(old, 'dev', 'up', '--peers', '1', '--dir', lab.dir);
    await run(old, 'dev', 'stop', '1', '--dir', lab.dir);
    const peer = lab.state.peers[0]!;
    startPeer(lab.state, peer, {}, ['unshare', '--mount', 'sh', '-ec', asService, dir, resolve('kontiki')]);

    await lab.eventually('the sysctls of the new release', async () => read(lastSysctl) > 1 || undefined);
    assert.equal(sysctls.map(read), wasAdopted ? [1, 10, 1] : [0, 0, 0]);

    const adopt = () => run('./kontiki', 'upgrade', 'defaults', '--adopt', 'all', '--yes', '--config', peer.configFile);
    await lab.eventually('the adoption', adopt);
    await lab.eventually('the adopted sysctls', async () => sysctls.map(read).join() === '1,10,1' || undefined);
  } finally {
    await lab.down();
  }
}
