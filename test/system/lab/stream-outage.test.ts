/**
 * kubectl's streams across nodes, in outages of a real cluster. By default a control-plane node and a worker are cut off until their
 * link has ended. With OUTAGE_SECONDS, three control-plane nodes and a worker are cut off and paused in turn, each time for so long.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { connect } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { create, podsReady } from '../../support/api-objects.ts';
import { withoutPrograms } from '../../support/kubectl.ts';
import { kubectlFile } from '../../support/kubectl-versions.ts';
import { Lab } from '../../support/lab.ts';
import { untilWith } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';

const isLong = process.env.OUTAGE_SECONDS !== undefined;
const outageMs = Number(process.env.OUTAGE_SECONDS ?? 4.5) * 1000;
const worker = isLong ? 4 : 2;
const podNodes = isLong ? [1, 2, worker] : [1, worker];

const lab = new Lab();
const children: ChildProcessWithoutNullStreams[] = [];
const failures: string[] = [];
const until = untilWith({ timeoutMs: 60_000, details: () => `${failures.join('\n')}\n${lab.logs()}` });
const controlSocket = (node: number) => pathsOf(peerOf(lab.state, String(node)).dataDir).controlSocket;
const servingNode = async () => Number((await callDaemon(controlSocket(worker), 'GET /status')).servedBy?.replace('peer-', ''));

const count = 'n=0; while echo $((n += 1)); do sleep 0.2; done';
const main = `mkdir -p /www/cgi-bin; printf '#!/bin/sh\\necho; %s' '${count}' >/www/cgi-bin/count; busybox chmod +x /www/cgi-bin/count
httpd -p 8080 -h /www; nc -ll -p 9000 -e cat & ${count}`;
const quiet = 'echo first; until test -e /over; do sleep 0.2; done; echo last; sleep 9999';

const podOn = (node: number) => ({
  ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name: `on-${node}` } },
  spec: {
    nodeName: `peer-${node}`,
    tolerations: [{ operator: 'Exists' }],
    containers: Object.entries({ main, quiet }).map(([name, script]) => ({
      name,
      image: 'busybox:1',
      command: ['sh', '-c', script],
    })),
  },
});

test.before(async () => {
  await lab.up(worker);
  writeImageArchive(`${lab.dir}/image.tar`, busyboxImage('busybox:1'));
  await lab.dev('image', 'import', `${lab.dir}/image.tar`);
  // The fourth node is a worker anyway, and must not replace a voter in these outages: both would restart.
  if (!isLong) await callDaemon(controlSocket(1), 'POST /members/demote', { name: `peer-${worker}` });
  await lab.eventually('a worker', async () => (await servingNode()) || undefined);
  await create(lab, ...podNodes.map(podOn));
  await podsReady(lab, ...podNodes.map((node) => `on-${node}`));
});
test.after(async () => {
  for (const child of children) child.kill('SIGKILL');
  await lab.down();
});

function textOf(stream: Readable): () => string {
  let text = '';
  stream.on('data', (chunk) => {
    text += chunk;
  });
  return () => text;
}

/** Writes random text for as long as the stream takes it. The result ends the input, and returns all of it. */
function feed(input: Writable): () => string {
  let sent = '';
  const timer = setInterval(() => {
    if (input.writableNeedDrain) return;
    const text = randomBytes(15_000).toString('base64');
    sent += text;
    input.write(text);
  }, 100).unref();
  input.on('error', (error) => failures.push(error.message));
  return () => {
    clearInterval(timer);
    input.end();
    return sent;
  };
}

/** Runs kubectl against the API of one node. */
function startKubectl(api: number, args: string[], more = {}) {
  const server = `--server=https://127.0.0.1:${lab.state.peers[api - 1]!.localPort}`;
  const env = { ...withoutPrograms, ...lab.asAdministrator, HOME: lab.dir, ...more };
  const child = spawn(kubectlFile(undefined), [server, ...args], { env });
  const errors = textOf(child.stderr);
  children.push(child);
  child.once('close', (code) => failures.push(`kubectl ${args.join(' ')} through peer-${api} ended with ${code}: ${errors()}`));
  const closed = new Promise((resolve) => child.once('close', resolve));
  return { input: child.stdin, output: textOf(child.stdout), closed };
}

const download = (pod: string) => ['get', '--raw', `/api/v1/namespaces/default/pods/${pod}:8080/proxy/cgi-bin/count`];

