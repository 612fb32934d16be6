/** Whatever users write into the objects that nodes read, it gets a typed refusal or stays within its directory, line or argument. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, normalize } from 'node:path';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { ClaimedDevices } from '../../../src/agent/devices/claims/claimed-devices.ts';
import { containerLogName, podLogName } from '../../../src/agent/layout/names.ts';
import { pullCredentials } from '../../../src/agent/pods/containers/pull-secrets.ts';
import { hostnameOf, hostsText, nodeAliasLines } from '../../../src/agent/pods/pod-files.ts';
import { signalNumber } from '../../../src/agent/pods/stop.ts';
import { type VolumeSources, volumeFiles } from '../../../src/agent/volumes/payload.ts';
import { chartJob, uninstallJob } from '../../../src/cluster/gitops/helm/commands.ts';
import { referencesOf } from '../../../src/cluster/gitops/helm/references.ts';
import { parseReference } from '../../../src/images/reference.ts';
import { KontikiError } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import type { HelmChart } from '../../../src/machinery/helm/helm-charts.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import type { KubeObject, Pod, Secret } from '../../../src/machinery/kinds/types.ts';
import { anonymousMount } from '../../../src/machinery/pods/anonymous-volumes.ts';
import { composeOptionsAnnotation, composeOptionsOf } from '../../../src/machinery/pods/compose-options.ts';
import { permissionUses } from '../../../src/machinery/pods/compose-permissions.ts';
import { imageDigestsAnnotation, requiredDigests } from '../../../src/machinery/pods/image-digests.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { StatusError, unless } from '../../../src/machinery/values/status.ts';
import { localDriver, localVolumeOf, volumeFileName } from '../../../src/machinery/volumes/local.ts';
import { withCapabilityArgs } from '../../../src/network/cni/capabilities.ts';
import { bandwidthOf } from '../../../src/network/cni/cluster-network.ts';
import { parseNetwork } from '../../../src/network/cni/network-list.ts';
import { networksAnnotation, selectedNetworks } from '../../../src/network/cni/selection.ts';
import { publishedPath, stagedPath } from '../../../src/protocols/csi/volumes.ts';
import { inlineRequest, persistentRequest } from '../../../src/storage/csi/volume-request.ts';
import { malformed, malformedRuns } from '../../support/malformed-objects.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { testRegistry } from '../api/widgets.ts';

const namespace = 'default';
const { signal } = new AbortController();
const { client } = await testRegistry();

/** `use` may refuse the value, but only with one of our errors. */
function holds<T>(values: fc.Arbitrary<T>, runs: number, use: (value: T) => unknown): Promise<void> {
  const property = fc.property(values, async (value) => {
    try {
      await use(value);
    } catch (error) {
      if (!(error instanceof KontikiError || error instanceof StatusError)) throw error;
    }
  });
  return fc.assert(property, malformedRuns(runs));
}

/** Every release has validated the built-in kinds, so nodes meet only what the API admits. */
function holdsIfAdmitted<T extends KubeObject>(
  resource: r.Resource<T>,
  valid: object,
  runs: number,
  use: (object: T) => unknown,
) {
  const create = (object: object) =>
    client.create(resource, object as T, { ...(resource.namespaced && { namespace }), dryRun: true });
  return create(valid).then(() =>
    holds(malformed(valid, { keepsTypes: true, texts: ['.', './', 'a/../..'] }), runs, async (object) => {
      const admitted = await unless(['Invalid', 'BadRequest'], create(object));
      if (admitted) await use(admitted);
    }),
  );
}

function assertFileName(name: string): void {
  assert.ok(!['', '.', '..'].includes(name) && !name.includes('/'), `${JSON.stringify(name)} is not the name of a file`);
}

function assertBelow(dir: string, path: string): void {
  assert.ok(normalize(path).startsWith(`${dir}/`) && !path.endsWith('/'), `${JSON.stringify(path)} is not below ${dir}`);
}

const containers = [{ name: 'web', image: 'web:1', volumeMounts: [{ name: 'files', mountPath: '/data' }] }];
const podWith = (key: string, value: unknown) =>
  ({
    metadata: { name: 'web', namespace, annotations: { [key]: JSON.stringify(value) } },
    spec: { containers },
  }) as unknown as Pod;

