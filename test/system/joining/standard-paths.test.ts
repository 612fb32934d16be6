/** A node finds its files at the default paths. Other tests have no /etc of their own, and so name temporary ones. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { untilWith } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { Hosts } from './hosts.ts';

const test = suite('standard paths');
let hosts: Hosts;

const registry = '127.0.0.1:5000';
const device = 'example.com/probe';
const report = 'echo $DEVICE $(hostname -i) $(grep MemTotal /proc/meminfo) $(grep nameserver /etc/resolv.conf); exec sleep 1000';
const container = {
  name: 'main',
  image: 'registry.test/app:1',
  command: ['sh', '-c', report],
  resources: { limits: { memory: '64Mi', [device]: 1 } },
};

const files = {
  '/etc/kontiki/manifests/pod.yaml': {
    ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app', namespace: 'default' } },
    spec: { dnsPolicy: 'Default', containers: [container] },
  },
  '/etc/kontiki/registries.yaml': { mirrors: { 'registry.test': { endpoint: [`http://${registry}`] } } },
  '/etc/cni/net.d/10-pods.conflist': {
    ...{ cniVersion: '1.0.0', name: 'pods' },
    plugins: [{ type: 'ptp', ipam: { type: 'host-local', subnet: '10.42.77.0/24' } }],
  },
  '/etc/cdi/probe.json': {
    ...{ cdiVersion: '0.6.0', kind: device },
    devices: [{ name: 'one', containerEdits: { env: ['DEVICE=from-cdi'] } }],
  },
  '/run/registry.yaml': { version: '0.1', storage: { inmemory: {} }, http: { addr: registry } },
};

const agent = {
  network: 'cni',
  lxcfs: { mode: 'required' },
  devices: [{ name: device, paths: [`${device}=one`] }],
  eviction: { hard: { 'nodefs.available': '0%', 'imagefs.available': '0%' } },
};

test.before(() => {
  hosts = new Hosts();
});
test.after(() => hosts.close());

test('a pod gets its manifest, image, device, network, /proc and resolver from there, and logs to /var/log', async () => {
  const until = untilWith({ intervalMs: 500, ignoresErrors: true });
  const host = await hosts.add('one');
  const scratch = join(hosts.directory, 'file');

  await host.run('mkdir -p /etc/cni /var/lib/lxcfs; mount -t tmpfs empty /etc/cni; echo nameserver 10.0.0.53 >/etc/resolv.conf');
  for (const [path, content] of Object.entries(files)) {
    writeFileSync(scratch, JSON.stringify(content));
    await host.run(`install -D -m 600 ${scratch} ${path}`);
  }
  await host.run(`sed -i 's|}|, ${JSON.stringify(agent).slice(1)}|' /etc/kontiki/config.yaml
    docker-registry serve /run/registry.yaml >/run/registry.log 2>&1 &
    lxcfs /var/lib/lxcfs >/run/lxcfs.log 2>&1 &`);
  await until('lxcfs and the registry', () => host.run(`cat /var/lib/lxcfs/proc/meminfo; curl -fsS http://${registry}/v2/`));
  writeImageArchive(scratch, busyboxImage('app:1'));
  await host.run(`skopeo copy --dest-tls-verify=false docker-archive:${scratch} docker://${registry}/app:1`);

  await host.run('sh /run/kontiki install');

  const log = await until("the pod's log", () => host.run('cat /var/log/containers/app_default_main-*.log'));
  assert.match(log, / from-cdi 10\.42\.77\.\d+ MemTotal: 65536 kB nameserver 10\.0\.0\.53$/m);
});

test.run();
