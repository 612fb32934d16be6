/** Logs, exec, attach and port-forward over the agent's socket, with real containers. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { rotateLog } from '../../../src/agent/pod-facts/linux/log-rotation.ts';
import { podPaths } from '../../../src/agent/pod-facts/record.ts';
import { endOrphans } from '../../../src/agent/runtime/exec.ts';
import { parentOf } from '../../../src/host/linux/processes/process-identity.ts';
import type { Status } from '../../../src/machinery/values/status.ts';
import { withExplicitEof } from '../../../src/protocols/streams/explicit-eof.ts';
import { test } from '../../support/uvu.ts';
import { getText, openStream, Session, upgrade } from './support/agent-client.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
  await lab.createPod('host', { containers: [{ name: 'main', image, command: ['sleep', '1000'] }] });
  await lab.running('host');
});
test.after(() => lab.close());

const socket = () => lab.options.agentSocket;
const execPath = (pod: string, argv: string[], flags: string) =>
  `/exec/default/${pod}/main?${argv.map((part) => `command=${encodeURIComponent(part)}`).join('&')}&${flags}`;

test('exec passes input on and sees its end', async () => {
  const session = await Session.open(socket(), execPath('host', ['cat'], 'stdin=true&stdout=true'));
  const text = 'x'.repeat(300_000);
  session.input(text);
  session.closeInput();
  assert.is((await session.ended).status, 'Success');
  assert.is(session.stdout, text);
});

test('a null device that a container mounts from the host keeps its owner', async () => {
  const path = join(lab.dataDir, 'null');
  execFileSync('mknod', ['--mode=666', path, 'c', '1', '3']);
  const container = { image, command: ['sleep', '1000'], volumeMounts: [{ name: 'null', mountPath: '/dev/null' }] };
  await lab.createPod('null', {
    securityContext: { runAsUser: 101 },
    volumes: [{ name: 'null', hostPath: { path } }],
    containers: [
      { ...container, name: 'main' },
      { ...container, name: 'terminal', tty: true },
    ],
  });
  await lab.running('null');

  for (const name of ['main', 'terminal']) assert.is(await lab.shell('null', 'id -u', name), '101\n');
  assert.is(statSync(path).uid, 0);
  await lab.deletePod('null');
});

test('exec with a TTY gets one, of the size that the client sends', async () => {
  const session = await Session.open(socket(), execPath('host', ['sh'], 'stdin=true&stdout=true&tty=true'));
  session.resize(123, 45);
  // As with a window that is being resized: the program sees the new size soon, not at once.
  await until('the size', () => {
    session.input('stty size; tty\n');
    return /45 123\s+\/dev\/pts\/\d/.test(session.stdout);
  });
  session.input('exit 4\n');
  assert.is((await session.ended).details?.causes?.[0]?.message, '4');
});

const linesUpTo = (count: number) => Array.from({ length: count }, (_, index) => `${index + 1}\r\n`).join('');

test('a terminal delivers exactly what was unread when its command exited', async () => {
  const script = 'echo on; until [ -e /tmp/print ]; do sleep 0.05; done; busybox seq 1200';
  const session = await Session.open(socket(), execPath('host', ['sh', '-c', script], 'stdout=true&tty=true'));
  const pidFiles = () => globSync(join(lab.dataDir, '**/exec-*.pid'));
  await until('it runs', () => session.stdout === 'on\r\n' && pidFiles().length === 1);

  const pid = Number(readFileSync(pidFiles()[0]!, 'utf8'));
  // A detached runtime exits soon after the command has started.
  const parent = async () => readFileSync(`/proc/${await parentOf(pid)}/cmdline`, 'utf8');
  await until('its parent reads the terminal', async () => !/^crun.*--detach/s.test(await parent()));
  const reader = (await parentOf(pid))!;
  process.kill(reader, 'SIGSTOP');
  // With this, it learns of the exit before it learns of the output.
  process.kill(reader, 'SIGCHLD');
  await shell('touch /tmp/print');
  await until('it has exited', () => readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z '));
  process.kill(reader, 'SIGCONT');

  assert.is((await session.ended).status, 'Success');
  assert.is(session.stdout, `on\r\n${linesUpTo(1_200)}`);
});

test('a client that pauses gets all output of a terminal', async () => {
  const connection = await upgrade(socket(), execPath('host', ['busybox', 'seq', '100000'], 'stdout=true&tty=true'));
  const session = new Session(connection);
  connection.socket.pause();
  setTimeout(() => connection.socket.resume(), 500);

  assert.is((await session.ended).status, 'Success');
  assert.ok(session.stdout === linesUpTo(100_000));
});

