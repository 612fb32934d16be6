/** User input: network configurations, and the annotation that selects a pod's networks. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { withCapabilityArgs } from '../../../../src/network/cni/capabilities.ts';
import { NetworkDir } from '../../../../src/network/cni/network-dir.ts';
import { parseNetwork } from '../../../../src/network/cni/network-list.ts';
import { networksAnnotation, selectedNetworks } from '../../../../src/network/cni/selection.ts';
import { test } from '../../../support/uvu.ts';

const messageOf = (call: () => unknown) => {
  try {
    return `accepted: ${JSON.stringify(call())}`;
  } catch (error) {
    return (error as Error).message;
  }
};

test('lists and single plugins of all versions are read, as people save them', () => {
  const single = '{"cniVersion": "0.3.1", "type": "bridge", "isGateway": true}';
  const { name, versions, plugins } = parseNetwork(`\ufeff${single.replaceAll(' ', '\r\n')}`, 'f', 'home');
  assert.equal([name, versions, plugins.map(({ type }) => type)], ['home', ['0.3.1'], ['bridge']]);
  assert.equal(parseNetwork('{"name": "old", "type": "ptp"}', 'f').versions, ['0.1.0']);
  assert.equal(parseNetwork('{"name": "n", "cniVersions": ["1.0.0", "2.0.0"], "plugins": [{"type": "a"}]}', 'f').versions, [
    '1.0.0',
  ]);
  const unset = '{"name": "n", "type": "a", "plugins": null, "cniVersions": null, "ipam": null, "capabilities": null}';
  assert.is(parseNetwork(unset, 'f').plugins.length, 1);
});

test('a mistake in a configuration is named with its file', () => {
  const invalidConfigs = {
    '': 'the network configuration is empty',
    '{"name": "n",}': 'invalid JSON: ',
    '[]': 'a network configuration must be a JSON object',
    '{"type": "a"}': 'the network has no name',
    '{"name": "../n", "type": "a"}': 'invalid network name "../n"',
    '{"name": "n", "type": "../../bin/sh"}': 'invalid plugin type "../../bin/sh"',
    '{"name": "n", "plugins": {"type": "a"}}': 'plugins must be a list',
    '{"name": "n", "plugins": [{"bridge": "b"}]}': 'a plugin has no type',
    '{"name": "n", "type": "a", "cniVersion": "2.0.0"}': 'cniVersion "2.0.0" is not one of 0.1.0, ',
  };
  for (const [text, message] of Object.entries(invalidConfigs)) {
    assert.ok(messageOf(() => parseNetwork(text, '/etc/x.conflist')).startsWith(`/etc/x.conflist: ${message}`), text);
  }
});

test('the first file in the directory wins, even if broken, with plugins added by third parties', async () => {
  const path = mkdtempSync(join(tmpdir(), 'kontiki-net.d-'));
  const dir = new NetworkDir(path);
  const write = (name: string, content: object | string) =>
    writeFileSync(join(path, name), typeof content === 'string' ? content : JSON.stringify(content));
  const first = async () => (await dir.first())?.plugins.map(({ type }) => type);
  assert.is(await new NetworkDir(join(path, 'missing')).first(), undefined);
  write('.10-new.conflist', 'half');
  write('README', 'no network');
  assert.is(await dir.first(), undefined);
  write('87-podman.conflist', { cniVersion: '0.4.0', name: 'podman', plugins: [{ type: 'bridge' }] });
  write('10-flannel.conflist', { cniVersion: '0.3.1', name: 'cbr0', plugins: [{ type: 'flannel' }, { type: 'portmap' }] });
  mkdirSync(join(path, 'cbr0'));
  write('cbr0/50-more.conf', { type: 'tuning' });
  assert.equal(await first(), ['flannel', 'portmap', 'tuning']);
  assert.is((await dir.find('podman')).name, 'podman');
  write('05-broken.conflist', '{');
  assert.match(await first().then(String, String), '05-broken.conflist: invalid JSON');
  assert.match(await dir.find('none').then(String, String), /defines network none \(.*05-broken/);
  rmSync(path, { recursive: true });
});

const podWith = (value: unknown, spec = {}): Pod => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: {
    name: 'p',
    namespace: 'web',
    annotations: { [networksAnnotation]: typeof value === 'string' ? value : JSON.stringify(value) },
  },
  spec: { containers: [], ...spec },
});

test('the short and the JSON form choose networks', () => {
  const chosen = selectedNetworks(podWith(' home, lab/iot@zigbee0 ,home'));
  assert.equal(
    chosen.map(({ namespace, name, interface: device }) => `${namespace}/${name}@${device}`),
    ['web/home@net1', 'lab/iot@zigbee0', 'web/home@net3'],
  );
  const [full] = selectedNetworks(
    podWith([
      {
        name: 'home',
        namespace: 'lab',
        interface: 'lan',
        ips: ['192.168.1.5/24', 'fd00::5/64'],
        mac: '02:00:00:00:00:05',
        'default-route': ['192.168.1.1'],
        'cni-args': { a: 1 },
        portMappings: [{ hostPort: 80, containerPort: 8080 }],
      },
    ]),
  );
  assert.equal(full, {
    namespace: 'lab',
    name: 'home',
    interface: 'lan',
    capabilities: {
      ips: ['192.168.1.5/24', 'fd00::5/64'],
      mac: '02:00:00:00:00:05',
      portMappings: [{ hostPort: 80, containerPort: 8080, protocol: 'tcp' }],
    },
    cniArgs: { a: 1 },
    defaultRoute: ['192.168.1.1'],
  });
  const unset = { namespace: '', interface: '', ips: null, mac: '', portMappings: null, bandwidth: null, 'cni-args': null };
  const plain = [{ namespace: 'web', name: 'home', interface: 'net1', capabilities: {} }];
  assert.equal(selectedNetworks(podWith([{ name: 'home', ...unset, 'default-route': null, 'infiniband-guid': '' }])), plain);
  assert.equal(selectedNetworks(podWith('home@')), plain);
  assert.equal(selectedNetworks(podWith('')), []);
  assert.equal(selectedNetworks(podWith('home', { hostNetwork: true })), []);
});

test('a mistake in the annotation is named', () => {
  const invalidConfigs: [value: unknown, message: RegExp][] = [
    ['a/b/c', /"a\/b\/c" is not \[NAMESPACE\/\]NAME\[@INTERFACE\]$/],
    ['Home', /"Home" is not a valid network name$/],
    ['a,,b', /"" is not a valid network name$/],
    ['a@eth0', /duplicate interface name eth0$/],
    ['a@lan,b@lan', /duplicate interface name lan$/],
    ['a@far-too-long-a-name', /is not a valid interface name$/],
    ['a@eth0\0', /is not a valid interface name$/],
    ['a@€€€€€€', /is not a valid interface name$/],
    [[{ name: 'a', bandwidth: { ingressRate: '1M' } }], /bandwidth of network a must be/],
    [[{ name: 'a', 'infiniband-guid': {} }], /infiniband-guid of network a must be/],
    [[{ name: 'a', portMappings: [{ hostPort: 1, containerPort: 1, hostIP: '-j DROP' }] }], /portMappings of network a must be/],
    [[{ name: 'a', portMappings: [{ hostPort: 1, containerPort: 1, protocol: ['tcp'] }] }], /portMappings of network a must be/],
    ['[{"name": "a"', /invalid JSON: /],
    ['{"name": "a"}', /the JSON form must be a list of objects/],
    [[{ name: 'a', ips: ['192.168.1.300'] }], /ips of network a must be a list of IP addresses/],
    [[{ name: 'a', mac: '12' }], /mac of network a is not a MAC address$/],
    [[{ name: 'a', portMappings: [{ hostPort: 0 }] }], /portMappings of network a must be/],
    [[{ name: 'a', 'default-route': ['192.168.1.1/24'] }], /default-route of network a must be a list of gateways$/],
    [['a', 'b'].map((name) => ({ name, 'default-route': ['10.0.0.1'] })), /only one network can have default-route$/],
  ];
  for (const [value, message] of invalidConfigs) {
    const text = messageOf(() => selectedNetworks(podWith(value)));
    assert.match(text, `invalid annotation ${networksAnnotation}: `);
    assert.match(text, message);
  }
});

test('capability requests reach the plugins that support them, and others are refused', () => {
  const [requested] = selectedNetworks(podWith([{ name: 'home', ips: ['10.0.0.5/24'], 'cni-args': { a: 1 } }]));
  const [plugin] = withCapabilityArgs([{ type: 'macvlan', ipam: { type: 'static' }, args: { cni: { b: 2 } } }], requested!);
  assert.equal([plugin!.capabilities, plugin!.args], [{ ips: true }, { cni: { b: 2, a: 1 } }]);
  const dhcp = [{ type: 'macvlan', ipam: { type: 'dhcp' } }];
  assert.match(
    messageOf(() => withCapabilityArgs(dhcp, requested!)),
    /^network home does not support per-pod ips: none of its plugins \(macvlan\)/,
  );
});

test.run();
