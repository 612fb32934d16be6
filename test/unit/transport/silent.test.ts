import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { encodeFrame } from '../../../src/lib/streams/frames.ts';
import { FrameWriter, readFrames } from '../../../src/transport/frame-stream.ts';
import { test } from '../../support/uvu.ts';
import { addressOf, connectedTo, lostConnection, startPeer } from './peers.ts';

test('a peer that hangs is noticed although its connection stands, and found again when it goes on', async () => {
  const a = await startPeer();
  const script = new URL('./hung-peer.ts', import.meta.url).pathname;
  const child = spawn(process.execPath, [script, JSON.stringify(addressOf(a))], { stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    const [line] = await once(child.stdout, 'data');
    const other = JSON.parse(line.toString());
    a.setMembers([other]);
    await connectedTo(a, [other.id]);
    const lost = lostConnection(a, other.id);
    child.kill('SIGSTOP');
    await lost;
    assert.equal(a.connected(), []);
    child.kill('SIGCONT');
    await connectedTo(a, [other.id]);
  } finally {
    child.kill('SIGKILL');
    await once(child, 'exit');
    await a.close();
  }
});

const idleStream = (more: object) => {
  const nothing = () => undefined;
  const quiet = { addEventListener: nothing, abort: nothing, sendWindowUpdate: nothing };
  return { status: 'open', writeStatus: 'writable', writeBufferLength: 0, ...quiet, ...more } as never;
};

test('a member with the long timeout may be silent for longer', async () => {
  const silentFor = async (allowsLongSilence: boolean) => {
    const writer = new FrameWriter(idleStream({ send: () => undefined }));
    let hasEnded = false;
    void writer.ended.then(() => {
      hasEnded = true;
    });
    for (let ticks = 1; ; ticks++) {
      writer.tick(true, allowsLongSilence);
      await Promise.resolve();
      if (hasEnded) return ticks;
    }
  };
  assert.equal([await silentFor(false), await silentFor(true)], [3, 6]);
});

test('signs of life go with heartbeats that come once a second, whenever the ticks come and after a late one', () => {
  for (let tickAtMs = 0; tickAtMs < 1_000; tickAtMs += 50) {
    let [nowMs, signs, alone] = [0, 0, 0];
    let onMessage = (_event: unknown) => {};
    const listen = (type: string, listener: typeof onMessage) => {
      if (type === 'message') onMessage = listener;
    };
    const stream = idleStream({ send: () => signs++, addEventListener: listen });
    const sign = readFrames(stream, () => nowMs, assert.unreachable as never);
    for (; nowMs < 20_000; nowMs += 50) {
      const isLeftOut = nowMs === 3_000 || nowMs === 4_000;
      if (nowMs % 1_000 === 0 && !isLeftOut) sign('along');
      if (nowMs % 1_000 === 50) onMessage({ data: encodeFrame(new Uint8Array(0)) });
      const before = signs;
      if (nowMs % 1_000 === tickAtMs) sign('long');
      if (nowMs > 7_000) alone += signs - before;
    }
    assert.is(alone, 0, `ticks at ${tickAtMs} ms`);
    assert.ok(signs >= 17);
  }
});

test('a member with the long timeout is not asked for a sign because of one tick without a frame', async () => {
  const requestedAt = async (allowsLongSilence: boolean) => {
    let sent = 0;
    const writer = new FrameWriter(idleStream({ send: () => sent++ }));
    writer.send(Uint8Array.of(1));
    for (let ticks = 1; ; ticks++) {
      await Promise.resolve();
      writer.tick(true, allowsLongSilence);
      await Promise.resolve();
      if (sent > 1) return ticks;
    }
  };
  assert.equal([await requestedAt(false), await requestedAt(true)], [2, 3]);
});

test.run();