test("a pod's volumes, logs and host names", () => {
  const items = [{ key: 'key', path: 'dir/file' }];
  const sources = [
    { secret: { name: 'a', items } },
    { serviceAccountToken: { path: 'token' } },
    { downwardAPI: { items: [{ path: 'name', fieldRef: { fieldPath: 'metadata.name' } }] } },
  ];
  const volumes = [
    { name: 'files', configMap: { name: 'a', items } },
    { name: 'projected', projected: { sources } },
    { name: 'inline', csi: { driver: 'csi.example.com', volumeAttributes: { a: 'b' }, nodePublishSecretRef: { name: 'a' } } },
  ];
  const annotations = { 'kubernetes.io/ingress-bandwidth': '1M' };
  const hostAliases = [{ ip: '192.0.2.1', hostnames: ['nas'] }];
  const valid = {
    metadata: { name: 'web', namespace, annotations },
    spec: { containers, volumes, hostAliases, hostname: 'web' },
  };
  const found = () => ({ data: { key: 'YQ==' } });
  const objects = { configMap: found, secret: found, token: () => 'token' } as unknown as VolumeSources;

  return holdsIfAdmitted(r.pods, valid, 400, (pod) => {
    bandwidthOf(pod);
    assertFileName(podLogName(pod));
    assert.not.match(hostsText(pod, [hostnameOf(pod, 'node')], ['10.42.0.5'], ''), /[^\P{Cc}\t\n]|injected/u);

    for (const { name, volumeMounts = [] } of pod.spec!.containers) {
      assertFileName(containerLogName(pod, name, 'id'));
      for (const mount of volumeMounts) assertFileName(anonymousMount(mount.name, mount.mountPath).subPath!);
    }
    for (const volume of pod.spec!.volumes ?? []) {
      assertFileName(volume.csi ? inlineRequest(pod, volume).name : volume.name);
      for (const path of volumeFiles(volume, pod, objects, {} as never)?.keys() ?? [])
        assertBelow('/volume', join('/volume', path));
    }
  });
});

test('Compose options and required digests', async () => {
  const owner = { volume: 'files', uid: 1, gid: 1 };
  const web = {
    user: 'web:web',
    groups: ['log'],
    stopSignal: 'SIGINT',
    hostname: 'web_1',
    nodeAliases: ['gateway'],
    devices: [{ source: '/dev/null', target: '/dev/a', permissions: 'rw' }],
    populated: ['/data'],
    owners: [owner],
    hostFiles: [{ ...owner, mode: 0o644, from: 'files' }],
  };
  await holds(malformed({ web }), 300, (options) => {
    const pod = podWith(composeOptionsAnnotation, options);
    permissionUses(pod);
    assert.ok(signalNumber(composeOptionsOf(pod, 'web').stopSignal ?? '') <= 64);
    assert.match(hostnameOf(pod, 'node'), /^[\w.-]{1,64}$/);
    assert.match(nodeAliasLines(pod, '192.0.2.1'), /^(192\.0\.2\.1\t[\w.-]+\n)*$/);
  });

  await holds(malformed({ 'web:1': 'web@sha256:1' }), 50, (digests) => {
    assert.type(requiredDigests(podWith(imageDigestsAnnotation, digests))['web:1'] ?? '', 'string');
  });
});

test('pull secrets', () => {
  const auths = { 'docker.io': { username: 'a', password: 'b', auth: '' } };

  return holds(malformed({ auths }), 200, (config) => {
    const secret = { data: { '.dockerconfigjson': Buffer.from(JSON.stringify(config)).toString('base64') } };
    const keyring = pullCredentials([secret as unknown as Secret], parseReference('web:1'));
    for (const { username, password } of [...(keyring?.values() ?? [])].flat())
      assert.equal([typeof username, typeof password], ['string', 'string']);
  });
});

