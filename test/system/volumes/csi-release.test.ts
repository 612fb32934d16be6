/** A disk counts as released only when its file system is unmounted, whatever its driver answers. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { unmountBelow } from '../../../src/host/linux/file-systems/mounts.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { GrpcError } from '../../../src/protocols/grpc/grpc-error.ts';
import { DriverVolumes } from '../../../src/storage/csi/driver-volumes.ts';
import { KubeletDir } from '../../../src/storage/csi/kubelet-dir.ts';
import { VolumeRecords } from '../../../src/storage/csi/volume-records.ts';
import { test } from '../../support/uvu.ts';

const record = { podUid: 'pod', name: 'db', driver: 'disks.example.com', handle: 'id-db', begun: true, attached: true } as const;

for (const place of ['published', 'staged']) {
  test(`a disk that its driver has forgotten stays in use while it is busy where it is ${place}`, async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-csi-release-'));
    const executor = await createExecutor({ logger: silentLogger });
    try {
      const dir = new KubeletDir({ dataDir, executor });
      const records = new VolumeRecords(dir);
      const drivers = { call: () => Promise.reject(new GrpcError('NotFound', 'no such volume')) };
      const volumes = new DriverVolumes({ drivers, dir, executor } as never);
      await records.write(record);

      const staging = dir.stagingOf(record.driver, record.handle);
      const point = place === 'staged' ? join(staging, 'globalmount') : join(records.dirOf(record), 'mount');
      mkdirSync(point, { recursive: true });
      execFileSync('mount', ['-t', 'tmpfs', 'disk', point]);

      await using file = await open(join(point, 'data'), 'w');
      assert.is(await volumes.release(record.podUid).catch(errorCode), 'StillMounted');
      assert.equal(await volumes.inUse(), [record]);

      await file.close();
      await volumes.release(record.podUid);
      assert.equal(await volumes.inUse(), []);
    } finally {
      await unmountBelow(dataDir, executor);
      await executor.close();
      rmSync(dataDir, { recursive: true });
    }
  });
}

test.run();