/** Opens each kind of stream through the API of one node to the pod on another. */
async function openStreams(api: number, node: number) {
  const pod = `on-${node}`;
  const route = `through peer-${api} to ${pod}`;
  const kubectl = (args: string[], more = {}) => startKubectl(api, args, more);

  const exec = (script: string, env = {}) => kubectl(['exec', '-i', pod, '-c', 'quiet', '--', 'sh', '-c', script], env);
  const busyExec = exec('cat; exit 7');
  const quietExec = exec('echo first; read line; echo $line; exit 3', { KUBECTL_REMOTE_COMMAND_WEBSOCKETS: 'false' });
  const quietLog = kubectl(['logs', '-f', pod, '-c', 'quiet']);
  const forward = kubectl(['port-forward', pod, ':9000']);
  const counters = [kubectl(['logs', '-f', pod, '-c', 'main']), kubectl(['attach', pod, '-c', 'main']), kubectl(download(pod))];

  const port = Number(await until(`a port ${route}`, () => /127\.0\.0\.1:(\d+) ->/.exec(forward.output())?.[1]));
  const echoOf = (input: Writable, output: () => string) => ({ output, end: feed(input) });
  const echoes = [echoOf(busyExec.input, busyExec.output)];
  function addConnection(): void {
    const socket = connect(port, '127.0.0.1').unref();
    echoes.push(echoOf(socket, textOf(socket)));
  }
  addConnection();
  await until(`output ${route}`, () => [...echoes, ...counters, quietExec, quietLog].every(({ output }) => output()));

  return {
    addConnection,
    async continued(): Promise<void> {
      const busy = [...echoes, ...counters];
      const before = busy.map(({ output }) => output().length);
      await until(`more output ${route}`, () => busy.every(({ output }, index) => output().length > before[index]!));
    },
    async finish(): Promise<void> {
      for (const { output } of counters) {
        const numbers = output().split('\n').slice(0, -1).map(Number);
        assert.ok(
          numbers.every((number, index) => number === numbers[0]! + index),
          `${route}: ${numbers}`,
        );
      }

      const sent = echoes.map(({ end }) => end());
      quietExec.input.end('last\n');
      assert.equal([await busyExec.closed, await quietExec.closed], [7, 3], failures.join('\n'));
      await until(`all echoes ${route}`, () => echoes.every(({ output }, index) => output() === sent[index]));

      exec('touch /over').input.end();
      await until(`the last line ${route}`, () => quietLog.output().includes('last'));
      assert.equal([quietExec.output(), quietLog.output()], ['first\nlast\n', 'first\nlast\n']);
    },
  };
}

test('exec, attach, logs, port-forward and proxy lose no byte and no exit status in an outage', async () => {
  const routes = await Promise.all([
    ...podNodes.filter((node) => node !== 1).map((node) => openStreams(1, node)),
    ...(isLong ? [1, worker] : [1]).map((node) => openStreams(worker, node)),
  ]);

  // The worker's streams stay with the node that serves it now.
  const first = String(await servingNode());
  const outages = [['cut', String(worker)]];
  if (isLong) outages.push(['cut', first], ['cut', '1:2'], ['pause', String(worker)], ['pause', first], ['cut', '2']);

  for (const [fault, nodes] of outages as [string, string][]) {
    await lab.dev(fault, nodes);
    await sleep(outageMs * 0.8);
    for (const route of routes) route.addConnection();
    await sleep(outageMs * 0.2);
    await (fault === 'cut' ? lab.dev('heal') : lab.dev('resume', nodes));

    const healedMs = performance.now();
    await Promise.all(routes.map((route) => route.continued()));
    if (isLong) console.log(`${fault} ${nodes}: all streams went on after ${Math.round(performance.now() - healedMs)} ms`);
  }
  await Promise.all(routes.map((route) => route.finish()));
});

test('a download without a length fails when its pod is killed, in both versions of HTTP and through a worker', async () => {
  const downloads = [1, worker].flatMap((api) =>
    [{}, { DISABLE_HTTP2: '1' }].map((env) => startKubectl(api, download('on-1'), env)),
  );
  await until('the downloads', () => downloads.every(({ output }) => output()));

  await lab.ok(['delete', 'pod', 'on-1', '--now', '--wait=false']);
  assert.equal(await Promise.all(downloads.map(({ closed }) => closed)), [1, 1, 1, 1]);
});

test.run();
