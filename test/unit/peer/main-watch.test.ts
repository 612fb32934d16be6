/** The peer thread's watchdog for the main thread, and the reverse. */

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { Session } from 'node:inspector';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import { deferred } from '../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { activityOf } from '../../../src/lib/process/process-state.ts';
import type { ThreadStack } from '../../../src/lib/process/thread-stack.ts';
import { silenceMsMax, starvedMsMax } from '../../../src/lib/process/watchdog.ts';
import { threadRunner } from '../../../src/peer/linux/thread-runner.ts';
import { watchMainThread } from '../../../src/peer/main-watch.ts';
import { PeerThread, type PeerThreadEvents } from '../../../src/peer/peer-thread-handle.ts';
import { Store } from '../../../src/store/index.ts';
import { generateIdentity } from '../../../src/transport/index.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';

test('a hung main thread is reported with its stack, leadership is transferred, and the process exits', async () => {
  const program = fileURLToPath(new URL('./hanging-main.ts', import.meta.url));
  const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', program], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let text = '';
  child.stderr.on('data', (chunk) => {
    text += chunk;
  });
  const signal = await new Promise((resolve) => child.once('close', (_, by) => resolve(by)));
  assert.is(signal, 'SIGKILL');
  const lines = text.trim().split('\n');
  const [reported, after] = lines.map((line) => JSON.parse(line) as { level: string; code?: string; stack?: string[] });
  assert.is(reported?.level, 'error', text);
  assert.is(reported?.code, 'MainThreadUnresponsive');
  assert.match(reported?.stack?.[0] ?? '', /^spinForEver .*hanging-main\.ts:\d+$/);
  assert.is(after?.code, 'LeadershipTransferred');
});

/** The outcome when the main thread is unresponsive and its stack is `seen`. */
async function outcome(seen: ThreadStack | undefined, answersMeanwhile = false): Promise<string[]> {
  const clock = new ManualClock();
  const steps: string[] = [];
  let respond = () => {};
  const watch = watchMainThread({
    request: () => new Promise<void>((resolve) => (respond = resolve)),
    readStack: async () => {
      if (answersMeanwhile) respond();
      await setImmediate();
      return seen;
    },
    state: () => 'waits for a device',
    yieldLeadership: async () => void steps.push('handed over'),
    endProcess: () => steps.push('ended'),
    clock,
    logger: silentLogger,
  });
  respond();
  await clock.advance(silenceMsMax + 2_000);
  await setImmediate();
  watch.stop();
  return steps;
}

test('a thread blocked in the kernel is terminated too; one under a debugger, or that replies after all, is not', async () => {
  const seen = { stack: [], note: undefined };
  assert.equal(await outcome(undefined), ['handed over', 'ended']);
  assert.equal(await outcome({ ...seen, debugged: false }), ['handed over', 'ended']);
  assert.equal(await outcome({ ...seen, debugged: true }), []);
  assert.equal(await outcome({ ...seen, debugged: false }, true), []);
});

test("a hung disk is not the fault of the main thread's work", async () => {
  const never = () => new Promise(() => {});
  async function isBlamed(isRunnable: boolean, silent: 'request' | 'pingThreadPool', seen?: ThreadStack): Promise<boolean> {
    const clock = new ManualClock();
    const steps: string[] = [];
    watchMainThread({
      ...{ request: async () => {}, [silent]: never },
      activity: () => ({ isRunnable, ranMs: clock.monotonicMs() }),
      readStack: async () => seen,
      state: () => '',
      yieldLeadership: async () => {},
      onSpinning: () => steps.push('blamed'),
      endProcess: () => steps.push('ended'),
      clock,
      logger: silentLogger,
    });
    await clock.until(() => steps.includes('ended'), 'the end of the process', starvedMsMax);
    return steps.includes('blamed');
  }
  assert.is(await isBlamed(true, 'request'), true);
  assert.is(await isBlamed(false, 'request'), false);
  assert.is(await isBlamed(true, 'pingThreadPool'), false);
  assert.is(
    await isBlamed(false, 'request', { stack: [], note: undefined, debugged: false }),
    true,
    'it waits for its collector',
  );
});

test('a peer thread that hangs is ended, which ends the daemon', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-peer-'));
  const clock = new ManualClock();
  const ended = deferred<string>();
  const { id, privateKey } = await generateIdentity();
  const store = await Store.open();
  const options = {
    ...{ id, privateKey: Buffer.from(privateKey).toString('base64'), incarnation: 1, nodeName: 'a' },
    ...{ nodeIp: '127.0.0.1', peerPort: 0, raftDir: join(dir, 'raft'), durable: store.durable() },
    ...{
      agentSocket: join(dir, 'agent'),
      streamsSocket: join(dir, 'streams'),
      leaseSocket: join(dir, 'lease'),
      imagesSocket: join(dir, 'images'),
      aloneFile: join(dir, 'alone'),
      awayFile: join(dir, 'away'),
    },
    dataDir: dir,
    rpcSocket: join(dir, 'rpc'),
    logLevel: 'error' as const,
  };
  const events = { onChanged: () => {}, onHealth: () => {}, onFatal: ended.resolve } as unknown as PeerThreadEvents;
  const peer = new PeerThread(options, store, events, clock, threadRunner(undefined, clock));
  try {
    await peer.call('addresses', null);
    await hang();
    await clock.advance(silenceMsMax + 2_000);
    assert.ok(peer.silentMs < silenceMsMax, 'on this clock it is starved');
    await clock.until(() => peer.silentMs >= silenceMsMax, 'the thread is given up', starvedMsMax);
    assert.is(await ended.promise, 'the peer thread exited with code 1');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

/** Makes the process' only other thread spin forever, before it replies again. */
async function hang(): Promise<void> {
  const session = new Session();
  session.connect();
  const runs = deferred<void>();
  session.on('NodeWorker.attachedToWorker', ({ params: { sessionId } }) => {
    // It allocates nothing, since a thread sleeps while others collect its garbage.
    const params = { expression: 'void Promise.resolve().then(() => { for (;;); })' };
    const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params });
    session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
  });
  session.on('NodeWorker.receivedMessageFromWorker', () => runs.resolve());
  session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
  await runs.promise;
  session.disconnect();

  const ranMs = () => activityOf(process.pid, 'peer-thread')!.ranMs;
  const beforeMs = ranMs();
  await until('the thread spins', () => ranMs() > beforeMs + 100);
}

test.run();
