/** What users see when the real ssh, Helm and kustomize fail. All servers are the test's own, on the loopback. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { latestHead } from '../../../src/cluster/gitops/git/commit.ts';
import { chartJob } from '../../../src/cluster/gitops/helm/commands.ts';
import { referencesOf } from '../../../src/cluster/gitops/helm/references.ts';
import { type Access, Git } from '../../../src/cluster/gitops/linux/git.ts';
import { linuxGitops } from '../../../src/cluster/gitops/linux/index.ts';
import { filesOf } from '../../../src/cluster/gitops/manifests/files.ts';
import { contentsAt } from '../../../src/cluster/gitops/manifests/source-tree.ts';
import { toolsOf } from '../../../src/cluster/gitops/tools.ts';
import { errorMessage } from '../../../src/lib/errors.ts';
import { reasonText } from '../../../src/lib/text/reason-text.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { HelmChartSpec } from '../../../src/machinery/helm/helm-charts.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { installPrograms, writeTree } from './programs.ts';

const { signal } = new AbortController();
const scratch = mkdtempSync(join(tmpdir(), 'kontiki-failures-'));
const programs = linuxGitops(systemClock);
await installPrograms();
test.after(() => rmSync(scratch, { recursive: true }));

async function listening(server: Server): Promise<{ host: string } & Disposable> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { host: `127.0.0.1:${(server.address() as AddressInfo).port}`, [Symbol.dispose]: () => void server.close() };
}

function keyPair(name: string, passphrase = '') {
  const file = join(scratch, name);
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', passphrase, '-f', file]);
  return { file, key: readFileSync(file, 'utf8'), public: readFileSync(`${file}.pub`, 'utf8') };
}

test('each failure of ssh has its own text, which is the same at each poll', async () => {
  const [hostKey, deploy, other, locked] = [keyPair('host'), keyPair('deploy'), keyPair('other'), keyPair('locked', 'phrase')];
  writeTree(scratch, { authorized: deploy.public + locked.public });
  const options = [`HostKey=${hostKey.file}`, `AuthorizedKeysFile=${scratch}/authorized`, 'StrictModes=no'];
  mkdirSync('/run/sshd', { recursive: true });
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    const args = ['-i', '-f', '/dev/null', '-E', '/dev/null', ...options.map((option) => `-o${option}`)];
    spawn('/usr/sbin/sshd', args, { stdio: [socket, socket, 'ignore'] }).once('exit', () => socket.destroy());
  });
  using sshd = await listening(server);
  const known = ({ public: key }: typeof hostKey) => `[${sshd.host.replace(':', ']:')} ${key}`;
  const failure = async (access: Access) => {
    const git = new Git(scratch, { key: deploy.key, knownHosts: known(hostKey), ...access });
    const url = `ssh://root@${sshd.host}${scratch}/none.git`;
    return latestHead(git, url, undefined, signal)
      .then(String, errorMessage)
      .finally(() => git.close());
  };

  const cases: [Access, RegExp][] = [
    [{}, /none\.git' does not appear to be a git repository$/],
    [{ key: other.key }, /Permission denied \(publickey/],
    [{ key: locked.key }, /Permission denied .*passphrase/],
    [{ key: deploy.public }, /Load key "ssh-privatekey"/],
    [{ knownHosts: '' }, /No ED25519 host key is known/],
    [{ knownHosts: known(other) }, /IDENTIFICATION HAS CHANGED.* SHA256:\S+ .* in known_hosts:1/],
  ];
  for (const [access, expected] of cases) {
    const text = await failure(access);
    assert.match(text, expected);
    assert.not.match(text, /fetch-|access rights|\n/);
  }
  server.close();
  assert.match(await failure({}), /Connection refused$/);
});

/** Returns the message that the HelmChart's status would have. `data` is that of each Secret. */
async function helmFailure(spec: HelmChartSpec, data: Record<string, string> = {}, environment = {}): Promise<string> {
  const chart = { apiVersion: 'helm.cattle.io/v1', kind: 'HelmChart', metadata: { name: 'a', namespace: 'default' }, spec };
  const secret = { data: Object.fromEntries(Object.entries(data).map(([key, value]) => [key, btoa(value)])) };
  const referenced = await referencesOf({ get: async () => secret } as never, chart, signal);
  const job = chartJob('template', chart, referenced, '{}');
  const text = await programs
    .sandbox({ ...job, environment: { ...job.environment, ...environment } }, signal)
    .catch(errorMessage);
  return reasonText(String(text), 1_000, await referenced.secretTexts());
}

