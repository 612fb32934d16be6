/** The lease guard fences at-most-once pods when no agent is running. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { LeaseGuard, type LeaseGuardOptions } from '../../../src/agent/fencing/linux/lease-guard.ts';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { unmountBelow } from '../../../src/host/linux/file-systems/mounts.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { downtimeEnder, uptimeFileOf } from '../../../src/peer/downtime.ts';
import { beginGuardCase, type GuardCase, guardCases } from '../../support/lease-guard-cases.ts';
import { test } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';

const host = linuxHost();
const uptimeMs = () => Math.round(host.bootClock.monotonicMs());
let dir: string;
let executor: Executor;
let server: Server | undefined;
const processes: ChildProcess[] = [];
const guards: number[] = [];

test.before.each(async () => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-guard-'));
  executor = await createExecutor({ logger: silentLogger });
});
test.after.each(async () => {
  for (const { pid } of [...processes.splice(0), ...guards.splice(0).map((pid) => ({ pid }))]) {
    try {
      if (pid) process.kill(pid, 'SIGKILL');
    } catch {
      // It has exited, as expected.
    }
  }
  server?.close();
  server = undefined;
  await executor.close();
  rmSync(dir, { recursive: true });
});

/** Responds as the peer thread does, as long as `remainingMs` returns a number. */
async function serveLease(remainingMs: () => number): Promise<{ asked: () => Promise<void>; connections: () => number }> {
  let connections = 0;
  server = createServer({ keepAliveTimeout: 0 }, (_, response) => {
    response.writeHead(200).end(JSON.stringify({ remainingMs: remainingMs() }));
  });
  server.on('connection', () => connections++);
  server.listen(join(dir, 'lease.sock'));
  await once(server, 'listening');
  return { asked: async () => void (await once(server as Server, 'request')), connections: () => connections };
}

/** A process in a directory that mimics a pod's cgroup with one container. */
function podProcess(name: string): { child: ChildProcess; cgroup: string } {
  const child = spawn('sleep', ['1000']);
  processes.push(child);
  const cgroup = join(dir, name);
  mkdirSync(join(cgroup, 'container'), { recursive: true });
  writeFileSync(join(cgroup, 'cgroup.procs'), '');
  writeFileSync(join(cgroup, 'container', 'cgroup.procs'), `${child.pid}\n`);
  return { child, cgroup };
}

async function guardOf(options: Partial<LeaseGuardOptions> = {}): Promise<LeaseGuard> {
  const guard = new LeaseGuard({
    ...{ leaseSocket: join(dir, 'lease.sock'), awayFile: join(dir, 'away'), aloneFile: undefined, stopAfterMs: 0, dataDir: dir },
    ...options,
    logger: silentLogger,
    executor: {
      ...executor,
      detach: async (...words: Parameters<Executor['detach']>) => {
        const started = await executor.detach(...words);
        guards.push(started.pid);
        return started;
      },
    },
  });
  await guard.keep();
  await guard.keep();
  return guard;
}

const ended = ({ exitCode, signalCode }: ChildProcess) => exitCode !== null || signalCode !== null;

test('a pod that must not run twice is stopped with the lease, others go on', async () => {
  // Covers stalls of this process; the guard polls every second.
  const lease = await serveLease(() => 3_000);
  const [guarded, free, released] = ['guarded', 'free', 'released'].map(podProcess);
  const guard = await guardOf();
  assert.is(guards.length, 1, 'one process, however often it is asked for');
  guard.guard('guarded', guarded!.cgroup);
  guard.guard('released', released!.cgroup);
  guard.release('released');
  for (let round = 0; round < 4; round++) await lease.asked();
  assert.not.ok(ended(guarded!.child), 'it runs while the lease lasts');
  assert.ok(lease.connections() < 4, 'a connection serves for several questions');
  server?.close();
  server?.closeAllConnections();
  await once(guarded!.child, 'exit');
  assert.is(guarded!.child.signalCode, 'SIGKILL');
  assert.not.ok(ended(free!.child) || ended(released!.child));
  while (!(await guard.hasStopped('guarded'))) await delay(systemClock, 20);
  guard.guard('guarded', guarded!.cgroup);
  assert.not(await guard.hasStopped('guarded'), 'that is for the next run');
});

test("a fenced pod's attached volumes are unmounted, in other mount namespaces too", async () => {
  const { cgroup } = podProcess('pod');
  const [staged, other] = [join(dir, 'disk 1', 'globalmount'), join(dir, 'disk 10', 'globalmount')];
  for (const point of [staged, other]) {
    mkdirSync(point, { recursive: true });
    await executor.check('mount', ['-t', 'tmpfs', 'disk', point]);
  }
  const holder = spawn('unshare', ['--mount', 'sh', '-c', 'echo; exec sleep 1000']);
  processes.push(holder);
  await once(holder.stdout, 'data');
  const mounted = () =>
    ['self', holder.pid].map((pid) => readFileSync(`/proc/${pid}/mountinfo`, 'utf8').split(`${dir}/disk`).length - 1);

  try {
    assert.equal(mounted(), [2, 2]);
    (await guardOf()).guard('pod', cgroup, [dirname(staged)]);
    await until('one of the two is unmounted', () => `${mounted()}` === '1,1');
    assert.equal([existsSync(staged), existsSync(other)], [false, true]);
  } finally {
    await unmountBelow(dir, executor);
  }
});

