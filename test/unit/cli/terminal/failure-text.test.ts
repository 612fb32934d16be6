/** Error output of commands: the cause and the fix, not a library's message. */
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { accessError } from '../../../../src/cli/client/api-access.ts';
import { callDaemon } from '../../../../src/cli/client/control-client.ts';
import { kontikiProgram } from '../../../../src/cli/program.ts';
import { failureText } from '../../../../src/cli/terminal/failure-text.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { unauthorized } from '../../../../src/machinery/values/status.ts';
import { decisionText } from '../../../../src/why/decision-text.ts';
import { asRoot } from '../../../support/as-root.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite<{ dir: string }>('failure text');
test.before.each((context) => {
  context.dir = mkdtempSync(join(tmpdir(), 'kontiki-failures-'));
});
test.after.each(({ dir }) => rmSync(dir, { recursive: true }));

function failureOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    return failureText(error);
  }
  throw new Error('it did not fail');
}

test('a missing file, a missing directory and a directory in place of a file are distinguished', ({ dir }) => {
  assert.is(
    failureOf(() => readFileSync(`${dir}/a`)),
    `no such file: ${dir}/a`,
  );
  assert.is(
    failureOf(() => writeFileSync(`${dir}/b/a.partial`, '')),
    `no such directory: ${dir}/b`,
  );
  assert.is(
    failureOf(() => writeFileSync(dir, '')),
    `${dir} is a directory, not a file`,
  );
  assert.is(
    failureText(new Error("cannot read it: ENOENT: no such file or directory, open '/a'")),
    'cannot read it: no such file: /a',
  );
  assert.is(failureText(new Error('ENOSPC: no space left on device, write')), 'no space left on device');
});

/** Runs as a non-root user; only the effective UID governs file access. */
async function asUnprivilegedUser<T>(run: () => Promise<T>): Promise<T> {
  const { getuid } = process;
  process.seteuid!(65_534);
  process.getuid = () => 65_534;
  try {
    return await run();
  } finally {
    process.getuid = getuid!;
    process.seteuid!(0);
  }
}

asRoot(test)('who is not root learns that only root may ask the daemon', async ({ dir }) => {
  mkdirSync(`${dir}/run`);
  const server = createServer().listen(`${dir}/run/control.sock`);
  await once(server, 'listening');
  chmodSync(`${dir}/run`, 0o700);
  const asked = () => callDaemon(`${dir}/run/control.sock`, 'GET /status').catch(errorMessage);
  assert.is(await asUnprivilegedUser(asked), 'only root can connect to the daemon: run this as root');
  server.close();
});

test('credentials of another cluster are called that', () => {
  const { message } = accessError(new Error('the API server cannot be reached: self-signed certificate in certificate chain'), {
    url: 'https://10.0.0.1:6443',
  });
  assert.match(message, /^the API server at https:\/\/10\.0\.0\.1:6443 belongs to a different cluster than these credentials: /);
});

test('credentials that have ended are called that, with the command that makes new ones', () => {
  const { message } = accessError(unauthorized(), { url: 'https://10.0.0.1:6443' });
  assert.match(message, /^these credentials have expired or were revoked: to get new ones, run kontiki kubeconfig /);
});

test('a subcommand known from other tools suggests the intended command', async () => {
  const stderrOf = async (...words: string[]) => {
    const program = kontikiProgram();
    const parts: string[] = [];
    const quiet = (command: typeof program) => {
      command.exitOverride().configureOutput({ writeErr: (part) => parts.push(part) });
      for (const each of command.commands) quiet(each as typeof program);
    };
    quiet(program);
    await program.parseAsync(words, { from: 'user' }).catch(() => {});
    return parts.join('');
  };
  assert.is(await stderrOf('member', 'rm', 'a'), "error: unknown command 'rm'\n(Did you mean remove?)\n");
  assert.match(await stderrOf('token', 'rm', 'a'), /Did you mean revoke\?/);
  assert.match(await stderrOf('member', 'promot', 'a'), /Did you mean promote\?/);
  assert.match(await stderrOf('volume', 'restore', 'a'), /Did you mean backup restore\?/);
  assert.match(await stderrOf('recover'), /Did you mean quorum recover\?/);
});

test('a node that never reported is not shown as silent for decades', () => {
  const decision = { type: 'failed-over', node: 'a', silentSeconds: 1_797_900_000, fenced: false } as const;
  assert.is(decisionText(decision), 'failed over from a, which never reported');
});

test('a response that is cut off says so', async () => {
  const server = createServer((socket) => socket.resume().end('HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nx'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const [response] = await once(get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }), 'response');
  const error = await text(response).catch((cause: unknown) => cause);
  server.close();

  assert.match(failureText(error), 'the transfer broke off');
  assert.match(accessError(error, { url: 'https://a' }).message, 'the transfer broke off');
});

test.run();
