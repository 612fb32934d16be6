/**
 * Quarantines keys that blocked a controller, and with it all others. They are skipped until their object changes or a timeout
 * expires, so that neither this leader nor the next blocks again.
 */

import type { Clock } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import type { Work } from '../machinery/client/loop-progress.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { versionOf } from '../machinery/objects/edit-version.ts';
import { isReason } from '../machinery/values/status.ts';

export interface QuarantinedKey extends Work {
  /** The object's version, see `versionOf`; absent if the key has no object. */
  version?: string;
  /** Wall time. */
  untilMs: number;
}

/** How often a skipped key's object is checked, besides whenever the controller would process it. */
const recheckIntervalMs = 60_000;

export class KeyQuarantine {
  readonly #keys: Map<string, QuarantinedKey>;
  readonly #client: Client;
  readonly #clock: Clock;

  constructor(keys: readonly QuarantinedKey[], client: Client, clock: Clock) {
    this.#keys = new Map(keys.map((key) => [idOf(key), key]));
    this.#client = client;
    this.#clock = clock;
  }

  /** How long the key must be skipped; 0: process it now. */
  async waitMs(loop: string, key: string, signal: AbortSignal): Promise<number> {
    const known = this.#keys.get(idOf({ loop, key }));
    if (!known) return 0;
    return this.#waitMs(known, known.object && (await this.#version(known.object, signal)));
  }

  /** Like `waitMs`, for a controller that already has the object. */
  holds(loop: string, key: string, object: KubeObject): boolean {
    const known = this.#keys.get(idOf({ loop, key }));
    return known !== undefined && this.#waitMs(known, versionOf(object)) > 0;
  }

  #waitMs(known: QuarantinedKey, version: string | undefined): number {
    const leftMs = known.untilMs - this.#clock.wallMs();
    if (leftMs > 0 && version === known.version) return Math.min(leftMs, recheckIntervalMs);
    this.#keys.delete(idOf(known));
    return 0;
  }

  async #version({ resource, name, namespace }: NonNullable<Work['object']>, signal: AbortSignal): Promise<string> {
    try {
      return versionOf(await this.#client.get(resource, name, { ...(namespace ? { namespace } : {}), signal }));
    } catch (error) {
      if (isReason(error, 'NotFound')) return 'gone';
      throw error;
    }
  }
}

function idOf({ loop, key }: Pick<Work, 'loop' | 'key'>): string {
  return `${loop}/${key}`;
}