test('a terminal takes more input than it can hold, and passes on Ctrl-C', async () => {
  const script = 'stty -echo; echo on; head -n 100000 | wc -c; sleep 1000';
  const session = await Session.open(socket(), execPath('host', ['sh', '-c', script], 'stdin=true&stdout=true&tty=true'));
  await until('it runs', () => session.stdout.includes('on'));

  session.input('ab\n'.repeat(100_000));
  await until('it has all input', () => session.stdout.includes('300000'));
  session.input('\x03');
  assert.is((await session.ended).details?.causes?.[0]?.message, '130');
});

test('a missing command on a terminal is no exit code, and leaves no file', async () => {
  const session = await Session.open(socket(), execPath('host', ['missing'], 'stdout=true&tty=true'));

  assert.is((await session.ended).reason, 'InternalError');
  await until('no file is left', () => globSync('**/exec-*-*', { cwd: lab.dataDir }).length === 0);
});

async function shell(script: string): Promise<string> {
  const session = await Session.open(socket(), execPath('host', ['sh', '-c', script], 'stdout=true'));
  await session.ended;
  return session.stdout;
}

const countOf = (pattern: string) => shell(`cat /proc/[0-9]*/cmdline | grep -c "${pattern}"`);

test('a command without a terminal gets the end of its input when its client leaves, and runs on', async () => {
  const script = 'echo on; cat >/tmp/upload; echo unread; echo finished >>/tmp/upload';
  const session = await Session.open(socket(), execPath('host', ['sh', '-c', script], 'stdin=true&stdout=true'));
  session.input('sent\n');
  await until('it has the input', async () => session.stdout === 'on\n' && (await shell('cat /tmp/upload')) === 'sent\n');
  session.hangUp();
  await until('it has finished', async () => (await shell('cat /tmp/upload')) === 'sent\nfinished\n');
});

test("exec delivers all output of a slow filter that outlives the command, and then the command's exit code", async () => {
  const script = 'busybox seq 3 | { sleep 2; cat; } & exit 3';
  const session = await Session.open(socket(), execPath('host', ['sh', '-c', script], 'stdout=true'));

  assert.is((await session.ended).details?.causes?.[0]?.message, '3');
  assert.is(session.stdout, '1\n2\n3\n');
});

test('a background process that holds the output survives its client', async () => {
  const daemon =
    'while kill -0 $$; do sleep 0.05; done; echo alone; until rm /tmp/go; do sleep 0.05; done; echo && echo on >/tmp/daemon';
  const session = await Session.open(socket(), execPath('host', ['sh', '-c', `(${daemon}) &`], 'stdout=true'));
  await until('the command has exited', () => session.stdout === 'alone\n');

  session.hangUp();
  await until('it runs on', async () => (await shell('touch /tmp/go; cat /tmp/daemon')) === 'on\n');
});

test('a command that keeps writing for a client that has left ends', async () => {
  const session = await Session.open(socket(), execPath('host', ['yes', 'marker'], 'stdout=true'));
  await until('it runs', () => session.stdout !== '');
  session.hangUp();
  await until('it is gone', async () => (await countOf('[m]arker')) === '0\n');
});

test('a command on a terminal ends when its client leaves, with all that it has started', async () => {
  const script = 'trap "" TERM HUP; sleep 10001 & echo on; sleep 10002';
  const session = await Session.open(socket(), execPath('host', ['sh', '-c', script], 'stdout=true&tty=true'));
  await until('it runs', () => session.stdout.includes('on'));
  session.hangUp();
  await until('both are gone', async () => (await countOf('1000[12]')) === '0\n');
});

test("attach returns at the end of its input while the container's input stays open", async () => {
  await lab.createPod('game', { containers: [{ name: 'main', image, command: ['cat'], stdin: true }] });
  await lab.running('game');
  for (const line of ['save\n', 'stop\n']) {
    const session = await Session.open(socket(), '/attach/default/game/main?stdin=true&stdout=true');
    session.input(line);
    session.closeInput();
    assert.is((await session.ended).status, 'Success');
  }
  await until(
    'both lines have arrived',
    async () => (await getText(socket(), '/logs/default/game/main')).text === 'save\nstop\n',
  );
});

