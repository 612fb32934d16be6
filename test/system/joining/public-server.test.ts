/** A node at home, which accepts no connections and has a small MTU, is joined to a public server by its DNS name. */

import * as assert from 'uvu/assert';
import type { MemberView } from '../../../src/rpc/messages/membership.ts';
import { suite } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { type Host, Hosts } from './hosts.ts';

const test = suite('a public server');
let hosts: Hosts;
let server: Host;
let home: Host;

test.before(async () => {
  hosts = new Hosts();
  server = await hosts.add('server');
  home = await hosts.add('home');
  await server.run('sh /run/kontiki install');

  const token = (await server.run('kontiki token create')).trim();
  await home.run(`echo 10.0.0.1 server.test >>/etc/hosts
    sed -i 's/}/, underlayMtu: 1400}/' /etc/kontiki/config.yaml
    nft 'table ip home { chain in { type filter hook input priority 0; iifname eth0 ct state new drop; }; }'
    nft 'table ip home { chain out { type filter hook output priority 0; udp dport 5353 drop; }; }'
    echo ${token} | sh /run/kontiki install --join server.test:7420 --token-file -`);
});
test.after(() => hosts.close());

test("one node's underlayMtu limits the segments between the daemons in both directions", async () => {
  for (const host of [server, home]) {
    const sizes = await until('a connection', async () =>
      (await host.run('ss -Hti state established sport = 7420 or dport = 7420')).match(/(?<= mss:)\d+/g),
    );
    assert.equal(
      sizes.filter((size) => Number(size) > 1_360),
      [],
    );
  }
});

test('the server is found at its new address', async () => {
  await server.run('ip address delete 10.0.0.1/24 dev eth0; ip address add 10.0.0.9/24 dev eth0');
  await home.run('sed -i s/10.0.0.1/10.0.0.9/ /etc/hosts');

  await until('the home has the new address', async () => {
    const members = JSON.parse(await home.run('kontiki member list -o json')) as MemberView[];
    return JSON.stringify(members.find(({ name }) => name === 'server')).includes('10.0.0.9');
  });
});

test.run();
