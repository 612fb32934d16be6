/**
 * Stalls a daemon's main thread, while its peer thread runs on. Node.js opens its inspector on SIGUSR1, on the loopback device of
 * the peer's network namespace. Through it, the main thread is told to wait.
 */

import { get } from 'node:http';
import { json } from 'node:stream/consumers';
import WebSocket from 'ws';
import { poll } from '../lib/async/poll.ts';
import { systemClock } from '../lib/time/clock.ts';
import { CliError, commandFailed } from '../machinery/commands/errors.ts';

const inspectorPort = 9229;
const openTimeoutMs = 60_000;
const pollMs = 50;
/** Added to the stall duration, because a busy host is slow to start it. */
const responseTimeoutMs = 30_000;

/** Must be called in the network namespace of the daemon `pid`. Resolves when the stall is over or the daemon has died. */
export async function stallMainThread(pid: number, stallMs: number): Promise<void> {
  process.kill(pid, 'SIGUSR1');
  const url = await inspectorUrl();
  const socket = new WebSocket(url, { perMessageDeflate: false });
  const expression = `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${stallMs})`;
  const timeout = systemClock.setTimer(stallMs + responseTimeoutMs, () => socket.terminate());
  try {
    await new Promise<void>((resolve, reject) => {
      socket.on('open', () => socket.send(JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: { expression } })));
      socket.on('message', () => resolve());
      socket.on('close', () => resolve());
      socket.on('error', (error) => reject(commandFailed(`the inspector connection failed: ${error.message}`, error)));
    });
  } finally {
    timeout.cancel();
    socket.terminate();
  }
}

/** Throws CliError 'NotReady' when the inspector does not open in time. */
async function inspectorUrl(): Promise<string> {
  const deadlineMs = systemClock.monotonicMs() + openTimeoutMs;
  const url = await poll({ clock: systemClock, intervalMs: pollMs, deadlineMs }, callInspector);
  if (url) return url;

  throw new CliError(
    'NotReady',
    `the daemon did not open its inspector within ${openTimeoutMs / 1000} s; if the node is paused, resume it first`,
  );
}

/** Undefined while the inspector is not listening. */
function callInspector(): Promise<string | undefined> {
  return new Promise((resolve) => {
    const call = get({ host: '127.0.0.1', port: inspectorPort, path: '/json/list', timeout: 1_000 }, (response) => {
      const urlIn = (targets: unknown) => (targets as { webSocketDebuggerUrl?: string }[])[0]?.webSocketDebuggerUrl;
      resolve(json(response).then(urlIn, () => undefined));
    });
    call.on('timeout', () => call.destroy());
    call.on('error', () => resolve(undefined));
  });
}