test('a command that begins before a new agent has taken up the pod is not ended as one of an earlier agent', async () => {
  const session = await Session.open(socket(), execPath('host', ['cat'], 'stdin=true&stdout=true'));
  session.input('on\n');
  await until('it runs', () => session.stdout === 'on\n');
  const { metadata } = await lab.running('host');
  await endOrphans(podPaths(lab.dataDir, metadata.uid!).bundle('main', 0));
  session.closeInput();
  assert.is((await session.ended).status, 'Success');
});

test('requests that cannot be served are answered with a Status', async () => {
  const refused = async (path: string) =>
    upgrade(socket(), path).then(
      () => undefined,
      (error: { status?: { code: number; message?: string } }) => error.status,
    );
  assert.is((await refused(execPath('nobody', ['id'], '')))?.code, 404);
  assert.is((await refused('/exec/default/host/other?command=id'))?.message, 'container other is not valid for pod host');
  assert.is((await refused('/exec/default/host/main'))?.code, 400);
  assert.is(
    (await getText(socket(), '/logs/default/host/main?previous=true')).text.includes(
      'previous terminated container \\"main\\" in pod \\"host\\" not found',
    ),
    true,
  );
  assert.is((await getText(socket(), '/nothing')).code, 404);
});

test('a failed checkpoint reports the reason and leaves nothing behind', async () => {
  const request = async (path: string) => {
    const { code, text } = await getText(socket(), `/checkpoint/default/${path}`, 'POST');
    return [code, (JSON.parse(text) as Status).message] as const;
  };
  assert.equal(await request('nobody/main'), [404, 'pods "nobody" not found']);
  assert.equal(await request('host/other'), [404, 'container other does not exist']);
  assert.equal(await request('host/main?timeout=30s'), [404, 'cannot parse value of timeout parameter']);
  const [code, reason] = await request('host/main?timeout=30');
  assert.is(code, 500);
  assert.match(
    reason ?? '',
    /checkpointing of default\/host\/main failed \(only runc can .* RuntimeClass with the handler runc for its pod\)$/,
  );
  const { metadata } = await lab.running('host');
  const left = [join(lab.dataDir, 'checkpoints'), podPaths(lab.dataDir, metadata.uid!).bundle('main', 0)].flatMap((dir) =>
    readdirSync(dir).filter((name) => name.startsWith('checkpoint-')),
  );
  assert.equal(left, []);
});

test('a log can be read from its end, cut, and with times', async () => {
  await lab.createPod('talker', {
    restartPolicy: 'Never',
    containers: [{ name: 'main', image, command: ['sh', '-c', 'for i in 1 2 3 4 5; do echo line $i; done; echo -n rest'] }],
  });
  await lab.podUntil('talker', 'ends', ({ phase }) => phase === 'Succeeded');
  const log = (query: string) => getText(socket(), `/logs/default/talker/main?${query}`).then(({ text }) => text);
  assert.is(await log(''), 'line 1\nline 2\nline 3\nline 4\nline 5\nrest');
  assert.is(await log('tailLines=3'), 'line 4\nline 5\nrest');
  assert.is(await log('tailLines=0'), '');
  assert.is(await log('limitBytes=9'), 'line 1\nli');
  assert.match(await log('tailLines=2&timestamps=true'), /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}(Z|[+-]\d\d:\d\d) line 5\n/);
  assert.is(await log('sinceTime=2100-01-01T00:00:00Z'), '');
  assert.is((await getText(socket(), '/logs/default/talker/main?tailLines=x')).code, 400);
});

test('a followed log shows a prompt before its line has ended', async () => {
  await lab.createPod('asking', {
    containers: [{ name: 'main', image, command: ['sh', '-c', 'echo -n name?; exec sleep 1000'] }],
  });
  await lab.running('asking');

  const response = await openStream(socket(), '/logs/default/asking/main?follow=true');
  assert.is(String(await once(response, 'data')), 'name?');
  response.destroy();
  await lab.deletePod('asking');
});

test('a followed log gives lines as they come and ends with the container', async () => {
  await lab.createPod('slow', {
    restartPolicy: 'Never',
    containers: [{ name: 'main', image, command: ['sh', '-c', 'echo first; read line; echo got $line'], stdin: true }],
  });
  await lab.running('slow');
  const response = await openStream(socket(), '/logs/default/slow/main?follow=true');
  let text = '';
  response.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  const ended = new Promise((resolve) => response.on('end', resolve));
  await until('the first line', () => text === 'first\n');
  const attached = await Session.open(socket(), '/attach/default/slow/main?stdin=true&stdout=true');
  attached.input('hello\n');
  await ended;
  assert.is(text, 'first\ngot hello\n');
  assert.is((await attached.ended).status, 'Success');
  assert.is(attached.stdout, 'got hello\n');
});

