/**
 * The service account tokens in a pod's projected volumes: requested at pod start, and renewed at 80% of their lifetime, or at
 * once when the signing key changes. While the API is unavailable, the old ones stay.
 */

import { join } from 'node:path';
import { readOptional } from '../../host/linux/durable-file.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, wallTimeOf } from '../../lib/time/clock.ts';
import { isInFuture } from '../../lib/time/stored-time.ts';
import { requestPodToken, signingKeyOf } from '../../machinery/client/account-tokens.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Pod, Volume } from '../../machinery/kinds/types.ts';
import { StorageError } from '../../storage/index.ts';

/** A token is renewed after this fraction of its lifetime, or at the latest after the time below. */
const refreshAfter = 0.8;
const refreshMsMax = 24 * 3_600_000;
const retryMs = 10_000;
/** Infrequent enough for a node whose own clock stays behind. */
const earlyRefreshMs = 60_000;
const defaultSeconds = 3_600;

type Source = NonNullable<NonNullable<NonNullable<Volume['projected']>['sources']>[number]['serviceAccountToken']>;

export interface PodTokensOptions {
  client: Client;
  clock: Clock;
  logger: Logger;
  /** The ID of the current signing key; undefined while unknown. */
  tokenKey(): string | undefined;
  /** The directory of the pod's volumes, where an earlier agent may have written tokens. */
  volumesDir: string;
}

/** The times are monotonic, so that a clock step does not prolong the wait. */
interface Known {
  token: string | undefined;
  requestedMs: number;
  refreshAtMs: number;
}

export class PodTokens {
  readonly #options: PodTokensOptions;
  readonly #tokens = new Map<string, Known>();

  constructor(options: PodTokensOptions) {
    this.#options = options;
  }

  /** The token for a path of a volume. Undefined before `ensure`. */
  get(volume: string, path: string): string | undefined {
    return this.#tokens.get(keyOf(volume, path))?.token;
  }

  /** When `ensure` must be called next (wall time); infinite when the pod has no tokens. */
  dueAtMs(pod: Pod): number {
    const { clock } = this.#options;
    const due = sourcesOf(pod).map(([volume, { path }]) => {
      const known = this.#tokens.get(keyOf(volume, path));
      return known ? wallTimeOf(clock, this.#refreshAtMs(known)) : 0;
    });
    return Math.min(Number.POSITIVE_INFINITY, ...due);
  }

  /** Whether the current signing key has signed all of the pod's tokens. */
  areCurrent(pod: Pod): boolean {
    return sourcesOf(pod).every(([volume, { path }]) => {
      const known = this.#tokens.get(keyOf(volume, path));
      return known !== undefined && !this.#isOfOtherKey(known);
    });
  }

  /** Requests missing and expiring tokens. StorageError 'Volume' when there is none at all; after an error an old one stays. */
  async ensure(pod: Pod, signal: AbortSignal): Promise<void> {
    const { client, clock, volumesDir } = this.#options;
    for (const [volume, source] of sourcesOf(pod)) {
      const nowMs = clock.monotonicMs();
      const known = this.#tokens.get(keyOf(volume, source.path));
      if (known?.token !== undefined && nowMs < this.#refreshAtMs(known)) continue;
      try {
        const { audience, expirationSeconds = defaultSeconds } = source;
        const { token, expiresMs } = await requestPodToken(client, pod, { audience, expirationSeconds }, signal);
        const goodMs = expiresMs - clock.wallMs();
        // The issuer's clock was ahead: other nodes reject the token until their clocks catch up.
        const isEarly = isInFuture(goodMs, Number(expirationSeconds) * 1_000);
        const refreshAtMs = nowMs + (isEarly ? earlyRefreshMs : Math.min(goodMs * refreshAfter, refreshMsMax));
        this.#tokens.set(keyOf(volume, source.path), { token, requestedMs: nowMs, refreshAtMs });
      } catch (error) {
        signal.throwIfAborted();
        const token = known?.token ?? (await readOptional(join(volumesDir, volume, source.path)));
        this.#tokens.set(keyOf(volume, source.path), { token, requestedMs: nowMs, refreshAtMs: nowMs + retryMs });
        if (token === undefined) throw new StorageError('Volume', `failed to fetch token: ${errorMessage(error)}`, {}, error);
        this.#options.logger.warn(
          { code: 'TokenRenewalFailed', error, volume },
          'failed to renew a service account token; retrying',
        );
      }
    }
  }

  /** The issuing node may not have had the new key yet, so the token is requested again. */
  #refreshAtMs(known: Known): number {
    return this.#isOfOtherKey(known) ? Math.min(known.refreshAtMs, known.requestedMs + retryMs) : known.refreshAtMs;
  }

  #isOfOtherKey({ token }: Known): boolean {
    const present = this.#options.tokenKey();
    return token !== undefined && present !== undefined && signingKeyOf(token) !== present;
  }
}

function keyOf(volume: string, path: string): string {
  return `${volume}/${path}`;
}

function sourcesOf(pod: Pod): [volume: string, source: Source][] {
  return (pod.spec?.volumes ?? []).flatMap(({ name, projected }) =>
    (projected?.sources ?? []).flatMap(({ serviceAccountToken }): [string, Source][] =>
      serviceAccountToken ? [[name, serviceAccountToken]] : [],
    ),
  );
}
