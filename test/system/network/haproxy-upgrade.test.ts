/** The agent of a new build replaces the haproxy of the old one. Real processes, on a loopback port. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { removeHaproxy } from '../../../scripts/package/haproxy.ts';
import { examineHaproxy } from '../../../src/doctor/host.ts';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { mountsBelow } from '../../../src/host/linux/file-systems/mounts.ts';
import { DetachedProcess } from '../../../src/host/linux/processes/detached-process.ts';
import { parentOf, processStart } from '../../../src/host/linux/processes/process-identity.ts';
import { executableOf } from '../../../src/host/linux/processes/running-program.ts';
import { ignoring, tolerating } from '../../../src/lib/errors.ts';
import { silentLogger as logger } from '../../../src/lib/logging/logger.ts';
import { type Clock, delay, systemClock } from '../../../src/lib/time/clock.ts';
import { Haproxy } from '../../../src/network/ingress/haproxy.ts';
import { haproxyState } from '../../../src/network/ingress/haproxy-config.ts';
import { haproxyFix } from '../../../src/network/ingress/haproxy-program.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { untilWith } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('haproxy after an upgrade');
const originalPath = process.env.PATH;
const executors: Executor[] = [];
const masters = new Set<number>();
let dataDir = '';
let port = 0;
let skippedMs = 0;
const clock: Clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };

test.before.each(async () => {
  dataDir = mkdtempSync('/tmp/kontiki-haproxy-');
  const server = createServer().listen(0, '127.0.0.81');
  await once(server, 'listening');
  port = (server.address() as AddressInfo).port;
  await once(server.close(), 'close');
});

test.after.each(async () => {
  process.env.PATH = originalPath;
  // haproxy misses signals while it reloads.
  for (const pid of masters) {
    while (await processStart(pid)) {
      tolerating(['ESRCH'], () => process.kill(pid));
      await delay(clock, 20);
    }
  }
  masters.clear();

  for (const executor of executors.splice(0)) executor.close();
  for (const mount of await mountsBelow(dataDir)) execFileSync('umount', [mount]);
  rmSync(dataDir, { recursive: true });
});

/** Copies the checkout's haproxy. Returns the path of the executable that its processes have. */
function install(build: string): string {
  const dir = join(dataDir, build);
  removeHaproxy(dir);
  cpSync('programs', dir, { recursive: true });
  return join(dir, 'haproxy.d/haproxy');
}

/** Debian 12's version 2.6, as release 1.3.0 has it. */
const previous = '/usr/sbin/haproxy';

/** Starts that one as its release does: alone, or in place of `oldPid`. Returns the master's PID. */
async function startPrevious(oldPid?: number): Promise<number> {
  const [config, socket] = [join(dataDir, 'previous.cfg'), join(dataDir, 's')];
  const lines = [
    'global',
    `stats socket ${socket} level admin expose-fd listeners`,
    'defaults',
    'mode http',
    'timeout client 1m',
  ];
  writeFileSync(config, `${lines.join('\n')}\n${frontend('previous')}`);

  const executor = await createExecutor({ logger });
  executors.push(executor);
  const master = new DetachedProcess({ file: join(dataDir, 'ingress.json'), executor });
  const options = ['-W', ...(oldPid ? ['-x', socket, '-sf', String(oldPid)] : []), '-f', config, '-L'];
  const args = ['-c', `echo ready >&3; exec ${previous} "$@" 2>/dev/null 3>&-`, 'sh', ...options];
  const responds = async () => {
    await until('it answers', async () => (await request().catch(ignoring('ECONNREFUSED')))?.word === 'previous');
  };
  await (oldPid ? master.takeOver('sh', args, responds, 'SIGUSR1') : master.keep('sh', args, '').then(responds));

  const pid = (await master.pid())!;
  masters.add(pid);
  return pid;
}

const frontend = (word: string) =>
  `frontend test\n  bind 127.0.0.81:${port}\n  http-request return content-type text/plain lf-string "${word} %pid"\n`;

async function agentOf(build: string): Promise<Haproxy> {
  process.env.PATH = `${join(dataDir, build)}:${originalPath}`;
  const executor = await createExecutor({ logger });
  executors.push(executor);
  return new Haproxy({ dataDir, socket: join(dataDir, 's'), executor, defaultCertificate: async () => '', clock, logger });
}

