/** Downloads the content of a volume from its node. */

import { dirname } from 'node:path';
import { encrypted, peek } from '../../backup/encryption.ts';
import { retry } from '../../lib/async/retry.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { isStandardOutput } from '../../lib/files/output.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { BackupFormats } from '../../machinery/volumes/backups.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { hasReason } from '../../restore-engine/session.ts';
import { imageOf, largeTemporaryDir } from '../../restore-engine/volume/image.ts';
import { contentPath } from '../../restore-engine/volume/transfer.ts';
import type { Api } from '../client/api-access.ts';
import { download } from '../terminal/download.ts';
import { say } from '../terminal/output.ts';
import { stderr } from '../terminal/streams.ts';

/** After this many transfers that broke off, the command fails. */
const transfersMax = 4;
const retryMs = 5_000;

/** An image begins only when all extents have arrived, so nothing has been written when a transfer starts again. */
export function wholeImage(
  open: () => Promise<AsyncIterable<Uint8Array>>,
  scratchDir: string,
  clock: Clock = systemClock,
): Promise<AsyncIterable<Uint8Array>> {
  let hasBroken = false;
  const isRetryable = (error: unknown) =>
    ['ECONNRESET', 'Damaged'].includes(errorCode(error) ?? '') || (hasBroken && hasReason(error, 'ServiceUnavailable'));
  const onRetry = (error: unknown) => {
    hasBroken = true;
    say(`the transfer broke off (${errorMessage(error)}); starting it again`, stderr);
  };
  return retry({ clock, delayMs: retryMs, attemptsMax: transfersMax, isRetryable, onRetry }, async () => {
    return (await peek(imageOf(await open(), scratchDir))).whole;
  });
}

/** Saves the volume as an image, encrypted if the cluster has a recovery key. Returns the size of the file. */
export function downloadVolume(api: Api, volume: PersistentVolume, target: string): Promise<number> {
  const node = localVolumeOf(volume)?.node;
  const path = contentPath(node, volume.metadata.name);
  const isDevice = isStandardOutput(target) || target.startsWith('/dev/');

  return download(target, async () => {
    const { recipient } = await api.request<BackupFormats>('GET', `/api/v1/nodes/${node}/proxy/volumes/-/formats`);
    const image = await wholeImage(
      () => api.stream('GET', `${path}?extents=true`),
      isDevice ? largeTemporaryDir() : dirname(target),
    );
    return recipient ? encrypted(image, recipient) : image;
  });
}
