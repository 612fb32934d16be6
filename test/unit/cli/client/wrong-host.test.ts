/** Commands on a host that is no node, and on a node whose user has the kubeconfig of another cluster. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import * as assert from 'uvu/assert';
import { isRemote } from '../../../../src/cli/client/api-access.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import { loadConfig } from '../../../../src/config/linux/load.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { test } from '../../../support/uvu.ts';
import { kubeconfigOf, type World, withMockApi } from '../../machinery/commands/kubeconfig/mock-api.ts';
import { printed, printedBy } from '../printed.ts';

const addresses = [
  { type: 'InternalIP', address: '10.0.0.1' },
  { type: 'ExternalIP', address: '192.0.2.1' },
];
const nodeList = { metadata: {}, items: [{ metadata: { name: 'one' }, status: { addresses } }] };
const forbidden = { kind: 'Status', status: 'Failure', code: 403, reason: 'Forbidden', message: 'no' };
const nodeCommands = ['logs', 'reset', 'quorum recover', 'image pin web', 'image unpin web', 'image export web f'];

const failureOf = (line: string) => printed(...line.split(' ')).catch((error) => error);
const notesOf = (line: string) => printedBy(() => failureOf(line), process.stderr);

function useKubeconfig({ write, cluster }: World): void {
  process.env.KUBECONFIG = write('config', kubeconfigOf('mine', cluster, { token: 'a' }));
}

function makeDataDir(identity?: object) {
  const paths = pathsOf(loadConfig().dataDir);
  mkdirSync(paths.run, { recursive: true });
  const common = { id: 'a', privateKey: 'YQ==', incarnation: 1, nodeName: 'here', member: true, founder: false };
  if (identity) writeFileSync(paths.identity, JSON.stringify({ ...common, ...identity }));
  return paths;
}

test('with only a kubeconfig, a command that needs a node is refused, and names the nodes', () =>
  withMockApi(nodeList, async (world) => {
    useKubeconfig(world);
    for (const line of nodeCommands) {
      const { code, fields } = await failureOf(line);
      assert.equal([code, fields], ['NeedsNode', { nodes: ['one (192.0.2.1)'] }], line);
    }
  }));

test('logs with a namespace is about pods, and names the options that it needs', () =>
  withMockApi(nodeList, async (world) => {
    useKubeconfig(world);
    assert.match((await failureOf('logs -n shop')).message, '--grep, --since');
  }));

test('it is also refused if the user may not list the nodes', () =>
  withMockApi(forbidden, async (world) => {
    useKubeconfig(world);
    const { code, fields } = await failureOf('image pin web');
    assert.equal([code, fields], ['NeedsNode', { nodes: [] }]);
  }));

test('without a kubeconfig, on a node whose daemon is down, and on a former node, it reports the missing daemon', () =>
  withMockApi(nodeList, async (world) => {
    const outcome = async () => [errorCode(await failureOf('image pin web')), isRemote({})];
    assert.equal(await outcome(), ['DaemonNotRunning', false]);
    useKubeconfig(world);
    makeDataDir();
    assert.equal(await outcome(), ['DaemonNotRunning', true]);
    makeDataDir({});
    assert.equal(await outcome(), ['DaemonNotRunning', false]);
    assert.equal(world.asked, []);
  }));

test("on a node that has lost its data directory, status fails instead of showing another node's", () =>
  withMockApi(nodeList, async (world) => {
    useKubeconfig(world);
    writeFileSync(loadConfig().noteFile, JSON.stringify({ nodeName: 'here', members: [] }));
    assert.equal([errorCode(await failureOf('status')), isRemote({}), world.asked], ['DaemonNotRunning', false, []]);
  }));

test('a command that can make this host a node runs after a note, and asks no cluster', () =>
  withMockApi(nodeList, async (world) => {
    const line = `backup restore ${world.dir}/missing.snapshot`;
    assert.is(await notesOf(line), '');
    useKubeconfig(world);
    assert.match(await notesOf(line), `${world.cluster.server}`);
    assert.is.not(errorCode(await failureOf(line)), 'NeedsNode');
    assert.equal(world.asked, []);
  }));

/** A worker's daemon: it lists the members, and sends all other calls to the API. */
async function onWorker(caPublicKey: string, run: () => Promise<void>): Promise<void> {
  const daemon = createServer(({ url }, response) => {
    response.statusCode = url === '/members' ? 200 : 403;
    response.end(JSON.stringify(url === '/members' ? [] : { error: 'no', code: 'NeedsControlPlane' }));
  });
  await once(daemon.listen(makeDataDir({ client: true, caPublicKey }).controlSocket), 'listening');
  await run().finally(() => daemon.close().closeAllConnections());
}

test("a node names the cluster that it uses, if the kubeconfig is another cluster's", () =>
  withMockApi([], async (world) => {
    useKubeconfig(world);
    await onWorker('b3RoZXI=', async () => {
      const ofNode = await notesOf('member list');
      assert.is(world.asked.length, 0);
      const ofKubeconfig = await notesOf('token list');
      assert.is(world.asked.length, 1);

      for (const note of [ofNode, ofKubeconfig]) assert.match(note, `${world.cluster.server}`);
      assert.is.not(ofNode, ofKubeconfig);
      assert.is(await notesOf('member list --context mine'), '');
    });
  }));

test("a node adds no note if the kubeconfig is its own cluster's", () =>
  withMockApi([], async (world) => {
    useKubeconfig(world);
    const key = new X509Certificate(world.ca).publicKey.export({ type: 'spki', format: 'der' }).toString('base64');
    await onWorker(key, async () => assert.equal([await notesOf('member list'), await notesOf('token list')], ['', '']));
  }));

async function asUser<T>(run: () => Promise<T>): Promise<T> {
  const { getuid } = process;
  process.getuid = () => 1_000;
  return run().finally(() => Object.assign(process, { getuid }));
}

const clusterCommands = [
  'status',
  'doctor',
  'backup list',
  'member list',
  'why pod/web',
  'top',
  'volume list',
  'image list',
  'history pod/web',
  'setup dismiss quorum',
];

test('a kubeconfig that does not exist is named, without advice for a node', () =>
  withMockApi([], async ({ dir }) => {
    const file = `${dir}/mistyped`;
    for (const line of clusterCommands) {
      delete process.env.KUBECONFIG;
      const ofFlag = await asUser(() => failureOf(`${line} --kubeconfig ${file}`));
      process.env.KUBECONFIG = file;
      const ofVariable = await asUser(() => failureOf(line));

      for (const { message } of [ofFlag, ofVariable]) {
        assert.ok(message.includes(file), `${line}: ${message}`);
        assert.not.match(message, /kontiki up|control-plane/, line);
      }
    }
  }));

test('without a kubeconfig, a host that is no node is offered both ways, and a node is not told to install', () =>
  withMockApi([], async () => {
    for (const line of clusterCommands)
      assert.match((await asUser(() => failureOf(line))).message, /KUBECONFIG.*kontiki install/, line);

    makeDataDir({});
    assert.not.match((await failureOf('status')).message, 'kontiki install');
  }));

test("a user's support bundle names the nodes", () =>
  withMockApi(nodeList, async (world) => {
    useKubeconfig(world);
    assert.equal((await asUser(() => failureOf('doctor --bundle'))).fields, { nodes: ['one (192.0.2.1)'] });
  }));

test.run();
