/** Worker nodes on a real cluster: they store no state, do all that other nodes do, and replace a lost voter. */

import { existsSync, readdirSync } from 'node:fs';
import { get } from 'node:http';
import { Agent, request } from 'node:https';
import { connect, type Socket } from 'node:net';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { ClusterRelay } from '../../../src/cluster/membership/workers/cluster-relay.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { readIdentity } from '../../../src/data-dir/identity.ts';
import { linuxFiles, linuxHost } from '../../../src/host/linux/index.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { createCertificateRequest } from '../../../src/records/node-certificate.ts';
import type { MemberView } from '../../../src/rpc/messages/membership.ts';
import type { JsonCall } from '../../../src/rpc/table.ts';
import { podsReady } from '../../support/api-objects.ts';
import { kubectlVersions, oldestAndNewest } from '../../support/kubectl-versions.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { identityOf } from '../chaos/http.ts';

/** The body of the response to a GET request over this connection. */
function httpOver(socket: Socket, path: string, headers: Record<string, string>): Promise<string> {
  return new Promise((resolve, reject) => {
    const call = get({ createConnection: () => socket, path, headers }, (response) => {
      let text = '';
      response.on('data', (chunk) => {
        text += chunk;
      });
      response.on('end', () => resolve(text));
    });
    call.on('error', reject);
  });
}