test('a pod that has outlived a lease of its node is not saved by the next one', async () => {
  await serveLease(() => 3_600_000);
  const { child, cgroup } = podProcess('spared');
  (await guardOf()).guard('pod', cgroup);

  writeFileSync(join(dir, 'leased', 'pod.spared'), '');
  await until('the pod is killed', () => ended(child));
});

test('while no other node can decide anything, pods keep running without a lease', async () => {
  const aloneFile = join(dir, 'alone');
  writeFileSync(aloneFile, '');
  const pod = podProcess('pod');
  const exited = once(pod.child, 'exit');
  const guard = await guardOf({ aloneFile });
  guard.guard('pod', pod.cgroup);
  await delay(systemClock, 4_300);
  assert.not.ok(ended(pod.child), 'it outlives the longest lease');
  const joinedMs = systemClock.monotonicMs();
  rmSync(aloneFile);
  await exited;
  assert.ok(systemClock.monotonicMs() - joinedMs > 2_000, 'the node has the time of a lease to get one');
});

test('a daemon that was stopped openly has its pods go on as long as the others expect', async () => {
  const lease = await serveLease(() => 300);
  const pod = podProcess('pod');
  const exited = once(pod.child, 'exit');
  const untilMs = uptimeMs() + 13_000;
  writeFileSync(uptimeFileOf(join(dir, 'away')), String(untilMs));
  const guard = await guardOf();
  guard.guard('pod', pod.cgroup);
  await lease.asked();
  server?.close();
  await exited;
  assert.is(pod.child.signalCode, 'SIGKILL');
  assert.ok(uptimeMs() >= untilMs - 10_000, 'it outlives the lease, up to ten seconds before the others act');
});

test('a restart that the guard did not notice ends with the first lease', async () => {
  const lease = await serveLease(() => 300);
  const pod = podProcess('pod');
  const files = { awayFile: join(dir, 'away'), aloneFile: join(dir, 'alone') };
  writeFileSync(uptimeFileOf(files.awayFile), String(uptimeMs() + 3_600_000));
  const guard = await guardOf();
  guard.guard('pod', pod.cgroup);
  await lease.asked();
  downtimeEnder(host, files, silentLogger)(300);
  server?.close();
  server?.closeAllConnections();
  await until('the pod is stopped', () => ended(pod.child));
  assert.is(pod.child.signalCode, 'SIGKILL');
});

test('a daemon that is back is no longer expected to be silent', async () => {
  const lease = await serveLease(() => 300);
  const pod = podProcess('pod');
  const exited = once(pod.child, 'exit');
  const untilMs = uptimeMs() + 40_000;
  writeFileSync(uptimeFileOf(join(dir, 'away')), String(untilMs));
  const guard = await guardOf();
  guard.guard('pod', pod.cgroup);
  await lease.asked();
  server?.close();
  // The guard gets no response meanwhile. Waits in small steps, since a stalled host gives the guard no time either.
  for (let piece = 0; piece < 15; piece++) await delay(systemClock, 100);
  assert.not.ok(ended(pod.child));
  const again = await serveLease(() => 300);
  await again.asked();
  await again.asked();
  server?.close();
  await exited;
  assert.ok(uptimeMs() < untilMs - 10_000, 'it is stopped with the lease, and not when the silence is no longer expected');
});

test('a node that stalls before the first response keeps its pods no longer than one lease', async () => {
  // Like a frozen daemon: accepts the request and never responds.
  server = createServer(() => undefined);
  server.listen(join(dir, 'lease.sock'));
  await once(server, 'listening');
  const pod = podProcess('pod');
  const exited = once(pod.child, 'exit');
  const guard = await guardOf();
  guard.guard('pod', pod.cgroup);
  let requests = 0;
  server.on('request', () => requests++);
  await exited;
  server.closeAllConnections();
  assert.is(pod.child.signalCode, 'SIGKILL');
  // It polls once a second.
  assert.ok(requests <= 6, `stopped after ${requests} questions`);
});

test('a guard whose directory was force-removed still pauses between polls', async () => {
  const lefts = [300];
  const lease = await serveLease(() => lefts.shift() ?? 0);
  await guardOf();
  rmSync(join(dir, 'leased'), { recursive: true });
  let polls = 0;
  server?.on('request', () => polls++);
  const startMs = systemClock.monotonicMs();
  await delay(systemClock, 1_500);
  await lease.asked();
  const pollsMax = (systemClock.monotonicMs() - startMs) / 250 + 2;
  assert.ok(polls <= pollsMax, `${polls} polls`);
});

test("the cases that the simulator's port passes too", async () => {
  const run = async (given: GuardCase, index: number) => {
    const { child, cgroup } = podProcess(`case-${index}`);
    const { options, daemon, mirror, leasedFiles, elapsedMs } = await beginGuardCase(host, cgroup, given);
    try {
      const guard = await guardOf(options);
      guard.setLeasedFiles('pod', leasedFiles);
      guard.guard('pod', join(cgroup, 'container'));
      await until(`the pod is killed: ${given.name}`, () => ended(child));
      assert.ok(elapsedMs() >= given.killedMs[0], `killed too early: ${given.name}`);
    } finally {
      await daemon?.close();
      await mirror.close();
    }
  };
  await Promise.all(guardCases.map(run));
});

test.run();