test('a followed log neither loses nor repeats a line across repeated rotations', async () => {
  const [batches, size] = [5, 4_000];
  const script = `i=0; while read go; do end=$((i+${size})); while [ $i -lt $end ]; do i=$((i+1)); echo $i; done; done`;
  await lab.createPod('endless', {
    restartPolicy: 'Never',
    containers: [{ name: 'main', image, command: ['sh', '-c', script], stdin: true }],
  });
  const { metadata } = await lab.running('endless');
  const paths = podPaths(lab.dataDir, metadata.uid!);
  const response = await openStream(socket(), '/logs/default/endless/main?follow=true');
  let text = '';
  response.on('data', (chunk: Buffer) => {
    text += String(chunk);
  });
  const attached = await Session.open(socket(), '/attach/default/endless/main?stdin=true');
  for (let batch = 0; batch < batches; batch++) {
    attached.input('go\n');
    await until('the batch to begin', () => text.includes(`${batch * size + 1}\n`));
    assert.ok(await rotateLog(paths, 'main', 0, 0));
    await until('the batch to end', () => text.endsWith(`\n${(batch + 1) * size}\n`));
    await until('another file', () => existsSync(paths.log('main', 0)));
  }
  attached.hangUp();
  const lines = text.trimEnd().split('\n').map(Number);
  assert.is(
    lines.find((line, at) => line !== at + 1),
    undefined,
  );
  assert.is(lines.length, batches * size);
});

test('attaching to a terminal reaches the program on it', async () => {
  await lab.createPod('console', {
    restartPolicy: 'Never',
    containers: [{ name: 'main', image, command: ['sh'], stdin: true, stdinOnce: true, tty: true }],
  });
  await lab.running('console');
  const session = await Session.open(socket(), '/attach/default/console/main?stdin=true&stdout=true&tty=true');
  session.resize(99, 33);
  await until('the size', () => {
    session.input('stty size\n');
    return session.stdout.includes('33 99');
  });
  session.input('exit 6\n');
  // The container's exit is in its status; the attach itself succeeded.
  assert.is((await session.ended).status, 'Success');
});

test('a forwarded port reaches 127.0.0.1 of the pod', async () => {
  const command = ['sh', '-c', 'echo page > /tmp/index.html; exec httpd -f -p 127.0.0.1:8080 -h /tmp'];
  // Ready once it listens, which is later than Running.
  const listens = ['sh', '-c', 'wget -q -O /dev/null http://127.0.0.1:8080/index.html'];
  const readinessProbe = { exec: { command: listens }, periodSeconds: 1 };
  await lab.createPod('server', { containers: [{ name: 'main', image, command, readinessProbe }] });
  await lab.running('server');
  const stream = withExplicitEof((await upgrade(socket(), '/portforward/default/server?port=8080')).socket);
  let text = '';
  stream.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  stream.write('GET /index.html HTTP/1.0\r\n\r\n');
  await once(stream, 'end');
  assert.ok(text.includes('200 OK') && text.endsWith('page\n'), 'the whole page, and then the end that the server gave it');
  stream.destroy();
});

test('the client gets an error for a port without a listener', async () => {
  const refused = await upgrade(socket(), '/portforward/default/host?port=81').catch(
    (error: { status?: Status }) => error.status,
  );
  assert.is((refused as Status).message, 'dial tcp 127.0.0.1:81: connect: connection refused');
});

test('a forward to a pod does not reach a later one of the same name', async () => {
  const refused = await upgrade(socket(), '/portforward/default/server?port=8080&uid=earlier').catch(
    (error: { status?: Status }) => error.status,
  );
  assert.is((refused as Status).code, 404);
});

test('the summary reports reserved resources', async () => {
  await lab.createPod('asker', {
    containers: [{ name: 'main', image, command: ['sleep', '1000'], resources: { requests: { cpu: '250m', memory: '64Mi' } } }],
  });
  await lab.running('asker');
  const summary = JSON.parse((await getText(socket(), '/summary')).text) as {
    reserved: Record<string, number>;
    allocatable: Record<string, number>;
  };
  assert.is(summary.reserved.cpuMilli, 250);
  assert.is(summary.reserved.memoryBytes, 64 * 1024 ** 2);
  assert.is(summary.allocatable.cpuMilli, 4_000);
});

test.run();
