/** `kontiki doctor --bundle` on a real node that has marker secrets wherever users keep theirs. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import * as assert from 'uvu/assert';
import { parse, stringify } from 'yaml';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { events, pods } from '../../../src/machinery/resources/resources.ts';
import { endPods, when } from '../../support/api-objects.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

/** It restarts peer-1 and stops the others for a moment, so it cannot share the cluster with a lane. Needs the image busybox:1. */
export function addSupportBundleTests(test: AddTest, lab: Lab): void {
  const markers = new Map<string, string>();
  const marker = (location: string) => {
    if (!markers.has(location)) markers.set(location, `m${randomBytes(12).toString('hex')}`);
    return markers.get(location) as string;
  };
  const node = () => peerOf(lab.state, '1');
  const changeSettings = (spec: object) =>
    lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec })], { peer: 1 });
  let originalConfig = '';

  /** The files of a new bundle, after checking that none has a marker. */
  async function bundle(): Promise<{ files: Record<string, string>; missing: string[] }> {
    const directory = mkdtempSync(join(lab.dir, 'bundle-'));
    const file = join(directory, 'bundle.tar.gz');
    const { code, stdout, stderr } = await execute('./kontiki', [
      'doctor',
      '--config',
      node().configFile,
      '--bundle',
      file,
      '-o',
      'json',
    ]);
    assert.is(code, 0, stderr);
    assert.is(statSync(file).mode & 0o777, 0o600);
    execFileSync('tar', ['-xzf', file, '-C', directory]);
    const unpacked = readdirSync(directory, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && entry.name !== basename(file))
      .map(({ parentPath, name }) => [name, readFileSync(join(parentPath, name), 'utf8')] as const);
    const leaks = [...unpacked, ['stdout', stdout] as const].flatMap(([name, content]) =>
      [...markers]
        .filter(([, value]) => formsOf(value).some((form) => content.includes(form)))
        .map(([location]) => `${location} in ${name}`),
    );
    assert.equal(leaks, []);
    const { missing } = JSON.parse(stdout) as { missing: { file: string }[] };
    return { files: Object.fromEntries(unpacked), missing: missing.map((part) => part.file) };
  }

  async function plantInSettings(): Promise<void> {
    // Nothing listens on this port of the node's own network namespace.
    const url = (location: string) => `http://user:${marker(`${location} password`)}@127.0.0.1:9`;
    const receiver = (location: string) => ({
      type: 'webhook',
      url: `${url(location)}/${marker(`${location} path`)}`,
      token: marker(location),
    });
    const s3 = (location: string) => ({ accessKeyId: marker(`${location} id`), secretAccessKey: marker(`${location} key`) });
    originalConfig = readFileSync(node().configFile, 'utf8');
    await changeSettings({
      alerts: { receivers: [receiver('cluster receiver')] },
      openId: { clientSecret: marker('cluster OIDC') },
    });
    const secrets = {
      alerts: { receivers: [receiver('file receiver')] },
      openId: { clientSecret: marker('file OIDC') },
      backup: { s3: s3('S3') },
    };
    writeFileSync(node().configFile, stringify({ ...parse(originalConfig), ...secrets }));
    await lab.dev('stop', '1');
    const env = [`HTTPS_PROXY=${url('proxy')}`, `AWS_SECRET_ACCESS_KEY=${marker('daemon env')}`];
    await lab.startPeer('1', {}, ['env', ...env, join(process.cwd(), 'kontiki')]);
    await lab.leader();
  }

  async function plantInObjects(): Promise<void> {
    const metadata = (name: string) => ({
      name,
      labels: { planted: marker('label') },
      annotations: { note: marker('annotation') },
    });
    const auths = { auths: { 'registry.invalid': { username: 'user', password: marker('registry') } } };
    const pod = (name: string, container: object) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: metadata(name),
      spec: {
        nodeName: node().name,
        restartPolicy: 'Never',
        terminationGracePeriodSeconds: 0,
        imagePullSecrets: [{ name: 'bundle-registry' }],
        containers: [
          {
            name: 'main',
            image: 'busybox:1',
            env: [{ name: 'PLAIN', value: marker('env') }],
            envFrom: [{ secretRef: { name: 'bundle' } }, { configMapRef: { name: 'bundle' } }],
            ...container,
          },
        ],
      },
    });
    const leak = 'echo $PLAIN $FROM_SECRET $FROM_MAP';
    const items = [
      { apiVersion: 'v1', kind: 'Secret', metadata: metadata('bundle'), stringData: { FROM_SECRET: marker('Secret') } },
      { apiVersion: 'v1', kind: 'ConfigMap', metadata: metadata('bundle'), data: { FROM_MAP: marker('ConfigMap') } },
      {
        apiVersion: 'v1',
        kind: 'Secret',
        type: 'kubernetes.io/dockerconfigjson',
        metadata: metadata('bundle-registry'),
        stringData: { '.dockerconfigjson': JSON.stringify(auths) },
      },
      {
        apiVersion: 'v1',
        kind: 'PersistentVolume',
        metadata: metadata('bundle'),
        spec: {
          capacity: { storage: '1Mi' },
          accessModes: ['ReadWriteOnce'],
          storageClassName: 'bundle',
          mountOptions: [`password=${marker('mount option')}`],
          csi: { driver: 'bundle.invalid', volumeHandle: marker('handle'), volumeAttributes: { key: marker('attribute') } },
        },
      },
      pod('bundle-probe', {
        command: ['sh', '-c', `${leak}; sleep 1000 # ${marker('command')}`],
        args: [marker('argument')],
        readinessProbe: {
          periodSeconds: 1,
          timeoutSeconds: 30,
          exec: { command: ['sh', '-c', `${leak} ${marker('probe')}; false`] },
        },
      }),
      pod('bundle-exit', { command: ['sh', '-c', `${leak} | tee /dev/termination-log; exit 3`] }),
      pod('bundle-start', { command: [`/${marker('executable')}`] }),
    ];
    const applied = await lab.kubectl(['apply', '-f', '-'], {
      peer: 1,
      input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    });
    assert.is(applied.code, 0, applied.stderr);
    await when(lab, pods, 'bundle-exit', (found) => JSON.stringify(found?.status).includes(marker('Secret')));
    await when(lab, pods, 'bundle-start', (found) => JSON.stringify(found?.status).includes(marker('executable')));
    await lab.eventually('an Event with the output of the probe', async () => {
      const { items: all } = await lab.request((client) => client.list(events, { namespace: 'default' }), 1);
      return all.find(({ message }) => message?.includes(marker('Secret')));
    });
  }

  /** The daemon does not log these. The lines simulate a bug that would. */
  async function plantInLog(): Promise<void> {
    const { controlSocket, kubeconfig } = pathsOf(node().dataDir);
    const { token } = await callDaemon(controlSocket, 'POST /tokens', {});
    const jwt = (await lab.ok(['create', 'token', 'default'], { peer: 1 })).trim();
    const key = Buffer.from(parse(readFileSync(kubeconfig, 'utf8')).users[0].user['client-key-data'], 'base64').toString();
    markers.set('join token', token.slice(-32));
    markers.set('service account token', jwt.slice(-40));
    markers.set('private key', key.split('\n')[2] as string);
    const proxy = `http://user:${marker('proxy password')}@127.0.0.1:9`;
    const texts = [token, jwt, key, proxy, marker('S3 key')];
    const lines = texts.map((text) => JSON.stringify({ level: 'warn', code: 'Planted', msg: `failed with ${text}` }));
    appendFileSync(node().logFile, `${lines.join('\n')}\n`);
  }

  test('a support bundle has the state of the cluster and none of its secrets', async () => {
    await plantInSettings();
    await plantInObjects();
    await plantInLog();
    const { files, missing } = await bundle();
    assert.equal(missing, []);
    const json = (name: string) => JSON.parse(files[name] ?? '');
    assert.is(json('status.json').nodeName, node().name);
    assert.match(json('status.json').consensus.id, /^\w+$/);
    assert.is(json('members.json').length, lab.state.peers.length);
    assert.is(json('nodes.json').total, lab.state.peers.length);
    const exited = json('pods.json').items.find((pod: { metadata: { name: string } }) => pod.metadata.name === 'bundle-exit');
    assert.is(exited.status.containerStatuses[0].state.terminated.exitCode, 3);
    assert.ok(json('events.json').items.some(({ reason }: { reason: string }) => reason === 'Unhealthy'));
    assert.match(files['persistentvolumes.json'] ?? '', 'bundle.invalid');
    assert.match(files['config-effective.json'] ?? '', 'webhook');
    assert.match(files['nftables.txt'] ?? '', 'kontiki');
    assert.is(files['kontiki.log']?.match(/"code":"Planted"/g)?.length, 5);
  });

  test('a support bundle is written without a quorum, and without a daemon', async () => {
    const others = lab.state.peers.slice(1).map(({ name }) => name);
    for (const name of others) await lab.dev('stop', name);
    try {
      const alone = await bundle();
      assert.match(alone.files['pods.json'] ?? '', 'bundle-probe');
      assert.ok(alone.files['status.json']);
      await lab.dev('stop', '1');
      const { files, missing } = await bundle();
      for (const file of ['doctor-cluster.json', 'status.json', 'cluster/pods.json']) assert.ok(missing.includes(file), file);
      assert.match(files['README.txt'] ?? '', /^ {2}status\.json: \S/m);
      assert.match(files['kontiki.log'] ?? '', '"code":"Planted"');
      assert.match(files['config-file.json'] ?? '', 'webhook');
    } finally {
      writeFileSync(node().configFile, originalConfig);
      await lab.kontiki('dev', 'up', '--no-ports');
    }
    await changeSettings({ alerts: { receivers: [] }, openId: { clientSecret: null } });
    await endPods(lab, 'bundle-probe', 'bundle-exit', 'bundle-start');
    await lab.ok(['delete', 'secret/bundle', 'secret/bundle-registry', 'configmap/bundle', 'pv/bundle']);
  });
}

/** A value, and its base64 at each of the three offsets that it can have in a longer text. */
function formsOf(value: string): string[] {
  return [
    value,
    ...['', ' ', '  '].map((before) =>
      Buffer.from(before + value)
        .toString('base64')
        .slice(4, -4),
    ),
  ];
}
