/** Pod streams through the stock kubectl: file copies, concurrent streams, and disconnects. */

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import * as assert from 'uvu/assert';
import { endPods, podsReady } from '../../support/api-objects.ts';
import { kubectlVersions, oldestAndNewest } from '../../support/kubectl-versions.ts';
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';
import { getPod, runPod } from './pods.ts';

/** The port of the pod's server; no other process on the host mentions it. */
const port = 48_099;
/** The remote address and the state of a connection to it, in /proc/net/tcp. */
const establishedToPort = `0100007F:${port.toString(16).toUpperCase()} 01`;
const command = `echo one; echo two; mkdir /www; echo page > /www/index.html; exec httpd -f -p ${port} -h /www`;

async function forwarded(lab: Lab): Promise<{ open(): Promise<Socket>; kill(): Promise<void> }> {
  const forward = lab.start(['port-forward', 'pod/streams', `:${port}`]);
  const local = Number(/127\.0\.0\.1:(\d+) ->/.exec(await forward.until(`-> ${port}`))?.[1]);
  const open = () =>
    new Promise<Socket>((resolve, reject) => {
      const socket = connect(local, '127.0.0.1', () => resolve(socket));
      socket.on('error', reject);
    });
  return { open, kill: () => forward.end('SIGKILL') };
}

async function pageOf(socket: Socket): Promise<string> {
  socket.write('GET / HTTP/1.0\r\n\r\n');
  let text = '';
  for await (const chunk of socket) text += String(chunk);
  return text;
}

export function addStreamTests(test: AddTest, lab: Lab): void {
  test('kubectl cp copies directories and files both ways, byte for byte', async () => {
    await runPod(lab, 'streams', { command });
    await podsReady(lab, 'streams');
    const dir = `${lab.dir}/copies`;
    mkdirSync(`${dir}/here/deep/er`, { recursive: true });
    writeFileSync(`${dir}/here/bytes`, randomBytes(1_500_000));
    writeFileSync(`${dir}/here/deep/er/a name`, 'text\n');
    writeFileSync(`${dir}/here/deep/empty`, '');
    for (const version of oldestAndNewest(kubectlVersions())) {
      const back = `${dir}/${version}`;
      await lab.ok(['cp', `${dir}/here`, `streams:/${version}`], { version });
      await lab.ok(['cp', `streams:/${version}`, back], { version });
      assert.is(execFileSync('diff', ['-r', `${dir}/here`, back], { encoding: 'utf8' }), '');
      await lab.ok(['cp', `streams:/${version}/bytes`, `${back}-bytes`], { version });
      execFileSync('cmp', [`${dir}/here/bytes`, `${back}-bytes`]);
    }
  });

  test('data proxied through another node reaches a slow reader intact, and comes back', async () => {
    const node = (await getPod(lab, 'streams')).spec?.nodeName;
    const peer = lab.state.peers.find(({ name }) => name !== node)!.number;
    const input = randomBytes(15_000_000).toString('base64');
    const slowly = 'while head -c 2000000 | grep -c "" >/dev/null; do sleep 0.3; done';
    const send = async (file: string) => {
      const command = ['exec', '-i', 'streams', '--', 'sh', '-c', `tee ${file} | { ${slowly}; }`];
      const { code, stderr } = await lab.kubectl(command, { input, peer });
      assert.is(code, 0, stderr);
      assert.ok((await lab.ok(['exec', 'streams', '--', 'cat', file], { peer })) === input, 'other bytes came back');
    };
    await Promise.all(['/one', '/two', '/three'].map(send));
  });

  test('a checkpoint is asked for through the node, and one that cannot be is explained', async () => {
    const path = `/api/v1/nodes/${(await getPod(lab, 'streams')).spec?.nodeName}/proxy/checkpoint/default/streams/main`;
    const { code, stderr } = await lab.kubectl(['create', '--raw', path, '-f', '/dev/null']);
    assert.is(code, 1);
    assert.match(stderr, /checkpointing of default\/streams\/.* failed \(only runc can checkpoint a container/);
  });

  test('twenty commands at once keep their input, output and exit codes apart', async () => {
    const numbers = Array.from({ length: 20 }, (_, at) => at + 1);
    const script = 'while read x; do last=$x; done; echo out $last; echo err $last >&2; exit $last';
    const outcomes = await Promise.all(
      numbers.map((number) => lab.kubectl(['exec', '-i', 'streams', '--', 'sh', '-c', script], { input: `x\n${number}\n` })),
    );
    for (const [at, { code, stdout, stderr }] of outcomes.entries()) {
      assert.equal([code, stdout], [at + 1, `out ${at + 1}\n`], stderr);
      assert.match(stderr, new RegExp(`^err ${at + 1}\n`));
    }
  });

  test('a log can be cut by lines, bytes and time', async () => {
    const log = (...flags: string[]) => lab.ok(['logs', 'streams', ...flags]);
    assert.is(await log('--since=1h'), 'one\ntwo\n');
    assert.is(await log('--since-time=2100-01-01T00:00:00Z'), '');
    assert.is(await log('--tail=1'), 'two\n');
    assert.is(await log('--limit-bytes=5'), 'one\nt');
  });

  test('a forwarded port carries several connections at once', async () => {
    const { open, kill } = await forwarded(lab);
    const sockets = await Promise.all(Array.from({ length: 5 }, open));
    for (const socket of sockets.toReversed()) assert.match(await pageOf(socket), /200 OK[\s\S]*page\n$/);
    await kill();
  });

  test('when a kubectl is killed, its port-forward ends, and so does a command that keeps writing', async () => {
    const asleep = lab.start(['exec', 'streams', '--', 'sh', '-c', `trap "" HUP TERM; echo on; exec yes asleep ${port}`]);
    await asleep.until('on');
    const { open, kill } = await forwarded(lab);
    const socket = await open();
    const isWriting = () => execFileSync('ps', ['-eo', 'args'], { encoding: 'utf8' }).includes(`yes asleep ${port}`);
    const isConnected = async () => (await lab.ok(['exec', 'streams', '--', 'cat', '/proc/net/tcp'])).includes(establishedToPort);
    await lab.eventually('both to run', async () => (isWriting() && (await isConnected())) || undefined);
    await Promise.all([asleep.end('SIGKILL'), kill()]);
    socket.destroy();
    await lab.eventually('both to end', async () => !(isWriting() || (await isConnected())) || undefined);
    await endPods(lab, 'streams');
  });
}