test('NetworkAttachmentDefinitions, and the annotation that selects them', async () => {
  const bridge = { type: 'bridge', ipam: { type: 'static' }, capabilities: { infinibandGUID: true }, args: { cni: { a: 1 } } };
  const config = { name: 'home', cniVersion: '1.0.0', plugins: [bridge, { type: 'portmap' }, { type: 'bandwidth' }] };
  const selection = {
    name: 'home',
    namespace: 'lab',
    interface: 'lan',
    ips: ['192.0.2.5/24'],
    mac: '02:00:00:00:00:05',
    portMappings: [{ hostPort: 80, containerPort: 80, protocol: 'tcp', hostIP: '192.0.2.1' }],
    bandwidth: { ingressRate: 1, ingressBurst: 1 },
    'infiniband-guid': '00:11:22:33:44:55:66:77',
    'cni-args': { a: 2 },
    'default-route': ['192.0.2.1'],
  };
  const use = (definition: object, selections: object) => {
    const { name, plugins } = parseNetwork(JSON.stringify(definition), 'home');
    for (const each of [name, ...plugins.map(({ type }) => type)]) assertFileName(each);

    for (const selected of selectedNetworks(podWith(networksAnnotation, selections))) {
      for (const each of [selected.namespace, selected.name, selected.interface]) assertFileName(each);
      for (const word of [selected.interface, ...(selected.defaultRoute ?? [])]) assert.not.match(word, /[\s\p{Cc}]/u);
      withCapabilityArgs(plugins, selected);
    }
  };

  use(config, [selection]);
  await holds(malformed(config), 300, (definition) => use(definition, [selection]));
  await holds(malformed([selection]), 600, (selections) => use(config, selections));
});

test('PersistentVolumes', () => {
  const csi = { driver: localDriver, volumeHandle: 'data', fsType: 'ext4', volumeAttributes: { a: 'b' } };
  const spec = { csi, capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'] };

  return holdsIfAdmitted(r.persistentVolumes, { metadata: { name: 'data' }, spec }, 300, (volume: PersistentVolume) => {
    const { name, driver, handle } = persistentRequest(volume, false);
    assertBelow('/var/lib/kubelet/pods/uid/volumes/kubernetes.io~csi', publishedPath('uid', name));
    assertBelow('/var/lib/kubelet/plugins/kubernetes.io/csi', stagedPath(driver, handle));
    assertFileName(volumeFileName(localVolumeOf(volume)?.handle ?? ''));
  });
});

test('ResourceClaims', async () => {
  const results = [{ request: 'gpu', driver: 'gpu.example.com', pool: 'node', device: 'one' }];
  const status = { reservedFor: [{ resource: 'pods', name: 'web', uid: 'uid' }], allocation: { devices: { results } } };
  const spec = { containers, resourceClaims: [{ name: 'gpu', resourceClaimName: 'gpu' }] };
  const pod = { metadata: { name: 'web', namespace, uid: 'uid' }, spec } as Pod;
  const drivers = { demand() {}, prepare: async () => new Map([['claim', []]]) } as never;
  const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-claims-'));

  try {
    await holds(malformed({ metadata: { name: 'gpu', uid: 'claim' }, status }, { keepsTypes: true }), 30, (claim) => {
      const client = { get: async () => claim } as never;
      return new ClaimedDevices({ drivers, client, dataDir, clock: new ManualClock(), logger: silentLogger }).prepare(
        pod,
        signal,
      );
    });
    assert.equal(readdirSync(dataDir), ['resource-claims.json']);
  } finally {
    rmSync(dataDir, { recursive: true });
  }
});

test('HelmCharts, whose CRD has always checked the types', () => {
  const spec = {
    chart: 'web',
    repo: 'https://user:secret@charts.example.com',
    version: '1.0.0',
    targetNamespace: 'shop',
    set: { 'a.b': 'text', replicas: 1 },
    valuesContent: 'a: 1',
    valuesSecrets: [{ name: 'values', keys: ['key'] }],
    authSecret: { name: 'login' },
  };
  const secrets = { get: async () => ({ data: { key: 'YTogMQ==', username: 'YQ==', password: 'Yg==' } }) } as never;

  return holds(
    malformed({ metadata: { name: 'web', namespace }, spec } as unknown as HelmChart, { keepsTypes: true }),
    300,
    async (chart) => {
      const jobs = [chartJob('upgrade', chart, await referencesOf(secrets, chart, signal), ''), uninstallJob(chart, '')];
      for (const path of jobs.flatMap(({ files }) => [...files.keys()])) assertBelow('/helm', path);

      const [, , release, source, ...options] = jobs[0]!.commands.at(-1)!;
      assert.equal([release, source!.startsWith('-')], ['web', false]);
      for (const option of options)
        assert.match(option, /^--(install$|reset-values$|(version|values|set|set-file|namespace|timeout)=)/);
    },
  );
});

test.run();
