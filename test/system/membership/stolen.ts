/** A node is stolen: the others rotate their keys, and the credentials on its disk become useless. */

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { busyboxImage, programFiles, writeImageArchive } from '../../../scripts/image-archive.ts';
import { signToken } from '../../../src/api/access/tokens/jwt.ts';
import { SigningKeys } from '../../../src/api/access/tokens/signing-keys.ts';
import { Encryption } from '../../../src/cluster/state/encryption.ts';
import { readClusterKeys } from '../../../src/data-dir/cluster-key-file.ts';
import { linuxFiles, linuxHost } from '../../../src/host/linux/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { isAlive, type LabPeer } from '../../../src/local-cluster/state/state.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { caOf, issueCertificate } from '../../../src/records/pki.ts';
import { namedBySecret, Store } from '../../../src/store/index.ts';
import type { ClusterStore } from '../../../src/store/types.ts';
import { podsReady } from '../../support/api-objects.ts';
import { kubectlVersions, oldestAndNewest } from '../../support/kubectl-versions.ts';
import { execute, type Lab } from '../../support/lab.ts';

const image = 'caller:1';
const mounted = '/var/run/secrets/kubernetes.io/serviceaccount';
/** Reads the CA once, as most clients do, and the token each time. */
const calls = `cp ${mounted}/ca.crt /tmp/ca; echo begun
while true; do
  curl -sS --fail -o /dev/null --cacert /tmp/ca -H "Authorization: Bearer $(cat ${mounted}/token)" \\
    https://$NODE_IP:6443/version || echo "failed: $?"
  sleep 0.3
done`;

/** The credentials that a thief can derive from a node's files. */
interface StolenCredentials {
  clusterKeys: Buffer[];
  /** An administrator certificate signed by the thief, with its key. */
  forged: { cert: string; key: string };
  /** The token of a service account of the cluster, signed by the thief. */
  token: string;
  /** The node's own administrator credentials. */
  own: { cert: string; key: string };
}

/** Reads the disk as the daemon does. */
async function loot(data: string, account: { uid: string }): Promise<StolenCredentials> {
  const clusterKeys = readClusterKeys(linuxFiles, `${data}/cluster.key`);
  const local = await Store.open({ dir: `${data}/store` });
  const keys = (name: string) => clusterKeys.find((key) => namedBySecret(key).id === name);
  const encryption = new Encryption({
    store: { local } as Partial<ClusterStore> as ClusterStore,
    clusterKeys: keys,
    resources: ['secrets'],
    logger: silentLogger,
  });
  const state = encryption.store.local;
  const ca = caOf(state);
  const admin = { commonName: 'thief', organizations: ['system:masters'], usage: 'client' as const, days: 30 };
  const nowSeconds = Math.floor(Date.now() / 1_000);
  const claims = {
    iss: 'https://kubernetes.default.svc.cluster.local',
    sub: 'system:serviceaccount:default:default',
    aud: ['https://kubernetes.default.svc.cluster.local'],
    ...{ iat: nowSeconds, nbf: nowSeconds - 60, exp: nowSeconds + 86_400 },
    'kubernetes.io': { namespace: 'default', serviceaccount: { name: 'default', uid: account.uid } },
  };
  const kubeconfig = readFileSync(`${data}/admin.kubeconfig`, 'utf8');
  const inKubeconfig = (name: string) =>
    Buffer.from(new RegExp(`${name}: (\\S+)`).exec(kubeconfig)?.[1] ?? '', 'base64').toString();
  const found = {
    clusterKeys,
    forged: await issueCertificate(ca, admin, linuxHost()),
    token: signToken(claims, new SigningKeys(state as ClusterStore).newest),
    own: { cert: inKubeconfig('client-certificate-data'), key: inKubeconfig('client-key-data') },
  };
  encryption.close();
  await local.close();
  return found;
}

