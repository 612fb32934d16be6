/** The daemon's part of what would become of the cluster if a machine failed or were drained: see src/why. */

import type { User } from '../api/requests/user.ts';
import type { Api } from '../api/types.ts';
import type { MemberAdministration } from '../cluster/membership/voting/administration.ts';
import type { FollowedSettings } from '../cluster/settings/followed-settings.ts';
import { usualDeadAfterMs } from '../gossip/failure-detector.ts';
import { fencedAfterMs } from '../gossip/lease.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { systemRandom } from '../lib/random.ts';
import type { Manifest } from '../machinery/manifests/reading.ts';
import { badRequest } from '../machinery/status.ts';
import { MachineFailures } from '../why/what-if/failures.ts';
import { whatIf } from '../why/what-if/what-if.ts';
import { whatIfApplied } from '../why/what-if/what-if-applied.ts';

export interface OutlookOptions {
  /** Both are there when somebody asks. */
  api: () => Api;
  administration: () => MemberAdministration;
  shared: FollowedSettings;
  clock: Clock;
  logger: Logger;
}

const agentTimeoutMs = 5_000;

export function outlook({ api, administration, shared, clock, logger }: OutlookOptions) {
  const options = {
    client: () => api().client(),
    voters: async () =>
      (await administration().list())
        .filter(({ role }) => role === 'leader' || role === 'voter')
        .map(({ name, verdict }) => ({ name, lives: verdict === 'alive' })),
    async allowedSysctls(nodeName: string) {
      const answer = await api().askAgent({ nodeName, path: '/configz', timeoutMs: agentTimeoutMs });
      return (answer as { kubeletconfig: { allowedUnsafeSysctls?: string[] } }).kubeletconfig.allowedUnsafeSysctls ?? [];
    },
    get defaultSpread() {
      return shared.now.scheduler.defaultSpread;
    },
    clock,
    random: systemRandom,
    logger,
    deadAfterMs: usualDeadAfterMs,
    fencedAfterMs: fencedAfterMs - usualDeadAfterMs,
  };
  const applied = whatIfApplied(options);
  return {
    failures: new MachineFailures(options),
    whatIf: whatIf(options),
    whatIfApplied: (asked: unknown, signal: AbortSignal, user: User) => {
      const { namespace, manifests } = manifestsAsked(asked);
      return applied({ manifests, namespace, copy: (until) => api().suppose(until, user), signal });
    },
  };
}

/** The body of a question. StatusError 400 for another one. */
function manifestsAsked(asked: unknown): { namespace: string; manifests: readonly Manifest[] } {
  const { namespace = 'default', manifests } = (asked ?? {}) as { namespace?: unknown; manifests?: unknown };
  const isManifest = (one: Partial<Manifest> | null) =>
    typeof one?.file === 'string' &&
    typeof one.line === 'number' &&
    typeof one.object?.kind === 'string' &&
    !!one.object.metadata;
  if (typeof namespace !== 'string' || !Array.isArray(manifests) || !manifests.every(isManifest)) {
    throw badRequest('the request body must contain manifests, each with object, file and line');
  }
  return { namespace, manifests };
}
