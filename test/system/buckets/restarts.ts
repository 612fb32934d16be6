/** An upload of the state whose process is killed twice: halfway, and while it reads the object back. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import * as assert from 'uvu/assert';
import { oneChunk } from '../../../src/backup/chunks.ts';
import { decrypted, encrypted, newRecoveryKey } from '../../../src/backup/encryption.ts';
import { backupName } from '../../../src/backup/state-names.ts';
import { openTarget, type TargetSettings } from '../../../src/backup/targets/index.ts';
import { BackupRunner } from '../../../src/cluster/backup/linux/backup-runner.ts';
import type { SavedBackup } from '../../../src/cluster/backup/linux/tasks.ts';
import { ignoring } from '../../../src/lib/errors.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { account } from './servers.ts';

const bytes = 160 << 20;
const clusterId = '01234567';

export async function resumesState(port: number, bucket: string, dir: string): Promise<void> {
  const [up, down] = [killingMeter(), killingMeter()];
  await using proxy = createServer((client) => {
    const server = connect(port, '127.0.0.1');
    // Connections break on purpose.
    void Promise.allSettled([pipeline(client, up.pass, server), pipeline(server, down.pass, client)]);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const placeAt = (at: number): TargetSettings => ({
    to: `s3://${bucket}/resumed`,
    onRootDisk: false,
    s3: { endpoint: `http://127.0.0.1:${at}`, addressing: 'auto', ...account },
  });

  const { recipient, secret } = await newRecoveryKey();
  const staging = { dir: join(dir, 'staged'), context: '', note: '', mayResume: true };
  const task = { place: placeAt((proxy.address() as AddressInfo).port), clusterId, keep: 1, staging };
  const attempt = (atMs: number, state: Buffer, signal: AbortSignal) =>
    new BackupRunner()
      .run<SavedBackup>({ ...task, name: backupName(atMs, clusterId) }, encrypted(oneChunk(state), recipient), signal)
      .catch(ignoring('Killed'));

  const [first, later] = [randomBytes(bytes), Buffer.from('a later state')];
  assert.is(await attempt(0, first, up.killed), undefined);
  assert.is(await attempt(1_000, later, down.killed), undefined);
  const name = backupName(0, clusterId);
  assert.is((await attempt(2_000, later, new AbortController().signal))?.resumed?.name, name);

  console.log(`${bucket}: uploaded ${up.share().toFixed(3)} times the state`);
  assert.ok(up.share() <= 1.2);
  const target = await openTarget(placeAt(port), systemClock);
  assert.ok(first.equals(await buffer(decrypted(target.read(name), [secret]))));
}

function killingMeter() {
  const kill = new AbortController();
  let passedBytes = 0;
  async function* pass(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      passedBytes += chunk.length;
      if (passedBytes > bytes * 0.55) kill.abort({ code: 'Killed' });
      yield chunk;
    }
  }
  return { pass, killed: kill.signal, share: () => passedBytes / bytes };
}
