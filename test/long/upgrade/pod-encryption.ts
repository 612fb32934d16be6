/** Upgrades two sites whose pods use WireGuard, and then blocks its port. */
import { join } from 'node:path';
import { type PodPath, podPath } from '../../../src/machinery/network/pod-paths.ts';
import { autoWireguardPort } from '../../../src/machinery/network/tunnel-ports.ts';
import { nodes } from '../../../src/machinery/resources/resources.ts';
import { unpackRelease } from '../../support/programs.ts';
import { Sites } from '../../support/sites.ts';
import { run } from './rolling.ts';

export async function upgradeEncryptedPath(release: string): Promise<void> {
  const sites = new Sites();
  const program = [unpackRelease(release, join(sites.dir, 'release'))];
  const pathIs = (wanted: PodPath) =>
    sites.eventually(`the path ${wanted}`, async () => {
      const node = await sites.ask((client) => client.get(nodes, 'peer-1'));
      return podPath(node, 'peer-2') === wanted || undefined;
    });

  try {
    await sites.create(
      ['192.0.2', '198.18.0'].map((subnet, index) => ({ name: `site${index}`, nat: 'none', subnet, nodes: [{ host: 11 }] })),
      { delayMs: 0 },
    );
    await sites.bootstrap(1, program);
    await sites.join(2, 1, { program });
    await pathIs('wireguard');

    for (const peer of ['1', '2']) {
      await sites.dev('stop', peer);
      await sites.startPeer(peer);
    }
    await pathIs('wireguard');

    const chain = `chain forward { type filter hook forward priority 0; udp dport ${autoWireguardPort} drop; }`;
    await run('ip', 'netns', 'exec', sites.router('site0'), 'nft', `table inet blocked { ${chain}; }`);
    await pathIs('none');
  } finally {
    await sites.down();
  }
}
