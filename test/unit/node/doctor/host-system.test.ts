import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parseConfig } from '../../../../src/node/config/config.ts';
import { examineHostSystem, type HostSystem } from '../../../../src/node/doctor/host-system.ts';

const config = parseConfig('', 'test');
const mount = (place: string, options: string) => `36 25 8:1 / ${place} ${options} shared:1 - ext4 /dev/sda1 rw`;
const usual: HostSystem = {
  kernel: '6.1.0-18-amd64',
  mountinfo: mount('/', 'rw,relatime'),
  rules: `table ip kontiki {\n  set pods { elements = { ${config.cluster.podCidr} } }\n}\n`,
  managedDevices: '',
};
const about = (system: Partial<HostSystem>) => examineHostSystem(config, { ...usual, ...system }).map((finding) => finding.about);

test('a usual machine has nothing in the way', () => {
  assert.equal(about({}), []);
  assert.equal(about({ kernel: '5.10.0-generic', managedDevices: 'eth0:connected\nkontiki0:connected (externally)\n' }), []);
});

test('a kernel that is too old is named', () => {
  assert.equal(about({ kernel: '5.9.16' }), ['kernel']);
  assert.equal(about({ kernel: '5.4.0-generic' }), ['kernel']);
  assert.equal(about({ kernel: '4.19.0-26-amd64' }), ['kernel']);
});

test('a disk from which no program runs is named, unless the data folder lies on another one', () => {
  const mountinfo = `${usual.mountinfo}\n${mount('/var', 'rw,noexec')}`;
  assert.equal(about({ mountinfo }), ['data folder']);
  assert.equal(about({ mountinfo: `${mountinfo}\n${mount('/var/lib/kontiki', 'rw')}` }), []);
});

test('firewalls that refuse what they do not know are named until they know the pods', () => {
  const firewalld = (inside = '') => `${usual.rules}table inet firewalld {\n  chain filter_FORWARD { ${inside} }\n}\n`;
  assert.equal(about({ rules: firewalld() }), ['firewall']);
  assert.equal(about({ rules: firewalld(`ip saddr ${config.cluster.podCidr} goto filter_FWD_trusted`) }), []);
  const ufw = (inside = '') => `${usual.rules}table ip filter {\n  chain ufw-user-forward { ${inside} }\n}\n`;
  assert.equal(about({ rules: ufw() }), ['firewall']);
  assert.equal(about({ rules: ufw(`ip saddr ${config.cluster.podCidr} accept`) }), []);
});

test('a bridge that NetworkManager has taken over is named', () => {
  assert.equal(about({ managedDevices: 'kontiki0:connecting (getting IP configuration)\n' }), ['network devices']);
});

test.run();
