/** Backup and recovery on real peers with the stock kubectl: a snapshot under load restored elsewhere, and a lost quorum. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse, stringify } from 'yaml';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { statusOf } from '../../../src/local-cluster/peers.ts';
import { isAlive, type LabPeer, peerPort } from '../../../src/local-cluster/state/state.ts';
import type { ConfigMap } from '../../../src/machinery/kinds/types.ts';
import { configMaps, nodes, pods } from '../../../src/machinery/resources/resources.ts';
import { execute, type Lab } from '../../support/lab.ts';

/** Tests for a three-node cluster with the image busybox:1 and the Deployment `steady`. They leave two nodes with other names. */
export function addRecoveryTests(test: Test, lab: Lab): void {
  const backups = mkdtempSync(join(tmpdir(), 'ktk-backups-'));

  /** Runs `./kontiki` with exactly these arguments; must succeed. */
  async function kontiki(...words: string[]): Promise<string> {
    const outcome = await execute('./kontiki', words);
    if (outcome.code !== 0) throw new Error(`kontiki ${words.join(' ')}: ${outcome.stderr}${outcome.stdout}\n${lab.logs()}`);
    return outcome.stdout;
  }

  const peerOf = (number: number) => lab.state.peers[number - 1] as LabPeer;

  /** Writes ConfigMaps sequentially until stopped; `acknowledged` grows with each response. */
  function writeLoad(prefix: string) {
    const client = lab.client();
    const acknowledged: string[] = [];
    const stop = new AbortController();
    const writing = (async () => {
      for (let n = 0; !stop.signal.aborted; n++) {
        const name = `${prefix}-${n}`;
        const configMap = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace: 'default' }, data: { n: `${n}` } };
        try {
          await client.create(configMaps, configMap, { signal: AbortSignal.any([stop.signal, AbortSignal.timeout(2_000)]) });
          acknowledged.push(name);
        } catch (error) {
          // Without a quorum there is no response; the next name is tried.
          if (!stop.signal.aborted) lastRefusal = error;
        }
      }
    })();
    return {
      acknowledged,
      async end() {
        stop.abort(new Error('enough'));
        await writing;
        client.close();
      },
    };
  }
  let lastRefusal: unknown;

  /** The ConfigMaps as read from this peer, or from any. */
  async function configMapsAt(peer?: number): Promise<ConfigMap[]> {
    const stored = { namespace: 'default', resourceVersion: '0' };
    return (await lab.request((client) => client.list(configMaps, stored), peer)).items;
  }
  const configMapNames = async (peer?: number) => new Set((await configMapsAt(peer)).map(({ metadata }) => metadata.name));

  const missing = (wanted: readonly string[], there: ReadonlySet<string>) => wanted.filter((name) => !there.has(name));

  async function revisionNow(): Promise<number> {
    const { resourceVersion } = await lab.request((client) => client.list(nodes));
    return Number(resourceVersion);
  }

  /** A StatefulSet whose volume is on this node. */
  const database = (node: string) =>
    JSON.stringify({
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: { name: 'db' },
      spec: {
        serviceName: 'db',
        selector: { matchLabels: { app: 'db' } },
        template: {
          metadata: { labels: { app: 'db' } },
          spec: {
            terminationGracePeriodSeconds: 0,
            nodeSelector: { 'kubernetes.io/hostname': node },
            containers: [
              {
                ...{ name: 'db', image: 'busybox:1', command: ['sleep', '100000'] },
                volumeMounts: [{ name: 'data', mountPath: '/data' }],
              },
            ],
          },
        },
        volumeClaimTemplates: [
          {
            metadata: { name: 'data' },
            spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } },
          },
        ],
      },
    });

  async function importBusybox(): Promise<void> {
    const file = `${lab.dir}/image.tar`;
    writeImageArchive(file, busyboxImage('busybox:1'));
    await lab.dev('image', 'import', file);
  }

  /** Starts a peer's daemon as a joining member. */
  async function startJoining(peer: LabPeer, through: LabPeer): Promise<void> {
    const { controlSocket } = pathsOf(through.dataDir);
    const { token } = await callDaemon(controlSocket, 'POST /tokens', { ttlMs: 600_000 });
    const address = `${new LabNetwork(lab.state.id).peer(through.number).address}:${peerPort}`;
    await lab.startPeer(String(peer.number), { address, token });
  }

  const members = async (peer: LabPeer) => (await lab.members(peer.number)).map(({ name }) => name);

  const readyNodes = (names: string[]) =>
    lab.eventually(`ready: ${names}`, async () => {
      const { items } = await lab.request((client) => client.list(nodes));
      const ready = items.filter(({ status }) =>
        status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True'),
      );
      return ready
        .map(({ metadata }) => metadata.name)
        .sort()
        .join() === names.join()
        ? true
        : undefined;
    });

  const threeVoters = (peer: LabPeer) =>
    lab.eventually('three voters', async () => {
      const consensus = (await statusOf(peer))?.consensus;
      return consensus && 'membership' in consensus && consensus.membership.voters.length === 3 ? true : undefined;
    });

  test.after(() => rmSync(backups, { recursive: true }));

  test('after two of three peers were lost, the third goes on with all that it had, and new ones join', async () => {
    const [survivor, second, third] = [peerOf(1), peerOf(2), peerOf(3)];
    await threeVoters(survivor);
    await lab.ok(['create', '-f', '-'], { input: database('peer-2') });
    await lab.ok(['rollout', 'status', 'statefulset/db', '--timeout=180s']);
    await lab.ok(['exec', 'db-0', '--', 'sh', '-c', 'echo precious > /data/file && sync']);
    const load = writeLoad('load');
    await lab.eventually('some writes', async () => (load.acknowledged.length > 100 ? true : undefined));
    await Promise.all([lab.dev('kill', '2'), lab.dev('kill', '3')]);
    await load.end();
    const there = await configMapsAt(1);
    const lastRevision = Math.max(...there.map(({ metadata }) => Number(metadata.resourceVersion)));
    const had = new Set(there.map(({ metadata }) => metadata.name));
    assert.ok(had.size > 50, `${had.size} of ${load.acknowledged.length}; ${lastRefusal}`);
    const early = await execute('./kontiki', ['quorum', 'recover', '--yes', '--config', survivor.configFile]);
    assert.match(early.stderr, /is already running/);
    await lab.dev('stop', '1');
    const requested = await execute('./kontiki', ['quorum', 'recover', '--config', survivor.configFile]);
    assert.match(requested.stderr, /nothing was changed/);
    const recoverOutput = await kontiki('quorum', 'recover', '--config', survivor.configFile, '--yes');
    assert.match(recoverOutput, /Logs of 1 of the 3 voters are available/);
    assert.match(recoverOutput, /fenced .*peer-2 .*peer-3|fenced .*peer-3 .*peer-2/);
    await lab.startPeer('1');
    await readyNodes(['peer-1']);
    assert.equal(missing([...had], await configMapNames(1)), []);
    assert.ok((await revisionNow()) > lastRevision);

    // The lost peers return with their old logs and a quorum of the old cluster, but none of their data is accepted. They may learn of
    // their removal and exit.
    await Promise.allSettled([second, third].map((peer) => lab.startPeer(String(peer.number))));
    await lab.eventually('the old cluster without the survivor, or its end', async () => {
      const [, ...old] = await lab.status();
      return old.some(({ alive, role }) => alive && role === 'leader') || old.every(({ alive }) => !alive) ? true : undefined;
    });
    await lab.kubectl(['create', 'configmap', 'old-cluster'], { peer: 2 });
    await lab.ok(['create', 'configmap', 'new-cluster'], { peer: 1 });
    assert.equal(await members(survivor), ['peer-1']);
    assert.not.ok((await configMapNames(1)).has('old-cluster'));
    for (const peer of [second, third]) {
      // It may already have exited after learning that it was removed.
      await lab.dev('kill', peer.name).catch((error: Error) => assert.match(error.message, 'is not running'));
      assert.not.ok(isAlive(peer));
      const resetOutput = await kontiki('reset', '--yes', '--config', peer.configFile);
      assert.is(/These volumes are kept.*\n.*\npeer-2 +default\/data-db-0 +16Mi/.test(resetOutput), peer === second, resetOutput);
    }

    await Promise.all([second, third].map((peer) => startJoining(peer, survivor)));
    await importBusybox();
    await readyNodes(['peer-1', 'peer-2', 'peer-3']);
    await threeVoters(survivor);
    // It may have tried to pull its image before, and would retry only after ten seconds.
    await lab.ok(['delete', 'pod', 'db-0', '--ignore-not-found', '--wait=false']);
    await lab.eventually('the volume of the claim with all that was in it', async () =>
      (await lab.ok(['exec', 'db-0', '--', 'cat', '/data/file'])) === 'precious\n' ? true : undefined,
    );
    for (const peer of [2, 3]) assert.equal(missing([...had], await configMapNames(peer)), []);
    await lab.dev('kill', '1');
    assert.not.ok(isAlive(survivor));
    await lab.createConfigMap('last', 2);
  });

  test('a snapshot saved under load is restored on another node with another name, and pods run there', async () => {
    // A node that is not yet known to be dead would get the pod.
    await readyNodes(['peer-2', 'peer-3']);
    await lab.ok(['rollout', 'status', 'deployment/steady', '--timeout=180s']);
    const [other, peer, another] = [peerOf(1), peerOf(2), peerOf(3)];
    const load = writeLoad('more');
    await lab.eventually('some writes', async () => (load.acknowledged.length > 50 ? true : undefined));
    const before = [...load.acknowledged];
    const file = join(backups, 'snapshot');
    const saved = JSON.parse(await kontiki('backup', 'create', file, '--config', peer.configFile, '-o', 'json'));
    await load.end();
    const verified = JSON.parse(await kontiki('backup', 'verify', file, '-o', 'json'));
    assert.equal(verified, saved);
    assert.ok(verified.objects.configmaps >= before.length);
    assert.equal([verified.objects['deployments.apps'], verified.objects.nodes], [1, 3]);
    const names = (verified.header.members as { nodeName: string }[]).map(({ nodeName }) => nodeName);
    assert.equal(names.sort(), ['peer-1', 'peer-2', 'peer-3']);
    const lastRevision = await revisionNow();
    const cut = join(backups, 'cut');
    writeFileSync(cut, readFileSync(file).subarray(0, -100));
    const refused = await execute('./kontiki', ['backup', 'verify', cut]);
    assert.is(refused.code, 1);
    assert.match(refused.stderr, /is truncated/);

    const [recoveryKey, encrypted] = [join(backups, 'recovery.key'), join(backups, 'encrypted')];
    await kontiki('backup', 'key', 'create', recoveryKey, '--config', peer.configFile);
    assert.match(
      await kontiki('backup', 'create', encrypted, '--config', peer.configFile),
      /reading it requires the recovery key/,
    );
    const backup = { to: mkdtempSync(join(backups, 'place-')), onRootDisk: true };
    await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { backup } })]);
    const latest = await lab.eventually('a backup where the cluster says', () =>
      kontiki('backup', 'create', '--config', another.configFile, '-o', 'json'),
    );
    await Promise.all([lab.dev('kill', peer.name), lab.dev('kill', another.name)]);
    for (const [node, nodeName] of [
      [other, 'fresh'],
      [another, 'further'],
    ] as const) {
      await kontiki('reset', '--yes', '--config', node.configFile);
      const config = readFileSync(node.configFile, 'utf8');
      writeFileSync(node.configFile, config.replace(`nodeName: ${node.name}`, `nodeName: ${nodeName}`));
    }
    assert.match(await kontiki('backup', 'list', '--config', another.configFile), JSON.parse(latest).name);
    // The other node was down all along, so it takes the backup target from its own configuration.
    writeFileSync(other.configFile, stringify({ ...parse(readFileSync(other.configFile, 'utf8')), backup }));
    const restore = (from: string) => ['backup', 'restore', from, '--config', other.configFile, '--yes'];
    for (const [from, option] of [
      [file, /--cluster-key/],
      [encrypted, /--recovery-key/],
    ] as const)
      assert.match((await execute('./kontiki', restore(from))).stderr, option);
    const recoverOutput = await kontiki(...restore('latest'), '--recovery-key', recoveryKey);
    assert.match(recoverOutput, /nodes removed +peer-1, peer-2, peer-3\n/);
    await lab.startPeer('1');
    // Uses the old admin kubeconfig: the CA is the same.
    await readyNodes(['fresh']);
    assert.equal(missing(before, await configMapNames()), []);
    assert.ok((await revisionNow()) > lastRevision);
    assert.equal(await members(other), ['fresh']);
    await lab.ok(['create', 'configmap', 'after']);
    await startJoining(another, other);
    await importBusybox();
    await readyNodes(['fresh', 'further']);
    assert.equal(missing(before, await configMapNames(another.number)), []);
    // Pods of removed nodes are garbage-collected every 20 s, and only then replaced.
    const pod = await lab.eventually('a pod of the deployment on the new node', async () => {
      const { items } = await lab.request((client) => client.list(pods, { namespace: 'default', labelSelector: 'app=steady' }));
      return items.find(({ spec, status }) => spec?.nodeName === 'fresh' && status?.phase === 'Running')?.metadata.name;
    });
    assert.match(await lab.ok(['exec', pod, '--', 'echo', 'alive']), /alive/);
  });
}