/** Makes haproxy answer with `word` and its worker's PID. Returns the master's. */
async function serve(haproxy: Haproxy, word = 'same'): Promise<number> {
  const base = haproxyState({ ...routingOf([], () => undefined), ports: [] }, () => [], haproxy.settings);
  const state = { ...base, text: `${base.text}\n${frontend(word)}` };
  for (let waitMs = await haproxy.apply(state); waitMs > 0; waitMs = await haproxy.apply(state)) await delay(clock, waitMs);

  const pid = (await haproxy.pid())!;
  masters.add(pid);
  return pid;
}

/** Sends half of a request. The result sends the rest. */
async function beginRequest(): Promise<() => Promise<{ word: string; worker: number }>> {
  const socket = connect(port, '127.0.0.81');
  await once(socket, 'connect');
  socket.write('GET / HTTP/1.0\r\n');

  return async () => {
    socket.write('\r\n');
    const [, word, worker] = /\r\n\r\n(\w+) (\d+)$/.exec(await text(socket)) ?? [];
    assert.ok(word, 'no answer');
    return { word, worker: Number(worker) };
  };
}

const request = async () => (await beginRequest())();

const until = untilWith({ timeoutMs: 120_000, intervalMs: 5 });

for (const [kind, build] of [
  ['in another directory', 'new'],
  ['in the same place', 'old'],
] as const) {
  test(`a program ${kind} takes over, and no request fails`, async () => {
    install('old');
    const old = await serve(await agentOf('old'));
    assert.is(await serve(await agentOf('old')), old, 'a restart of the agent replaces nothing');
    const finishRequest = await beginRequest();
    const { worker } = await request();

    const file = install(build);
    const haproxy = await agentOf(build);
    const traffic = until('a new worker answers', async () => (await request()).worker !== worker);
    const [current] = await Promise.all([serve(haproxy), traffic]);
    assert.is(executableOf(current), file);

    const listeners = () => execFileSync('ss', ['-Hltnp', 'src', `127.0.0.81:${port}`], { encoding: 'utf8' });
    await until('the old worker stops listening', async () => !listeners().includes(`pid=${worker},`));
    assert.is(parentOf((await request()).worker), current);
    assert.is((await finishRequest()).worker, worker);
    await until('the old master exits', async () => !(await processStart(old)));

    assert.is(await serve(haproxy, 'reloaded'), current);
    await until('the reload applies', async () => (await request()).word === 'reloaded');
  });
}

test('while the new program does not start, the old one gets changes; it is replaced later', async () => {
  install('old');
  const old = await serve(await agentOf('old'));
  // It passes the check of the configuration.
  install('new');
  writeFileSync(join(dataDir, 'new/haproxy'), '#!/bin/sh\n[ "$1" != -W ] || { sleep 1; exit 1; }\n');

  const haproxy = await agentOf('new');
  assert.is(await serve(haproxy, 'changed'), old);
  await until('the change applies', async () => (await request()).word === 'changed');
  assert.is(await (await agentOf('new')).pid(), old, 'the next agent finds it too');

  const file = install('new');
  skippedMs += 60_000;
  assert.is(await haproxy.check(), false);
  assert.is(executableOf(await serve(haproxy, 'changed')), file);
  assert.is(await haproxy.check(), true);
  await until('the old master exits', async () => !(await processStart(old)));
});

test("the previous release's version is replaced, and comes back in a rollback, with open connections", async () => {
  const old = await startPrevious();
  const finishOld = await beginRequest();
  await request();

  install('new');
  const traffic = until('the new version answers', async () => (await request()).word === 'same');
  const [current] = await Promise.all([serve(await agentOf('new')), traffic]);
  assert.is((await finishOld()).word, 'previous');
  await until('the old master exits', async () => !(await processStart(old)));

  const finishCurrent = await beginRequest();
  await request();
  await startPrevious(current);
  assert.is((await finishCurrent()).word, 'same');
  await until('the new master exits', async () => !(await processStart(current)));
});

test('a version that is too old is not started, and doctor reports it', async () => {
  mkdirSync(join(dataDir, 'host'));
  symlinkSync(previous, join(dataDir, 'host/haproxy'));
  const haproxy = await agentOf('host');
  assert.match(await serve(haproxy).then(String, String), haproxyFix);
  assert.is(await haproxy.pid(), undefined);

  install('new');
  const fixesWith = (build: string) => examineHaproxy([join(dataDir, build)]).map(({ fix }) => fix);
  assert.equal(['host', 'none', 'new'].map(fixesWith), [[haproxyFix], [haproxyFix], []]);
});

test.run();
