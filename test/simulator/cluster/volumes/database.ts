/** What a container does with a volume: it reads all blocks, then writes numbered ones, zeroes ranges, and flushes. */

import { errorCode } from '../../../../src/lib/errors.ts';
import type { Random } from '../../../../src/lib/random.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import type { SimProcess } from '../kernel/index.ts';
import type { VolumeAudit } from './audit.ts';
import type { BlockDevice } from './mounts.ts';
import { blockBytes, blocks } from './volume-files.ts';

const retryMs = 2_000;
const pacesMs = [300, 2_000, 6_000];

/** Resolves after the first acknowledged write that it began while `isEnding`. Like many programs, it does not exit at an I/O error. */
export async function runDatabase(
  process: SimProcess,
  device: BlockDevice,
  audit: VolumeAudit,
  isEnding: () => boolean,
): Promise<void> {
  const { clock, random } = process.host;
  const paceMs = pacesMs[random.int(pacesMs.length)]!;
  // Its lock file keeps out the containers of the same host.
  const isLocked = (holder = audit.latest?.process) =>
    holder?.isAlive && holder !== process && holder.computer === process.computer;
  for (; ; await delay(clock, retryMs)) {
    try {
      const data = Buffer.from(await device.read(0, blocks * blockBytes));
      if (isLocked()) continue;
      const numbers = new Uint32Array(blocks).map((_, block) => (data.length > 0 ? data.readUInt32LE(block * blockBytes) : 0));
      const session = audit.start(process, numbers.slice());
      for (let [block, isLast] = [random.int(blocks), false]; !isLast;) {
        await delay(clock, random.float() * paceMs);
        isLast = isEnding();
        const written = random.int(4) === 0 ? await changeRange(device, audit, numbers, random) : [];
        do {
          // Most regions rest for a while.
          if (random.int(4) === 0) block = random.int(blocks);
          numbers[block] = audit.write(block, numbers[block]!);
          written.push(numbers[block]!);
          await device.write(block * blockBytes, Buffer.from(numbers.slice(block, block + 1).buffer));
        } while (random.int(3) === 0);
        await device.flush();
        for (const write of written) audit.acknowledge(session, write);
        audit.compareReplicas(session);
      }
      return;
    } catch (error) {
      if (!['EIO', 'ENOTCONN', 'ENOSPC'].includes(errorCode(error) ?? '')) throw error;
      process.logger.warn({ code: 'volumes: I/O error', error }, 'I/O error');
    }
  }
}

/** Fills, zeroes or discards several blocks with one request. Updates `numbers`, and returns those of the writes. */
async function changeRange(device: BlockDevice, audit: VolumeAudit, numbers: Uint32Array, random: Random): Promise<number[]> {
  const count = 2 + random.int(blocks - 1);
  const first = random.int(blocks - count + 1);
  const isZero = random.int(2) === 0;
  const data = Buffer.alloc(count * blockBytes);
  const written: number[] = [];

  for (let block = first; block < first + count; block++) {
    const write = isZero ? audit.zero(block, numbers[block]!) : audit.write(block, numbers[block]!);
    written.push(write);
    numbers[block] = isZero ? 0 : write;
    data.writeUInt32LE(numbers[block]!, (block - first) * blockBytes);
  }

  if (isZero && random.int(2) === 0) await device.zero(first * blockBytes, data.length);
  else await device.write(first * blockBytes, data);
  return written;
}
