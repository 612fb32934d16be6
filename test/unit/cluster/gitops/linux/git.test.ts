/** Keys and passwords reach only the server. Uses a local server with git's backend, and a fake ssh. */
import { execFileSync, spawn } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { fetchCommit, latestHead } from '../../../../../src/cluster/gitops/git/commit.ts';
import { type Access, Git } from '../../../../../src/cluster/gitops/linux/git.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import { errorMessage } from '../../../../../src/lib/errors.ts';
import { checkSettings } from '../../../../../src/machinery/settings/cluster-settings.ts';
import { repositoryName } from '../../../../../src/machinery/settings/repositories.ts';
import { createCa, issueCertificate } from '../../../../../src/records/pki.ts';
import { test } from '../../../../support/uvu.ts';

const password = 'a word & more';
/** The timeout starts on use, since all files of a suite are loaded long before. */
const soon = () => AbortSignal.timeout(240_000);

/** Serves the repositories below `root`, behind a password. */
async function gitServer(root: string): Promise<{ server: Server; port: number; caFile: string }> {
  const ca = await createCa(linuxHost(), 'ca');
  const request = { commonName: 'localhost', organizations: [], usage: 'server' as const, days: 1, names: ['localhost'] };
  const server = createServer(await issueCertificate(ca, request, linuxHost()), (requested, response) => {
    const expected = `Basic ${Buffer.from(`ann:${password}`).toString('base64')}`;
    if (requested.headers.authorization === expected && requested.url?.startsWith('/blocked')) {
      const reason = `the token ${password} has expired\u001b[2J\n${'see the manual\n'.repeat(5_000)}`;
      response.writeHead(403, { 'content-type': 'text/plain' }).end(reason);
      return;
    }
    if (requested.headers.authorization !== expected) {
      response.writeHead(401, { 'www-authenticate': 'Basic realm="git"' }).end();
      return;
    }
    const { pathname, search } = new URL(requested.url ?? '', 'https://localhost');
    const env = {
      PATH: process.env.PATH,
      GIT_PROJECT_ROOT: root,
      GIT_HTTP_EXPORT_ALL: '1',
      PATH_INFO: pathname,
      QUERY_STRING: search.slice(1),
      REQUEST_METHOD: requested.method,
      CONTENT_TYPE: requested.headers['content-type'] ?? '',
      HTTP_CONTENT_ENCODING: requested.headers['content-encoding'] ?? '',
      HTTP_GIT_PROTOCOL: requested.headers['git-protocol'] ?? '',
      REMOTE_USER: 'ann',
    };
    const backend = spawn('git', ['http-backend'], { env: env as unknown as NodeJS.ProcessEnv });
    requested.pipe(backend.stdin);
    const pieces: Buffer[] = [];
    backend.stdout.on('data', (piece: Buffer) => pieces.push(piece));
    backend.once('close', () => {
      const all = Buffer.concat(pieces);
      const end = all.indexOf('\r\n\r\n');
      const headers = all
        .toString('latin1', 0, end)
        .split('\r\n')
        .map((line) => line.split(': ') as [string, string]);
      const status = headers.find(([name]) => name === 'Status')?.[1];
      response.writeHead(Number(status?.slice(0, 3) ?? 200), Object.fromEntries(headers)).end(all.subarray(end + 4));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const caFile = join(root, 'ca.pem');
  writeFileSync(caFile, ca.cert);
  return { server, port: (server.address() as AddressInfo).port, caFile };
}

async function withHome(run: (root: string) => Promise<void>): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'kontiki-git-'));
  const environment = { ...process.env };
  try {
    const home = join(root, 'home');
    mkdirSync(home);
    const git = (...args: string[]) =>
      execFileSync('git', ['-c', 'user.name=Ann', '-c', 'user.email=ann@example.com', ...args], { cwd: home });
    // The transports also have to agree on the hash function.
    git('init', '--quiet', '--initial-branch=main', '--object-format=sha256');
    writeFileSync(join(home, 'a.yaml'), 'a');
    git('add', 'a.yaml');
    git('commit', '--quiet', '--message', 'Begin');
    await run(root);
  } finally {
    process.env = environment;
    rmSync(root, { recursive: true });
  }
}

async function readBy(access: Access, url: string, root: string): Promise<string> {
  const git = new Git(join(root, 'own directory'), access);
  try {
    const head = await latestHead(git, url, undefined, soon());
    const { files, branch } = await fetchCommit(git, url, head, soon());
    return `${branch} ${Buffer.from(files.read('a.yaml') ?? '')}`;
  } catch (error) {
    return errorMessage(error);
  } finally {
    git.close();
  }
}

test('a password for https', async () => {
  await withHome(async (root) => {
    const { server, port, caFile } = await gitServer(root);
    try {
      process.env.GIT_SSL_CAINFO = caFile;
      process.env.NO_PROXY = 'localhost';
      const url = `https://localhost:${port}/home/.git`;
      assert.is(await readBy({ username: 'ann', password }, url, root), 'main a');
      const refused = await readBy({ username: 'ann', password: 'another' }, url, root);
      assert.match(refused, 'Authentication failed');
      assert.not.match(refused, 'another');
      assert.match(await readBy({}, url, root), 'could not read Username');
      const blocked = await readBy({ username: 'ann', password }, `https://localhost:${port}/blocked`, root);
      assert.match(blocked, /^remote: the token \*\*\* has expired\\u001b.* 403$/);
      assert.ok(blocked.length <= 1_000);
      delete process.env.GIT_SSL_CAINFO;
      assert.match(await readBy({}, url, root), /certificate/);
    } finally {
      server.close();
    }
  });
});

test('the settings accept git@host:path', () => {
  const problemsOf = (git: string) => checkSettings({ manifests: { repositories: [{ git }] } }).problems.length;
  assert.equal(['git@example.com:ann/home.git', '-oProxyCommand@example.com:a', 'git@-example:a'].map(problemsOf), [0, 1, 1]);
  assert.equal(
    ['git@example.com:ann/home.git', 'git@example.com:home'].map((git) => repositoryName({ git })),
    ['home', 'home'],
  );
});

test('a key and the keys of the server for ssh', async () => {
  await withHome(async (root) => {
    const programs = join(root, 'programs');
    mkdirSync(programs);
    // Records its options and the files that they name, and runs the server's command.
    const ssh = `#!/bin/sh
for word; do
  case "$word" in
    IdentityFile=*|UserKnownHostsFile=*) file=\${word#*=\\"}; cat "\${file%\\"}" ;;
    *) echo "$word" ;;
  esac
  last=$word
done >> '${root}/seen'
exec sh -c "$last"
`;
    writeFileSync(join(programs, 'ssh'), ssh);
    chmodSync(join(programs, 'ssh'), 0o755);
    process.env.PATH = `${programs}:${process.env.PATH}`;
    const access = { key: 'the private key', knownHosts: 'server ssh-ed25519 AAAA' };
    assert.is(await readBy(access, `ssh://git@server.example.com${root}/home`, root), 'main a');
    assert.is(await readBy(access, 'git@server.example.com:../../home', root), 'main a');
    const seen = readFileSync(join(root, 'seen'), 'utf8').split('\n');
    for (const line of [
      'the private key',
      'server ssh-ed25519 AAAA',
      'StrictHostKeyChecking="yes"',
      'BatchMode="yes"',
      'git@server.example.com',
    ]) {
      assert.ok(seen.includes(line), line);
    }

    rmSync(join(root, 'seen'));
    await readBy({ key: access.key }, 'git@server.example.com:../../home', root);
    assert.match(readFileSync(join(root, 'seen'), 'utf8'), 'StrictHostKeyChecking="yes"', 'the first key is not trusted');
  });
});

test.run();
