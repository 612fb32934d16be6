import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import * as assert from 'uvu/assert';
import { serveExec } from '../../../../src/agent/server/exec.ts';
import { FrameSocket } from '../../../../src/agent/server/frame-socket.ts';
import { channels, encodeFrame, FrameDecoder, frameBytesMax } from '../../../../src/protocols/streams/stream-frames.ts';
import { settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const bundle = mkdtempSync(join(tmpdir(), 'kontiki-slow-client-'));
writeFileSync(join(bundle, 'config.json'), '{"process":{"env":[]}}');
test.after(() => rmSync(bundle, { recursive: true }));

/** The bytes received by a client that pauses after the first ones, while the command continues and exits. */
async function received(bytes: number, pauseMs: number): Promise<number> {
  const decoder = new FrameDecoder();
  let count = 0;
  let nextMs = pauseMs;
  const client = new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      for (const { channel, payload } of decoder.push(chunk)) if (channel === channels.stdout) count += payload.length;
      setTimeout(done, nextMs);
      nextMs = 0;
    },
  });
  const runtime = { commandFor: async () => ({ command: 'head', args: ['-c', String(bytes), '/dev/zero'] }) };
  const request = { target: { id: 'i', bundle }, argv: ['cat'], stdin: false, stdout: true, stderr: true, tty: false };
  const finished = new Promise((resolve) => client.once('finish', resolve));
  await serveExec({ runtime }, request, new FrameSocket(client), Buffer.alloc(0));
  await finished;
  return count;
}

test('a client that pauses gets all output of a command that has ended meanwhile', async () => {
  assert.is(await received(150_000, 1_500), 150_000);
});

test('input that a command never reads does not hide that the client has left', async () => {
  const client = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  for (let frames = 0; frames < 128; frames++) client.push(encodeFrame(channels.stdin, Buffer.alloc(frameBytesMax)));
  client.push(null);
  const runtime = { commandFor: async () => ({ command: 'true', args: [] }) };
  const request = { target: { id: 'i', bundle }, argv: ['true'], stdin: true, stdout: true, stderr: true, tty: false };

  await serveExec({ runtime }, request, new FrameSocket(client), Buffer.alloc(0));
  await settle();
  assert.ok(client.destroyed);
});

test.run();