/** Tests for a cluster of four nodes with three voters, which they leave in that state. */
export function addWorkerTests(test: Test, lab: Lab): void {
  let worker = 0;

  const numberOf = (name: string) => Number(name.replace('peer-', ''));
  const holds = (peer: number) => ['raft', 'store'].filter((dir) => existsSync(`${lab.dir}/peer-${peer}/data/${dir}`));

  /** Standard output of `kontiki …` on a peer's node. */
  async function ok(peer: number, ...args: string[]): Promise<string> {
    const outcome = await execute('./kontiki', [...args, '--config', `${lab.dir}/peer-${peer}/config.yaml`], {
      env: lab.asAdministrator,
    });
    if (outcome.code !== 0) throw new Error(`kontiki ${args.join(' ')}: ${outcome.stderr}\n${lab.logs()}`);
    return outcome.stdout;
  }

  const members = (peer: number) => lab.members(peer);
  const votes = ({ role }: MemberView) => role === 'voter' || role === 'leader';
  const servedBy = async (peer: number) => {
    const { controlSocket } = pathsOf(peerOf(lab.state, String(peer)).dataDir);
    return (await callDaemon(controlSocket, 'GET /status')).servedBy;
  };

  const dataOf = (peer: number) => peerOf(lab.state, String(peer)).dataDir;
  const refused = (call: Promise<unknown>, why: RegExp) =>
    call.then(
      () => assert.unreachable(String(why)),
      (error: Error) => assert.match(error.message, why),
    );
  const requested = async (addresses: string[]) =>
    (await createCertificateRequest(`peer-${worker}`, addresses, linuxHost())).body;

  /** The role of one peer, as another one sees it. */
  function roleWhen(peer: number, by: number, wanted: (member: MemberView) => boolean): Promise<MemberView> {
    return lab.eventually(`peer-${peer} as wanted`, async () => {
      const found = (await members(by)).find(({ name }) => name === `peer-${peer}`);
      return found && wanted(found) ? found : undefined;
    });
  }

  test('the fourth node is a worker: it holds neither log nor state', async () => {
    worker = await lab.eventually('a worker beside three that vote', async () => {
      const found = await members(1);
      const workers = found.filter(({ role }) => role === 'client');
      return workers.length === 1 && found.filter(votes).length === 3 ? numberOf(workers[0]?.name ?? '') : undefined;
    });
    await lab.eventually('that it holds nothing', async () => (holds(worker).length === 0 ? true : undefined));
    await lab.eventually('its role, as it tells it', async () =>
      (await lab.status()).find(({ name }) => name === `peer-${worker}`)?.role === 'client' ? true : undefined,
    );
    const rolesAt = async (peer: number) => (await members(peer)).map(({ name, role }) => `${name} ${role}`).join();
    await lab.eventually('the same members as peer 1 sees them', async () =>
      (await rolesAt(worker)) === (await rolesAt(worker === 1 ? 2 : 1)) ? true : undefined,
    );
  });

  test('kubectl works through it, and pods run on it', async () => {
    const file = `${lab.dir}/image.tar`;
    writeImageArchive(file, busyboxImage('busybox:1'));
    await lab.dev('image', 'import', file);
    const at = { peer: worker };
    assert.match(await lab.ok(['api-resources'], at), /deployments/);
    const watching = lab.start([
      'get',
      'configmaps',
      '-w',
      `--server=https://127.0.0.1:${lab.state.peers[worker - 1]?.localPort}`,
    ]);
    await watching.until('kube-root-ca.crt');
    await lab.ok(['create', 'configmap', 'written', '--from-literal=a=b'], at);
    assert.is(await lab.ok(['get', 'configmap', 'written', '-o', 'jsonpath={.data.a}'], { peer: worker === 1 ? 2 : 1 }), 'b');
    await watching.until('written');
    await watching.end();

    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'here' },
      spec: {
        nodeName: `peer-${worker}`,
        terminationGracePeriodSeconds: 0,
        // The pod must stay even if its node is briefly considered unreachable: the test is about the node.
        tolerations: [{ key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute' }],
        containers: [{ name: 'main', image: 'busybox:1', command: ['sh', '-c', 'echo it talks; exec sleep 3600'] }],
      },
    };
    await lab.ok(['create', '-f', '-'], { ...at, input: JSON.stringify(pod) });
    await podsReady(lab, 'here');
    await lab.prints('it talks\n', ['logs', 'here'], at);
    for (const version of oldestAndNewest(kubectlVersions())) {
      const echoed = await lab.ok(['exec', '-i', 'here', '--', 'cat'], { ...at, version, input: 'said and heard' });
      assert.is(echoed, 'said and heard');
    }
  });

  test("it forwards the caller's identity, and callers cannot assert one themselves", async () => {
    const at = { peer: worker };
    assert.match(await lab.ok(['auth', 'whoami', '-o', 'jsonpath={.status.userInfo.groups}'], at), /system:masters/);
    const token = (await lab.ok(['create', 'token', 'default'], at)).trim();
    const forged = Buffer.from(JSON.stringify({ name: 'me', groups: ['system:masters'] })).toString('base64url');
    const asks = (headers: Record<string, string>): Promise<string> =>
      new Promise((resolve, reject) => {
        const port = lab.state.peers[worker - 1]?.localPort;
        const options = { host: '127.0.0.1', port, path: '/api/v1/nodes', rejectUnauthorized: false, headers };
        const call = request(options, (response) => {
          let text = '';
          response.on('data', (chunk) => {
            text += chunk;
          });
          response.on('end', () => resolve((JSON.parse(text) as { message?: string }).message ?? 'allowed'));
        });
        call.once('error', reject);
        call.end();
      });
    assert.match(await asks({ 'kontiki-user': forged }), /User "system:anonymous" cannot list/);
    assert.match(await asks({ authorization: `Bearer ${token}` }), /User "system:serviceaccount:default:default" cannot list/);
    assert.is(await asks({ authorization: 'Bearer nonsense' }), 'Unauthorized');
  });

  test('a compromised worker exposes only what is its own', async () => {
    const files = readdirSync(dataOf(worker));
    assert.equal(
      ['cluster.key', 'admin.kubeconfig', 'raft', 'store', 'past'].filter((name) => files.includes(name)),
      [],
    );
    const { id, privateKey } = readIdentity(linuxFiles, pathsOf(dataOf(worker))) ?? {};
    assert.ok(id && privateKey);
    const { streamsSocket, controlSocket } = pathsOf(dataOf(worker));
    // The relay that the worker's daemon uses, with its key.
    const relay = new ClusterRelay({ host: linuxHost(), paths: { streamsSocket } });
    const signal = AbortSignal.timeout(240_000);
    const facts = await relay.facts(signal);
    assert.not.match(JSON.stringify(facts), /PRIVATE KEY/);
    for (const [method, path, body] of [
      ['POST', '/tokens', { ttlMs: 60_000 }],
      ['POST', '/kubeconfig'],
      ['POST', '/members/promote', { name: `peer-${worker}` }],
      ['POST', '/why', { kind: 'Secret', name: 'any' }],
      ['POST', '/access/add', { name: 'thief', role: 'cluster-admin' }],
    ] as const) {
      await refused(relay.call(`${method} ${path}` as JsonCall, body as never, signal), /does not serve/);
    }
    const other = (await members(worker)).find(({ name, role }) => name !== `peer-${worker}` && votes({ role } as MemberView))!;
    const record = {
      id: other.id,
      nodeName: other.name,
      addresses: ['/ip4/127.0.0.1/tcp/1'],
      apiAddress: '127.0.0.1',
      apiPort: 1,
    };
    await refused(relay.stream('POST /snapshot', undefined, signal), /may only make requests about itself/);
    await refused(relay.stream('POST /snapshot', { encrypted: true }, signal), /no recovery key/);
    await refused(relay.putRecord(record, signal), /may only make requests about itself/);
    await refused(relay.setLogRole(id, 'none', 'held', signal), /may only make requests about itself/);
    await refused(
      relay.respond(id, other.id, Buffer.from('{"type":"cluster-key"}'), signal),
      /may only make requests about itself/,
    );
    await refused(
      relay.call('POST /cluster/certificate', await requested([other.addresses[0]!.split('/')[2]!]), signal),
      /the address does not belong to that node/,
    );

    const user = Buffer.from('{"name":"admin","groups":["system:masters"]}').toString('base64url');
    const secrets = await httpOver(await relay.connect('door-api', signal), '/api/v1/secrets', { 'kontiki-user': user });
    assert.match(secrets, new RegExp(`User .+system:node:peer-${worker}.+ cannot list`));
    for (const service of ['agent', 'state']) {
      const stream = connect({ path: streamsSocket });
      stream.on('error', () => undefined).write(`${other.id} ${service}\n`);
      stream.write('GET /pods HTTP/1.1\r\nhost: x\r\n\r\n');
      let got = '';
      stream.on('data', (chunk) => {
        got += chunk;
      });
      await new Promise((resolve) => stream.once('close', resolve));
      assert.is(got, '', `the ${service} of another node`);
    }
    await refused(callDaemon(controlSocket, 'POST /tokens', { ttlMs: 60_000 }), /is a worker node and may not make this request/);
  });

  /** Clients that create objects with generated names through the worker, until stopped. */
  async function writers(count: number) {
    const server = `https://127.0.0.1:${lab.state.peers[worker - 1]?.localPort}`;
    const agent = new Agent({ ...identityOf(lab.state), keepAlive: true });
    const answers: { code: number; name: string; uid: string }[] = [];
    /** Requests whose connection died with the serving node. Their outcome is unknown. */
    let cut = 0;
    const body = JSON.stringify({ metadata: { generateName: 'written-', labels: { writer: 'one' } } });
    let ended = false;
    const write = () =>
      new Promise<void>((resolve, reject) => {
        const headers = { 'content-type': 'application/json', 'content-length': String(body.length) };
        const call = request(`${server}/api/v1/namespaces/default/configmaps`, { agent, method: 'POST', headers }, (response) => {
          let text = '';
          response.on('data', (chunk) => {
            text += chunk;
          });
          response.once('error', reject);
          response.once('end', () => {
            const { metadata = {} } = JSON.parse(text) as { metadata?: { name?: string; uid?: string } };
            answers.push({ code: response.statusCode ?? 0, name: metadata.name ?? text, uid: metadata.uid ?? '' });
            resolve();
          });
        });
        call.once('error', (error) => {
          if (errorCode(error) !== 'ECONNRESET') return reject(error);
          cut++;
          resolve();
        });
        call.end(body);
      });
    const running = Array.from({ length: count }, async () => {
      while (!ended) await write();
    });
    return {
      answers,
      cut: () => cut,
      /** Resolves after `wanted` responses, or when a writer fails. */
      reached: (wanted: number) =>
        Promise.race([
          Promise.all(running),
          lab.eventually(`${wanted} writes`, async () => (answers.length >= wanted ? true : undefined)),
        ]),
      async end() {
        ended = true;
        await Promise.all(running);
        agent.destroy();
      },
    };
  }

  test('the voter that serves it is killed: it keeps working and is promoted, and the dead one returns as a worker', async () => {
    const at = { peer: worker };
    const lost = numberOf(await lab.eventually('who serves it', async () => (await servedBy(worker)) ?? undefined));
    const other = [1, 2, 3, 4].find((peer) => peer !== worker && peer !== lost) ?? 0;
    // Prevents promotion until the writes are done: it would restart and briefly stop listening.
    await ok(other, 'member', 'demote', `peer-${worker}`);
    const writing = await writers(8);
    await writing.reached(40);
    await lab.dev('kill', String(lost));
    await writing.reached(writing.answers.length + 40);
    await writing.end();
    assert.equal(
      writing.answers.filter(({ code }) => code !== 201),
      [],
      'no write is answered with an error',
    );
    const all = JSON.parse(await lab.ok(['get', 'configmaps', '-l', 'writer', '-o', 'json'], { peer: other })) as {
      items: { metadata: { name: string; uid: string } }[];
    };
    const made = new Set(all.items.map(({ metadata }) => `${metadata.name} ${metadata.uid}`));
    assert.equal(
      writing.answers.filter(({ name, uid }) => !made.has(`${name} ${uid}`)),
      [],
      'each took effect as it was answered',
    );
    assert.ok(made.size - writing.answers.length <= writing.cut(), 'and once');
    assert.ok(writing.cut() <= 8, 'each client lost one connection at most');
    const map = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'after' }, data: { a: 'c' } };
    await lab.ok(['apply', '-f', '-'], { ...at, input: JSON.stringify(map) });
    assert.is(await lab.ok(['get', 'configmap', 'after', '-o', 'jsonpath={.data.a}'], { peer: other }), 'c');
    assert.is.not(await servedBy(worker), `peer-${lost}`);
    await ok(other, 'member', 'auto', `peer-${worker}`);

    await roleWhen(worker, other, votes);
    await roleWhen(lost, other, ({ role }) => role === 'client');
    const voters = async () => (await members(other)).filter(votes).map(({ name }) => name);
    const after = await voters();
    assert.is(after.length, 3);
    assert.ok(after.includes(`peer-${worker}`));
    assert.equal(holds(worker), ['raft', 'store']);
    // It votes as soon as it has the log, and serves a little later.
    const kept = () => lab.ok(['get', 'configmap', 'after', '-o', 'jsonpath={.data.a}'], at);
    assert.is(await lab.eventually('an answer of the new voter', kept), 'c');
    const { status } = await lab.request((client) => client.get(pods, 'here', { namespace: 'default' }));
    assert.is(status?.containerStatuses?.[0]?.restartCount, 0, 'its containers did not notice');

    await lab.startPeer(String(lost));
    const isBack = ({ verdict, incarnation }: MemberView) => verdict === 'alive' && (incarnation ?? 0) > 1;
    await roleWhen(lost, worker, (member) => member.role === 'client' && isBack(member));
    assert.equal(await voters(), after);
    await lab.eventually('that it has dropped its log', async () => (holds(lost).length === 0 ? true : undefined));
    const served = await lab.eventually('an answer through it', async () =>
      lab.ok(['get', 'configmap', 'after'], { peer: lost }),
    );
    assert.match(served, /after/);
  });
}
