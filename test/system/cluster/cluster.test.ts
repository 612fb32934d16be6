/** Core features on a real three-node cluster, with real containers and the stock kubectl. */

import { spawnSync } from 'node:child_process';
import { request } from 'node:https';
import { resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, nginxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import type { Finding } from '../../../src/doctor/finding.ts';
import { execute, Lab } from '../../support/lab.ts';
import { isLongForm } from '../../support/long-form.ts';
import { suite } from '../../support/uvu.ts';
import { addAccessTests } from './access.ts';
import { addBackupTargetTests } from './backup-targets.ts';
import { addBuiltInTests } from './built-ins.ts';
import { addConfigurationTests } from './configuration.ts';
import { addDrainTests } from './drain.ts';
import { addEveryCommandTests } from './every-command.ts';
import { addHistoryTests } from './history.ts';
import { addImportedImageTests } from './imported-images.ts';
import { addKubectlTests } from './kubectl.ts';
import { addLanes } from './lanes.ts';
import { addLocalNameTests } from './local-names.ts';
import { addLostQuorumTests } from './lost-quorum.ts';
import { addManifestTests } from './manifests.ts';
import { addNodeLabelTests } from './node-labels.ts';
import { addNodeLayoutTests } from './node-layout.ts';
import { addLaterPageTests, addPageTests } from './page.ts';
import { addPodTests } from './pods.ts';
import { addPreemptionTests } from './preemption.ts';
import { addPreviewTests } from './previews.ts';
import { addRegistryTests, addRestartTests } from './registry.ts';
import { addSettingsTests } from './settings.ts';
import { addSharedAddressTests } from './shared-address.ts';
import { addSharedImageTests, sharedHosts } from './shared-images.ts';
import { addStorageTests } from './storage.ts';
import { addStorageDriverTests } from './storage-drivers.ts';
import { addStreamTests } from './streams.ts';
import { addSupportBundleTests } from './support-bundle.ts';
import { addLaterWhyTests, addWhyTests } from './why.ts';
import { addTaintTests, addWorkloadTests } from './workloads.ts';

const test = suite('cluster');
const lab = new Lab();

test.before(async () => {
  await lab.up(3, { agent: { insecureRegistries: sharedHosts } });
  for (const image of [
    busyboxImage('busybox:1'),
    nginxImage('nginx:1.7.9', 'one'),
    nginxImage('nginx:1.9.1', 'two'),
    nginxImage('nginx:1.91', 'three'),
  ]) {
    const file = `${lab.dir}/image.tar`;
    writeImageArchive(file, image);
    await lab.dev('image', 'import', file);
  }
});

test('dev up gives three ready nodes and one leader', async () => {
  const nodes = JSON.parse(await lab.ok(['get', 'nodes', '-o', 'json']));
  assert.equal(nodes.items.map((node: { metadata: { name: string } }) => node.metadata.name).sort(), [
    'peer-1',
    'peer-2',
    'peer-3',
  ]);
  await lab.leader();
  const peers = await lab.status();
  assert.ok(peers.every((peer) => peer.alive && (peer.pid ?? 0) > 0));
});

test('every peer serves the API, and a write through one is read through another at once', async () => {
  for (const [writer, reader] of [
    [1, 2],
    [2, 3],
    [3, 1],
  ] as const) {
    await lab.ok(['create', 'configmap', `through-${writer}`, '--from-literal=a=b'], { peer: writer });
    assert.match(await lab.ok(['get', 'configmap', `through-${writer}`, '-o', 'jsonpath={.data.a}'], { peer: reader }), 'b');
  }
});

test('an administrator on another computer sees members, alerts and versions', async () => {
  for (const [command, wanted] of [
    [['member', 'list'], /peer-3 +(voter|leader)/],
    [['alert', 'list'], /no receivers are configured|has not evaluated the alert rules yet/],
    [['upgrade', 'status'], /peer-3/],
  ] as const) {
    const { stdout, stderr } = await execute('./kontiki', [...command], { env: lab.asAdministrator });
    assert.match(stdout, wanted, stderr);
  }
});

async function examine(): Promise<Finding[]> {
  const config = lab.state.peers[0]?.configFile as string;
  const doctor = [resolve('kontiki'), 'doctor', '--config', config, '-o', 'json'];
  return JSON.parse(await lab.on('1', ...doctor)) as Finding[];
}

test('kontiki doctor finds nothing wrong on a peer, nor on its ways to the others, and hints at what could be safer', async () => {
  // Writes through the examined peer, since it reports from its own state.
  const peer = 1;
  await lab.ok(['create', 'namespace', 'shared'], { peer });
  await lab.ok(['create', 'rolebinding', 'ada', '--clusterrole=edit', '--user=ada', '--namespace=shared'], { peer });
  const findings = await lab.eventually('a healthy peer', async () => {
    const found = await examine();
    // Disk speed and peer latency depend on the host's load.
    const wrong = found.filter(({ about, state }) => about !== 'disk' && state !== 'good' && state !== 'hint');
    if (wrong.length > 0) throw new Error(JSON.stringify(wrong));
    return found;
  });
  await lab.ok(['delete', 'namespace', 'shared', '--wait=false']);
  const hints = findings.filter(({ state }) => state === 'hint').map(({ message }) => message);
  assert.match(hints.join('\n'), /create privileged pods in shared .*\n.*administrators, ada can access/);
  const paths = findings.map(({ about }) => about).filter((about) => about.startsWith('way to'));
  assert.equal(paths, ['way to peer-2', 'way to peer-3']);
});

test("a member's network that overlaps the pod CIDR is reported with both ranges", async () => {
  const ip = (...words: string[]) => lab.on('1', 'ip', ...words);
  await ip('link', 'add', 'docker0', 'up', 'type', 'bridge');
  try {
    await ip('address', 'add', '10.77.100.1/24', 'dev', 'docker0');
    const found = (await examine()).filter(({ about }) => about === 'addresses');
    assert.equal(
      found.map(({ state, message }) => [state, message]),
      [['warning', "cluster.podCidr 10.77.64.0/18 overlaps this host's subnet 10.77.100.0/24 (docker0)"]],
    );
  } finally {
    await ip('link', 'delete', 'docker0');
  }
});

test('nothing of the cluster can be reached from the root namespace but its ports on 127.0.0.1', async () => {
  assert.not.match(spawnSync('ip', ['route'], { encoding: 'utf8' }).stdout, /10\.77\.0/);
  assert.not.match(spawnSync('ss', ['-ltn'], { encoding: 'utf8' }).stdout, /0\.0\.0\.0:6443/);
});

test('a client without a certificate sees health and version and nothing else', async () => {
  assert.equal(await anonymous('/healthz'), { code: 200, body: 'ok' });
  assert.is((await anonymous('/version')).code, 200);
  for (const path of ['/api/v1/secrets', '/api/v1/namespaces/default/pods', '/metrics']) {
    const { code, body } = await anonymous(path);
    assert.is(code, 403);
    assert.match(body, '"reason":"Forbidden"');
  }
});

function anonymous(path: string): Promise<{ code: number; body: string }> {
  return new Promise((resolve, reject) => {
    const call = request(
      { host: '127.0.0.1', port: lab.state.port, path, rejectUnauthorized: false, agent: false },
      (response) => {
        let body = '';
        response.on('data', (chunk) => {
          body += chunk;
        });
        response.on('end', () => resolve({ code: response.statusCode ?? 0, body }));
      },
    );
    call.on('error', reject);
    call.end();
  });
}

addTaintTests(test, lab);
addRestartTests(test, lab);
addLanes(
  test,
  (add) => {
    // The tutorials roll and scale Deployments too.
    if (isLongForm) addWorkloadTests(add, lab);
    addPreviewTests(add, lab);
  },
  (add) => {
    // Both check what volumes leave on the disks.
    addStorageTests(add, lab);
    addHistoryTests(add, lab);
  },
  (add) => {
    addPodTests(add, lab);
    addImportedImageTests(add, lab);
  },
  (add) => {
    addStorageDriverTests(add, lab);
    addPreemptionTests(add, lab);
    addAccessTests(add, lab);
    addConfigurationTests(add, lab);
    addSharedImageTests(add, lab);
  },
  (add) => {
    addStreamTests(add, lab);
    addRegistryTests(add, lab);
    addKubectlTests(add, lab);
  },
);

/** These drain, kill or reconfigure nodes, so few can run at once. */
function addDisruptiveTests(): void {
  addLanes(
    test,
    (add) => {
      addDrainTests(add, lab);
      addWhyTests(add, lab);
    },
    (add) => addPageTests(add, lab),
  );
  addLaterPageTests(test, lab);
  addLaterWhyTests(test, lab);
  addManifestTests(test, lab);
  addBackupTargetTests(test, lab);
  addBuiltInTests(test, lab);
  addSettingsTests(test, lab);
  addSharedAddressTests(test, lab);
  addNodeLabelTests(test, lab);
  addNodeLayoutTests(test, lab);
  addLocalNameTests(test, lab);
  addSupportBundleTests(test, lab);
  addLostQuorumTests(test, lab);
}

// Both leave settings behind. In the long form, other-systems.test.ts runs every command.
if (isLongForm) addDisruptiveTests();
else addEveryCommandTests(test, lab, 'linux');

test('dev down leaves nothing behind', () => lab.vanish());

test.run();
