/** Runs in a network namespace that stands for a developer's host. Nothing is sent: only routes are looked up. */
import { execFileSync } from 'node:child_process';
import * as assert from 'uvu/assert';
import { test } from '../../support/uvu.ts';

const source = new URL('../../../src/local-cluster/state/leak-guard.ts', import.meta.url).href;

/** Runs the steps on a host with a default route and its own /run. `refuse` and `allow` print what the functions return. */
function onHost(steps: string): string[] {
  const node = (call: string) =>
    `"$0" --disable-warning=ExperimentalWarning --input-type=module -e 'import * as guard from "${source}"; console.log((await guard.${call}()) ?? "done")'`;
  const script = `
    mount -t tmpfs tmpfs /run && mkdir /run/netns
    cp /dev/null /run/resolv.conf; mount --bind /run/resolv.conf /etc/resolv.conf
    ip link set lo up; ip link add way0 type veth peer name way1; ip link set way0 up; ip link set way1 up
    ip address add 192.168.7.2/24 dev way0; ip route add default via 192.168.7.1
    refuse() { ${node('blockLeakedTraffic')}; }
    allow() { ${node('unblockLeakedTraffic')}; }
    way() { ip route get "$1" 2>/dev/null | grep -o 'via [^ ]*' || echo refused; }
    ${steps}`;
  const words = ['--net', '--mount', '--propagation=private', 'sh', '-ec', script, process.execPath];
  return execFileSync('unshare', words, { encoding: 'utf8' }).trim().split('\n');
}

test('only traffic to the nodes, pods and Services of a local cluster is rejected, until the last cluster is gone', () => {
  const seen = onHost(`
    touch /run/netns/ktk-one-br /run/netns/ktk-two-br
    refuse; refuse; ip rule | grep -c 10.77
    for address in 10.77.0.1 10.77.64.2 10.77.128.1 10.78.0.1 10.43.0.1; do way $address; done
    rm /run/netns/ktk-one-br; allow; way 10.77.0.1
    rm /run/netns/ktk-two-br; allow; allow; way 10.77.0.1; ip rule | grep -c 10.77 || true`);
  const refused = ['refused', 'refused', 'refused', 'via 192.168.7.1', 'via 192.168.7.1'];
  assert.equal(seen, ['done', 'done', '2', ...refused, 'done', 'refused', 'done', 'done', 'via 192.168.7.1', '0']);
});

test("the host's own routes win, also later ones, but not a default route that is split in two", () => {
  const seen = onHost(`
    touch /run/netns/ktk-one-br; refuse
    ip route add 0.0.0.0/1 via 192.168.7.3; way 10.77.0.1
    ip route add 10.0.0.0/8 via 192.168.7.4; way 10.77.0.1`);
  assert.equal(seen, ['done', 'refused', 'via 192.168.7.4']);
});

test('a host that uses a DNS server at such an address keeps its route to it, and the user is notified', () => {
  const [reported, way] = onHost('echo nameserver 10.77.3.4 > /etc/resolv.conf; refuse; way 10.77.3.4');
  assert.match(reported as string, /10\.77\.3\.4.*kontiki dev shell 1/);
  assert.is(way, 'via 192.168.7.1');
});

test.run();
