/** A layer comes from the least busy node; if that one is too slow, another resumes the transfer. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { zstdCompressSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import { ByteSource } from '../../../../src/images/byte-source.ts';
import { digestOf } from '../../../../src/images/manifest.ts';
import { LayerSources } from '../../../../src/images/sharing/layer-sources.ts';
import type { ImagePeer, ImageQuery } from '../../../../src/images/sharing/messages.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const node = (nodeName: string): ImagePeer => ({ id: nodeName, nodeName, speaksForCluster: true });
const layer = randomBytes(2_000_000);
const diffId = digestOf(layer);
/** The bytes that the slow node sends before it stalls. */
const sentBytes = 1_500_000;

async function* pieces(content: Buffer, signal?: AbortSignal): AsyncGenerator<Buffer> {
  for (let at = 0; at < content.length; at += 100_000) yield content.subarray(at, at + 100_000);
  // Stalls without closing.
  signal?.throwIfAborted();
  if (signal) await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
}

test('a node that becomes slow is dropped, and the next one is asked only for the remainder', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-layer-'));
  try {
    const clock = new ManualClock();
    const requests: [string, number][] = [];
    const sources = new LayerSources({
      own: 'own',
      async request({ id }, request: ImageQuery, signal) {
        const from = 'from' in request ? request.from : 0;
        requests.push([id, from]);
        const packed = zstdCompressSync(layer.subarray(from));
        const content = id === 'slow' ? pieces(packed.subarray(0, sentBytes), signal) : pieces(packed);
        return { head: { sizeBytes: layer.length }, rest: new ByteSource(content, () => new Error('cut off')) };
      },
      clock,
      logger: silentLogger,
    });
    sources.add(node('busy'), [diffId], 2);
    sources.add(node('slow'), [diffId], 0);
    const file = join(dir, 'layer');
    let received = 0;
    const progress = (bytes: number) => {
      received += bytes;
    };
    const waiting = { queueTimeoutMs: 1_000, progress };
    const download = sources.download(diffId, file, waiting, new AbortController().signal);
    // Bytes that arrived later would extend the node's deadline.
    while (received < sentBytes || !existsSync(file) || statSync(file).size < 1_000_000) await setImmediate();
    await clock.advance(9_000);
    assert.is(requests.length, 1);
    await clock.advance(2_000);
    assert.equal(await download, { sizeBytes: layer.length, nodes: ['slow', 'busy'] });
    assert.ok(readFileSync(file).equals(layer));
    assert.equal([requests[0], requests[1]?.[0]], [['slow', 0], 'busy']);
    assert.ok((requests[1]?.[1] ?? 0) >= 1_000_000, 'the rest only');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a slow node is kept when nothing else can supply the layer', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-layer-'));
  const clock = new ManualClock();
  async function* slowly(): AsyncGenerator<Buffer> {
    for await (const piece of pieces(zstdCompressSync(layer))) {
      yield piece;
      await clock.advance(20_000);
    }
  }
  const request = async () => ({ head: { sizeBytes: layer.length }, rest: new ByteSource(slowly(), () => new Error('cut off')) });
  const sources = new LayerSources({ own: 'own', request, clock, logger: silentLogger });
  sources.add(node('slow'), [diffId], 0);

  try {
    const waiting = { queueTimeoutMs: 1_000, isLastResort: true, progress: () => undefined };
    const sent = await sources.download(diffId, join(dir, 'layer'), waiting, new AbortController().signal);
    assert.equal(sent, { sizeBytes: layer.length, nodes: ['slow'] });
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
