/** Reads the API objects of CSI volumes: CSIDrivers, VolumeAttachments, Secrets and tokens. */

import { poll } from '../../lib/async/poll.ts';
import { Backoff } from '../../lib/time/backoff.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { requestPodToken } from '../../machinery/client/account-tokens.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { CsiDriver, VolumeAttachment } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { csiDrivers, secrets, volumeAttachments } from '../../machinery/resources/resources.ts';
import { ifFound, isReason, unless } from '../../machinery/values/status.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { attachmentName } from '../../protocols/csi/volumes.ts';
import { StorageError } from '../errors.ts';
import type { SecretName, VolumeRequest } from './volume-request.ts';

export interface VolumeObjectsOptions {
  client: Client;
  nodeName: string;
  clock: Clock;
}

type Named = Pick<VolumeRequest, 'driver' | 'handle'>;

/** How long a pod waits for an attachment before an Event is recorded and it waits again. */
const attachMs = 120_000;
const pollIntervalMs = { min: 50, max: 1_000 };

export class VolumeObjects {
  readonly #options: VolumeObjectsOptions;

  constructor(options: VolumeObjectsOptions) {
    this.#options = options;
  }

  /** Undefined for a driver without a CSIDriver object. */
  driver(name: string, signal: AbortSignal): Promise<CsiDriver | undefined> {
    return ifFound(this.#options.client.get(csiDrivers, name, { signal }));
  }

  /** Waits until the volume is attached here, and returns the controller's publish context. StorageError 'Volume'. */
  async attachment(volume: Named, signal: AbortSignal): Promise<Record<string, string>> {
    const { clock, nodeName } = this.#options;
    const deadlineMs = clock.monotonicMs() + attachMs;
    let why = '';
    const backoff = new Backoff(pollIntervalMs.min, pollIntervalMs.max);

    const context = await poll({ clock, intervalMs: () => backoff.nextMs(), deadlineMs, signal }, async () => {
      const found = await this.#attachment(volume, signal).catch((error: unknown) => {
        // A node may read only its own attachments, so not one that does not exist yet.
        if (!isReason(error, 'Forbidden')) throw error;
        throw new StorageError('Volume', `volume ${volume.handle} is not attached to ${nodeName} yet`);
      });
      if (isUsable(found)) return found?.status?.attachmentMetadata ?? {};
      why = found?.status?.attachError?.message ? `: ${found.status.attachError.message}` : '';
      return undefined;
    });
    if (context) return context;

    const what = `external-attacher of ${volume.driver} CSI driver to attach volume ${volume.handle}`;
    throw new StorageError('Volume', `timed out waiting for ${what}${why}`);
  }

  async isAttached(volume: Named, signal: AbortSignal): Promise<boolean> {
    return isUsable(await this.#attachment(volume, signal));
  }

  async detached(volume: Named, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    // A node may read only its own attachments, so not one that is gone.
    const isGone = async () => !(await unless('Forbidden', this.#attachment(volume, signal)));
    await poll({ clock, intervalMs: pollIntervalMs.min, signal }, isGone);
  }

  async secret(named: SecretName | undefined, signal: AbortSignal): Promise<Record<string, string>> {
    if (!named) return {};
    const { data = {} } = await this.#options.client.get(secrets, named.name, { namespace: named.namespace, signal });
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString('utf8')]));
  }

  /** The tokens of the pod's service account that the driver requests, as an attribute or a secret of the volume. */
  async tokens(pod: Pod, about: CsiDriver | undefined, signal: AbortSignal): Promise<Record<string, string>> {
    const requests = about?.spec.tokenRequests ?? [];
    if (requests.length === 0) return {};
    const tokens: Record<string, { token: string; expirationTimestamp: string }> = {};
    for (const { audience, expirationSeconds } of requests) {
      const { token, expiresMs } = await requestPodToken(this.#options.client, pod, { audience, expirationSeconds }, signal);
      tokens[audience] = { token, expirationTimestamp: timestamp(expiresMs) };
    }
    return { 'csi.storage.k8s.io/serviceAccount.tokens': JSON.stringify(tokens) };
  }

  #attachment({ driver, handle }: Named, signal: AbortSignal): Promise<VolumeAttachment | undefined> {
    const { client, nodeName } = this.#options;
    return ifFound(client.get(volumeAttachments, attachmentName(driver, handle, nodeName), { signal }));
  }
}

function isUsable(attachment: VolumeAttachment | undefined): boolean {
  return attachment?.status?.attached === true && !attachment.metadata.deletionTimestamp;
}