/** Tests for a cluster of four nodes with three voters, which they leave in that state. */
export function addStolenTests(test: Test, lab: Lab): void {
  const ok = async (peer: number, ...args: string[]) => {
    const outcome = await execute('./kontiki', [...args, '--config', `${lab.dir}/peer-${peer}/config.yaml`], {
      env: lab.asAdministrator,
    });
    if (outcome.code !== 0) throw new Error(`kontiki ${args.join(' ')}: ${outcome.stderr}\n${lab.logs()}`);
    return outcome.stdout;
  };
  /** The status code for a request to the API of a peer. */
  const codeFor = (
    who: { cert?: string; key?: string; token?: string },
    path: string,
    peer: number,
  ): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const { token, ...certificate } = who;
      const port = lab.state.peers[peer - 1]?.localPort;
      const headers = token ? { authorization: `Bearer ${token}` } : {};
      const options = {
        host: '127.0.0.1',
        port,
        path,
        rejectUnauthorized: false,
        agent: false as const,
        headers,
        ...certificate,
      };
      const call = request(options, (response) => {
        response.resume();
        resolve(response.statusCode);
      });
      call.once('error', reject);
      call.end();
    });

  const numberOf = (name: string) => Number(name.replace('peer-', ''));
  const leader = async () => numberOf((await lab.members(1)).find(({ role }) => role === 'leader')?.name ?? '');

  test('a stolen node is removed and all its credentials are revoked, without affecting pods or users', async () => {
    const file = `${lab.dir}/caller.tar`;
    writeImageArchive(file, busyboxImage(image, { files: programFiles('/usr/bin/curl') }));
    // A node that is promoted or demoted restarts its agent, which interrupts an import.
    await lab.eventually('the image on all nodes', () => lab.dev('image', 'import', file).then(() => true));
    const at = await leader();
    // Later tests use the first node.
    const voters = (await lab.members(at)).filter(({ role }) => role === 'voter').map((member) => member.name);
    const [other = '', name = ''] = voters.sort();
    const number = numberOf(name);
    const peer = lab.state.peers[number - 1] as LabPeer;
    const account = JSON.parse(await lab.ok(['get', 'serviceaccount', 'default', '-o', 'json'], { peer: at }));
    const before = JSON.parse(await ok(at, 'member', 'add', '-o', 'json'));

    await lab.dev('kill', String(number));
    const kept = `${lab.dir}/loot`;
    spawnSync('cp', ['-a', peer.dataDir, kept]);
    const taken = await loot(kept, account.metadata);
    const withKey = { cert: taken.forged.cert, key: taken.forged.key };
    assert.is(await codeFor(withKey, '/api/v1/secrets', at), 200, 'the thief is an administrator');
    assert.is(await codeFor({ token: taken.token }, '/api', at), 200);
    await lab.eventually('its death', async () =>
      (await lab.members(at)).find((member) => member.name === name)?.verdict === 'dead' ? true : undefined,
    );

    const env = [{ name: 'NODE_IP', valueFrom: { fieldRef: { fieldPath: 'status.hostIP' } } }];
    const spec = { nodeName: other, containers: [{ name: 'main', image, command: ['sh', '-c', calls], env }] };
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'caller' }, spec };
    await lab.ok(['create', '-f', '-'], { peer: at, input: JSON.stringify(pod) });
    await podsReady(lab, 'caller');
    await lab.prints('begun\n', ['logs', 'caller'], { peer: at });
    const stop = new AbortController();
    /** Leaves the CPUs to the cluster most of the time. */
    const pauseMs = 300;
    const failures: string[] = [];
    let requests = 0;
    const users = oldestAndNewest(kubectlVersions()).map(async (version) => {
      while (!stop.signal.aborted) {
        const { code, stderr } = await lab.kubectl(['get', 'secrets'], { version, peer: at });
        requests++;
        if (code !== 0) failures.push(stderr);
        await delay(systemClock, pauseMs, stop.signal).catch(() => undefined);
      }
    });

    try {
      const output = await ok(at, 'member', 'remove', name, '--stolen');
      assert.match(output, /no longer a member.*\n.*the cluster's keys are rotated/);
      assert.match(output, /cluster\.key/);
      assert.match(output, /tokens signed with the stolen keys are now rejected/);
      assert.is(await codeFor({ token: taken.token }, '/api', at), 401, 'the token of a service account');
      for (const certificate of [taken.forged, taken.own]) {
        const { cert, key } = certificate;
        assert.is(await codeFor({ cert, key }, '/api/v1/secrets', at), 401);
      }
      const [inUse] = readClusterKeys(linuxFiles, `${lab.state.peers[at - 1]!.dataDir}/cluster.key`);
      const isKnown = taken.clusterKeys.some((key) => key.equals(inUse!));
      assert.not.ok(isKnown, 'the disk opens nothing that is written from now on');

      // The thief starts a node from the disk: neither its old membership nor an earlier token admits it.
      await lab.startPeer(String(number)).catch((error: Error) => assert.match(error.message, /ended|was removed/));
      await lab.eventually('the end of its daemon', async () =>
        /"removed": true/.test(await ok(number, 'status', '-o', 'json')) && !isAlive(peer) ? true : undefined,
      );
      await ok(number, 'reset', '--yes');
      const refused = await lab.startPeer(String(number), before).then(
        () => '',
        (error: Error) => error.message,
      );
      assert.match(refused, /the join token is invalid/);
    } finally {
      stop.abort();
      await Promise.all(users);
    }
    assert.equal(failures, []);
    assert.ok(requests > 2);
    await lab.prints('begun\n', ['logs', 'caller'], { peer: at });
    assert.match(await ok(at, 'status', '-o', 'text'), /pods? trusts? only the old CA: .*default\/caller/);

    // The owner has recovered the node.
    await lab.startPeer(String(number), JSON.parse(await ok(at, 'member', 'add', '-o', 'json')));
    await lab.request((client) => client.delete(pods, 'caller', { namespace: 'default' }));
    await lab.eventually('four nodes, of which three vote', async () => {
      const found = await lab.members(at);
      const workers = found.filter(({ role }) => role === 'client');
      const isWell = found.length === 4 && workers.length === 1 && found.every(({ verdict }) => verdict === 'alive');
      return isWell ? true : undefined;
    });
  });
}
