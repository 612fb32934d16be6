/**
 * A first volume backup to MinIO, over a link that is down for a quarter of every minute. At the second outage its process is
 * killed, too. It must upload at most 1.2 times its size, and restore.
 */
import { createCipheriv } from 'node:crypto';
import { once } from 'node:events';
import { open, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { openTarget } from '../../../src/backup/targets/index.ts';
import { claimDir } from '../../../src/backup/volumes/catalog.ts';
import { openVolumeBackup } from '../../../src/backup/volumes/restore.ts';
import { ignoring } from '../../../src/lib/errors.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { runCapture } from '../../../src/storage/capture/run-capture.ts';
import type { BackupTask } from '../../../src/storage/capture/tasks.ts';
import { placeAt, type Running, servers } from '../../system/buckets/servers.ts';

const { values } = parseArgs({
  options: { mib: { type: 'string', default: '5120' }, seconds: { type: 'string', default: '60' } },
});
const mebibyte = 1 << 20;
const bytes = Number(values.mib) * mebibyte;
const periodMs = Number(values.seconds) * 1_000;
/** After this much the link stalls until it breaks, so that a fast host sees several outages, too. */
const bytesPerPeriod = bytes / 3;
const claim = { namespace: 'shop', claim: 'data' };

async function breakingLink(serverPort: number, onOutage: (count: number) => void) {
  const counts = { uploadedBytes: 0, outages: 0 };
  const sockets = new Set<Socket>();
  let upAtMs = 0;

  async function* metered(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      counts.uploadedBytes += chunk.length;
      while (counts.uploadedBytes > (counts.outages + 1) * bytesPerPeriod) await sleep(100);
      yield chunk;
    }
  }
  const proxy = createServer({ noDelay: true }, (client) => {
    if (performance.now() < upAtMs) return void client.destroy();

    sockets.add(client);
    const server = connect({ port: serverPort, host: '127.0.0.1', noDelay: true });
    // Connections break on purpose.
    void Promise.allSettled([pipeline(client, metered, server), pipeline(server, client)]).then(() => sockets.delete(client));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');

  const timer = setInterval(() => {
    upAtMs = performance.now() + periodMs / 4;
    for (const socket of sockets) socket.destroy();
    console.log(`outage ${++counts.outages}, after ${Math.round(counts.uploadedBytes / mebibyte)} MiB`);
    onOutage(counts.outages);
  }, periodMs);

  return {
    counts,
    endpoint: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    [Symbol.dispose]() {
      clearInterval(timer);
      proxy.close();
    },
  };
}

function* incompressible(): Generator<Buffer> {
  const cipher = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  const zeros = Buffer.alloc(mebibyte);
  for (let at = 0; at < bytes; at += mebibyte) yield cipher.update(zeros);
}

const to = 's3://open/k';

/** Returns the name of the backup. */
async function backUp({ dir, port }: Running, file: string, recipient: string): Promise<string> {
  const kill = new AbortController();
  using link = await breakingLink(port, (count) => count === 2 && kill.abort({ code: 'Killed' }));

  const series = {
    ...claim,
    ids: ['01234567'] as const,
    verifies: true,
    knownDamaged: [],
    encryption: { recipient, salt: 'salt' },
  };
  const volumes = [{ series, about: { ...claim, node: 'one', volumeMode: 'Block' } }];
  const task: BackupTask = {
    type: 'backup',
    place: placeAt(link.endpoint, to),
    isUndecided: false,
    retention: { keep: 1 },
    volumes,
  };
  const request = { task, sources: [{ file, content: file }], spool: { dir, bytesMax: mebibyte } };
  // The image is not mounted, so no command has to thaw it.
  const run = (signal: AbortSignal) => runCapture({} as never, request, signal);

  assert.is(await run(kill.signal).catch(ignoring('Killed')), undefined, 'the backup ended before the second outage');
  await sleep(periodMs / 4);
  const { backups } = await run(new AbortController().signal);

  const ratio = link.counts.uploadedBytes / bytes;
  console.log(`${link.counts.outages} outages and one kill: uploaded ${ratio.toFixed(3)} times ${values.mib} MiB`);
  assert.ok(ratio <= 1.2);
  return backups![0]!.name;
}

{
  await using server = await servers.MinIO();
  const file = join(server.dir, 'volume.raw');
  await writeFile(file, incompressible());
  const { recipient, secret } = await newRecoveryKey();
  const name = await backUp(server, file, recipient);

  const target = await openTarget(placeAt(server.endpoint, to), systemClock);
  const backup = await openVolumeBackup(target, `${claimDir(claim)}/${name}`, async () => [secret]);
  await using original = await open(file);
  let restoredBytes = 0;
  for await (const { offset, data } of backup.extents()) {
    const { buffer } = await original.read(Buffer.alloc(data.length), 0, data.length, offset);
    assert.ok(buffer.equals(data), `the data differs at byte ${offset}`);
    restoredBytes += data.length;
  }
  assert.is(restoredBytes, bytes);
  console.log('the backup restores byte for byte');
}