test('a chart repository that fails shows why, without the secrets in its URLs', async () => {
  const index = { apiVersion: 'v1', entries: { demo: [{ name: 'demo', version: '1.0.0', urls: ['/a.tgz?signature=hunter2'] }] } };
  const result: http.RequestListener = ({ url }, response) =>
    url === '/open/index.yaml' ? response.end(JSON.stringify(index)) : response.writeHead(403).end();
  using plain = await listening(http.createServer(result));
  using secure = await listening(https.createServer(await (await testCa()).issue('CN=charts'), result));
  const repo = `http://ann:hunter2@${plain.host}/charts?token=hunter2`;
  const kustomization = Buffer.from(`helmCharts: [{name: demo, repo: "${repo}", version: 1.0.0}]\n`);
  const tools = toolsOf(programs, undefined as never, systemClock, signal);
  const built = contentsAt(filesOf(new Map([['kustomization.yaml', kustomization]])), '', tools);

  for (const [text, expected] of [
    [await built.then(String, errorMessage), /403 Forbidden/],
    [await helmFailure({ repo, chart: 'demo' }), /403 Forbidden/],
    [await helmFailure({ repo: `http://${plain.host}/open`, chart: 'demo' }), /a\.tgz.*403 Forbidden/],
    [await helmFailure({ repo: `https://${secure.host}`, chart: 'demo' }), /x509: certificate signed by unknown authority/],
  ] as const) {
    assert.match(text, expected);
    assert.not.match(text, /hunter2|kustomize-helm-|installed\?/);
  }
});

test('authSecret logs in to Docker Hub under each of its names, and a malformed login is not shown', async () => {
  const ca = await testCa();
  const names = ['docker.io', 'registry-1.docker.io', 'index.docker.io'];
  const hub = https.createServer(await ca.issue('CN=hub', [...names, 'auth.docker.io']), ({ headers }, response) => {
    const challenge = { 'www-authenticate': 'Bearer realm="https://auth.docker.io/token",service="registry.docker.io"' };
    if (headers.host === 'auth.docker.io')
      response.end(JSON.stringify({ token: headers.authorization === `Basic ${btoa('ann:hunter2')}` ? 'ann' : 'anonymous' }));
    else if (headers.authorization !== 'Bearer ann') response.writeHead(401, challenge).end();
    else response.writeHead(403).end(JSON.stringify({ errors: [{ code: 'DENIED', message: 'the plan of ann has ended' }] }));
  });
  // The proxy connects nowhere: it hands each tunnel to the mock.
  const tunnels = http.createServer().on('connect', (_, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    hub.emit('connection', socket);
  });
  using proxy = await listening(tunnels);
  const environment = { HTTPS_PROXY: `http://${proxy.host}`, HTTP_PROXY: `http://${proxy.host}`, NO_PROXY: '' };
  const chartAt = (name: string) => ({ chart: `oci://${name}/ann/demo`, version: '1.0.0', repoCA: ca.ca });

  for (const name of names) {
    const spec = { ...chartAt(name), authSecret: { name: 'login' } };
    assert.match(await helmFailure(spec, { username: 'ann', password: 'hunter2' }, environment), 'the plan of ann has ended');
  }
  const config = JSON.stringify({ auths: { 'https://index.docker.io/v1/': { auth: btoa('hunter2') } } });
  const spec = { ...chartAt('docker.io'), dockerRegistrySecret: { name: 'docker' } };
  assert.match(await helmFailure(spec, { '.dockerconfigjson': config }, environment), "auth '***'");
});

test.run();
